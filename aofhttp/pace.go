package aofhttp

import (
	"io"
	"runtime"
	"sync/atomic"

	"github.com/aof2/aof/internal/access"
)

// The Go scheduler gives each goroutine the same time. So beside hundreds of busy requests of one caller, each step of
// an append of another caller would wait for seconds. Busy requests therefore pass their caller's gate now and then.
// A request stays in the gate until all goroutines that were ready have had their turn. On idle processors that takes
// no time. On busy ones, few requests of the caller run, and the others wait at the gate. Nothing else happens in the
// gate, so a request that waits for its client or for records holds up no other.

const (
	paceBytes   = 64 << 10 // how much a request writes between two passes
	inputWeight = 16       // a byte that is read counts as so many, because each may become a record
)

// pacer is the way of one request through the gate of its caller.
type pacer struct {
	of    *access.Ticket  // nil until the request has entered
	ended <-chan struct{} // closed when the client has gone
	bytes atomic.Int64    // since the last pass
}

// moved counts bytes that were read or written, and passes the gate when it is due.
func (p *pacer) moved(bytes int) {
	if p.bytes.Add(int64(bytes)) < paceBytes || p.of == nil {
		return
	}
	p.bytes.Store(0)
	gate, busy := p.of.Gate()
	if !busy {
		return
	}
	select {
	case gate <- struct{}{}:
		runtime.Gosched()
		<-gate
	case <-p.ended:
	}
}

// pace lets a command pass the gate before it begins, and as it reads its input and writes its output.
func (p *pacer) pace(cmd *Command) {
	p.moved(paceBytes)
	next := cmd.Input
	cmd.Out = pacedWriter{cmd.Out, p}
	cmd.Input = func() (io.Reader, error) {
		r, err := next()
		if err != nil {
			return nil, err
		}
		return pacedReader{r, p}, nil
	}
}

type pacedWriter struct {
	io.Writer
	*pacer
}

// Write implements io.Writer.
func (w pacedWriter) Write(b []byte) (int, error) {
	w.moved(len(b))
	return w.Writer.Write(b)
}

type pacedReader struct {
	io.Reader
	*pacer
}

// Read implements io.Reader.
func (r pacedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.moved(inputWeight * n)
	return n, err
}
