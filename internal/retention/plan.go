package retention

import (
	"math"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/segment"
)

// Holding is what one stream holds, as far as limits are concerned.
type Holding struct {
	Ordinal uint32
	Name    string
	Limits  catalog.Limits
	First   uint64  // where it begins
	Pieces  []Piece // what is sealed of it, oldest first; none ends below First
	Rest    Amount  // behind them, in files that are not sealed
	Oldest  int64   // the time of its first record in the open file, 0 when there is none
	Since   int64   // when its limit in time was set, if that is new; see newer
	Stored  bool    // limits in bytes and records count only what the bucket has
	Unsent  int     // so many of the last pieces have records that are not safe at a server
	Server  string  // that server
}

// Piece is records that lie side by side, in a sealed file or in a segment. It goes as
// a whole or not at all: nothing is known of what is in it, and the room comes back in
// such pieces only.
type Piece struct {
	First, Last uint64
	Bytes       int64
	Newest      int64  // no record of it has a later time, in milliseconds
	by          int64  // it was accepted by then: see date
	file, pack  uint64 // the newest hot file that has any of it; if that is 0, the pack knows
	Lost        bool   // nothing of it can be read, so that it counts for nothing
	Apart       bool   // the bucket does not have it
}

// Amount is so many records and bytes.
type Amount struct {
	Records uint64
	Bytes   int64
}

func (a *Amount) add(b Amount) { a.Records, a.Bytes = a.Records+b.Records, a.Bytes+b.Bytes }

func (a Amount) less(b Amount) Amount { return Amount{a.Records - b.Records, a.Bytes - b.Bytes} }

// exceeds reports whether a is more than a share of the whole.
func (a Amount) exceeds(share float64, whole Amount) bool {
	return float64(a.Records) > share*float64(whole.Records) || float64(a.Bytes) > share*float64(whole.Bytes)
}

// Reason is the limit that a trim follows from.
type Reason uint8

// The reasons. Where several limits are exceeded it is the one that takes most.
const (
	ByAge Reason = iota + 1
	ByBytes
	ByRecords
)

// Expiry is what one stream loses by its limits: its records before First.
type Expiry struct {
	Ordinal uint32
	Name    string
	Limits  catalog.Limits // from which it follows
	Before  uint64         // where the stream begins
	First   uint64         // where it is to begin
	Amount
	Newest int64 // no record that goes has a later time
	Why    Reason
	Held   bool // it is put off, see Guard
}

// Guard keeps a clock that is wrong from deleting what is young.
//
// What becomes due as time goes by becomes due little by little. Where more than a
// share of what all streams with the same limit in time hold becomes due at once, either the store
// was not open for long, or the clock was put forward, or somebody has set another limit, which
// may be a mistake: which of these nobody here can know, and so nothing goes by its age
// until somebody has confirmed it. Due by Trusted is what time that went by while the store was open
// has made due; that does not count.
//
// Nor does what the store has held for as long as its limit since it was opened, or since the clock jumped: that is as old as it
// has to be, whatever the clock says. So nothing is put off for longer than its limit while the store is open. Of the time before that,
// what counts is what earlier lives have seen go by: see Earlier.
//
// What is old for certain goes, whatever else is put off. What was put off once stays in doubt until it is that old, although it is no
// large share any more when others have come.
type Guard struct {
	Share   float64                    // of the records, or of the bytes; 1 puts nothing off
	Trusted int64                      // milliseconds
	Opened  int64                      // what the clock said when the store was opened, or behind its last jump
	Passed  int64                      // how many milliseconds have passed since, by a clock that does not jump
	Earlier Earlier                    // what lives before this one have noted
	Since   func(ordinal uint32) int64 // gives Holding.Since; nil where no limit is new
	File    func(pack uint64) uint64   // the newest hot file in a pack

	// Safe gives the last record of a stream that no server is waiting for, and the server that waits for the next one.
	// It is nil where nothing is sent.
	Safe func(*catalog.StreamState) (seq uint64, server string)
	// Held reports whether a consumer holds any of a stream's records up to last. It may be nil.
	Held func(ordinal uint32, last uint64) bool
}

// fileOf is the newest hot file that has any of a piece.
func (g *Guard) fileOf(q *Piece) uint64 {
	if q.file != 0 {
		return q.file
	}
	return g.File(q.pack)
}

func (g *Guard) since(ordinal uint32) int64 {
	if g.Since == nil {
		return 0
	}
	return g.Since(ordinal)
}

// lacks is how long it takes until nobody has to confirm that a piece of a stream is due.
func (g *Guard) lacks(h *Holding, q *Piece, now int64) int64 {
	ageMs, by := h.Limits.MaxAgeMs, q.by
	if h.Since != 0 && DueAt(by, ageMs) <= h.Since { // and not by time, but because that is the limit now
		if left := DueAt(h.Since, ageMs) - now; left > 0 {
			return left
		}
	}
	if g.Earlier.doubts(ageMs) {
		return 0 // the store has counted that itself
	}
	if DueAt(by, ageMs) <= g.Trusted && by > g.Earlier.Copied {
		return 0
	}
	return max(0, DueAt(max(by, g.Opened), ageMs)-g.Opened-g.Passed-g.Earlier.passed(by, g.Opened))
}

// Plan is what is to be done so that streams keep to their limits.
type Plan struct {
	Expiries []Expiry // those that are held too
	Sudden   Amount   // what became due at once by its age; if that is too much, in the streams with the limit of which most did
	Doubted  int64    // what was accepted by then is put off unless it is old for certain; 0 for nothing
	Aging    Amount   // what these streams hold, or all with a limit in time
	Held     bool     // only what is old for certain goes by its age, until that is confirmed
	Until    int64    // when the first of what is held goes without being confirmed
	HeldAge  int64    // the limit in time of that, in milliseconds
	Waits    bool     // more is beyond limits, and goes when the bucket has what takes its place
	Servers  []string // more is beyond limits, and goes when these servers have it
	Unread   bool     // more is beyond limits, and goes when consumers have handled it
	Roll     bool     // the open file holds a record that is due: it goes when its file is sealed
	Next     int64    // when more becomes due by its age if nothing else happens, math.MaxInt64 for never
	Shortest int64    // the shortest limit in time of a stream that holds anything, math.MaxInt64 for none
}

// Never is a Plan's Next when nothing will become due.
const Never = math.MaxInt64

// Planner gathers what streams hold, one after another. It is pure: it has no
// clock and looks at nothing but what it is given.
type Planner struct {
	now    int64
	guard  Guard
	plan   Plan
	sure   []Expiry // for each of plan.Expiries: what goes of it whatever the clock says
	lacks  int64    // the least that Guard.lacks says of what became due at once
	ageMs  int64    // the limit in time of that
	newest int64    // by when what became due at once was accepted
	ages   map[int64]*aging
	doubt  bool // some of what became due at once was in doubt before

	streams int  // how many were added
	waits   bool // some pieces that are due have not been sent
}

// aging is what the streams with one limit in time hold.
type aging struct {
	all   Amount
	fresh Amount // what of it became due at once, and was not in doubt before
}

// NewPlanner returns a planner that has seen no stream.
func NewPlanner(nowMs int64, g Guard) *Planner {
	if g.Share >= 1 { // nobody wants to be asked, nor to wait
		g.Earlier.Copied, g.Earlier.Measured = 0, Measured{}
	}
	return &Planner{now: nowMs, guard: g, plan: Plan{Next: Never, Shortest: Never}, lacks: Never, ages: map[int64]*aging{}}
}

// Add plans one stream. It keeps nothing of h but its name.
func (p *Planner) Add(h *Holding) {
	p.date(h)
	total := h.Rest
	for i := range h.Pieces {
		total.add(h.amount(i))
	}
	size, why := h.bySize(h.Stored)
	if h.Stored {
		here, _ := h.bySize(false)
		p.plan.Waits = p.plan.Waits || here > size
	}
	age, alike := 0, p.ages[h.Limits.MaxAgeMs]
	if h.Limits.MaxAgeMs > 0 {
		age = p.byAge(h)
		if alike == nil {
			alike = &aging{}
			p.ages[h.Limits.MaxAgeMs] = alike
		}
		alike.all.add(total)
		p.plan.Aging.add(total)
		if total.Records > 0 {
			p.plan.Shortest = min(p.plan.Shortest, h.Limits.MaxAgeMs)
		}
		p.open(h)
	}
	sent := p.sent(h, max(size, age))
	size, age = min(size, sent), min(age, sent)
	sure, sureWhy := size, why
	for i := size; i < sent && h.Limits.MaxAgeMs > 0; i++ {
		by := h.Pieces[i].by
		if DueAt(by, h.Limits.MaxAgeMs) > p.now {
			continue // what is behind it counts too: the guard measures what looks old, which may be more than what can go
		}
		if lacks := p.guard.lacks(h, &h.Pieces[i], p.now); lacks > 0 {
			p.plan.Sudden.add(h.amount(i))
			if lacks < p.lacks {
				p.lacks, p.ageMs = lacks, h.Limits.MaxAgeMs
			}
			p.newest = max(p.newest, by)
			if by <= max(p.guard.Earlier.Doubted, p.guard.Earlier.Copied) {
				p.doubt = true
			} else {
				alike.fresh.add(h.amount(i))
			}
		} else if sure == i && i < age {
			sure, sureWhy = i+1, ByAge
		}
	}
	if age > size {
		size, why = age, ByAge
	}
	if size > 0 {
		p.plan.Expiries = append(p.plan.Expiries, h.expiry(size, why))
		p.sure = append(p.sure, h.expiry(sure, sureWhy))
	}
}

// date finds out by when each piece was accepted. That is its newest time, unless a clock was wrong which has been put right: if it was
// behind, see Jumps; and if it was ahead, the piece was accepted before the next one, or before what lies in the open file.
func (p *Planner) date(h *Holding) {
	if h.Oldest != 0 {
		h.Oldest = p.guard.Earlier.date(h.Oldest, h.Limits.MaxAgeMs, p.now)
	}
	if p.guard.Earlier.doubts(h.Limits.MaxAgeMs) {
		for i := range h.Pieces {
			h.Pieces[i].by = p.now - p.guard.Earlier.since(p.guard.fileOf(&h.Pieces[i]))
		}
		return
	}
	next := p.now
	if h.Oldest != 0 {
		next = min(next, h.Oldest)
	}
	for i := len(h.Pieces) - 1; i >= 0; i-- {
		by := p.guard.Earlier.date(h.Pieces[i].Newest, h.Limits.MaxAgeMs, p.now)
		if by > p.now {
			by = next
		}
		h.Pieces[i].by, next = by, by
	}
}

// open looks at what a stream has in the open file. What is appended from now on is as
// young as now. A record from the future ends the file: the next one tells by when it was accepted.
func (p *Planner) open(h *Holding) {
	oldest := p.now
	if h.Oldest != 0 {
		oldest = h.Oldest
	}
	if due := DueAt(oldest, h.Limits.MaxAgeMs); due > p.now && oldest <= p.now+clockSlack.Milliseconds() {
		p.plan.Next = min(p.plan.Next, Late(due, h.Limits.MaxAgeMs))
	} else {
		p.plan.Roll = true
	}
}

// Plan is what follows for all streams together.
func (p *Planner) Plan() Plan {
	r := p.plan
	r.Next = min(r.Next, p.nextSent())
	var most *aging
	for _, a := range p.ages {
		if a.fresh.exceeds(p.guard.Share, a.all) && (most == nil || a.fresh.Records > most.fresh.Records) {
			most = a
		}
	}
	switch r.Held = true; {
	case most != nil:
		r.Sudden, r.Aging, r.Doubted = most.fresh, most.all, max(p.guard.Opened, p.newest)
	case p.doubt:
		r.Doubted = p.guard.Earlier.Doubted
	default:
		r.Held = false
		return r
	}
	r.Until, r.HeldAge = DueAt(p.now, p.lacks), p.ageMs
	r.Expiries, r.Next = nil, min(r.Next, r.Until)
	for i, x := range p.plan.Expiries {
		sure := p.sure[i]
		if sure.First != 0 {
			r.Expiries = append(r.Expiries, sure)
		}
		if sure.First < x.First {
			if sure.First != 0 {
				x.Before, x.Amount = sure.First, x.less(sure.Amount)
			}
			x.Held = true
			r.Expiries = append(r.Expiries, x)
		}
	}
	return r
}

// amount is what is left of a piece behind where the stream begins.
func (h *Holding) amount(i int) Amount {
	q := &h.Pieces[i]
	if q.Lost {
		return Amount{}
	}
	return Amount{q.Last + 1 - max(q.First, h.First), q.Bytes}
}

// counts is what of a piece takes the place of others. stored says that only what is in the bucket does.
func (h *Holding) counts(i int, stored bool) Amount {
	if stored && h.Pieces[i].Apart {
		return Amount{}
	}
	return h.amount(i)
}

// bySize is how many pieces go because what is behind them is enough, here or in the bucket.
func (h *Holding) bySize(stored bool) (n int, why Reason) {
	var left Amount
	if !stored {
		left = h.Rest
	}
	for i := range h.Pieces {
		left.add(h.counts(i, stored))
	}
	for i := range h.Pieces {
		left = left.less(h.counts(i, stored))
		switch most := h.Limits; {
		case most.MaxBytes > 0 && left.Bytes >= most.MaxBytes:
			n, why = i+1, ByBytes
		case most.MaxRecords > 0 && left.Records >= uint64(most.MaxRecords):
			n, why = i+1, ByRecords
		default:
			return n, why
		}
	}
	return n, why
}

// byAge is how many pieces go because every record in them is old enough.
func (p *Planner) byAge(h *Holding) (n int) {
	for i := range h.Pieces {
		if due := DueAt(h.Pieces[i].by, h.Limits.MaxAgeMs); due > p.now {
			p.plan.Next = min(p.plan.Next, Late(due, h.Limits.MaxAgeMs))
			break
		}
		n = i + 1
	}
	return n
}

// DueAt is when a record of that time has reached an age.
func DueAt(timeMs, ageMs int64) int64 {
	if timeMs > Never-ageMs {
		return Never
	}
	return timeMs + ageMs
}

// Late is when a piece that becomes due at that time is looked at: a little later, so
// that many go together. It is a 64th of the age, and a minute at most.
func Late(due, ageMs int64) int64 {
	return DueAt(due, min(ageMs/64, time.Minute.Milliseconds()))
}

// expiry takes the first n pieces.
func (h *Holding) expiry(n int, why Reason) Expiry {
	if n == 0 {
		return Expiry{}
	}
	x := Expiry{
		Ordinal: h.Ordinal, Name: h.Name, Limits: h.Limits,
		Before: h.First, First: h.Pieces[n-1].Last + 1, Newest: h.Pieces[0].Newest, Why: why,
	}
	for i := range n {
		x.Amount.add(h.amount(i))
		x.Newest = max(x.Newest, h.Pieces[i].Newest)
	}
	return x
}

// FramesIn is how many bytes the frames of a segment take of its length, at least: the
// rest is the same for one record as for many.
func FramesIn(length int64) int64 {
	frames := int(length/segment.SegmentFrameBytes) + 1
	return max(0, length-segment.HeaderBytes-segment.FooterBytes-segment.IndexBound(frames, 1))
}

// piecesOf are the pieces of a stream, in memory that is used again. bytes is asked for
// those that lie in a hot file alone, by their last record, and lost for those that lie
// in a pack alone. stored says whether the bucket has a pack; it is nil where that is all the same.
func piecesOf(into []Piece, s *catalog.StreamState, lost, stored func(pack uint64) bool, bytes func(seq uint64) int64) []Piece {
	into = into[:0]
	runs, segments := s.Runs, s.Segments
	for len(runs) > 0 || len(segments) > 0 {
		var q Piece
		if len(segments) > 0 && (len(runs) == 0 || segments[0].First <= runs[0].First) {
			g := segments[0]
			q = Piece{First: g.First, Last: g.Last, Bytes: FramesIn(g.Len), Newest: g.Newest, pack: g.Pack}
			segments = segments[1:]
			hot := false
			for len(runs) > 0 && runs[0].Last <= g.Last {
				runs, hot = runs[1:], true
			}
			q.Lost = !hot && lost(g.Pack)
			q.Apart = stored != nil && !stored(g.Pack)
		} else {
			q = Piece{First: runs[0].First, Last: runs[0].Last, Newest: runs[0].Newest, file: runs[0].File, Apart: stored != nil}
			if q.Last >= s.First {
				q.Bytes = bytes(q.Last)
			}
			runs = runs[1:]
		}
		if q.Last >= s.First {
			into = append(into, q)
		}
	}
	return into
}
