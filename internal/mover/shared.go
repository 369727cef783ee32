package mover

import (
	"context"
	"errors"
	"fmt"
	"sync"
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
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Config is what a mover works with.
type Config struct {
	Bucket   *Bucket // nil if there is none
	Journal  *journal.Journal
	Ledger   *ledger.Ledger
	Warm     *warm.Tier
	WarmRoom *budget.Disk // the disk space of packs; nil if it is not counted
	Store    [16]byte
	LocalAge time.Duration // how long uploaded records stay on the disk; 0: as long as there is room
	Now      func() time.Time
	Dates    *notes.Clock // by Now
	Event    func(Event)
	Yield    func(who string) // lets others run before the goroutine of that name

	// From the coordinator's workers:
	// accepts a decision and waits until it is durable
	Decide   func(who string, build func(*catalog.Catalog) (catalog.Decision, error)) error
	Acted    *mark.Mark                      // counts the workers' actions
	Inactive func() error                    // why nothing can be decided in this life
	Stuck    func() error                    // why no pack could be removed from the disk
	Uncut    func(c *catalog.Catalog) uint64 // the oldest complete hot file that is to become a pack, 0 for none
	Full     func() bool                     // whether appends find no room
	// whether a pack can be cut again from a hot file
	CanRecut func(c *catalog.Catalog, pack uint64, f catalog.PackFile) bool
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
	woken  mark.Mark     // counts calls of Wake
	mu     memo
}

// memo is the state that the mover's goroutines share with each other and with callers. Its mutex is taken inside the
// ledger's.
type memo struct {
	sync.Mutex
	moves    uint64           // see Mover.moved
	looked   bool             // the head was read in this life, so shipped is valid
	shipped  uint64           // the last decision that was shipped
	told     *catalog.Catalog // as of that decision; nil before Look or the first ship
	toldOpen uint64           // the hot file that was open then
	wanted   uint64           // the decision up to which a caller wants decisions shipped
	renews   uint64           // snapshots from before this decision are to be replaced: see Renew
	behind   bool             // not every upload of earlier lives was shipped
	// packs with records of hot files below this one are uploaded before the next ship, 0 for none
	first    uint64
	uploaded map[uint64]uint64 // the uploads of this life that are not shipped yet: by pack, the seq of the decision
	sending  uint64            // the pack that is being uploaded, 0 for none
	repaired bool              // that pack was made whole on the disk since its upload began
	lost     map[uint64]error  // packs that cannot be read for their upload, and why
	again    time.Time         // when lost packs that may be whole are retried, zero if there are none
	recut    uint64            // the pack that is being cut again, 0 for none
	yields   map[uint64]bool   // hot files that may be removed although their packs lack records: see LetGo
	merges   uint64            // the pack that is being merged in the bucket, 0 for none
	hurried  int               // how many callers wait for retired objects to be empty or erased
	emptied  map[uint64]bool   // dropped packs whose objects were to be emptied, and whether they were
	probed   bool              // the bucket has passed the probe
	claimed  bool
	fenced   error
	errs     [moves]error   // of the last move of each kind
	met      [moves]trouble // like errs, but kept while the move is retried
	flush    trouble        // of the last Flush
	hydrate  hydrations
	confirm  confirmations
	visit    visiting

	adopt     bool // a caller has asked to adopt the bucket
	adoptions int  // how many adoptions were begun
	unmounted bool // fenced only says that no manifest was found yet: the bucket's disk may be mounted later
}

// note sets a field of the memo, and reports whether its value changed.
func note[T comparable](n *memo, at *T, says T) (news bool) {
	n.Lock()
	defer n.Unlock()
	news = *at != says
	*at = says
	return news
}

func newShared(cfg Config) *shared {
	s := &shared{Config: cfg, head: make(chan struct{}, 1)}
	s.mu.uploaded, s.mu.lost = map[uint64]uint64{}, map[uint64]error{}
	s.mu.emptied, s.mu.yields = map[uint64]bool{}, map[uint64]bool{}
	s.mu.hydrate.vain, s.mu.hydrate.beyond = map[uint64]time.Time{}, map[uint64]bool{}
	s.mu.confirm = newConfirmations()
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

// Wake makes the mover look again.
func (s *shared) Wake() { s.woken.Advance(s.woken.At() + 1) }

func (s *shared) nowMs() int64 { return s.Now().UnixMilli() }

// moment is when the bucket was seen in some state, by two clocks. The monotonic clock never jumps, but stands still
// while the machine sleeps. The wall clock includes that sleep.
type moment struct {
	at     time.Time
	wallMs int64
}

func (s *shared) now() moment { return moment{time.Now(), s.nowMs()} }

// within reports whether less than d has passed since at, by both clocks.
func (s *shared) within(at moment, d time.Duration) bool {
	return time.Since(at.at) < d && s.nowMs()-at.wallMs < d.Milliseconds()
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

// sends notes which pack is being uploaded, 0 for none.
func (s *shared) sends(pack uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.sending, s.mu.repaired = pack, false
}

// withHead calls do, with retries, while it holds the token for the head: one goroutine at a time may use the head.
func (s *shared) withHead(do func() error) error {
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
	return s.Bucket.Packs.Patiently(s.ctx, do)
}

// decide accepts a decision and waits until it is durable.
func (s *shared) decide(build func(*catalog.Catalog) (catalog.Decision, error)) error {
	return s.Decide(ByMover, build)
}

// LastFailure is the first error among the last attempts to look, confirm, probe, claim, upload and ship. It is nil if
// they all succeeded.
func (s *shared) LastFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failureLocked()
}

func (s *shared) failureLocked() error { return firstOf(&s.mu.errs) }

// trouble is the error of a move, and its time.
type trouble struct {
	err error
	at  moment
}

// troubled is how long the error of a move counts while its retry is pending. A move that is not retried by then is no
// longer needed.
const troubled = 5 * time.Minute

// Trouble is LastFailure for monitoring: asking for a retry, even every second, does not clear it. erasing is the same
// for the erasure of retired objects.
func (s *shared) Trouble() (uploading, erasing error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	met := s.mu.errs
	for k, t := range s.mu.met {
		if met[k] == nil && t.err != nil && s.within(t.at, troubled) {
			met[k] = t.err
		}
	}
	if uploading = firstOf(&met); uploading == nil && s.mu.flush.err != nil && s.within(s.mu.flush.at, troubled) {
		uploading = s.mu.flush.err
	}
	return uploading, met[Erase]
}

func firstOf(errs *[moves]error) error {
	for _, k := range []Kind{Look, Confirm, Probe, Claim, Upload, Ship} {
		if errs[k] != nil {
			return errs[k]
		}
	}
	return nil
}

// Alone reports whether packs can only be kept on the local disk: there is no bucket, or uploads fail for now.
func (s *shared) Alone() bool {
	if s.Bucket == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.fenced != nil || s.failureLocked() != nil
}

// LastError is the error of the last move of a kind, nil if it succeeded.
func (s *shared) LastError(k Kind) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.errs[k]
}

// Fenced is why the bucket is not changed any more in this life, nil when it may be.
func (s *shared) Fenced() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.fenced
}

// adoptions is how many adoptions of the bucket were begun in this life.
func (s *shared) adoptions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.adoptions
}

// Shipped is the last decision that the bucket has been told of, as far as is known.
func (s *shared) Shipped() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.shipped
}

// looked reports whether this life knows what was shipped to the bucket, and has checked it for missing objects.
func (s *shared) looked() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.looked
}

// SetMerging notes which pack is being merged in the bucket, 0 for none. Its object is not erased meanwhile.
func (s *shared) SetMerging(pack uint64) { note(&s.mu, &s.mu.merges, pack) }

// SetRecut notes which pack is being cut again, 0 for none.
func (s *shared) SetRecut(pack uint64) {
	if s.Bucket == nil {
		return
	}
	note(&s.mu, &s.mu.recut, pack)
}

// Lost is why a pack cannot be read for its upload, nil if no reason is known.
func (s *shared) Lost(pack uint64) error {
	if s.Bucket == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.lost[pack]
}
