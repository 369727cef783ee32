package aofcmd

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// This file writes the program's log without blocking the program. The log's reader may have stopped, or its disk may
// be full.

// mostAside is how many bytes wait to be taken.
const mostAside = 1 << 20

// asideWriter passes texts on in a goroutine of its own. A Write takes no time and never fails. What finds no room is left out; how many texts that were is
// said once there is room again. Close has to be called.
type asideWriter struct {
	to io.Writer

	mu     sync.Mutex
	held   []byte
	lost   int           // texts that found no room
	more   chan struct{} // there is something to write, or nothing more will be
	ended  chan struct{} // the goroutine has written all
	closed bool
}

// newAsideWriter returns an asideWriter that passes texts on to another writer.
func newAsideWriter(to io.Writer) *asideWriter {
	w := &asideWriter{to: to, more: make(chan struct{}, 1), ended: make(chan struct{})}
	go w.pass()
	return w
}

// Under is the writer that the texts go to.
func (w *asideWriter) Under() io.Writer { return w.to }

// Write implements io.Writer.
func (w *asideWriter) Write(text []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.held)+len(text) > mostAside || w.closed {
		w.lost++
		return len(text), nil
	}
	w.held = append(w.held, text...)
	w.wake()
	return len(text), nil
}

func (w *asideWriter) wake() {
	select {
	case w.more <- struct{}{}:
	default: // it has not been looked at yet
	}
}

// pass writes until all is written and nothing more will come.
func (w *asideWriter) pass() {
	defer close(w.ended)
	for range w.more {
		for {
			text, last := w.take()
			if len(text) == 0 {
				if last {
					return
				}
				break
			}
			_, _ = w.to.Write(text) // what cannot be written is no reason to stop
		}
	}
}

// take returns what waits, and whether it is the last.
func (w *asideWriter) take() (text []byte, last bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text, w.held = w.held, nil
	if len(text) > 0 && w.lost > 0 {
		text = fmt.Appendf(text, "aof: note: this output was not read for a while, so %d lines were dropped here\n", w.lost)
		w.lost = 0
	}
	return text, w.closed
}

// Close returns when all is written, or after a time if nobody takes it. Then the goroutine ends with the process.
func (w *asideWriter) Close(wait time.Duration) {
	w.mu.Lock()
	w.closed = true
	w.wake()
	w.mu.Unlock()
	late := time.NewTimer(wait)
	defer late.Stop()
	select {
	case <-w.ended:
	case <-late.C:
	}
}
