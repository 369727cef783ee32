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
// strays. Their shared state is in memo, under one mutex that is taken inside the ledger's.
// Code that plans a removal calls the methods of Copies and Evictor.
package mover

import (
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
	"github.com/aof2/aof/internal/tier/cold"
)

// Mover moves packs between the disk and the bucket. It has a few goroutines beside the coordinator's workers, so that
// the transfer of a large pack holds up nothing else. Each makes one request at a time. They communicate through the
// catalog and memo. Without a bucket there are no goroutines, and no pack has a copy elsewhere.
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
	moved   mark.Mark               // counts moves done, also those that failed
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
func (m *Mover) Moved() *mark.Mark { return &m.moved }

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
// is retried in this life, unless the bucket may not be mounted yet: see memo.unmounted.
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
	m.mu.Lock()
	m.mu.errs = [moves]error{}
	m.mu.expectMountLocked()
	clear(m.mu.confirm.rechecked)
	clear(m.mu.confirm.skipUntil)
	m.mu.confirm.vain = 0
	clear(m.mu.hydrate.vain)
	m.mu.readAgainLocked()
	m.mu.Unlock()
	m.asks.Advance(m.asks.At() + 1)
}

// Start starts the goroutines.
func (m *Mover) Start() {
	for i := range porters {
		m.workers.Go(func() { m.work(&porters[i]) })
	}
	m.workers.Go(func() { m.Tail.Run(m.ctx) })
	m.workers.Go(m.sweepStrays)
}

// Stop cancels the running requests and waits for the goroutines. The next life finds out whether these requests took
// effect.
func (m *Mover) Stop() {
	m.cancel()
	m.workers.Wait()
	m.moved.End()
	m.Hydrator.endWishes()
}

// NoteLanding notes for the next life which puts may still take effect. It is called after the last put has ended. If
// the note cannot be written, the next life does not wait for these puts.
func (m *Mover) NoteLanding() { _ = m.Bucket.Home.Leave(notes.Landing(m.Bucket.Packs.Landing())) }

// work plans and acts until it is stopped.
func (m *Mover) work(p *porter) {
	owns := p.does.has(Claim)
	r := retries{m: m, uploads: p.does.has(Upload)}
	for {
		m.turns.Add(1)
		m.Yield(p.name)
		if m.ctx.Err() != nil {
			return // a request that is begun now may or may not be sent
		}
		r.forget()
		if r.uploads {
			m.uploader.readAgain()
		}
		acted, woken := m.Acted.At(), m.woken.At()
		r.planned, r.changed = time.Now(), m.Ledger.Changed().At()
		if owns && !m.owner.beginAdopting() {
			m.rest(owns, &r, acted, woken)
			continue
		}
		s := m.state(p, r.failed)
		if owns && s.Claimed {
			_ = m.Bucket.Home.Save() // if this fails, the next life begins its wait anew
		}
		move := Plan(s, p.does)
		if move.Kind == Rest {
			m.rest(owns, &r, acted, woken)
			continue
		}
		m.do(move, &r)
	}
}

// ByMover is the name of the goroutine that takes the bucket.
const ByMover = "mover"

// state gathers the input of Plan for a goroutine. failed says which of its moves have failed.
func (m *Mover) state(p *porter, failed [moves]bool) State {
	s := State{Failed: failed, Known: true, ToVisit: p.does.has(Visit) && m.owner.toVisit()}
	owns, err := p.does.has(Claim), m.Journal.Err()
	if owns {
		err = m.Journal.Here()
	}
	if err != nil {
		m.Hydrator.refuseAll(err)
		return s // nothing is decided any more
	}
	if !m.Journal.Supply.Wants().Active {
		if err := m.Inactive(); err != nil {
			m.Hydrator.refuseAll(err)
		}
		return s // nothing is decided before the first append
	}
	var owed, changed uint64
	var outdated bool
	m.Ledger.Read(func(c *catalog.Catalog) {
		s.ToUpload = m.Copies.inOrder(c, m.Copies.toUpload(c))
		if owns {
			s.ToConfirm, s.ToErase = m.Copies.toConfirm(c), m.owner.toErase(c)
		}
		changed = c.Changed()
		uncut := m.Uncut(c)
		m.mu.Lock()
		defer m.mu.Unlock()
		owed, s.Lacks = m.Copies.owesLocked(c), m.mu.behind && m.Copies.lacksLocked(c) || m.Copies.firstLocked(c, uncut)
		outdated = owns && m.Copies.outdatedLocked(c)
	})
	m.standing(&s, owed, p)
	if owns {
		s.Owes = m.owner.isLate(changed) || s.Owes || outdated || m.owner.renews()
		s.ToClear = m.owner.toClear()
	}
	// before that, it is not known which pack may be evicted to make room
	if p.does.has(Hydrate) && (s.Known || s.Fenced || s.Failed[Look]) {
		s.ToHydrate = m.Hydrator.planHydrate()
	}
	return s
}

// standing adds to s what this life knows of the bucket. A move of another goroutine counts as failed if its last
// attempt failed.
func (m *Mover) standing(s *State, owed uint64, p *porter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, err := range m.mu.errs {
		s.Failed[k] = s.Failed[k] || err != nil && !p.does.has(Kind(k))
	}
	s.Fenced, s.Seen, s.Probed, s.Claimed = m.mu.fenced != nil, m.mu.looked, m.mu.probed, m.mu.claimed
	s.ToConfirmBucket = m.mu.confirm.toConfirmBucket
	s.Known = m.mu.looked || owed == 0
	s.Owes = owed > m.mu.shipped
}

// toUpload is the first readable pack that is to be uploaded, 0 for none. Packs that are uploaded again come first.
func (cs *Copies) toUpload(c *catalog.Catalog) uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if again := cs.toUploadAgainLocked(c); again != 0 {
		return again
	}
	for p := range c.PacksToUpload() {
		if cs.mu.lost[p] == nil {
			return p
		}
	}
	return 0
}

// inOrder returns next, or a pack with older records that the bucket lacks: then that one has to be uploaded first. Ids
// do not give the order of records, because a pack that is merged or cut again gets a new id.
func (cs *Copies) inOrder(c *catalog.Catalog, next uint64) uint64 {
	if next == 0 || c.Location(next).Uploaded || !c.AddsRecords(next) {
		return next
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	oldest := c.NewestFile(next)
	for p := range c.PacksToUpload() {
		if file := c.NewestFile(p); file < oldest && cs.mu.lost[p] == nil && c.AddsRecords(p) {
			next, oldest = p, file
		}
	}
	return next
}

// do makes one move and records its outcome.
func (m *Mover) do(move Move, r *retries) {
	adoptions := m.adoptions()
	begin := time.Now()
	detail, err := m.act(move)
	if err == nil {
		m.took[move.Kind].Since(begin)
	}
	failed := err
	passed := errors.As(err, new(*passedError)) || m.ctx.Err() != nil
	if passed || r.overtaken() {
		failed = nil // the next move may succeed, or the store is closing and waiting callers are told so
	}
	m.mu.Lock()
	news := !m.repeatsLocked(move.Kind, failed)
	m.mu.errs[move.Kind] = failed
	if !passed {
		m.mu.met[move.Kind] = trouble{err, m.now()}
	}
	if move.Kind == Visit {
		news = m.mu.visit.ended(m.now(), err)
	}
	switch {
	// the bucket may be repaired, and a visit changes nothing
	case move.Kind == Visit && err != nil && !errors.Is(err, cold.ErrFenced):
		m.mu.confirm.bucketSeen = moment{}
		clear(m.mu.confirm.seen) // earlier sightings of objects no longer count
	case IsFenced(err):
		if !m.mu.adopt && m.mu.adoptions == adoptions { // otherwise an adoption is ending the fence, or has ended it
			m.mu.fenced = err
			m.mu.unmounted = move.Kind == Look && errors.Is(err, cold.ErrNoHead) && adoptions == 0 && m.Bucket.Lease == nil
		}
	case err == nil && (move.Kind == Claim || move.Kind == Ship || move.Kind == ConfirmBucket):
		m.Copies.confirmBucketLocked()
	}
	m.mu.moves++
	moved := m.mu.moves
	m.mu.Unlock()
	if move.Kind != Hydrate && move.Kind != Visit { // these two are not retried: their callers get the error
		r.failed[move.Kind] = failed != nil
		r.pause(failed)
	}
	stopped := errors.Is(err, journal.ErrClosed) || m.ctx.Err() != nil
	if (detail != "" || err != nil) && news && !stopped {
		m.Event(Event{move, detail, err})
	}
	m.moved.Advance(moved)
	m.Wake()                   // the other goroutines may have waited for this move
	m.Journal.FilesMayBeFree() // packs may be evicted, or it is known now that none will be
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
