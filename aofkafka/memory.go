package aofkafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/access"
)

const (
	// freeBytes is the memory that a request has for its body, and again for its response, without asking the budget.
	// The limit on requests covers it. So small requests go on while stalled clients hold the budget of their caller.
	freeBytes  = 32 << 10
	memoryWait = 5 * time.Second

	elementBytes = 512 // for a topic or a partition of a request, until it is answered
)

// errBusy is a refusal of the memory budget that may pass.
var errBusy = errors.New("the server is busy")

// overLimit is the access.Refuse of this protocol.
func overLimit(busy bool, _ int64, why string) error {
	if busy {
		return fmt.Errorf("%w: %s", errBusy, why)
	}
	return fmt.Errorf("%w: %s", aof.ErrTooLarge, why)
}

// account is the memory of a request for one purpose. It is a memory.Account for one goroutine at a time.
type account struct {
	holding *access.Holding // nil outside the budget
	used    int64
}

// Hold takes memory, or gives some back if bytes is negative. It never waits.
func (a *account) Hold(bytes int64) error {
	if more := max(a.used+bytes, freeBytes) - max(a.used, freeBytes); more != 0 && a.holding != nil {
		if err := a.holding.Hold(more); err != nil {
			return err
		}
	}
	a.used += bytes
	return nil
}

// shrink gives back all memory beyond used.
func (a *account) shrink(used int64) { _ = a.Hold(used - a.used) } // which is never refused

// keepOnly gives back the memory for decoding before a long wait, during which the request has only so many elements
// beside its bytes.
func (r *request) keepOnly(elements int) {
	r.body.shrink(min(r.body.used, r.body.used/decodedWeight+int64(elements)*elementBytes))
}

// await calls done whenever memory has been given back, until it reports true or memoryWait has passed.
func (r *request) await(a *account, done func() bool) {
	if !done() {
		ctx, cancel := context.WithTimeout(r.s.ending, memoryWait)
		defer cancel()
		_ = a.holding.WaitUntil(ctx, done) // done has the result
	}
}

// reserve takes memory. The protocol has no way to refuse a whole request, so it waits for a while.
func (r *request) reserve(a *account, bytes int) (err error) {
	r.await(a, func() bool {
		err = a.Hold(int64(bytes))
		return !errors.Is(err, errBusy)
	})
	return r.noteFailure(err)
}

// fits takes memory for a part of the response that can be much larger than the request. If there is none, the
// connection ends.
func (r *request) fits(bytes int) bool {
	if r.fatal == nil {
		r.fatal = r.reserve(&r.answer, 2*bytes) // the response, and its encoding
	}
	return r.fatal == nil
}
