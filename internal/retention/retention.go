// Package retention keeps streams to their limits in time, bytes and records. It hides which pieces of a stream may go when, and how a clock
// that is wrong is kept from deleting what is young.
package retention

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/tier/warm"
)

// Config says how much streams keep that have no limits of their own.
type Config struct {
	Limits catalog.Limits
	Share  float64          // see Guard
	Manual bool             // only Expire trims
	Now    func() time.Time // the clock that records are stamped with

	Consumers Consumers // nil for none
}

// Store is what a retainer works on.
type Store struct {
	FS      fsys.FS
	Ledger  *ledger.Ledger
	Journal *journal.Journal
	Warm    *warm.Tier
	HotOnly bool   // nothing is cut
	Bucket  Bucket // nil where there is none

	Full   func() bool                    // appends find no room
	Accept Deciding                       // accepts a decision of the store's own, once the journal has room for it
	Roll   func() error                   // ends the open file
	Event  func(detail string, err error) // is told of what was trimmed, and of what is held
	Stop   <-chan struct{}                // closed when the store closes
}

// Bucket is what a retainer has to know of the bucket.
type Bucket interface {
	Fenced() error      // why it is not this store's any more
	LastFailure() error // why nothing gets there
	UploadFirst(uint64) // has it get what lies in packs of hot files below that one before it is told of trims
}

// Retainer keeps the streams of one store to their limits.
type Retainer struct {
	Config
	Store
	notes chan struct{} // holds who writes what this life leaves for the next; End keeps it
	known known
}

// New returns a retainer that has not looked yet.
func New(cfg Config, s Store) *Retainer {
	return &Retainer{Config: cfg, Store: s, notes: make(chan struct{}, 1), known: known{next: -Never}}
}

// End waits for who writes what this life leaves for the next. Nobody does afterwards.
func (r *Retainer) End() { r.notes <- struct{}{} }

// known is what is known between two looks at what streams hold.
type known struct {
	sync.Mutex
	looked  uint64 // Catalog.Grown at the last look: until it is another, only time can make something due
	next    int64  // when it does, in milliseconds; -Never before the first look
	seen    trust  // the reading at the last look
	trust   trust
	opened  trust   // the reading at the first look of this life, or behind the last jump of the clock
	earlier Earlier // what lives before have noted, and what is in doubt
	newer   newer
	counting
	noted    bool     // that this life began
	backup   bool     // see Retainer.Unconfirmed
	debt     debt     // to the bucket
	held     Plan     // the last look at which something was put off; only while it is
	servers  []string // Plan.Servers of the last look
	unread   bool     // Plan.Unread of the last look
	givesWay bool     // the next look ignores the holds of consumers
	expired  Amount
	woken    bool // the journal was made ready for decisions, because of something that is due
}

// trust is a reading of the clock that nothing speaks against, and when it was taken by
// a clock that does not jump.
type trust struct {
	wallMs int64
	at     time.Time // zero before the first
}

// clockSlack is by how much the clock may get ahead of time without being taken for one
// that was put forward.
const clockSlack = time.Minute

// upTo is up to when time has made records due, and not the clock alone.
func (t trust) upTo(now time.Time) int64 {
	if t.at.IsZero() {
		return -Never
	}
	return t.wallMs + (now.Sub(t.at) + clockSlack).Milliseconds()
}

// isOff reports whether the clock has jumped since the reading, or there is none.
func (t trust) isOff(now moment) bool {
	ahead := now.wall - t.wallMs - now.at.Sub(t.at).Milliseconds()
	return t.at.IsZero() || max(ahead, -ahead) > clockSlack.Milliseconds()
}

// Begin counts for a first look where there are no limits, which nothing is beyond.
func (r *Retainer) Begin() {
	limited, isBackup := r.Manual, false
	r.Ledger.Read(func(cat *catalog.Catalog) { limited, isBackup = limited || r.Limited(cat), IsBackup(cat, r.Journal) })
	r.known.backup = isBackup && EarlierLives(r.FS, r.Limits, isBackup, r.NowMs()).Copied != 0
	if limited {
		r.known.earlier = EarlierLives(r.FS, r.Limits, isBackup, r.NowMs())
		if r.Bucket != nil {
			r.inherit(r.known.earlier.Debt)
		}
	} else {
		r.known.trust = trust{r.NowMs(), time.Now()}
	}
}

// Expiring are the numbers of records and bytes that go, and that are held.
func (r *Plan) Expiring() (goes, held Amount) {
	for i := range r.Expiries {
		if x := &r.Expiries[i]; x.Held {
			held.add(x.Amount)
		} else {
			goes.add(x.Amount)
		}
	}
	return goes, held
}

// Limited reports whether any stream has limits.
func (r *Retainer) Limited(cat *catalog.Catalog) bool {
	return r.Limits != (catalog.Limits{}) || cat.LimitedCount() > 0
}

// Due reports whether the streams have to be looked at: something was sealed or limits
// were set, or the time has come. active is whether decisions can be made.
func (r *Retainer) Due(cat *catalog.Catalog, active bool) bool {
	known := &r.known
	known.Lock()
	defer known.Unlock()
	if r.Manual || !r.Limited(cat) || known.woken && !active {
		return false
	}
	return known.givesWay || cat.Grown() > known.looked || known.debt.waits && (cat.Shaped() != known.debt.shaped || r.outweighs(&known.debt)) || known.isOver(r.NowMs(), time.Now())
}

// isOver reports whether the time has come for the next look: by the clock, or because as much time has gone by as there was to wait by the clock
// of then, which may have been put back since.
func (k *known) isOver(wallMs int64, now time.Time) bool {
	if k.next == -Never || k.next == Never {
		return k.next == -Never
	}
	return wallMs >= k.next || now.Sub(k.seen.at).Milliseconds() >= k.next-k.seen.wallMs
}

// NowMs is what the clock says by which records are stamped.
func (r *Retainer) NowMs() int64 { return r.Now().UnixMilli() }

// Sleep is how long the retainer may sleep before it has to look at its clock, 0
// for as long as nothing changes: also where something is overdue, which could not be done.
func (r *Retainer) Sleep(overdue bool) time.Duration {
	known := &r.known
	known.Lock()
	defer known.Unlock()
	if known.next == -Never || overdue {
		return 0
	}
	return known.debt.within(r.SleepUntil(known.next))
}

// SleepUntil is how long a worker may sleep for which something is due at that time, 0 for ever. A
// clock may be put forward, and what goes by while a machine sleeps no timer tells of:
// so it is looked at once an hour.
func (r *Retainer) SleepUntil(next int64) time.Duration {
	if next == Never || r.Journal.Err() != nil {
		return 0 // or nothing is decided any more
	}
	const longest, shortest = time.Hour, 100 * time.Millisecond // a clock may stand still
	left := next - r.NowMs()
	if left > longest.Milliseconds() {
		return longest
	}
	return max(shortest, time.Duration(left)*time.Millisecond)
}

var (
	errNotDue = errors.New("retain: not due any more")
	errUnread = fmt.Errorf("%w: a consumer holds the records", errNotDue)
)

// Run looks at what streams hold and trims those that hold too much.
func (r *Retainer) Run() error {
	var grown uint64
	r.Ledger.Read(func(cat *catalog.Catalog) { grown = cat.Grown() })
	select {
	case <-r.Journal.Lane(0).Tail().Reached(grown): // an earlier look would not count, and be repeated at once
	case <-r.Stop:
		return nil
	}
	plan, now := r.look(false)
	if goes, _ := plan.Expiring(); (goes.Records > 0 || plan.Roll) && !r.Journal.Supply.Wants().Active {
		r.known.Lock()
		r.known.woken = true
		r.known.Unlock()
		r.Journal.GetReady() // it goes on when decisions can be made
		return nil
	}
	_, err := r.expire(&plan, now, func(build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error) {
		h.Background = true
		return r.Accept(build, h)
	}, r.Journal.WaitDone)
	if err == nil && plan.Roll {
		if err = r.Roll(); err != nil {
			r.lookAgain()
		}
	}
	return err
}

// lookAgain makes the worker look when anything changes.
func (r *Retainer) lookAgain() {
	r.known.Lock()
	defer r.known.Unlock()
	r.known.next = -Never
}

// Deciding accepts a decision.
type Deciding func(build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error)

// Expire does what is due now and returns what that was. It makes its decisions in the
// calling goroutine, and settled waits there until one is durable. confirmed is that the
// clock is right.
func (r *Retainer) Expire(confirmed bool, decide Deciding, settled func(journal.Ticket) error) (Plan, error) {
	plan, now := r.look(confirmed)
	if confirmed {
		r.known.Lock()
		r.known.earlier.Copied, r.known.noted = 0, false
		r.known.Unlock()
	}
	done, err := r.expire(&plan, now, decide, settled)
	if confirmed && err == nil {
		r.known.Lock()
		r.known.newer.confirmed(now)
		r.known.Unlock()
		r.noteConfirmed()
	}
	if plan.Roll && !r.Manual {
		r.lookAgain() // and roll
	}
	r.Journal.FilesMayBeFree() // appends may wait for what was due until now
	return done, err
}

// expire makes the decisions of a plan, and returns when they are durable. What is not
// Due any more by the time of its decision, because somebody trimmed, deleted or set
// other limits, is left out. It returns what was really done.
func (r *Retainer) expire(plan *Plan, now moment, decide Deciding, settled func(journal.Ticket) error) (Plan, error) {
	r.noteLife(plan, now)
	if len(plan.Expiries) > 0 && !now.stored && r.Bucket != nil {
		r.Bucket.UploadFirst(now.open)
	}
	done := *plan
	done.Expiries = nil
	var last journal.Ticket
	var err error
	for _, x := range plan.Expiries {
		if x.Held {
			done.Expiries = append(done.Expiries, x)
			continue
		}
		t, decideErr := r.decideExpiry(x, now, decide)
		if errors.Is(decideErr, errUnread) {
			plan.Unread, plan.Next = true, min(plan.Next, DueAt(now.wall, sentLook.Milliseconds()))
		}
		if errors.Is(decideErr, errNotDue) {
			continue
		}
		if err = decideErr; err != nil {
			break
		}
		last, done.Expiries = t, append(done.Expiries, x)
	}
	goes, _ := done.Expiring()
	if goes.Records > 0 {
		if waitErr := settled(last); waitErr != nil {
			return done, errors.Join(err, waitErr)
		}
		r.Event(done.tell(goes), nil)
		r.Journal.FilesMayBeFree()
	}
	if err != nil {
		err = fmt.Errorf("record the trims of retention: %w", err)
	}
	r.looked(plan, now, err == nil)
	return done, err
}

func (r *Retainer) decideExpiry(x Expiry, now moment, decide Deciding) (journal.Ticket, error) {
	lane := r.Journal.Lane(x.Ordinal)
	if lane == nil {
		return journal.Ticket{}, errNotDue
	}
	trimming := func(*catalog.Catalog) (place uint64, held bool) { return 0, false }
	if r.Consumers != nil {
		trimming = r.Consumers.Trimming(x.Ordinal, x.First-1, now.full)
	}
	return decide(func(cat *catalog.Catalog) (catalog.Decision, error) {
		s, ok := cat.ByOrdinal(x.Ordinal)
		if !ok || s.Deleted || s.First >= x.First || LimitsOf(cat, x.Ordinal, r.Limits) != x.Limits {
			return nil, errNotDue
		}
		place, held := trimming(cat)
		if held {
			return nil, errUnread
		}
		return catalog.Trimmed{Ordinal: x.Ordinal, First: x.First, TimeMs: now.wall, Place: place}, nil
	}, ledger.Hooks{Durable: func() { r.expired(lane, x) }})
}

// expired lets go of records whose trim is durable, and counts them.
func (r *Retainer) expired(lane *journal.Lane, x Expiry) {
	lane.Trim(x.First)
	r.known.Lock()
	defer r.known.Unlock()
	r.known.expired.add(x.Amount)
}

// looked notes a look, and tells when it begins to be held.
func (r *Retainer) looked(plan *Plan, now moment, done bool) {
	known := &r.known
	known.Lock()
	begins := plan.Held && !known.held.Held
	known.servers, known.unread, known.givesWay = plan.Servers, plan.Unread && !now.full, known.givesWay && !now.full
	if known.held = (Plan{}); plan.Held {
		known.held = *plan
		known.held.Expiries = nil
	} else if done {
		known.trust = trust{now.wall, now.at}
	}
	if done {
		known.looked, known.next, known.seen = now.grown, plan.Next, trust{now.wall, now.at}
		known.debt.waits, known.debt.shaped = plan.Waits, now.shaped
	}
	known.Unlock()
	if begins {
		r.Event("", plan.heldError(r.Share))
	}
}

// Retained returns what has been trimmed by limits in this life, and why something is
// put off, nil when nothing is.
func (r *Retainer) Retained() (expired Amount, held *Plan) {
	known := &r.known
	known.Lock()
	defer known.Unlock()
	if !known.held.Held {
		return known.expired, nil
	}
	plan := known.held
	return known.expired, &plan
}
