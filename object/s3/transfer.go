package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/aof2/aof/object"
)

const (
	// idleConns are kept open to one host.
	idleConns = 32
	// pingAfter is for how long nothing comes over a connection of HTTP/2 before the server has to answer a ping, and
	// pingWaits for how long that may take. Then the connection is closed.
	pingAfter = 15 * time.Second
	pingWaits = 15 * time.Second
)

// transport is the client's own, which knows the authorities that AWS_CA_BUNDLE names, with connections of ours.
func transport(client aws.HTTPClient) http.RoundTripper {
	t := awshttp.NewBuildableClient().GetTransport()
	if loaded, ok := client.(*awshttp.BuildableClient); ok {
		t = loaded.GetTransport()
	}
	t.MaxIdleConns, t.MaxIdleConnsPerHost = idleConns, idleConns
	t.DisableCompression = true // what is read are the object's own bytes
	// With HTTP/2 a request that is given up leaves its connection in use, for the next one as well. A path that has gone
	// silent would hold up everything until the system gives the connection up, so the server has to answer a ping.
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingWaits}
	return t
}

// errIdle ends a request in which nothing moves.
var errIdle = errors.New("no data was transferred")

// watcher ends a request when nothing has moved for a while. A deadline for the whole would either cut off large bodies
// or let a dead connection be waited for as long as the largest may take.
type watcher struct {
	ctx    context.Context
	outer  context.Context
	idle   time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
	inHost string // see Store

	timedOut func() // is called at the end of a request that has run out of time; may be nil
}

func watch(outer context.Context, idle time.Duration) *watcher {
	w := &watcher{outer: outer, idle: idle}
	w.ctx, w.cancel = context.WithCancelCause(outer)
	w.timer = time.AfterFunc(idle, func() { w.cancel(errIdle) })
	return w
}

func (w *watcher) moved() { w.timer.Reset(w.idle) }

func (w *watcher) end() {
	w.timer.Stop()
	if err := w.cause(); w.timedOut != nil && (errors.Is(err, errIdle) || errors.Is(err, context.DeadlineExceeded)) {
		w.timedOut()
	}
	w.cancel(nil)
}

// cause is why a request ended, if that was not for its own reasons: the caller's context, or idleness.
func (w *watcher) cause() error {
	if err := w.outer.Err(); err != nil {
		return err
	}
	if errors.Is(context.Cause(w.ctx), errIdle) {
		return fmt.Errorf("%w for %v", errIdle, w.idle)
	}
	return nil
}

// upload is what a request sends. net/http may go on reading after the answer has come; detach ends that.
type upload struct {
	data    io.ReaderAt
	size    int64
	watcher *watcher

	mu  sync.Mutex // held while data is read, so that detach waits for it
	at  int64
	end bool
	err error // of data
}

var errDetached = errors.New("the request is over")

func (u *upload) Read(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.end:
		return 0, errDetached
	case u.at >= u.size:
		return 0, io.EOF
	}
	if left := u.size - u.at; int64(len(p)) > left {
		p = p[:left]
	}
	n, err := u.data.ReadAt(p, u.at)
	u.at += int64(n)
	u.watcher.moved()
	if n == len(p) {
		return n, nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	u.err = fmt.Errorf("read the data to upload: %w", err)
	return n, u.err
}

// Seek is for the client, which reads the length, and over plain http the whole, before it sends.
func (u *upload) Seek(off int64, whence int) (int64, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch whence {
	case io.SeekCurrent:
		off += u.at
	case io.SeekEnd:
		off += u.size
	}
	if off < 0 {
		return 0, errors.New("seek before the beginning")
	}
	u.at = off
	return off, nil
}

func (u *upload) detach() {
	u.mu.Lock()
	u.end = true
	u.mu.Unlock()
}

// download is the body of an answer.
type download struct {
	body    io.ReadCloser
	key     string
	watcher *watcher
}

func (d *download) Read(p []byte) (int, error) {
	if err := d.watcher.outer.Err(); err != nil {
		return 0, err // what has come already is not read either
	}
	d.watcher.moved()
	n, err := d.body.Read(p)
	if err == nil || err == io.EOF {
		return n, err
	}
	if cause := d.watcher.cause(); cause != nil {
		err = cause
	}
	if d.watcher.outer.Err() != nil {
		return n, err
	}
	return n, &object.Error{Op: "get", Key: d.key, Kind: object.ErrUnavailable, Err: err}
}

func (d *download) Close() error {
	d.watcher.end()
	return d.body.Close()
}
