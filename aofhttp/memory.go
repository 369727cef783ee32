package aofhttp

import (
	"cmp"
	"context"
	"os"
	"runtime/debug"
	"sync"

	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/memory"
)

// use is what memory is held for.
type use uint8

const (
	forBodies  use = iota // what requests have brought and commands have read, and what is made of it
	forAnswers            // what is sent, and the large records that are read for it
	uses
)

// allowance is the memory that all requests share, and how many requests each caller may have.
//
// Answers are held for as long as their clients take. So they get half of it at most, and bodies always get the other half. One caller gets half of
// what there is for each use. A request that needs more than that would be refused for ever: so one body and one answer at a time are outsized, and
// count for their callers alone.
//
// Whoever holds memory and finds no more is refused, or two would wait for each other. Whoever holds none may wait.
type allowance struct {
	whole    int64
	alone    int64 // what the caller of an outsized request has at most for that use
	requests int   // of one caller

	freed mark.Mark // advanced when memory is given back

	mu       sync.Mutex
	frees    uint64
	shares   map[string]*share // by the name of the caller, while that has requests
	held     [uses]int64       // without what is outsized
	outsized [uses]*holding
	company  company
}

// holding is what one request has for one use. It is a memory.Account.
type holding struct {
	of    *allowance
	share *share
	use   use

	// Under the mutex of the allowance:
	taken int64
	ended bool
}

// Hold takes memory, or gives some back where bytes is negative. It never waits.
func (h *holding) Hold(bytes int64) error {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	if h.ended { // a read from the bucket may outlast its request
		return context.Canceled
	}
	if bytes > 0 {
		if err := h.admitLocked(bytes); err != nil {
			return err
		}
	}
	h.addLocked(bytes)
	return nil
}

// admitLocked says why there is no more. It makes the request the outsized one if that helps.
func (h *holding) admitLocked(more int64) error {
	a := h.of
	all := a.held[forBodies] + a.held[forAnswers]
	inHalf, inWhole := a.held[h.use]+more <= a.whole/2, all+more <= a.whole
	fits, share := inHalf || inWhole, a.whole/2
	if h.use == forAnswers {
		fits, share = inHalf && inWhole, a.whole/4
	}
	own, callers := h.taken+more, h.share.held[h.use]+more
	switch outsized := a.outsized[h.use]; {
	case own > a.alone:
		return limited(a.alone, tooMuch[h.use], a.alone)
	case outsized == h:
		fits = callers <= a.alone
	case fits && callers <= share:
	case outsized == nil && callers <= a.alone && (own == callers || own > share/2):
		a.outsized[h.use], fits = h, true
		a.held[h.use] -= h.taken
	default:
		fits = fits && own == callers
	}
	if !fits {
		return problem("busy", "%s", noRoom[h.use])
	}
	return nil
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

func (h *holding) addLocked(bytes int64) {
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

// await is Hold that waits for memory if the request holds none.
func (h *holding) await(ctx context.Context, bytes int64) (err error) {
	if taken, _ := h.state(); taken > 0 || bytes <= 0 {
		return h.Hold(bytes)
	}
	ended := h.waitUntil(ctx, func() bool {
		err = h.Hold(bytes)
		return err == nil || ProblemOf(err).Kind != "busy"
	})
	return cmp.Or(ended, err)
}

// hasRoomForBody reports whether a body of that length fits into the caller's share, or is its only one. A margin
// stays free for the bodies that have begun to arrive, and have not got all their memory yet.
func (h *holding) hasRoomForBody(length int64) bool {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	others := h.share.held[forBodies]
	return others == 0 || others+length+min(64*length, a.whole/16) <= a.whole/2
}

// waitUntil calls done whenever memory has been given back, until it reports true or ctx ends. One request of each
// caller does so, and its other requests wait behind that one.
func (h *holding) waitUntil(ctx context.Context, done func() bool) error {
	select {
	case h.share.turn[h.use] <- struct{}{}:
		defer func() { <-h.share.turn[h.use] }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		_, frees := h.state()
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

// isScarce reports whether the caller has half of its share for answers. What can do without more leaves the rest to the caller's other requests.
func (h *holding) isScarce() bool {
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	return h.share.held[forAnswers] > h.of.whole/8
}

// holdSpare takes memory that the request can do without, if the caller then has a quarter of its share at most, and half of all is free.
func (h *holding) holdSpare(bytes int64) bool {
	a := h.of
	a.mu.Lock()
	defer a.mu.Unlock()
	spare := !h.ended && h.share.held[forAnswers]+bytes <= a.whole/16 && a.held[forBodies]+a.held[forAnswers]+bytes <= a.whole/2
	if spare {
		h.addLocked(bytes)
	}
	return spare
}

func (h *holding) state() (taken int64, frees uint64) {
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	return h.taken, h.of.frees
}

// give gives memory back.
func (h *holding) give(bytes int64) { _ = h.Hold(-bytes) } // which is never refused

// endLocked gives all back that the request holds.
func (h *holding) endLocked() {
	h.addLocked(-h.taken)
	h.ended = true
}

// memoryLimit is what the process may take: the limit of the Go runtime, or that of the control group.
func memoryLimit() int64 { return min(debug.SetMemoryLimit(-1), memory.CgroupLimit(os.DirFS("/"))) }
