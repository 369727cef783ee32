package retention

import (
	"errors"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/internal/unsent"
)

// Plan says what is due. confirmed is that the clock is right.
func (r *Retainer) Plan(confirmed bool) Plan {
	plan, _ := r.look(confirmed)
	return plan
}

// moment is one at which a plan was made.
type moment struct {
	grown  uint64
	shaped uint64
	stored bool   // see countsStored
	untold bool   // it is not, and there is a bucket that is to be told of trims, by this life or by a later one that is opened with it
	file   uint64 // hot files before this one take no more records
	open   uint64 // the plan has counted no record of a later hot file than this one
	back   int64  // how far the clock went back between two appends, at most
	full   bool   // the holds of consumers give way
	wall   int64
	at     time.Time
	asked  time.Time // when the first try of this look began
}

// planTries is how often a plan is made while the orders or the clock change, or the orders cannot be read.
const planTries = 3

// look returns a plan whose trims the present orders and the present clock allow. An order can come while the plan is
// made, and the clock can be put back. The plan may then have records that were appended afterwards, and it is made
// again.
func (r *Retainer) look(confirmed bool) (Plan, moment) {
	asked := time.Now()
	for try := 1; ; try++ {
		g, now := r.guard(confirmed, asked)
		current := g.KeepUnsent(r.FS, unsent.Log{Journal: r.Journal, Ledger: r.Ledger})
		if try > planTries {
			g.Safe = nothingSafe // the plan then trims nothing, and asks for another look
		}
		plan := Of(r.Ledger, r.Journal, r.Warm, r.Limits, now.wall, g, now.stored)
		if len(plan.Expiries) == 0 || current() && r.NowMs() >= now.wall {
			now.open = max(now.file, r.Journal.OpenID())
			return plan, now
		}
	}
}

// guard reads the clock, and returns what is known against that reading.
func (r *Retainer) guard(confirmed bool, asked time.Time) (Guard, moment) {
	now := moment{asked: asked, at: time.Now(), wall: r.NowMs(), back: r.Journal.Stats().Back}
	now.file, _ = r.Journal.OldestUnsealed()
	// The catalog shows a decision at once, but the records accepted before it show only when they are durable. So the
	// look counts for durable decisions only.
	durable := r.Journal.Lane(0).Durable()
	r.Ledger.Read(func(cat *catalog.Catalog) {
		now.grown, now.shaped, now.stored = min(cat.Grown(), durable), cat.Shaped(), r.countsStored(cat)
		now.untold = !now.stored && (r.Bucket != nil || len(cat.Terms()) > 0)
	})
	g := Guard{Share: r.Share, Trusted: Never}
	r.known.Lock()
	opened := r.known.begin(now)
	g.Earlier.Jumps = r.known.earlier.Jumps // that the clock is right says nothing of what it was
	if !confirmed {
		g.Trusted, g.Opened, g.Passed = r.known.trust.upTo(now.at), opened.wallMs, now.at.Sub(opened.at).Milliseconds()
		if g.Earlier = r.known.earlier; g.Earlier.Back > 0 {
			g.Earlier.Measured = g.Earlier.Measured.with(r.known.counting.mark(&g.Earlier.Measured, now))
		}
	}
	g.Since = func(ordinal uint32) int64 { return r.since(ordinal, now, confirmed) }
	now.full = r.known.givesWay
	r.known.Unlock()
	if r.Consumers != nil {
		now.full = now.full || r.Manual && r.Journal.Room.Full() != nil
		g.Held = r.Consumers.Holds(now.full)
	}
	return g, now
}

// Of says what is due in a store, or in what somebody sees of one. Bytes of
// runs in hot files may have to be read from these, so they are only asked for where a
// limit is in bytes, or something is due. What was in packs that are missing does not
// count as kept: the file may be put back, and what was trimmed may not. stored says that limits in bytes and records count
// what is in the bucket.
func Of(l *ledger.Ledger, j *journal.Journal, w *warm.Tier, rest catalog.Limits, nowMs int64, g Guard, stored bool) Plan {
	lost := func(pack uint64) bool {
		if w.Whole() {
			return false
		}
		_, err := w.Pack(pack)
		return err != nil && !errors.Is(err, warm.ErrUnknown) && !l.Location(pack).Uploaded
	}
	g.File = filesOf(l)
	in := func(pack uint64) bool { return isStored(l, pack) }
	if !stored {
		in = nil
	}
	plan := planWith(l, j, lost, in, rest, nowMs, g, false)
	if len(plan.Expiries) == 0 {
		return plan
	}
	return planWith(l, j, lost, in, rest, nowMs, g, true)
}

// atOnce is how many streams are looked at under the ledger's mutex.
const atOnce = 256

func planWith(l *ledger.Ledger, j *journal.Journal, lost, stored func(pack uint64) bool, rest catalog.Limits, nowMs int64, g Guard, weigh bool) Plan {
	p := NewPlanner(nowMs, g)
	if rest.MaxAgeMs > 0 {
		p.open(&Holding{Limits: rest}) // there may be streams later
	}
	var states [atOnce]catalog.StreamState
	var limits [atOnce]catalog.Limits
	var since [atOnce]int64
	h := &Holding{}
	for from, more := uint32(1), true; more; from += atOnce {
		n := 0
		l.Read(func(cat *catalog.Catalog) {
			for o := from; o < from+atOnce && o < cat.NextOrdinal(); o++ {
				most := LimitsOf(cat, o, rest)
				if most == (catalog.Limits{}) {
					continue
				}
				if s, ok := cat.ByOrdinal(o); ok && !s.Deleted && !catalog.IsReserved(s.Name) {
					states[n], limits[n], since[n] = s, most, g.since(o)
					n++
				}
			}
			more = uint64(from)+atOnce < uint64(cat.NextOrdinal())
		})
		for i := range n {
			h.fill(&states[i], limits[i], j, lost, stored, weigh)
			h.Since = since[i]
			h.keep(g.safe(&states[i]))
			p.Add(h)
		}
	}
	return p.Plan()
}

// LimitsOf are the limits that hold for a stream.
func LimitsOf(cat *catalog.Catalog, ordinal uint32, rest catalog.Limits) catalog.Limits {
	if own, ok := cat.Limits(ordinal); ok {
		return own
	}
	return rest
}

// fill makes h what a stream holds.
func (h *Holding) fill(s *catalog.StreamState, most catalog.Limits, j *journal.Journal, lost, stored func(pack uint64) bool, weigh bool) {
	*h = Holding{Ordinal: s.Ordinal, Name: s.Name, Limits: most, First: s.First, Pieces: h.Pieces[:0]}
	lane := j.Lane(s.Ordinal)
	if lane == nil {
		return // it is being deleted
	}
	weigh = weigh || most.MaxBytes > 0
	if most.MaxBytes == 0 && most.MaxRecords == 0 {
		stored = nil
	}
	h.Stored = stored != nil
	h.Pieces = piecesOf(h.Pieces, s, lost, stored, func(seq uint64) int64 {
		if !weigh {
			return 0
		}
		return j.Records.RunBytesAt(&lane.Stream, seq)
	})
	h.Rest.Records, h.Rest.Bytes, h.Oldest = lane.Behind(s.SealedNext)
}
