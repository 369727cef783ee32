// Package ledger keeps the catalog and the journal in step. In one step, a decision is checked, accepted by the
// journal, reported to the ledger's followers, and folded.
package ledger

import (
	"fmt"
	"slices"
	"sync"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
)

// Ledger is the catalog together with the journal that stores its decisions. A decision is checked, accepted by the
// journal and folded in one step, so the catalog's order is the journal's. The catalog shows accepted decisions, which
// may not be durable yet. A caller that needs durability waits for the decision's ticket.
type Ledger struct {
	mu struct { // taken before the journal's own mutex
		sync.Mutex
		catalog *catalog.Catalog
		journal *journal.Journal
		kept    kept
		began   bool // this life has decided something
		appends bool // this life has decided that it begins to append records
	}
	followers []Follower // called for each decision, under the mutex
	changed   mark.Mark  // the last decision that makes a difference to a restore
	gap       bool       // the recovery has found that decisions are lost
}

// Follower is called for each accepted decision, with the catalog that has not folded it yet. It must be short, as for
// Read.
type Follower func(d catalog.Decision, before *catalog.Catalog)

// Follow adds a follower. It must be called before the first decision.
func (l *Ledger) Follow(f Follower) { l.followers = append(l.followers, f) }

// Changed counts up to the last decision that makes a difference to a restore.
func (l *Ledger) Changed() *mark.Mark { return &l.changed }

// kept is the newest decisions, encoded, which have not been shipped to the bucket.
type kept struct {
	on        bool
	first     uint64 // the seq of decisions[0], or of the next decision if there are none
	decisions [][]byte
	bytes     int
}

// keptBytes is how many bytes of decisions are kept. If more gather, the bucket gets a snapshot.
const keptBytes = 64 << 10

// Keep makes the ledger keep decisions for Since, from the next one on.
func (l *Ledger) Keep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.kept = kept{on: true, first: l.mu.catalog.LastSeq() + 1}
}

// Since returns the decisions from the seq first on, and the seq of the last. If they are not kept that far back, whole
// is false.
func (l *Ledger) Since(first uint64) (decisions [][]byte, last uint64, whole bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := &l.mu.kept
	last = l.mu.catalog.LastSeq()
	if first < k.first || first > last {
		return nil, last, false
	}
	return append([][]byte(nil), k.decisions[first-k.first:]...), last, true
}

// Shipped discards the kept decisions up to the seq last.
func (l *Ledger) Shipped(last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.kept.drop(last)
}

// add keeps a decision. If that exceeds keptBytes, all kept decisions are discarded, including this one.
func (k *kept) add(seq uint64, d []byte) {
	if !k.on {
		return
	}
	k.decisions, k.bytes = append(k.decisions, d), k.bytes+len(d)
	if k.bytes > keptBytes {
		k.drop(seq)
	}
}

func (k *kept) drop(last uint64) {
	for len(k.decisions) > 0 && k.first <= last {
		k.bytes -= len(k.decisions[0])
		k.decisions[0] = nil
		k.decisions, k.first = k.decisions[1:], k.first+1
	}
}

// Decision folds a decision for the journal's recovery, which skips lost decisions. After such a gap, decisions that no
// longer fit the catalog are ignored.
func (l *Ledger) Decision(seq uint64, payload []byte) error {
	d, err := catalog.Decode(payload)
	if err != nil {
		return err
	}
	if l.gap = l.gap || seq != l.mu.catalog.LastSeq()+1; l.gap {
		l.mu.catalog.Resume(seq, d)
		return nil
	}
	return l.mu.catalog.Apply(seq, d)
}

// Next returns the seq after the last sealed record of a stream.
func (l *Ledger) Next(ordinal uint32) (uint64, bool) {
	s, ok := l.mu.catalog.ByOrdinal(ordinal)
	return s.SealedNext, ok
}

// Gone reports whether a stream was created and deleted. The catalog may have forgotten the stream since.
func (l *Ledger) Gone(ordinal uint32) bool { return l.mu.catalog.Gone(ordinal) }

// Sealed reports whether a hot file is sealed and not recycled.
func (l *Ledger) Sealed(file uint64) bool {
	_, ok := l.mu.catalog.File(file)
	return ok
}

// New returns a ledger that begins with c.
func New(c *catalog.Catalog) *Ledger {
	l := &Ledger{}
	l.mu.catalog = c
	return l
}

// Bind gives the ledger its journal, once that has recovered.
func (l *Ledger) Bind(j *journal.Journal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.journal = j
}

// Hooks are called as a decision advances. Each function may be nil.
type Hooks struct {
	Background bool // no caller waits for the decision: see journal.TryDecide

	Locked   func()                                     // while the decision is accepted, under the journal's mutex
	Accepted func(d catalog.Decision, t journal.Ticket) // under the ledger's mutex, before other goroutines see it
	Durable  func()                                     // once it is durable, before waiters are woken
}

// Decide accepts a decision, or refuses it without effect. The error is *catalog.IllegalError if the decision
// contradicts earlier ones, and otherwise that of journal.TryDecide. build makes the decision from the current catalog.
//
// The first decision of a life ends the claim of an earlier life. A copy of the directory has that claim too. So the
// copy knows where it diverged, and does not mistake the decisions that the original shipped for its own.
func (l *Ledger) Decide(build func(*catalog.Catalog) (catalog.Decision, error), h Hooks) (journal.Ticket, error) {
	l.mu.Lock()
	defer l.mu.journal.TellClock() // the callback may call the store, or panic
	defer l.mu.Unlock()
	d, err := build(l.mu.catalog)
	if err == nil {
		err = l.mu.catalog.Check(d)
	}
	if err != nil {
		return journal.Ticket{}, err
	}
	all, encoded := l.precededLocked(false, d)
	t, err := l.mu.journal.TryDecide(encoded, h.Background, h.Locked, h.Durable)
	if err != nil {
		return journal.Ticket{}, err
	}
	l.acceptedLocked(all, encoded, t)
	if h.Accepted != nil {
		h.Accepted(all[len(all)-1], t)
	}
	return t, nil
}

// precededLocked returns the decisions that must come first in this life, followed by own, and their encodings. appends
// means that records come with them.
func (l *Ledger) precededLocked(appends bool, own ...catalog.Decision) (all []catalog.Decision, encoded [][]byte) {
	claims := func(d catalog.Decision) bool { _, is := d.(catalog.Claimed); return is }
	if !l.mu.began && !slices.ContainsFunc(own, claims) && l.mu.catalog.Holds() {
		all = append(all, catalog.Lapsed{})
	}
	// If first > end, the next life could not know without Began that the places in between have no records.
	if end, first := l.mu.journal.FirstPlaces(); !l.mu.appends && (appends || first > end) {
		all = append(all, l.lifeLocked())
	}
	all = append(all, own...)
	for _, d := range all {
		encoded = append(encoded, catalog.Encode(nil, d))
	}
	return all, encoded
}

// acceptedLocked folds decisions that the journal has accepted. t is the ticket of the last one.
func (l *Ledger) acceptedLocked(all []catalog.Decision, encoded [][]byte, t journal.Ticket) {
	l.mu.began = true
	for i, d := range all {
		if _, is := d.(catalog.Began); is {
			l.mu.appends = true
			l.mu.journal.WantsFirst(false)
		}
		seq := t.First - uint64(len(all)-1-i)
		l.foldLocked(seq, d)
		l.mu.kept.add(seq, encoded[i])
	}
}

// foldLocked folds a decision that was accepted.
func (l *Ledger) foldLocked(seq uint64, d catalog.Decision) {
	for _, follow := range l.followers {
		follow(d, l.mu.catalog)
	}
	if err := l.mu.catalog.Apply(seq, d); err != nil {
		panic(fmt.Sprintf("ledger: an accepted decision does not fold: %v", err))
	}
	l.changed.Advance(l.mu.catalog.Changed())
}

// Read calls f with the current catalog. f must be short, and may keep only values that the catalog allows it to keep.
func (l *Ledger) Read(f func(*catalog.Catalog)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.mu.catalog)
}

// Replace makes c the catalog of a ledger that decides nothing. No other goroutine sees c before also has returned.
func (l *Ledger) Replace(c *catalog.Catalog, also func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.catalog = c
	also()
}

// Location returns the location of a pack.
func (l *Ledger) Location(pack uint64) (at catalog.Location) {
	l.Read(func(c *catalog.Catalog) { at = c.Location(pack) })
	return at
}

// Freeze returns a copy of the catalog and its position in the journal.
func (l *Ledger) Freeze() (*catalog.Catalog, catalog.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.freezeLocked()
}

// FreezeWithReach is Freeze and Reach at one moment. An older reach would lack an upload that the catalog has.
func (l *Ledger) FreezeWithReach() (c *catalog.Catalog, at catalog.Position, reach uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, at = l.freezeLocked()
	return c, at, l.reachLocked()
}

func (l *Ledger) freezeLocked() (*catalog.Catalog, catalog.Position) {
	file, epoch := l.mu.journal.OldestUnsealed()
	return l.mu.catalog.Clone(), catalog.Position{Seq: l.mu.catalog.LastSeq(), File: file, Epoch: epoch}
}
