// Package mover moves packs between the local disk and the bucket, and answers the most dangerous question of a store:
// may this copy be removed? It hides every request to the bucket, and how far the answers are trusted.
//
// A pack leaves the disk in four steps: it is uploaded (uploader.go), the upload is shipped (ship.go), its room is
// needed or it is old enough (evict.go, local_age.go), and the bucket confirms it (copies.go, confirm.go). Hydration is
// in hydrate.go.
//
// # Concurrency
//
// Three goroutines make one request each at a time: see porters. Two more delete objects: those of the tail, and
// strays. Their shared state is in package sched. Code that plans a removal calls the methods of Copies and Evictor.
package mover

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// Mover moves packs between the disk and the bucket. It has a few goroutines beside the coordinator's workers, so that
// the transfer of a large pack holds up nothing else. Each makes one request at a time. They communicate through the
// catalog and sched.State. Without a bucket there are no goroutines, and no pack has a copy elsewhere.
type Mover struct {
	*shared
	*Copies
	*Evictor
	*Hydrator
	owner    *owner
	uploader *uploader

	folding chan struct{} // the token for reading the catalog from the bucket
	workers sync.WaitGroup
	took    [moves]metric.Histogram // nanoseconds, of the moves that succeeded
	turns   atomic.Uint64           // of all goroutines: see Turns
}

// porter is one of the mover's goroutines.
type porter struct {
	name string
	does moveSet
}

// porters are the mover's goroutines: one claims, ships, erases and asks the bucket to confirm objects; one uploads;
// one hydrates. Packs are uploaded one at a time, in the order of their records, so that a restore has no gaps.
var porters = []porter{
	{ByMover, 1<<Look | 1<<Confirm | 1<<Visit | 1<<Probe | 1<<Claim | 1<<Ship | 1<<ConfirmBucket | 1<<Erase},
	{"uploader", 1 << Upload},
	{"hydrator", 1 << Hydrate},
}

// New returns a mover that is not started.
func New(cfg Config) *Mover {
	s := newShared(cfg)
	copies := &Copies{shared: s}
	evictor := &Evictor{shared: s, Copies: copies, staying: staying{file: retention.Never, again: retention.Never}}
	return &Mover{
		shared: s, Copies: copies, Evictor: evictor, folding: make(chan struct{}, 1),
		Hydrator: &Hydrator{shared: s, Copies: copies, Evictor: evictor},
		owner:    &owner{shared: s, Copies: copies},
		uploader: &uploader{shared: s, Copies: copies},
	}
}

// Moved counts up with every move, done or failed.
func (m *Mover) Moved() *mark.Mark { return &m.Sched.Moved }

// Took is how long the successful moves of a kind took, in nanoseconds.
func (m *Mover) Took(k Kind) *metric.Histogram { return &m.took[k] }

// Turns is how often the goroutines have looked for work. A sleeping goroutine takes no turns. Without a bucket it is
// 0.
func (m *Mover) Turns() uint64 {
	if m == nil {
		return 0
	}
	return m.turns.Load()
}

// IsFenced reports whether an error says that the bucket is not this store's, or no longer. After such an error nothing
// is retried in this life, unless the bucket may not be mounted yet: see sched.State.Unmounted.
func IsFenced(err error) bool {
	for _, final := range []error{cold.ErrFenced, cold.ErrOtherStore, cold.ErrNoHead} {
		if errors.Is(err, final) {
			return true
		}
	}
	return false
}

// Retry makes the mover retry failed moves at once, and check objects that are in doubt again. Earlier errors are
// forgotten, except for those of damaged packs.
func (m *Mover) Retry() {
	m.Bucket.Packs.RetryNow()
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Moves, st.Unanswered = sched.MoveErrors{}, 0
		expectMount(st)
		for _, p := range st.Packs.All() {
			p.Rechecked, p.SkipUntil, p.FetchAfter = false, time.Time{}, time.Time{}
		}
		retryLost(st)
		m.asks.Advance(m.asks.At() + 1) // under the lock, so that no running move records an old failure afterwards
	})
}

// Start starts the goroutines.
func (m *Mover) Start() {
	for i := range porters {
		p, r := &porters[i], &retries{m: m}
		yield := func() { m.Yield(p.name) }
		m.workers.Go(func() { sched.Work(m.ctx.Done(), yield, func() sched.Next { return m.plan(p, r) }) })
	}
	m.workers.Go(func() { m.Tail.Run(m.ctx) })
	m.workers.Go(m.sweepStrays)
}

// Stop cancels the running requests and waits for the goroutines. The next life finds out whether these requests took
// effect.
func (m *Mover) Stop() {
	m.cancel()
	m.workers.Wait()
	m.Sched.Moved.End()
	m.Hydrator.endWishes()
}

// NoteLanding notes for the next life which puts may still take effect. It is called after the last put has ended. If
// the note cannot be written, the next life does not wait for these puts.
func (m *Mover) NoteLanding() { _ = m.Bucket.Home.Leave(notes.Landing(m.Bucket.Packs.Landing())) }

// plan plans the next move of a goroutine.
func (m *Mover) plan(p *porter, r *retries) sched.Next {
	m.turns.Add(1)
	r.forget()
	owns := p.does.has(Claim)
	r.acted, r.asked = m.Sched.Acted.At(), m.Sched.Asked.At()
	r.planned, r.changed = time.Now(), m.Ledger.Changed().At()
	if owns && !m.owner.beginAdopting() {
		return m.rest(owns, r, time.Time{})
	}
	s, again := m.state(p, r)
	if owns && s.Claimed {
		_ = m.Bucket.Home.Save() // if this fails, the next instance begins its wait again
	}
	if move := Plan(s, p.does); move.Kind != Rest {
		return sched.Next{Job: func() { m.do(move, r) }}
	}
	return m.rest(owns, r, again)
}

// ByMover is the name of the goroutine that takes the bucket.
const ByMover = "mover"

// state gathers the input of Plan for a goroutine, in one critical section. again is when the goroutine may have work
// even if nothing changes, or zero.
func (m *Mover) state(p *porter, r *retries) (s State, again time.Time) {
	s = State{Failed: r.failed, Known: true}
	owns, err := p.does.has(Claim), m.Journal.Err()
	if owns {
		err = m.Journal.Here()
	}
	decides := err == nil && m.Journal.Supply.Wants().Active // nothing is decided before the first append
	var want sched.Want
	hydrates := false
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		if p.does.has(Upload) {
			again = retryLostIfDue(st)
		}
		if decides {
			m.gather(c, st, p, &s)
		} else if err = cmp.Or(err, st.Actions[sched.Activate].Err); err != nil {
			m.Hydrator.refuseAll(st, err)
		}
		if owns {
			s.ToVisit, again = m.owner.toVisit(st), m.ownerDue(st, r.planned)
		}
		// Before the bucket's status is known, it is not known which pack may be evicted to make room.
		if hydrates = decides && p.does.has(Hydrate) && (s.Known || s.Fenced || s.Failed[Look]); hydrates {
			want = m.Hydrator.toHydrate(c, st)
		}
	})
	if hydrates {
		s.ToHydrate = m.Hydrator.admit(want)
	}
	return s, again
}

// gather adds the status of the bucket and the pending changes to s. A move of another goroutine counts as failed if
// its last attempt failed.
func (m *Mover) gather(c *catalog.Catalog, st *sched.State, p *porter, s *State) {
	for k, err := range st.Moves {
		s.Failed[k] = s.Failed[k] || err != nil && !p.does.has(Kind(k))
	}
	owed := owes(c, st)
	s.Fenced, s.Seen, s.Probed, s.Claimed = st.Fenced != nil, st.Looked, st.Probed, st.Claimed
	s.Known, s.Owes = st.Looked || owed == sched.Checkpoint{}, owed.Pending(&st.Status)
	s.ToConfirmBucket = st.ToConfirmBucket
	s.ToUpload = firstInOrder(c, st, toUpload(c, st))
	s.Lacks = st.Behind && lacksObjects(c, st) || m.Copies.uploadsFirst(c, st)
	if p.does.has(Claim) {
		s.ToConfirm, s.ToErase = m.Copies.toConfirm(c, st), m.owner.toErase(c, st)
		s.Owes = m.owner.isLate(c, st) || s.Owes || m.Copies.isOutdated(c, st) || m.owner.renews(st)
		s.ToClear = m.owner.toClear(st)
	}
}

// toUpload is the first readable pack that is to be uploaded, 0 for none. Packs that are uploaded again come first.
func toUpload(c *catalog.Catalog, st *sched.State) uint64 {
	if again := toUploadAgain(c, st); again != 0 {
		return again
	}
	for p := range c.PacksToUpload() {
		if st.Packs.Of(p).Lost == nil {
			return p
		}
	}
	return 0
}

// firstInOrder returns next, or a pack with older records that the bucket lacks: then that one has to be uploaded
// first. Ids do not give the order of records, because a pack that is merged or cut again gets a new id.
func firstInOrder(c *catalog.Catalog, st *sched.State, next uint64) uint64 {
	if next == 0 || c.Location(next).Uploaded || !c.AddsRecords(next) {
		return next
	}
	oldest := c.NewestFile(next)
	for p := range c.PacksToUpload() {
		if file := c.NewestFile(p); file < oldest && st.Packs.Of(p).Lost == nil && c.AddsRecords(p) {
			next, oldest = p, file
		}
	}
	return next
}

// do makes one move and records its outcome.
func (m *Mover) do(move Move, r *retries) {
	adoptions := m.Sched.Status().Adoptions
	begin := time.Now()
	detail, err := m.act(move)
	if err == nil {
		m.took[move.Kind].Since(begin)
	}
	failed := err
	passed := errors.As(err, new(*passedError)) || m.ctx.Err() != nil
	var news bool
	var moved uint64
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if passed || r.overtaken() {
			failed = nil // the next move may succeed, or the store is closing and waiting callers are told so
		}
		news = !m.repeats(st, move.Kind, failed)
		if st.Moves[move.Kind] = failed; !passed {
			st.Troubles[move.Kind] = sched.Trouble{Err: err, At: m.now()}
		}
		if move.Kind == Visit {
			news = st.Visits.Ended(m.now(), err)
		}
		m.learn(st, move.Kind, err, adoptions)
		st.MoveCount++
		moved = st.MoveCount
	})
	if move.Kind != Hydrate && move.Kind != Visit { // these two are not retried: their callers get the error
		r.failed[move.Kind] = failed != nil
		r.pause(failed)
	}
	stopped := errors.Is(err, journal.ErrClosed) || m.ctx.Err() != nil
	if (detail != "" || err != nil) && news && !stopped {
		m.Event(Event{move, detail, err})
	}
	m.Sched.Moved.Advance(moved)
	m.Wake()                   // the other goroutines may have waited for this move
	m.Journal.FilesMayBeFree() // packs may be evicted, or it is known now that none will be
}

// learn records what the result of a move shows about the bucket. adoptions is their count when the move began.
func (m *Mover) learn(st *sched.State, k Kind, err error, adoptions int) {
	switch {
	// the bucket may be repaired, and a visit changes nothing
	case k == Visit && err != nil && !errors.Is(err, cold.ErrFenced):
		st.BucketSeen = sched.Moment{}
		clear(st.Confirmed) // earlier sightings of objects no longer count
	case IsFenced(err):
		if !st.Adopt && st.Adoptions == adoptions { // otherwise an adoption is ending the fence, or has ended it
			st.Fenced = err
			st.Unmounted = k == Look && errors.Is(err, cold.ErrNoHead) && adoptions == 0 && m.Bucket.Lease == nil
		}
	case err == nil && (k == Claim || k == Ship || k == ConfirmBucket):
		m.Copies.noteBucketConfirmed(st)
	}
}

// act makes one move.
func (m *Mover) act(move Move) (detail string, err error) {
	switch move.Kind {
	case Look:
		err = m.withHead(func() error { _, err := m.owner.look(); return err })
	case Confirm:
		return m.Copies.confirm(move.Pack)
	case Visit:
		err = m.withHead(m.owner.visit)
	case Probe:
		return m.owner.probe()
	case Claim:
		err = m.withHead(func() (err error) { detail, err = m.owner.claim(); return err })
	case Ship:
		err = m.withHead(m.owner.ship)
	case ConfirmBucket:
		err = m.withHead(func() error { return m.Bucket.Head.Holds(m.ctx) })
	case Upload:
		return m.uploader.upload(move.Pack)
	case Erase:
		if move.Pack == 0 {
			return "", m.withHead(func() error { return m.Bucket.Head.DeleteOld(m.ctx) })
		}
		return m.owner.erase(move.Pack)
	case Hydrate:
		return m.Hydrator.hydrate(move.Pack)
	}
	return detail, err
}
