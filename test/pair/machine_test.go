package pair_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

const (
	term  = 15 * time.Second
	waits = term + term/10
	looks = time.Second // a follower looks that often
)

// world is a bucket and the machines that share it.
type world struct {
	*testing.T
	bucket   *objecttest.Memory
	machines []*machine
}

// inWorld runs a test with a clock of its own, and ends the machines afterwards.
func inWorld(t *testing.T, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, bucket: objecttest.NewMemory()}
		defer func() {
			for _, m := range w.machines {
				m.end()
			}
		}()
		test(w)
	})
}

// machine is a disk, a line to the bucket, and one call of Open.
type machine struct {
	w    *world
	disk *memfs.Mem
	dir  string // used instead of disk, if it is set
	line *line
	opts *aof.Options
	skew atomic.Int64 // of the wall clock

	cancel context.CancelFunc
	opened chan struct{}
	store  *aof.Store
	err    error
	closed chan struct{} // by the Close of a machine that has died; nil before that

	mu     sync.Mutex
	events []aof.Event
}

// machine returns a machine with an empty disk that is not started.
func (w *world) machine(name string) *machine {
	disk := memfs.New(uint64(len(w.machines) + 1))
	disk.MoveTo(fsys.Identity{Directory: name})
	return w.on(disk, name)
}

// on returns a machine with a disk that is not started.
func (w *world) on(disk *memfs.Mem, name string) *machine {
	m := &machine{w: w, disk: disk, line: &line{Store: w.bucket}, opts: aoftest.Small()}
	o := m.opts
	o.FS, o.Cold, o.Lease, o.Name, o.Address = disk, m.line, term, name, "http://"+name
	o.Now = func() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }
	o.OnEvent = func(e aof.Event) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.events = append(m.events, e)
	}
	w.machines = append(w.machines, m)
	return m
}

// start begins Open.
func (m *machine) start() *machine {
	if m.dir != "" {
		m.opts.FS = nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.opened = cancel, make(chan struct{})
	go func() {
		defer close(m.opened)
		m.store, m.err = aof.Open(ctx, cmp.Or(m.dir, m.opts.Name), m.opts)
	}()
	return m
}

// returns reports whether Open returns within d.
func (m *machine) returns(d time.Duration) bool {
	select {
	case <-m.opened:
	case <-time.After(d):
	}
	synctest.Wait()
	select {
	case <-m.opened:
		return true
	default:
		return false
	}
}

// leads expects Open to return a store within d.
func (m *machine) leads(d time.Duration) *machine {
	m.w.Helper()
	if !m.returns(d) {
		m.w.Fatalf("%s does not lead after %v: %+v", m.opts.Name, d, m.told(aof.EventWaiting))
	}
	if m.err != nil {
		m.w.Fatalf("%s: %v", m.opts.Name, m.err)
	}
	return m
}

// follows expects Open not to return for d.
func (m *machine) follows(d time.Duration) *machine {
	m.w.Helper()
	if m.returns(d) {
		m.w.Fatalf("%s does not wait for its turn: %v", m.opts.Name, m.err)
	}
	return m
}

// refuses expects Open to fail with want.
func (m *machine) refuses(want error) {
	m.w.Helper()
	if !m.returns(time.Minute) || !errors.Is(m.err, want) {
		m.w.Fatalf("Open on %s: %v, want %v", m.opts.Name, m.err, want)
	}
}

// end ends Open and closes the store.
func (m *machine) end() {
	if m.cancel == nil {
		return
	}
	m.cancel()
	if <-m.opened; m.closed != nil {
		<-m.closed // a second Close would wait on a mutex, which stops the test's clock
	} else if m.store != nil {
		_ = m.store.Close() // the tests that care call Close themselves
	}
}

// dies cuts the machine's power. It returns the machine as it is when the power is back, not started.
func (m *machine) dies() *machine {
	m.line.cut.Store(true)
	disk := m.disk.Crash(rand.New(rand.NewPCG(uint64(len(m.w.machines)), 1)), memfs.Loss{})
	if m.returns(0) && m.store != nil {
		m.closed = make(chan struct{})
		go func() { // it waits for the bucket, and the test must not
			defer close(m.closed)
			_ = m.store.Close()
		}()
	} else {
		m.end()
	}
	return m.w.on(disk, m.opts.Name)
}

// again closes the store, and returns the same machine, not started.
func (m *machine) again() *machine {
	m.end()
	return m.w.on(m.disk, m.opts.Name)
}

func (m *machine) told(kind aof.EventKind) []aof.Event {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(m.events), func(e aof.Event) bool { return e.Kind != kind })
}

func (m *machine) stream() *aof.Stream {
	m.w.Helper()
	st, err := m.store.OpenStream(m.w.Context(), "orders", nil)
	if err != nil {
		m.w.Fatalf("%s: %v", m.opts.Name, err)
	}
	return st
}

func batch(ack aof.Ack, text string) *aof.Batch {
	return &aof.Batch{Records: []aof.Entry{{Data: []byte(text)}}, Ack: ack}
}

func (m *machine) append(ack aof.Ack, texts ...string) *machine {
	m.w.Helper()
	for _, text := range texts {
		if _, err := m.stream().AppendBatch(m.w.Context(), batch(ack, text)); err != nil {
			m.w.Fatalf("append on %s: %v", m.opts.Name, err)
		}
	}
	return m
}

// records reads the machine's stream.
func (m *machine) records() (texts []string) {
	m.w.Helper()
	r, err := m.stream().Reader(aof.ReaderOptions{ToNewest: true})
	if err != nil {
		m.w.Fatal(err)
	}
	defer r.Close()
	for rec, err := range r.All(m.w.Context()) {
		if err != nil {
			m.w.Fatal(err)
		}
		texts = append(texts, string(rec.Data))
	}
	return texts
}

func (m *machine) has(texts ...string) *machine {
	m.w.Helper()
	if got := m.records(); !slices.Equal(got, texts) {
		m.w.Fatalf("%s has %q, want %q", m.opts.Name, got, texts)
	}
	return m
}

// pair returns a leader with the record "one" in the bucket, and a machine that has followed it for a lease.
func (w *world) pair() (a, b *machine) {
	w.Helper()
	a = w.machine("a").start().leads(0).append(aof.AckBucket, "one")
	return a, w.machine("b").start().follows(term)
}

// line is a machine's way to the bucket.
type line struct {
	object.Store
	cut atomic.Bool
	// around, if set, is called with each request, and makes it by calling do.
	around atomic.Pointer[func(ctx context.Context, op objecttest.Op, key string, do func() error) error]
}

func (l *line) wrap(f func(ctx context.Context, op objecttest.Op, key string, do func() error) error) {
	l.around.Store(&f)
}

var errCut = fmt.Errorf("%w: the line is cut", object.ErrUnavailable)

func (l *line) request(ctx context.Context, op objecttest.Op, key string, do func() error) error {
	if l.cut.Load() {
		return errCut
	}
	if around := l.around.Load(); around != nil {
		return (*around)(ctx, op, key, do)
	}
	return do()
}

func (l *line) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (i object.Info, err error) {
	err = l.request(ctx, objecttest.Put, key, func() (err error) { i, err = l.Store.Put(ctx, key, b, o); return err })
	return i, err
}

func (l *line) Get(ctx context.Context, key string, r object.Range) (b io.ReadCloser, i object.Info, err error) {
	err = l.request(ctx, objecttest.Get, key, func() (err error) { b, i, err = l.Store.Get(ctx, key, r); return err })
	return b, i, err
}

func (l *line) Head(ctx context.Context, key string) (i object.Info, err error) {
	err = l.request(ctx, objecttest.Head, key, func() (err error) { i, err = l.Store.Head(ctx, key); return err })
	return i, err
}

func (l *line) Delete(ctx context.Context, key string) error {
	return l.request(ctx, objecttest.Delete, key, func() error { return l.Store.Delete(ctx, key) })
}

func (l *line) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	if err := l.request(ctx, objecttest.List, prefix, func() error { return nil }); err != nil {
		return func(yield func(object.Info, error) bool) { yield(object.Info{}, err) }
	}
	return l.Store.List(ctx, prefix)
}

// pass lets d go by, and the goroutines come to rest.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}
