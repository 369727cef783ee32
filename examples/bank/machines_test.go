package main

import (
	"bytes"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/test/kit/pipes"
)

const lease = 15 * time.Second

// process is one run of a program that has a store open.
type process struct {
	name    string
	disk    *aoftest.Disk
	line    line
	store   *aof.Store
	handler *aofhttp.Handler

	// Once dead is set, nothing that the process does is seen by its callers. Its context ends soon afterwards.
	dead   atomic.Bool
	ctx    context.Context
	cancel context.CancelFunc
}

// line is a process's connection to the bucket. When it is cut, the process can no longer change the bucket.
type line struct {
	object.Store
	cut atomic.Bool
}

func (l *line) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if pause(ctx, 20*time.Millisecond); l.cut.Load() {
		return object.Info{}, object.ErrUnavailable
	}
	return l.Store.Put(ctx, key, b, o)
}

func (l *line) Delete(ctx context.Context, key string) error {
	if l.cut.Load() {
		return object.ErrUnavailable
	}
	return l.Store.Delete(ctx, key)
}

// pause lets virtual time pass.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// machines are a single machine or, with a bucket, a pair.
type machines struct {
	t       *testing.T
	bucket  object.Store
	leader  atomic.Pointer[process]
	byName  sync.Map // the newest process of each machine
	closing sync.WaitGroup

	mu     sync.Mutex
	random *rand.Rand     // for the proxy; nil if it is reliable
	faults map[string]int // that the proxy has caused
}

func (m *machines) start(name string, disk *aoftest.Disk) *process {
	p, o, open := &process{name: name, disk: disk}, &aof.Options{HotFileSize: aoftest.SmallFile}, aof.Open
	if m.bucket != nil {
		p.line.Store = m.bucket
		o.Cold, o.Lease, o.Name, open = &p.line, lease, name, aof.OpenOrFollow
	}
	var err error
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.store, err = open(p.ctx, disk.Path(), disk.Options(o))
	must(m.t, err)
	p.handler, err = aofhttp.New(p.store, aofhttp.Options{Allow: aofhttp.Everybody})
	must(m.t, err)
	m.byName.Store(name, p)
	return p
}

// kill ends a process at once, and returns its disk as it is left. Odd seeds also cut the power.
func (m *machines) kill(p *process, seed int) *aoftest.Disk {
	p.dead.Store(true)
	p.line.cut.Store(true)
	defer m.end(p)
	if seed%2 == 1 {
		return p.disk.Crash(uint64(seed))
	}
	return p.disk.Kill(uint64(seed))
}

func (m *machines) end(p *process) {
	p.cancel()
	m.closing.Go(func() { _ = p.store.Close() }) // which fails if the line is cut
}

func (m *machines) close() {
	synctest.Wait() // until the proxy has no request left to repeat
	for _, p := range m.byName.Range {
		if p := p.(*process); !p.dead.Load() {
			m.end(p)
		}
	}
	m.closing.Wait()
}

// connect returns a client that reaches the machines through the proxy.
func (m *machines) connect(address string) *aofclient.Client {
	server := pipes.Serve(&http.Server{Handler: m, ReadHeaderTimeout: time.Minute})
	dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 2 * payers}
	client, err := aofclient.New(address, &aofclient.Options{HTTP: &http.Client{Transport: transport}})
	must(m.t, err)
	m.t.Cleanup(func() {
		must(m.t, client.Close())
		transport.CloseIdleConnections()
		server.Close(m.t)
	})
	return client
}

var proxyFaults = []string{"drop the request", "drop the response", "repeat", "repeat later"}

// fault chooses what the proxy does wrong with a request, if anything.
func (m *machines) fault() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.random == nil || m.random.IntN(4) != 0 {
		return ""
	}
	fault := proxyFaults[m.random.IntN(len(proxyFaults))]
	m.faults[fault]++
	return fault
}

// ServeHTTP is the proxy.
func (m *machines) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	fault := m.fault()
	if err != nil || fault == "drop the request" {
		panic(http.ErrAbortHandler)
	}
	response := m.forward(r.Context(), r, body)
	switch fault {
	case "drop the response":
		response = nil
	case "repeat":
		response = m.forward(r.Context(), r, body)
	case "repeat later":
		late := r.Clone(context.Background())
		m.closing.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			pause(ctx, 300*time.Millisecond)
			m.forward(ctx, late, body)
		})
	}
	if response == nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes()) // the client may have left
}

// forward returns the response of the request's machine, or nil if there is none.
func (m *machines) forward(ctx context.Context, r *http.Request, body []byte) (response *httptest.ResponseRecorder) {
	found, _ := m.byName.Load(r.Host)
	p := found.(*process)
	if p.dead.Load() {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	defer func() {
		if failure := recover(); failure != nil && failure != any(http.ErrAbortHandler) {
			m.t.Errorf("%s %s panics: %v", r.Method, r.URL, failure)
		} else if failure != nil || p.dead.Load() {
			response = nil
		}
	}()
	r, response = r.Clone(ctx), httptest.NewRecorder()
	r.Body = io.NopCloser(bytes.NewReader(body))
	p.handler.ServeHTTP(response, r)
	return response
}
