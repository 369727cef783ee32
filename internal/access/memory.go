package access

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/aof2/aof/internal/mark"
)

// use is a purpose for which memory is held.
type use uint8

const (
	forBodies  use = iota // the input of requests and commands, and the values that are made of it
	forAnswers            // responses, and the large records that are read for them
	uses
)

// Budget is the memory that all requests share, and how many requests each caller may have.
//
// Responses are held for as long as their clients take, so they get at most half of it, and bodies always get the other
// half. One caller gets half of the memory for each use. A request that needs more would be refused for ever, so one
// body and one response at a time are outsized, and count only for their callers.
//
// A request that holds memory and finds no more is refused, or two would wait for each other. One that holds none may
// wait.
type Budget struct {
	Whole    int64
	Alone    int64 // the most that the caller of an outsized request has for that use
	Requests int   // of one caller

	freed mark.Mark // advanced when memory is given back

	mu       sync.Mutex
	frees    uint64
	shares   map[string]*share // by the name of the caller, while that has requests
	held     [uses]int64       // without what is outsized
	outsized [uses]*Holding
	company  company
}

// NewBudget returns a Budget with these limits, which must not change.
func NewBudget(whole, alone int64, requests int) *Budget {
	return &Budget{Whole: whole, Alone: alone, Requests: requests, shares: map[string]*share{}}
}

// Holding is the memory that one request has for one use. It is a memory.Account.
type Holding struct {
	of     *Budget
	share  *share
	use    use
	refuse Refuse

	// Under the mutex of the Budget:
	taken int64
	ended bool
}

// Hold takes memory, or gives some back where bytes is negative. It never waits.
func (h *Holding) Hold(bytes int64) error {
	_, err := h.hold(bytes)
	return err
}

// hold also reports whether a refusal may pass.
func (h *Holding) hold(bytes int64) (busy bool, _ error) {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case h.ended: // a read from the bucket may outlast its request
		return false, context.Canceled
	case bytes > 0 && h.taken+bytes > a.Alone:
		return false, h.refuse(false, a.Alone, fmt.Sprintf(tooMuch[h.use], a.Alone))
	case bytes > 0 && !h.admitLocked(bytes):
		return true, h.refuse(true, 0, noRoom[h.use])
	}
	h.addLocked(bytes)
	return false, nil
}

// admitLocked reports whether more memory fits. It makes the request the outsized one if that helps.
func (h *Holding) admitLocked(more int64) bool {
	a := h.of
	all := a.held[forBodies] + a.held[forAnswers]
	inHalf, inWhole := a.held[h.use]+more <= a.Whole/2, all+more <= a.Whole
	fits, share := inHalf || inWhole, a.Whole/2
	if h.use == forAnswers {
		fits, share = inHalf && inWhole, a.Whole/4
	}
	own, callers := h.taken+more, h.share.held[h.use]+more
	switch outsized := a.outsized[h.use]; {
	case outsized == h:
		fits = callers <= a.Alone
	case fits && callers <= share:
	case outsized == nil && callers <= a.Alone && (own == callers || own > share/2):
		a.outsized[h.use], fits = h, true
		a.held[h.use] -= h.taken
	default:
		fits = fits && own == callers
	}
	return fits
}

var (
	tooMuch = [uses]string{
		forBodies:  "a request may use %d bytes of memory, and short records need many times their size: split the request",
		forAnswers: "a request may use %d bytes of memory, and each stream being read buffers a record: read fewer streams",
	}
	noRoom = [uses]string{
		forBodies:  "this caller's requests have reached the server's memory limit; nothing was appended",
		forAnswers: "this caller's responses have reached the server's memory limit",
	}
)

func (h *Holding) addLocked(bytes int64) {
	a := h.of
	h.taken += bytes
	h.share.held[h.use] += bytes
	if a.outsized[h.use] != h {
		a.held[h.use] += bytes
	} else if h.taken == 0 {
		a.outsized[h.use] = nil
	}
	if bytes < 0 {
		a.frees++
		a.freed.Advance(a.frees)
	}
}

// Await is Hold that waits for memory if the request holds none.
func (h *Holding) Await(ctx context.Context, bytes int64) (err error) {
	if taken, _ := h.State(); taken > 0 || bytes <= 0 {
		return h.Hold(bytes)
	}
	ended := h.WaitUntil(ctx, func() bool {
		var busy bool
		busy, err = h.hold(bytes)
		return !busy
	})
	return cmp.Or(ended, err)
}

// HasRoomForBody reports whether a body of that length fits into the caller's share, or is its only one. A margin
// stays free for the bodies that have begun to arrive, and have not got all their memory yet.
func (h *Holding) HasRoomForBody(length int64) bool {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	others := h.share.held[forBodies]
	return others == 0 || others+length+min(64*length, a.Whole/16) <= a.Whole/2
}

// WaitUntil calls done whenever memory has been given back, until it reports true or ctx ends. One request of each
// caller does so, and its other requests wait behind that one.
func (h *Holding) WaitUntil(ctx context.Context, done func() bool) error {
	select {
	case h.share.turn[h.use] <- struct{}{}:
		defer func() { <-h.share.turn[h.use] }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		_, frees := h.State()
		if done() {
			return nil
		}
		select {
		case <-h.of.freed.Reached(frees + 1):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// IsScarce reports whether the caller has half of its share for responses. A request that can do without more leaves
// the rest to the caller's other requests.
func (h *Holding) IsScarce() bool {
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	return h.share.held[forAnswers] > h.of.Whole/8
}

// HoldSpare takes memory that the request can do without, if the caller then has at most a quarter of its share, and
// half of the budget is free.
func (h *Holding) HoldSpare(bytes int64) bool {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	spare := !h.ended && h.share.held[forAnswers]+bytes <= a.Whole/16 &&
		a.held[forBodies]+a.held[forAnswers]+bytes <= a.Whole/2
	if spare {
		h.addLocked(bytes)
	}
	return spare
}

// State returns the bytes that the request holds, and how often any request has given memory back.
func (h *Holding) State() (taken int64, frees uint64) {
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	return h.taken, h.of.frees
}

// Give gives memory back.
func (h *Holding) Give(bytes int64) { _ = h.Hold(-bytes) } // which is never refused

// endLocked gives all back that the request holds.
func (h *Holding) endLocked() {
	h.addLocked(-h.taken)
	h.ended = true
}
