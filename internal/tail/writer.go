package tail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// The limits of a chain. They bound the time of a restore and the memory of a follower.
const (
	crowded     = 900       // from this many pieces on, packs should take their place
	mostObjects = 1050      // objects of this life in the bucket, also those that wait to be deleted
	mostBytes   = 512 << 20 // of the frames in a chain
)

var (
	// ErrPacksFirst says that the chain cannot go on until packs have the records so far, and the head tells of them.
	ErrPacksFirst = errors.New("packs have to be uploaded before the journal tail can continue")
	// ErrSucceeded says that another life has taken the bucket.
	ErrSucceeded = fmt.Errorf("the journal tail ends: %w", cold.ErrFenced)
)

// Writer keeps the chain of one life. Its methods are for any goroutine.
type Writer struct {
	journal *journal.Journal
	ledger  *ledger.Ledger
	packs   *cold.Tier
	head    *cold.Bucket

	turn    chan struct{} // the token for the fields of this group
	at      journal.Reach // the next byte to put; zero before the first
	pending []byte        // the object of the last link, until that is confirmed
	encoder *zstd.Encoder // nil before the first piece

	recalls chan struct{} // the token for reading the chain of an earlier life
	sweeps  chan struct{} // the token for deleting
	told    mark.Mark     // counts the heads that have made objects superfluous

	mu struct {
		sync.Mutex
		wanted   bool
		chain    cold.Chain      // as the head has it
		former   former          // zero if the head had no chain
		links    []link          // the pieces from chain.First on; the last may be pending
		last     link            // the newest piece, also if it is superfluous
		sure     link            // the newest piece that is confirmed
		has      map[uint32]span // the records of the confirmed links
		recalled map[uint32]span // those of an earlier life's chain; nil until Recall has read them
		deleted  uint64          // how many objects of this chain are gone
		floor    uint64          // no byte of an earlier hot file may be put
		rescue   rescue
		lost     cold.Object   // the first object of a chain that cannot be read
		doubted  []cold.Object // superfluous objects that may yet arrive
	}
}

// link is what the writer remembers of a piece.
type link struct {
	name, file     uint64
	place, decided uint64
	bytes          int   // of its frames
	size           int64 // of its object; 0 until that is confirmed
	records        map[uint32]span
}

// span is consecutive records of a stream.
type span struct{ first, last uint64 }

// extend adds records to those of a stream. If they do not follow, they replace them.
func extend(all map[uint32]span, ordinal uint32, more span) {
	if s, ok := all[ordinal]; ok && s.last+1 == more.first {
		more.first = s.first
	}
	all[ordinal] = more
}

// NewWriter returns a writer that has no chain yet.
func NewWriter(j *journal.Journal, l *ledger.Ledger, packs *cold.Tier, head *cold.Bucket) *Writer {
	return &Writer{
		journal: j, ledger: l, packs: packs, head: head,
		turn: make(chan struct{}, 1), sweeps: make(chan struct{}, 1), recalls: make(chan struct{}, 1),
	}
}

// take takes a token, and returns the function that gives it back.
func take(ctx context.Context, token chan struct{}) (give func(), err error) {
	select {
	case token <- struct{}{}:
		return func() { <-token }, nil
	case <-ctx.Done():
		return nil, ctxerr.Error(ctx)
	}
}

// Flush returns when every later restore brings back all records and decisions that were durable before the call. The
// head has the decisions of all hot files before open, which is 0 before the first ship of this life.
// The errors to tell apart are ErrPacksFirst, ErrSucceeded, and cold.ErrUnavailable for a bucket that does not answer.
func (w *Writer) Flush(ctx context.Context, open uint64) error {
	give, err := take(ctx, w.turn)
	if err != nil {
		return err
	}
	defer give()
	state := w.head.State()
	w.mu.Lock()
	w.mu.wanted = true
	chain, floor, settled := w.mu.chain, w.mu.floor, len(w.mu.links) == 0
	w.mu.Unlock()
	if open == 0 || state.Claim == 0 || chain.Claim != state.Claim || w.Broken() {
		return ErrPacksFirst
	}
	if settled {
		w.pending = nil // packs have its records
	}
	files := w.journal.DataFiles()
	if w.skip(files, open, state.Head.Reach); w.at.File < max(floor, 1) {
		return ErrPacksFirst
	}
	goal := journal.Reach{File: files[len(files)-1].ID, End: files[len(files)-1].End()}
	for {
		if w.pending == nil {
			if more, err := w.prepare(files, goal, chain.Claim); !more {
				return err
			}
		}
		if err := w.put(ctx, chain.Claim); err != nil {
			return err
		}
	}
}

// put puts the pending object, and confirms it: a look at the head after the put still shows this life's claim. So the
// object was there before any takeover, and the next owner reads it.
func (w *Writer) put(ctx context.Context, claim uint64) error {
	w.mu.Lock()
	l := w.mu.last
	w.mu.Unlock()
	o := cold.TailObject(claim, l.name)
	put := w.packs.PutTail(ctx, o, w.pending)
	if put != nil && !errors.Is(put, cold.ErrForeign) { // another object is that of a successor, which ends the chain
		return refusal(ctx, fmt.Errorf("upload %s: %w", o.Key(), put))
	}
	switch other, err := w.packs.Successor(ctx, w.head, claim); {
	case err != nil:
		return err
	case other != nil:
		if put == nil && other.Claim > claim && superfluous(o, other.Chain) { // an old answer may show an earlier claim
			_ = w.packs.DeleteTail(ctx, o) // otherwise the next sweep of the successor deletes it
		}
		return ErrSucceeded
	case put != nil:
		return refusal(ctx, put)
	}
	size := int64(len(w.pending))
	w.pending = nil
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.mu.links); n > 0 {
		w.mu.links[n-1].size = size
	}
	if w.mu.sure = l; !w.reachedLocked(l) {
		return ErrPacksFirst
	}
	if l.name >= w.mu.chain.First {
		for ordinal, s := range l.records {
			extend(w.mu.has, ordinal, s)
		}
	}
	return nil
}

// refusal makes ErrPacksFirst of the error of a put, unless the bucket has not answered.
func refusal(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, cold.ErrUnavailable) && !errors.Is(err, object.ErrDenied) {
		return err
	}
	return &RefusedError{err}
}

// RefusedError says that the bucket has refused an object of the tail. It is ErrPacksFirst.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }

// Is reports whether target is ErrPacksFirst.
func (e *RefusedError) Is(target error) bool { return target == ErrPacksFirst }

// Chain returns the chain for the next head under claim. That head has the decisions up to decided, and packs for the
// records up to reach. A piece leaves the chain when the head has both its records and its decisions.
func (w *Writer) Chain(claim, reach, decided uint64) cold.Chain {
	w.mu.Lock()
	defer w.mu.Unlock()
	c, f := w.mu.chain, w.mu.former
	switch {
	case c.Claim == claim:
		for _, l := range w.mu.links {
			if l.place > reach || l.decided > decided || w.mu.rescue.needs(l) {
				break
			}
			c.First = l.name + 1
		}
		return c
	case f.place > reach, f.Claim != 0 && w.mu.rescue.has(w.mu.rescue.wanted):
		return f.Chain
	case f.Claim != 0 || w.mu.wanted:
		return cold.Chain{Claim: claim, First: 1}
	}
	return cold.Chain{}
}

// Told takes note of a head that this life has put.
func (w *Writer) Told(h *cold.Head) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if superfluous(w.mu.lost, h.Chain) {
		w.mu.lost = cold.Object{}
	}
	if h.Chain == w.mu.chain || h.Chain == (cold.Chain{}) {
		return
	}
	if h.Chain.Claim != w.mu.chain.Claim {
		w.mu.links, w.mu.last, w.mu.sure, w.mu.deleted = nil, link{}, link{}, 0
	}
	w.mu.chain = h.Chain
	w.mu.links = slices.DeleteFunc(w.mu.links, func(l link) bool {
		if o := cold.TailObject(h.Claim, l.name); l.name < h.Chain.First && l.name > w.mu.sure.name {
			w.mu.doubted = append(w.mu.doubted, o)
		}
		return l.name < h.Chain.First
	})
	w.countLocked()
	w.told.Advance(w.told.At() + 1)
}

// Has returns the records of a stream that are known to be in the head's chain. Both are 0 if there are none.
func (w *Writer) Has(ordinal uint32) (first, last uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.mu.has[ordinal]
	if w.mu.chain.Claim == 0 || w.mu.chain.End != 0 { // this life has no chain yet
		s = w.mu.recalled[ordinal]
	}
	return s.first, s.last
}

// Reach returns the place and the decision up to which this life's chain is confirmed, 0 for none. Earlier records and
// decisions are in the chain, or the head tells of them.
func (w *Writer) Reach() (place, decided uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.reachedLocked(w.mu.sure) {
		return 0, 0
	}
	return w.mu.sure.place, w.mu.sure.decided
}

// Follows reports whether the head has this life's chain, without a piece from before a hot file.
func (w *Writer) Follows(file uint64) bool {
	claim := w.head.State().Claim
	w.mu.Lock()
	defer w.mu.Unlock()
	return claim != 0 && w.mu.chain.Claim == claim && (len(w.mu.links) == 0 || w.mu.links[0].file >= file)
}

// Crowded reports whether the chain is so long that the open hot file should be cut and uploaded.
func (w *Writer) Crowded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.mu.links) >= crowded
}

// full reports whether the chain has reached one of its limits.
func (w *Writer) full() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	bytes := 0
	for _, l := range w.mu.links {
		bytes += l.bytes
	}
	return w.mu.last.name-min(w.mu.deleted, w.mu.last.name) >= mostObjects || bytes >= mostBytes
}

// add adds the link of the next piece.
func (w *Writer) add(l link) link {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.name = w.mu.last.name + 1
	l.place, l.decided = cmp.Or(l.place, w.mu.last.place), cmp.Or(l.decided, w.mu.last.decided)
	w.mu.links, w.mu.last = append(w.mu.links, l), l
	return l
}
