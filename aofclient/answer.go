package aofclient

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// silence is how long an answer with records may say nothing, also before it begins. A server begins it at once, and says something every 15 s.
const silence = 45 * time.Second

// answer is a stream of items that is being read.
type answer struct {
	body    io.ReadCloser
	cancel  context.CancelFunc
	silence *time.Timer
	ends    bool // where the reader does
	whole   bool // its end was seen
}

// step is a read that goes on in another goroutine, so that nobody has to wait for it.
type step struct {
	done chan struct{}
	err  error
}

// start lets more arrive.
func (r *Reader) start() *step {
	if r.step != nil {
		return r.step
	}
	s := &step{done: make(chan struct{})}
	r.step = s
	leave, err := r.st.c.enter()
	if err != nil {
		s.err = err
		close(s.done)
		return s
	}
	go func() {
		defer leave()
		defer close(s.done)
		s.err = r.advance()
	}()
	return s
}

// more waits until more has arrived.
func (r *Reader) more(ctx context.Context) error {
	s := r.start()
	select {
	case <-s.done:
		r.step = nil
		return s.err
	case <-ctx.Done():
	}
	err := ctxerr.Error(ctx)
	if why := r.trouble.Load(); why != nil {
		err = fmt.Errorf("%w, and the last attempt failed: %s", err, *why)
	}
	return err
}

// advance does one thing that waits: it asks for records, or reads some that come.
func (r *Reader) advance() error {
	if r.answer == nil {
		if r.cut && r.pause.wait(r.ctx, 0, nil) != nil {
			return ctxerr.Error(r.ctx)
		}
		return r.ask()
	}
	a := r.answer
	a.silence.Reset(silence)
	n, err := a.body.Read(r.window.room(r.tail))
	a.silence.Stop()
	r.window.to += n
	if n > 0 || err == nil {
		return nil // the error comes again
	}
	r.hangUp()
	if r.ctx.Err() != nil {
		return ctxerr.Error(r.ctx)
	}
	if r.done = a.whole && r.ends; !r.done {
		r.cut = true
		r.trouble.Store(new("the response was truncated: " + err.Error()))
	}
	return nil
}

// hangUp ends the answer that is being read. What has arrived of the next record is forgotten.
func (r *Reader) hangUp() {
	r.window.from, r.window.to = 0, 0
	r.before.Reset()
	if a := r.answer; a != nil {
		a.silence.Stop()
		a.cancel()
		_ = a.body.Close() // which was only read
		r.answer = nil
	}
}

// ask asks for the records that are wanted next.
func (r *Reader) ask() error {
	query := url.Values{"after": {r.at.String()}}
	if !r.begun {
		query = maps.Clone(r.begin)
	}
	ends := r.newest
	if r.ends && !r.newest {
		if from, _ := strconv.ParseUint(query.Get("from"), 10, 64); from <= uint64(r.to) {
			query.Set("to", strconv.FormatUint(uint64(r.to), 10))
			ends = true
		}
	}
	if r.scans {
		query.Set("limit", "all")
	} else {
		query.Set("follow", "true")
	}
	if r.bucket {
		query.Set("in_bucket", "true")
	}
	if r.types != nil {
		query["type"] = r.types
	}
	rq := &request{
		stream: r.st.name, cursor: r.at, method: http.MethodGet, url: with(r.st.records, query), accept: wire.TypeItems,
		prompt: true, patient: r.patient, trouble: r.trouble, bucket: r.bucket,
	}
	rq.take = func(res *http.Response) error {
		err := r.answered(rq, res)
		if err != nil {
			_ = res.Body.Close() // which was only read
			return err
		}
		r.answer = &answer{body: res.Body, cancel: rq.hangUp, silence: time.AfterFunc(silence, rq.hangUp), ends: ends}
		r.answer.silence.Stop() // it counts while somebody reads
		return nil
	}
	if err := r.st.c.run(r.ctx, rq); err != nil {
		return explainOlder(err)
	}
	r.trouble.Store(nil)
	r.cut = false
	return nil
}

// answered learns from the header of an answer where the reader stands, and where it ends.
func (r *Reader) answered(rq *request, res *http.Response) error {
	at, err := aof.ParseCursor(res.Header.Get("Aof-Cursor"))
	if err != nil || !isType(res, wire.TypeItems) {
		return foreign(rq, res)
	}
	if r.begun && at.Seq != r.at.Seq {
		return foreign(rq, res)
	}
	if r.newest {
		newest, err := strconv.ParseUint(res.Header.Get("Aof-Durable"), 10, 64)
		if err != nil {
			return foreign(rq, res)
		}
		r.to, r.newest = aof.Seq(newest), false
	}
	if !r.begun {
		r.at, r.begun = at, true
	}
	return nil
}

// window is what has arrived and was not taken yet.
type window struct {
	b        []byte
	from, to int
}

const (
	smallWindow = 4 << 10
	largeWindow = 256 << 10 // a record may need a larger one
	mostItem    = 1<<30 + 1<<10
)

// item takes the next item, or returns errMore. The content is valid until more arrives.
func (w *window) item() (kind byte, content []byte, err error) {
	have := w.b[w.from:w.to]
	if len(have) < wire.ItemHeadBytes {
		return 0, nil, errMore
	}
	length := binary.BigEndian.Uint32(have[1:])
	if length > mostItem {
		return 0, nil, fmt.Errorf("an item would have %d bytes", length)
	}
	end := wire.ItemHeadBytes + int(length)
	if len(have) < end {
		return 0, nil, errMore
	}
	w.from += end
	return have[0], have[wire.ItemHeadBytes:end:end], nil
}

// room returns where more can be put. It grows with what has arrived, and not with what a length promises. Who waits holds little.
func (w *window) room(waits bool) []byte {
	left := w.to - w.from
	filled := w.to == len(w.b)
	switch {
	case left == 0 && waits && len(w.b) > smallWindow:
		w.b = make([]byte, smallWindow)
	case left == len(w.b), filled && len(w.b) < largeWindow:
		grown := make([]byte, max(2*len(w.b), smallWindow))
		copy(grown, w.b[w.from:w.to])
		w.b = grown
	case w.from > 0:
		copy(w.b, w.b[w.from:w.to])
	}
	w.from, w.to = 0, left
	return w.b[left:]
}
