package cold

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/object"
)

const (
	headKey = "owner"

	// maxTries bounds how often one call tries again to write a head or snapshot whose answers are lost.
	maxTries = 4
	// EpochStep is how far a restored store's epoch and ids are beyond those that the bucket knows. The original store may
	// have lived on without the bucket, and no number that it has given out since may be given again.
	EpochStep = segment.GenerationEpochs
)

// maxSnapshotBytes bounds the snapshot that is read into memory, whatever size a head gives for it. Tests lower it.
var maxSnapshotBytes int64 = 1 << 30

var (
	// ErrNoHead says that nothing was ever shipped to the bucket, or that the bucket was emptied.
	ErrNoHead = errors.New("the bucket has no manifest")
	// ErrOtherStore says that the bucket is another store's.
	ErrOtherStore = errors.New("the bucket belongs to another store")
	// ErrFenced says that another life has taken the bucket: this life may not change it any more.
	ErrFenced = errors.New("another instance of the store has claimed the bucket")
	// ErrDamaged says that an object is not what was written.
	ErrDamaged = errors.New("damaged")
	// ErrNotTaken says that the bucket is not this life's yet.
	ErrNotTaken = errors.New("the bucket has not been claimed")
	// ErrWantsSnapshot says that these decisions cannot be shipped alone: they are too many, or do not follow what
	// was shipped. Nothing happened; a snapshot has to be shipped.
	ErrWantsSnapshot = errors.New("a snapshot has to be uploaded")

	errMarked = errors.New("it was deleted, but the server still treats it as existing")
	// errMoved says that the bucket has another head than expected, from which this life may go on.
	errMoved = errors.New("an earlier manifest arrived late")
)

// Bucket is the head of a bucket and the snapshots it refers to. Claim, Take, TakeOver, Holds, HasSnapshot,
// ShipDecisions and ShipSnapshot are for one goroutine at a time; the other methods for any.
type Bucket struct {
	objects *objects
	random  func() uint64
	taker   [16]byte
	tenancy Tenancy
	wire    wire

	// Used by the goroutine that claims and ships.
	store   [16]byte
	known   Standing
	force   bool // take the bucket even if another life has taken it meanwhile
	head    Head // as it was last seen in the bucket
	version string
	taken   bool
	put     uint64               // the last snapshot number that a put was tried with
	gone    map[SnapshotKey]bool // old snapshots that are deleted, and still listed
	silent  time.Time            // no snapshot is deleted before then, because a delete got no answer
	missing []uint64             // see Lacks
	untold  bool                 // more packs are missing than a head can list
	reach   uint64               // see Reaches
	chain   Chain                // see Chains
	there   time.Time            // when the newest snapshot was last seen

	mu struct {
		sync.Mutex
		state State
	}
}

// State is what a Bucket knows.
type State struct {
	Claim   uint64   // of this life; 0 before it has taken the bucket
	Shipped uint64   // the last decision that every later restore knows; set by Claim
	Head    Head     // the head that tells of the decisions up to Shipped; it must not be changed
	Chain   Chain    // of the last head that was seen, also in a bucket that is to be adopted
	Fenced  error    // is ErrFenced once another life has taken the bucket
	Gone    bool     // this life has taken the bucket, and its head has disappeared since
	Old     int      // snapshots that are no longer needed and not deleted yet
	Delete  error    // why the last delete of one failed, nil after a success
	Missing []uint64 // packs whose uploads were shipped and whose objects are missing
	Moved   bool     // the bucket may be a copy of the original, and lack more
	Empty   bool     // there was no head, so the bucket lacks everything
	Others  bool     // the bucket is to be adopted from another store

	snapshots []SnapshotRef // the snapshots in the bucket, except the old ones
	old       []SnapshotKey
	lost      string // the key of the last snapshot that could not be read
}

// NewBucket returns a bucket that has not been looked at. The values of random must not repeat from life to life.
func NewBucket(store object.Store, random func() uint64) *Bucket {
	paced, is := store.(*objects)
	if !is { // a server may want a pause between two puts of the head
		paced = &objects{Store: store}
	}
	b := &Bucket{objects: paced, random: random, gone: map[SnapshotKey]bool{}}
	b.wire.token, b.wire.pending = make(chan struct{}, 1), map[uint64]func(){}
	binary.LittleEndian.PutUint64(b.taker[:8], random())
	binary.LittleEndian.PutUint64(b.taker[8:], random()|1) // zero is none
	return b
}

// State returns what is known of the bucket.
func (b *Bucket) State() State {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.state
}

// Look reads the head. The error is ErrNoHead, ErrVersion, ErrDamaged, or that of the object store.
func (b *Bucket) Look(ctx context.Context) (Head, error) {
	h, _, err := b.look(ctx)
	return h, err
}

func (b *Bucket) look(ctx context.Context) (h Head, version string, err error) {
	once := func(ctx context.Context) error { h, version, err = b.lookOnce(ctx); return err }
	err = reread(func() error { return b.promptly(ctx, once) })
	b.noteHead(&h, err)
	return h, version, err
}

// reread repeats a read once if it finds damage: a bit may have flipped in transit.
func reread(read func() error) error {
	err := read()
	if errors.Is(err, ErrDamaged) {
		return read()
	}
	return err
}

func (b *Bucket) lookOnce(ctx context.Context) (Head, string, error) {
	raw, info, err := object.ReadAll(ctx, b.objects, headKey, maxHeadBytes)
	switch {
	case errors.Is(err, object.ErrNotFound) && errors.Is(err, fs.ErrNotExist):
		return Head{}, "", fmt.Errorf("%w: %w", ErrNoHead, err)
	case errors.Is(err, object.ErrNotFound):
		return Head{}, "", fmt.Errorf("%w: there is no object %q in it; check its name and prefix", ErrNoHead, headKey)
	case errors.Is(err, object.ErrRange), errors.Is(err, object.ErrChecksum):
		return Head{}, "", fmt.Errorf("%q: %w: %w; %s", headKey, ErrDamaged, err, headWayOut)
	case err != nil:
		return Head{}, "", fmt.Errorf("read the bucket's manifest: %w", err)
	}
	h, err := DecodeHead(raw)
	if errors.Is(err, ErrMalformed) {
		err = fmt.Errorf("%q: %w: %w; %s", headKey, ErrDamaged, err, headWayOut)
	}
	return h, info.Version, err
}

// ReadSnapshot returns the bytes of a snapshot. If they are not those that were shipped, the error is ErrDamaged.
func (b *Bucket) ReadSnapshot(ctx context.Context, ref SnapshotRef) (raw []byte, err error) {
	err = reread(func() error { raw, err = b.readSnapshot(ctx, ref); return err })
	return raw, err
}

func (b *Bucket) readSnapshot(ctx context.Context, ref SnapshotRef) ([]byte, error) {
	if ref.Size > maxSnapshotBytes {
		return nil, fmt.Errorf("%s of %d bytes: %w", ref.SnapshotKey, ref.Size, ErrDamaged)
	}
	raw, _, err := object.ReadAll(ctx, b.objects, ref.String(), ref.Size)
	switch {
	case errors.Is(err, object.ErrNotFound), errors.Is(err, object.ErrRange), errors.Is(err, object.ErrChecksum):
		return nil, fmt.Errorf("%s: %w: %w", ref.SnapshotKey, ErrDamaged, err)
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", ref.SnapshotKey, err)
	case int64(len(raw)) != ref.Size || object.Checksum(raw) != ref.Checksum:
		return nil, fmt.Errorf("%s: %w: these are not the %d bytes that were uploaded", ref.SnapshotKey, ErrDamaged, ref.Size)
	}
	return raw, nil
}

// Claim checks whether this life may take the bucket. It returns the claim to take it with, and the bucket's present
// claim, 0 for none. Once both are durable in the catalog, Take takes the bucket. The errors to tell apart are
// ErrNoHead (packs were uploaded and the bucket knows nothing of them), ErrOtherStore, ErrVersion, ErrDamaged and
// ErrFenced, which is permanent.
//
// The upper half of a claim counts claims; the lower one is chosen at random, so that two copies of one directory never
// take the bucket under the same number, and each of them can tell the other's head from its own.
func (b *Bucket) Claim(ctx context.Context, known Standing) (claim, after uint64, err error) {
	if err := b.fenced(); err != nil {
		return 0, 0, err
	}
	b.store, b.known = known.Store, known
	h, version, err := b.look(ctx)
	if errors.Is(err, ErrNoHead) {
		h, err = Head{}, b.mayBegin(err)
	} else if err == nil {
		err = b.mayFollow(&h)
	}
	if err != nil {
		return 0, 0, err
	}
	b.head, b.version = h, version
	b.mu.Lock()
	b.noteSnapshotsLocked()
	b.mu.state.Shipped, b.mu.state.Head, b.mu.state.Missing = h.LastSeq(), h, h.Missing
	b.mu.state.Chain = h.Chain
	b.mu.state.Empty, b.mu.state.Moved = version == "", version != "" && h.Place != b.place()
	if after = h.Claim; known.Adopts { // the shipped decisions may be those of another history
		b.mu.state.Shipped, b.mu.state.Missing, b.mu.state.Moved, after = 0, nil, version != "", 0
		b.mu.state.Head = Head{}
		b.mu.state.Others = version != "" && known.strange(&h) != ""
	}
	b.mu.Unlock()
	if b.supplants(&h) {
		after = 0
	}
	return b.next(max(h.Claim, known.claim())), after, nil
}

// successor is a copy of the present head with an updated list of old snapshots. Deleted ones are left out. A snapshot
// that an earlier life or try may have left unfinished is added.
func (b *Bucket) successor() Head {
	next := b.head.clone()
	next.Old = slices.DeleteFunc(next.Old, func(k SnapshotKey) bool { return b.gone[k] })
	if b.version != "" && !b.taken || b.put > next.Numbered {
		next.Numbered++
		next.old(SnapshotKey{Claim: b.head.Claim, Number: next.Numbered})
	}
	return next
}

// old lists a snapshot key to be deleted. If more than maxOld are waiting, the oldest are forgotten.
func (h *Head) old(k SnapshotKey) {
	h.Old = append(h.Old, k)
	h.Old = h.Old[max(0, len(h.Old)-maxOld):]
}

// land writes next over the present head. errMoved says that the bucket has another head, from which this life may go
// on. ErrFenced says that the head is another life's. After any other error it is not known whether next will arrive.
func (b *Bucket) land(ctx context.Context, next Head) error {
	if err := b.wire.acquire(ctx); err != nil {
		return err
	}
	defer b.wire.release()
	if err := b.catchUp(); err != nil {
		return err
	}
	release, err := b.succeed(ctx)
	if err != nil {
		return err
	}
	defer release()
	if next.Serial, next.Lease = b.head.Serial, b.tenancy.Lease; b.taken {
		next.Missing = slices.Clone(b.missing)
		if !b.untold {
			next.Place = b.place()
		}
	}
	next.Prompt = b.head.Prompt || b.version == ""
	info, err := b.putHead(ctx, &next, b.version)
	switch {
	case err == nil:
		b.adopt(next, info.Version)
		return nil
	case object.Refused(err) && !errors.Is(err, object.ErrExists) && !errors.Is(err, object.ErrChanged):
		return fmt.Errorf("write the bucket's manifest: %w", err)
	}
	return b.resolve(ctx, next.Serial, err)
}

// resolve finds out the outcome of a put of the head whose answer was lost, or whose condition failed.
func (b *Bucket) resolve(ctx context.Context, serial uint64, put error) error {
	h, version, err := b.look(ctx)
	switch {
	case errors.Is(err, ErrNoHead) && errors.Is(put, object.ErrExists):
		return fmt.Errorf("write the bucket's manifest: %w",
			&object.Error{Op: "put", Key: headKey, Kind: object.ErrExists, Code: object.CodeMarked, Err: errMarked})
	case errors.Is(err, ErrNoHead) && b.version == "":
		return fmt.Errorf("write the bucket's manifest: %w", put)
	case err != nil:
		return fmt.Errorf("write the bucket's manifest: %w; and read it back: %w", put, err)
	case h.Taker == b.taker && h.Serial == serial:
		b.adopt(h, version)
		return nil
	case version == b.version && object.Refused(put): // the condition holds, so another try may pass
		return fmt.Errorf("write the bucket's manifest: %w: %w", object.ErrUnavailable, put)
	case version == b.version:
		return fmt.Errorf("write the bucket's manifest: %w", put)
	case h.Taker == b.taker:
		b.adopt(h, version)
		return errMoved
	case b.taken:
		return b.deposed(&h, b.head.Claim)
	}
	if b.force && !object.Refused(put) { // the bucket may have been this life's in between
		return b.fence(fmt.Sprintf("it has fencing token %016x, which was issued during this attempt", h.Claim))
	}
	if err := b.mayFollow(&h); err != nil {
		return err
	}
	b.head, b.version = h, version
	return errMoved
}

// adopt records h, which this life wrote, as the head in the bucket. The caller holds the token.
func (b *Bucket) adopt(h Head, version string) {
	if !b.taken {
		b.put, b.chain = h.Numbered, h.Chain
	}
	b.head, b.version, b.taken = h, version, true
	b.wire.landed(&h, version)
	for k := range b.gone {
		if !slices.Contains(h.Old, k) {
			delete(b.gone, k)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.state.Claim, b.mu.state.Shipped, b.mu.state.Head = h.Claim, h.LastSeq(), h
	b.mu.state.Chain = h.Chain
	b.noteSnapshotsLocked()
}

// usable says why nothing can be shipped.
func (b *Bucket) usable() error {
	if err := b.fenced(); err != nil || b.taken {
		return err
	}
	return ErrNotTaken
}

// Holds checks that the bucket that this life has taken is there and still its own. If another life has taken it, the
// error is ErrFenced.
func (b *Bucket) Holds(ctx context.Context) error {
	if err := b.usable(); err != nil {
		return err
	}
	h, err := b.Look(ctx)
	if err == nil && (h.Store != b.store || h.Claim != b.head.Claim) {
		return b.deposed(&h, b.head.Claim)
	}
	return err
}

// ShipDecisions makes decisions known to every later restore. first is the seq of the first one. Decisions that are
// shipped already are left out. ErrWantsSnapshot says that they cannot be shipped without a snapshot. ErrFenced says
// that this life will ship nothing more. After any other error it is not known what was shipped, and the call can be
// repeated.
//
// All the decisions must be durable.
func (b *Bucket) ShipDecisions(ctx context.Context, first uint64, decisions [][]byte) error {
	for range maxTries {
		if err := b.usable(); err != nil {
			return err
		}
		shipped := b.head.LastSeq()
		if first > shipped+1 {
			return fmt.Errorf("%w: metadata changes from %d on do not follow %d", ErrWantsSnapshot, first, shipped)
		}
		if known := shipped + 1 - first; known >= uint64(len(decisions)) {
			return nil
		} else if err := b.shipInline(ctx, decisions[known:]); !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("checkpoint to the bucket: %w", errMoved)
}

func (b *Bucket) shipInline(ctx context.Context, decisions [][]byte) error {
	if err := b.HasSnapshot(ctx); err != nil {
		return err
	}
	next := b.successor()
	for _, d := range decisions {
		next.Decisions = append(next.Decisions, slices.Clone(d))
	}
	next.Reach, next.Chain = b.reach, b.chain
	if n := next.inlineBytes(); n > MaxInlineBytes {
		return fmt.Errorf("%w: metadata changes of %d bytes exceed the limit of %d without one",
			ErrWantsSnapshot, n, MaxInlineBytes)
	}
	if err := b.land(ctx, next); err != nil {
		return err
	}
	b.deleteOld(ctx)
	return nil
}

// ShipSnapshot makes a snapshot of the catalog known to every later restore. It holds the decisions up to seq, which is
// not below that of the snapshot shipped before. The errors are those of ShipDecisions.
func (b *Bucket) ShipSnapshot(ctx context.Context, seq uint64, snapshot []byte) error {
	if err := b.usable(); err != nil {
		return err
	}
	if seq < b.head.Snapshot.Seq || seq == 0 || len(snapshot) == 0 {
		return fmt.Errorf("a snapshot of %d bytes up to metadata change %d cannot be uploaded after one up to %d",
			len(snapshot), seq, b.head.Snapshot.Seq)
	}
	if err := b.finish(ctx); err != nil {
		return err
	}
	ref := SnapshotRef{
		SnapshotKey: SnapshotKey{Claim: b.head.Claim, Number: b.head.Numbered + 1},
		Size:        int64(len(snapshot)), Checksum: object.Checksum(snapshot), Seq: seq,
	}
	b.put = ref.Number
	if err := b.putSnapshot(ctx, ref, snapshot); err != nil {
		return err
	}
	for range maxTries {
		if err := b.usable(); err != nil {
			return err
		}
		if err := b.land(ctx, b.renewed(ref)); err == nil {
			b.there = time.Now()
			b.deleteOld(ctx)
			return nil
		} else if !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("upload %s: %w", ref.SnapshotKey, errMoved)
}

// finish lists as old the snapshot that an earlier try may have put and that no head refers to. So there is never more
// than one such snapshot, and the next life knows its number.
func (b *Bucket) finish(ctx context.Context) error {
	for range maxTries {
		if b.put <= b.head.Numbered {
			return nil
		}
		if err := b.land(ctx, b.successor()); err != nil && !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("abandon an unfinished snapshot: %w", errMoved)
}

// renewed is the head with ref as its snapshot.
func (b *Bucket) renewed(ref SnapshotRef) Head {
	next := b.head.clone()
	next.Old = slices.DeleteFunc(next.Old, func(k SnapshotKey) bool { return b.gone[k] })
	stays, goes := next.Snapshot, next.Former
	if b.State().Lost() {
		stays, goes = goes, stays
	}
	if !goes.Zero() {
		next.old(goes.SnapshotKey)
	}
	behind := min(ref.Seq-next.Snapshot.Seq, uint64(len(next.Decisions)))
	next.Decisions = next.Decisions[behind:]
	next.Former, next.Snapshot, next.Numbered, next.Reach = stays, ref, ref.Number, b.reach
	next.Chain = b.chain
	return next
}

// putSnapshot returns once the object is known to be there. No other life ever puts this key, and the object is not
// deleted before a head has listed it.
func (b *Bucket) putSnapshot(ctx context.Context, ref SnapshotRef, snapshot []byte) error {
	if ref.Size > maxSnapshotBytes {
		return fmt.Errorf("upload %s: the catalog takes %d bytes, and a restore reads at most %d: delete or trim streams",
			ref.SnapshotKey, ref.Size, maxSnapshotBytes)
	}
	body := object.Bytes(snapshot)
	var err error
	for range maxTries {
		_, put := b.objects.Put(ctx, ref.String(), body, object.PutOptions{IfAbsent: true})
		if put != nil && object.Refused(put) && !errors.Is(put, object.ErrExists) {
			return fmt.Errorf("upload %s: %w", ref.SnapshotKey, put)
		}
		info, look := b.objects.Head(ctx, ref.String())
		switch {
		case look == nil && info.Same(body):
			return nil
		case look == nil && !info.HasChecksum:
			_, err := b.ReadSnapshot(ctx, ref)
			return err
		case look == nil:
			return fmt.Errorf("upload %s: %w: the bucket has %d other bytes there", ref.SnapshotKey, ErrDamaged, info.Size)
		case !errors.Is(look, object.ErrNotFound):
			return fmt.Errorf("upload %s: %w", ref.SnapshotKey, errors.Join(put, look))
		}
		err = errors.Join(put, look)
	}
	return fmt.Errorf("upload %s: %w", ref.SnapshotKey, err)
}
