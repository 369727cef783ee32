package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Config is what a mover works with.
type Config struct {
	Bucket   *Bucket // nil if there is none
	Journal  *journal.Journal
	Ledger   *ledger.Ledger
	Sched    *sched.Scheduler
	Warm     *warm.Tier
	WarmRoom *budget.Disk // the disk space of packs; nil if it is not counted
	Store    [16]byte
	LocalAge time.Duration // how long uploaded records stay on the disk; 0: as long as there is room
	Now      func() time.Time
	Dates    *notes.Clock // by Now
	Event    func(Event)
	Yield    func(who string) // lets others run before the goroutine of that name

	// Decide accepts a decision and waits until it is durable.
	Decide func(who string, build func(*catalog.Catalog) (catalog.Decision, error)) error
}

// Bucket is where packs are uploaded to.
type Bucket struct {
	Packs *cold.Tier
	Head  *cold.Bucket
	Usage *Usage        // counts reads; nil if reading hydrates nothing
	Anew  bool          // an empty bucket may replace the previous one
	Home  *notes.Home   // nil if the store was never elsewhere
	Lease *lease.Holder // nil without a lease
}

// Event is something the mover did to the bucket, or could not do.
type Event struct {
	Move   Move
	Detail string
	Err    error
}

// shared is what all parts of the mover work with.
type shared struct {
	Config
	Tail   *tail.Writer    // nil without a bucket
	ctx    context.Context // of every request; ends with stop
	cancel context.CancelFunc
	head   chan struct{} // the token for the head of the bucket
	asks   mark.Mark     // counts how often another attempt was asked for
}

func newShared(cfg Config) *shared {
	s := &shared{Config: cfg, head: make(chan struct{}, 1)}
	if b := cfg.Bucket; b != nil {
		s.Tail = tail.NewWriter(cfg.Journal, cfg.Ledger, b.Packs, b.Head)
		if b.Usage != nil {
			b.Usage.wake = s.Wake
		}
		if b.Home == nil {
			b.Home = new(notes.Home)
		}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Context is that of every request to the bucket. It ends when the mover stops.
func (s *shared) Context() context.Context { return s.ctx }

// Wake makes the mover plan again after a change to a pack or the bucket. Requests in sched.State need no call.
func (s *shared) Wake() { s.Sched.Asked.Advance(s.Sched.Asked.At() + 1) }

func (s *shared) nowMs() int64 { return s.Now().UnixMilli() }

func (s *shared) now() sched.Moment { return sched.Moment{Time: time.Now(), WallMs: s.nowMs()} }

// within reports whether less than d has passed since at, by both clocks.
func (s *shared) within(at sched.Moment, d time.Duration) bool {
	return time.Since(at.Time) < d && s.nowMs()-at.WallMs < d.Milliseconds()
}

// packFile is what the catalog says of a pack now.
func (s *shared) packFile(pack uint64) (f catalog.PackFile, known bool) {
	s.Ledger.Read(func(c *catalog.Catalog) { f, known = c.PackFile(pack) })
	return f, known
}

// Fits returns an error unless there is room for a pack of this size and for the next pack that is cut.
func (s *shared) Fits(size int64) error {
	if s.WarmRoom == nil {
		return nil
	}
	return s.WarmRoom.Admit(size, packs.Most(s.Journal.FileSize()))
}

// roomToRead reports whether packs that are hydrated for being read often may take so many bytes. They get half of the
// budget for packs, so that recently cut packs stay too.
func (s *shared) roomToRead(bytes int64) bool {
	r := s.WarmRoom
	return r == nil || r.Limit() == 0 || bytes <= r.Limit()/2
}

// RemoveIfGivenUp removes a pack that has just come to the disk if it was dropped or evicted meanwhile: that removal
// may have missed the file. It first waits until the decision is durable.
func (s *shared) RemoveIfGivenUp(pack uint64) error {
	var last uint64
	stays := false
	s.Ledger.Read(func(cat *catalog.Catalog) {
		f, known := cat.PackFile(pack)
		last, stays = cat.LastSeq(), known && !f.Evicted
	})
	if stays {
		return nil
	}
	if err := s.Journal.WaitDecided(context.Background(), last); err != nil {
		return err
	}
	if err := s.Warm.Drop(pack); err != nil && !errors.Is(err, warm.ErrUnknown) {
		return fmt.Errorf("pack %d was removed during its download: %w", pack, err)
	}
	return nil
}

// withHead calls do, with retries, while it holds the token for the head.
func (s *shared) withHead(do func() error) error {
	return s.holdingHead(func() error { return s.Bucket.Packs.Patiently(s.ctx, do) })
}

// holdingHead calls do once, while it holds the token for the head: one goroutine at a time may use the head.
func (s *shared) holdingHead(do func() error) error {
	select {
	case s.head <- struct{}{}:
	default:
		select {
		case s.head <- struct{}{}:
			s.Yield("head")
		case <-s.ctx.Done():
			return ctxerr.Error(s.ctx)
		}
	}
	defer func() { <-s.head }()
	return do()
}

// decide accepts a decision and waits until it is durable.
func (s *shared) decide(build func(*catalog.Catalog) (catalog.Decision, error)) error {
	return s.Decide(ByMover, build)
}

// LastFailure is the first error among the last attempts to look, confirm, probe, claim, upload and ship. It is nil if
// they all succeeded.
func (s *shared) LastFailure() error { return s.Sched.Status().Moves.Failure() }

// troubled is how long the error of a move counts while its retry is pending. A move that is not retried by then is no
// longer needed.
const troubled = 5 * time.Minute

// Trouble is LastFailure for monitoring: asking for a retry, even every second, does not clear it. erasing is the same
// for the erasure of retired objects.
func (s *shared) Trouble() (uploading, erasing error) {
	status := s.Sched.Status()
	recent := func(t sched.Trouble) error {
		if t.Err != nil && s.within(t.At, troubled) {
			return t.Err
		}
		return nil
	}
	met := status.Moves
	for k, t := range status.Troubles {
		met[k] = cmp.Or(met[k], recent(t))
	}
	return cmp.Or(met.Failure(), recent(status.Flush)), met[Erase]
}

// Alone reports whether packs can only be kept on the local disk: there is no bucket, or uploads fail for now.
func (s *shared) Alone() bool { return s.Bucket == nil || s.Sched.Status().CutOff() }

// LastError is the error of the last move of a kind, nil if it succeeded.
func (s *shared) LastError(k Kind) error { return s.Sched.Status().Moves[k] }

// Fenced is why the bucket is not changed any more in this life, nil when it may be.
func (s *shared) Fenced() error { return s.Sched.Status().Fenced }

// Shipped is the last decision that the bucket has been told of, as far as is known.
func (s *shared) Shipped() uint64 { return s.Sched.Status().Shipped }

// looked reports whether this life knows what was shipped to the bucket, and has checked it for missing objects.
func (s *shared) looked() bool { return s.Sched.Status().Looked }
