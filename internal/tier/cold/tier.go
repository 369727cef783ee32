// Package cold hides the third tier: packs of segments as objects in a bucket. Callers see pack numbers and offsets in
// the content of packs. They do not see keys, requests, or how many requests a read takes.
//
// A pack is the object packs/<claim>-<pack>.pack.zst, with the same bytes as the file of the warm tier. A put replaces
// no object, unless that object is in doubt or is being emptied. If the answer to a put is lost, the object is looked
// up. The catalog decides which objects should exist: a listing only checks them, and only Erase deletes a pack.
//
// Reading a record costs one request for just its frame, and one more if the pack's seek table is not known yet. A
// sequential reader gets longer and longer spans, several at a time, also from the next pack of its stream. Frames that
// have arrived are decoded ahead for it. Readers share running requests, and one budget for fetched spans.
//
// If the bucket does not answer, nothing is lost: after some retries the error is ErrUnavailable, not damage.
//
// One more object, the head, says which store owns the bucket and what a restore has to know: see Bucket.
//
// Concurrency: Open starts the goroutines that fetch and decode, and Close waits for them. All methods may be called at
// the same time. No lock is held during a request to the object store.
package cold

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/object"
)

const (
	// DefaultSpanBytes is how many compressed bytes of packs are kept in memory.
	DefaultSpanBytes = 32 << 20
	// DefaultFetchers is how many gets run at a time. A fifth of them are reserved for waiting readers.
	DefaultFetchers = 20

	// guessFrameBytes is less than most frames hold. It is used to guess the length of a seek table.
	guessFrameBytes = 64 << 10
)

var (
	// ErrClosed says that the tier has been closed.
	ErrClosed = errors.New("cold: closed")
	// ErrUnknown says that there is no such pack, or none any more.
	ErrUnknown = errors.New("cold: no such pack")
	// ErrMissing says that the object of a pack is not there.
	ErrMissing = fmt.Errorf("cold: there is no such object: %w", fs.ErrNotExist)
	// ErrUnavailable says that the bucket cannot be used for now. Nothing is lost, and the call may succeed later.
	ErrUnavailable = errors.New("cold: the bucket cannot be used for now")
	// ErrForeign says that the pack's key holds a different object, or that the object store did not keep the bytes that
	// were put. The object is left as it is, for a person to look at.
	ErrForeign = errors.New("cold: another object has that key")
	// ErrUnreadable says that the local data of a put cannot be read. It says nothing about the bucket.
	ErrUnreadable = errors.New("cold: the data to upload cannot be read")
	// ErrStays says that the object store reported a successful delete, but the object is still there.
	ErrStays = errors.New("cold: the object is still there")
)

// Known is a pack whose upload has been decided.
type Known struct {
	packs.Known
	Claim uint64 // of the life that put it
}

// Config is what a tier is opened with.
type Config struct {
	Store     object.Store
	Owner     [16]byte     // the id of the store that owns the packs; zero if not known
	Cache     *packs.Cache // shared with the warm tier
	Packs     []Known
	SpanBytes int64 // DefaultSpanBytes when 0
	Fetchers  int   // DefaultFetchers when 0
	Patience  Patience
	Random    func() uint64 // for the jitter of pauses; the process's source when nil

	// Fetched is called with the bytes that were fetched for readers, and the size of their pack. It must return soon. It
	// may be nil.
	Fetched func(pack uint64, size, bytes int64)

	// Damaged is called when a reader has put an object in doubt. It must return soon. It may be nil.
	Damaged func()

	// Expires is called for the first object that was put and that a rule of the bucket is going to delete. It may be nil.
	Expires func(key string, at time.Time)

	// GiveWay is called before each frame that is decoded for a sequential reader, by one goroutine at a time. It returns
	// when decoding may use the processor, or when stop is closed. Nil never waits.
	GiveWay func(stop <-chan struct{})

	// Yield lets other goroutines run before a frame or table that was read ahead is used. Its argument names that frame
	// or table. It may be nil.
	Yield func(who string)
}

// Tier is the packs of a store that are objects.
type Tier struct {
	owner   [16]byte
	cache   *packs.Cache
	objects *objects
	remote  *remote
	spans   *spans
	doubts  packs.Doubts
	damaged func()          // Config.Damaged
	asking  chan struct{}   // the token for keepsOut
	ctx     context.Context // the tier's own lifetime
	end     context.CancelCauseFunc

	// The results of probes that have passed: this tier's, and that of ProbedBy. Only the caller of Probe uses them.
	probed, inherited object.Probe

	mu struct {
		sync.Mutex
		closed       bool
		packs        map[uint64]*Pack
		erased       map[uint64]*Pack     // no longer readable, and not known to be deleted
		lands        map[Object]time.Time // until when an unanswered put of this life may still take effect
		earlier      Landing              // the unanswered puts of earlier lives
		earlierLands time.Time            // until when those may still take effect
		puts         puts                 // whether the puts of all lives are conditional
	}
}

// Key is where a pack lies in the bucket.
func Key(claim, pack uint64) string { return fmt.Sprintf("packs/%016x-%016x.pack.zst", claim, pack) }

// Open sends no request: a problem with a pack is found when the pack is read.
func Open(cfg Config) *Tier {
	if cfg.SpanBytes == 0 {
		cfg.SpanBytes = DefaultSpanBytes
	}
	if cfg.Fetchers == 0 {
		cfg.Fetchers = DefaultFetchers
	}
	t := &Tier{owner: cfg.Owner, cache: cfg.Cache, objects: &objects{Store: cfg.Store, expires: cfg.Expires}}
	t.remote, t.damaged = newRemote(t.objects, cfg.Patience, cfg.Random), cfg.Damaged
	t.ctx, t.end = context.WithCancelCause(context.Background())
	t.spans, t.asking = newSpans(t.ctx, t.remote, cfg), make(chan struct{}, 1)
	t.mu.packs, t.mu.erased, t.mu.lands = map[uint64]*Pack{}, map[uint64]*Pack{}, map[Object]time.Time{}
	for _, k := range cfg.Packs {
		t.mu.packs[k.ID] = newPack(t, k)
	}
	return t
}

// Replace makes these the packs of a tier that only reads. Running reads of other packs go on.
func (t *Tier) Replace(known []Known) {
	t.mu.Lock()
	defer t.mu.Unlock()
	was := t.mu.packs
	t.mu.packs = make(map[uint64]*Pack, len(known))
	for _, k := range known {
		p := was[k.ID]
		if p == nil || p.known != k {
			p = newPack(t, k)
		}
		t.mu.packs[k.ID] = p
	}
}

// Pack is the pack with this id. The error is ErrUnknown or ErrClosed.
func (t *Tier) Pack(id uint64) (*Pack, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch p := t.mu.packs[id]; {
	case t.mu.closed:
		return nil, ErrClosed
	case p == nil:
		return nil, fmt.Errorf("pack %d: %w", id, ErrUnknown)
	default:
		return p, nil
	}
}

// Verify fetches a whole pack, decodes every frame, and compares the object with the checksum that was decided. It
// returns all damage. err says that the pack could not be read to its end. pace is called after each frame, and may
// wait. The result sets whether the object is Sound from then on.
func (t *Tier) Verify(ctx context.Context, id uint64, pace func()) (damage []*packs.DamageError, err error) {
	p, err := t.Pack(id)
	if err != nil {
		return nil, err
	}
	if !p.Acquire() {
		return nil, fmt.Errorf("%s: %w", p.key, ErrUnknown)
	}
	defer p.Release()
	t.spans.drop(p, 0, p.known.Size) // spans in memory say nothing about the object
	damage, err = p.copy.Verify(ctx, pace)
	err = t.missing(ctx, err)
	if t.isClosed() {
		return nil, ErrClosed
	}
	if err == nil || lost(err) {
		t.doubts.Set(id, err != nil || len(damage) > 0)
	}
	return damage, err
}

// missing turns ErrMissing into ErrUnavailable if the bucket has no head, or the head of another store. The head is
// written first and never deleted. So this is the wrong bucket, such as a directory that is not mounted or a name that
// another bucket has got, and the objects in the right one are not lost.
func (t *Tier) missing(ctx context.Context, err error) error {
	if !errors.Is(err, ErrMissing) {
		return err
	}
	_, head := t.remote.head(ctx, headKey)
	switch {
	case errors.Is(head, object.ErrNotFound):
		return fmt.Errorf("%w: there is no store there, not even %q; check that the bucket is the right one, and mounted", ErrUnavailable, headKey)
	case head != nil:
		return head
	}
	if h, bad := (&Bucket{objects: t.objects}).Look(ctx); bad == nil && t.owner != [16]byte{} && h.Store != t.owner {
		return fmt.Errorf("%w: it belongs to another store: its owner is store %x, and this is store %x; "+
			"check that it is the right one", ErrUnavailable, h.Store, t.owner)
	}
	return err
}

// lost reports whether err says that an object is damaged or missing, and not just out of reach.
func lost(err error) bool { return errors.Is(err, packs.ErrDamaged) || errors.Is(err, ErrMissing) }

// Sound reports whether the object of a pack is as it was put, as far as is known.
func (t *Tier) Sound(id uint64) bool { return !t.doubts.Has(id) }

// Settled reports whether the object of a pack was not Sound, and is by now.
func (t *Tier) Settled(id uint64) bool { return t.doubts.Settled(id) }

// Judge records whether the bytes that a Fetch brought were those that were put.
func (t *Tier) Judge(id uint64, sound bool) { t.doubts.Set(id, !sound) }

// Doubted lists the packs whose objects were not Sound when they were last checked.
func (t *Tier) Doubted() []uint64 { return t.doubts.All() }

// Whole reports whether all objects are Sound.
func (t *Tier) Whole() bool { return !t.doubts.Any() }

// Objects is the bucket's object store, without the checksums that Probe has found unreliable.
func (t *Tier) Objects() object.Store { return t.objects }

// Health reports whether the bucket answers.
func (t *Tier) Health() Health { return t.remote.health() }

// RetryNow allows an immediate request to a bucket that is away. The caller has reason to think that it is back.
func (t *Tier) RetryNow() { t.remote.retryNow() }

// RetrySoon allows a request to a bucket that is away as soon as the bucket's own retry time has passed. It is for a
// caller that is waiting.
func (t *Tier) RetrySoon() { t.remote.retrySoon() }

// Jitter is between half of d and d, so that requests that failed together are not retried together.
func (t *Tier) Jitter(d time.Duration) time.Duration { return t.remote.jitter(d) }

// Patiently calls do, an operation on the head, with the same retries as a request for a pack. do must be safe to
// repeat.
func (t *Tier) Patiently(ctx context.Context, do func() error) error {
	return t.remote.patiently(ctx, passing, do)
}

// Patiently is Tier.Patiently for a caller that has no tier yet, such as a restore.
func Patiently(ctx context.Context, p Patience, random func() uint64, do func() error) error {
	return newRemote(nil, p, random).patiently(ctx, passing, do)
}

// passing reports whether a failed operation on the head may succeed if it is repeated. An object that is reported as
// damaged was already read twice.
func passing(err error) bool {
	return errors.Is(err, object.ErrUnavailable) || errors.Is(err, object.ErrChecksum) && !errors.Is(err, ErrDamaged)
}

// Counters count the requests to the bucket. They go on counting after the call.
func (t *Tier) Counters() *Counters { return &t.remote.counters }

// Close ends running calls with ErrClosed, and waits for the goroutines that fetch and decode.
func (t *Tier) Close() error {
	t.mu.Lock()
	t.mu.closed = true
	t.mu.Unlock()
	t.end(ctxerr.Because(ErrClosed))
	t.spans.close()
	return nil
}

func (t *Tier) isClosed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.closed
}

// within is ctx, ended by Close too.
func (t *Tier) within(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(t.ctx, func() { cancel(ctxerr.Because(ErrClosed)) })
	return ctx, func() { stop(); cancel(nil) }
}
