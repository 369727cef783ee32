package aof

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object"
)

// Default limits, used where an [Options] field is zero.
const (
	DefaultHotFileSize  = 64 << 20
	DefaultMaxRecord    = 16 << 20
	DefaultMaxBatch     = 32 << 20
	DefaultMaxUnflushed = 32 << 20
	DefaultCloseTimeout = 10 * time.Second
	DefaultDeletedAge   = 30 * 24 * time.Hour
)

// Bounds on options and stream names.
const (
	MinHotFileSize   = 16 << 10
	MaxHotFileSize   = 1 << 30
	MaxStreamName    = 255     // bytes of UTF-8
	MaxMetadataBytes = 4 << 10 // of a stream
)

// Forever is an infinite duration, for Options.DeletedAge and Options.UploadEvery.
const Forever = time.Duration(math.MaxInt64)

// Options configure a store. The zero value is useful and durable. Open copies the Options, so they
// can be reused.
type Options struct {
	// HotFileSize is the size in bytes of the largest journal files; 0 means DefaultHotFileSize, or less if the budgets
	// require it. A store starts with small files, and each new one is larger. The setting applies to new files only.
	// They exceed it while an existing file holds so many streams that the metadata changes about that file would not
	// fit otherwise. On a small disk, a new file takes at most a sixteenth of the space available for journal files, or
	// 1 MiB, unless a batch needs more.
	HotFileSize int64
	// MaxRecord is the size in bytes of the largest record, with its type and headers (see Entry.Size); 0 means
	// DefaultMaxRecord, or less if journal files are too small for that.
	MaxRecord int64
	// MaxBatch is the size in bytes of the largest batch, headers included; 0 means DefaultMaxBatch, or less if journal
	// files are too small for that. A batch never spans two files, so a limit that does not fit into one file is
	// refused.
	MaxBatch int64
	// MaxUnflushed limits the bytes that are accepted but not on disk yet; 0 means DefaultMaxUnflushed. Beyond it
	// TryAppend returns a WouldBlockError with BlockFlush.
	MaxUnflushed int64
	// HotBudget limits the disk space of everything in the directory except packs: all journal files (open, complete,
	// prepared or waiting to be reused), snapshots, and the space reserved for both. It counts allocated bytes, and at
	// least the size of each file. It is never exceeded, even briefly: appends that would need more are refused.
	//
	// 0 means that only the disk limits the store. The store then leaves a reserve free: 2 % of the disk (at most 256
	// MiB), space for one more pack, and 1 MiB. Without a bucket, the reserve also includes the size of the largest
	// pack. With 0, at most 16 journal files that have been compressed into packs are kept, and fewer while appends
	// reuse them.
	//
	// Without a HotFileSize, journal files are sized for the budget, and a batch may take up to a third of it. A budget
	// that is too small for a working store, or for one journal file of the given size, gives ErrInvalid, which names
	// the minimum. A budget below the store's current size is allowed: appends and new streams are refused until
	// trimming has freed space. Trims are accepted with any budget, and the few small files and snapshots that they
	// need may exceed one that was lowered. A failover writes the bucket's whole journal tail to the disk, whatever the
	// budget.
	HotBudget int64
	// WarmBudget limits the disk space of packs. Like HotBudget it counts allocated bytes and is never exceeded. If a
	// pack does not fit, its journal file stays, so journal files accumulate. 0 means that only the disk limits packs,
	// less the same reserve. A budget below the size of two packs gives ErrInvalid, which names the minimum, unless
	// HotOnly is set.
	//
	// Without a bucket, part of the budget is kept free so that the largest pack can be rewritten: a sixteenth of the
	// budget, or one pack. A full store can therefore always free the space of trimmed records, even if they share
	// packs with other records.
	WarmBudget int64
	// HotOnly disables the compression of journal files into packs, and with it all uploads. Existing packs remain
	// readable.
	HotOnly bool
	// Cold is the bucket that records are uploaded to; nil means none. Package object/location creates one from a URL
	// such as s3://bucket/prefix. Store.Close does not close it.
	//
	// A bucket, or a prefix of one, belongs to a single store, which Restore can recreate from it. Always open a store
	// with the same bucket: records that are only there cannot be read without it.
	//
	// An uploaded pack stays on the disk until another pack needs its space. The oldest uploaded pack is then evicted,
	// and is read from the bucket.
	//
	// If the bucket is unreachable, or its server does not honour put-if-absent and put-if-match (which is tested
	// before the first upload), nothing is uploaded, and local work continues until the budgets are used up.
	Cold object.Store
	// UploadEvery limits how long a record exists only on this disk: while there are new records, an upload starts at
	// this interval. A record that arrives after a longer pause is uploaded at once. An idle store checks the bucket
	// only once, after Open. UploadEvery needs Cold. With Forever, records are uploaded when their journal file is
	// full, which can take weeks.
	//
	// 0 means one second. Without a Lease, it means Forever in a bucket created before format 3.
	//
	// An upload needs one small write to the bucket and one check. The first after Open closes the open journal file,
	// and needs more requests.
	UploadEvery time.Duration
	// UploadOnClose makes Close upload the backlog, for up to another CloseTimeout, as it always does with a Lease. If
	// records remain that were not uploaded, an [EventFailed] reports how many, and Close still succeeds.
	UploadOnClose bool
	// Lease enables automatic failover between machines that share the bucket: one is the leader, and another takes
	// over when the leader fails. While the bucket is unreachable for longer than the lease, the leader accepts no
	// appends, because another machine may have taken over. With 0, the store continues without its bucket, and there
	// is no automatic failover.
	//
	// Open returns when this machine is the leader (see [Turn]): about 1.1 leases after the previous leader has died,
	// or within two seconds after it has closed its store. The leader's lease applies, not the waiting machine's. A
	// lease lasts from a second to a day, and needs Cold. The leader writes a small object three times per lease.
	Lease time.Duration
	// Name distinguishes this machine from the others that share the bucket; "" means the host name. Address is where
	// clients reach this machine, and may be empty. Each has at most 255 bytes. They are used only with a Lease.
	Name, Address string
	// AccessDigest returns a short digest of this machine's access tokens, as tokenfile.File.Digest does. The leader
	// reports a follower whose digest differs: see [Follower]. The digest is stored in the bucket, so it must not
	// reveal a secret. The function is called about once a second, from any goroutine. It may be nil.
	AccessDigest func() string

	// NewBucket lets an empty bucket replace the previous one, if that was lost, is to be abandoned, or was claimed by
	// a restore. Everything is uploaded again. Set it for one run of the program only: without it, a store that has
	// uploaded before refuses an empty bucket, which usually means that the bucket is not mounted or that its name is
	// wrong. Records that are only in the previous bucket must be downloaded first: see Stream.Hydrate.
	//
	// It also accepts an incomplete copy of the previous bucket at another address, or an older copy. Objects that the
	// copy lacks, and that exist nowhere else, are then lost.
	NewBucket bool
	// LocalAge is how long records stay on the local disk once the bucket has them; 0 means as long as there is space,
	// which WarmBudget limits. It needs Cold.
	//
	// A pack or journal file is removed when the newest record in it has been on this disk for that long. A hydrated
	// pack stays for that long again, and for at least five minutes. Records stay, whatever their age, while they are
	// in the open journal file, are not in the bucket yet, or the bucket is unreachable or belongs to another store.
	// Nothing is removed either with HotOnly, or before the first append after Open.
	LocalAge time.Duration
	// DeletedAge is how long deleted or trimmed records, which can no longer be read, may remain in a pack beside live
	// records, on the disk and in the bucket; 0 means DefaultDeletedAge. After that, the pack is rewritten without them
	// and its object is replaced. This happens at most once per DeletedAge for each pack; for a pack of 1 GiB it means
	// downloading, writing and uploading 1 GiB.
	//
	// A pack is rewritten sooner once half of it is deleted; with Forever, only such packs are. This work has the
	// lowest priority, waits while the bucket is unreachable, and is not done with HotOnly. Journal files that have
	// been compressed into packs are removed at that age too; the open one keeps deleted records until it is full.
	DeletedAge time.Duration
	// HydrateAskedOnly downloads only the packs that Stream.Hydrate requests. Without it, frequently read packs are
	// downloaded too: those from which readers have fetched twice their size, with older fetches counting progressively
	// less. They take at most half of WarmBudget, and none is downloaded before the first append after Open.
	//
	// With HydrateAskedOnly, a pack that turns out to be damaged or missing on the disk is not downloaded again
	// automatically either, nor is a damaged object repaired; use Hydrate.
	HydrateAskedOnly bool
	// Retention applies to streams that do not have their own limits; the zero value keeps everything. It is not
	// stored, so pass it to every Open.
	Retention Retention
	// RetentionShare guards against a wrong clock or a wrong MaxAge. It is the fraction of the records, and of the
	// bytes, in all streams with the same MaxAge that may expire by age at once; 0 means DefaultRetentionShare, and 1
	// means all. Records that become due as time passes while the store is open do not count.
	//
	// More can become due at once if the clock was set forward, a MaxAge was set, or the store was closed for a long
	// time. These records stay until RunRetention confirms the trim, or until they are old enough by any clock: when
	// the store has been open for as long as the limit, or was opened regularly for about that long.
	RetentionShare float64
	// RetentionManual trims records beyond their limits only when RunRetention is called.
	RetentionManual bool
	// KeyAge is how long the store remembers an idempotency key; 0 means DefaultKeyAge. While the store is open, the
	// monotonic clock measures this time. The time while it was closed is taken from Now. With the default, keys
	// that were stored under a longer KeyAge keep that.
	KeyAge time.Duration
	// MaxKeys limits the idempotency keys that are remembered at once; 0 means DefaultMaxKeys. Each takes about 150
	// bytes of memory, and a commit counts as one key for every eight parts. At the limit, new keys are refused with
	// ErrTooMany; no key is forgotten early.
	MaxKeys int64
	// MustExist makes Open fail with ErrNotFound if dir holds no store, instead of creating one. This prevents an
	// unmounted disk or a misspelled name from silently creating a second store.
	MustExist bool
	// LockWait is how long Open waits for another program to release the store, such as the previous process during a
	// restart. 0 means that Open fails with a *LockedError at once.
	LockWait time.Duration
	// WhenFull selects what an append does when HotBudget or the disk is full and no work in progress will free space.
	// The zero value is FailWhenFull.
	WhenFull WhenFull
	// CloseTimeout limits how long Close waits for accepted records to become durable; 0 means
	// DefaultCloseTimeout.
	CloseTimeout time.Duration

	// Now is the wall clock for the times of records, and is called for each append. It must return quickly and must not
	// call into the store. Nil means time.Now; appends in the same millisecond then share one reading.
	Now func() time.Time
	// Logger receives messages for the operator; nil logs nothing. Open logs a warning for a LocalAge, DeletedAge,
	// CloseTimeout or LockWait that seems to lack its unit, such as 14, which is 14 nanoseconds.
	Logger *slog.Logger
	// OnEvent is called for every [Event], one at a time, from goroutines of the store. It must
	// return quickly and must not call into the store.
	OnEvent func(Event)

	// FS holds the store's files; nil means the operating system's directory given to Open. Its
	// type is internal: package aoftest uses it for stores in memory, and other modules leave it
	// nil.
	FS fsys.FS

	systemClock bool // Now was nil
	fitted      bool // HotFileSize was 0
}

// WhenFull selects what an append does when the store is full.
type WhenFull uint8

// The values of WhenFull.
const (
	// FailWhenFull refuses the append with ErrFull.
	FailWhenFull WhenFull = iota
	// WaitWhenFull makes Append wait, and TryAppend return a WouldBlockError with BlockAdmission, until a trim, a
	// deletion or another program frees space.
	WaitWhenFull
)

// String returns the value as one word.
func (w WhenFull) String() string {
	switch w {
	case FailWhenFull:
		return "fail"
	case WaitWhenFull:
		return "wait"
	}
	return "unknown"
}

// withDefaults returns a filled and checked copy.
func (o *Options) withDefaults() (Options, error) {
	var c Options
	if o != nil {
		c = *o
	}
	if err := c.checkSigns(); err != nil {
		return c, err
	}
	if c.fitted = c.HotFileSize == 0; c.fitted {
		c.HotFileSize = c.fileThatFits()
	}
	if c.HotFileSize < MinHotFileSize || c.HotFileSize > MaxHotFileSize {
		return c, invalidf("HotFileSize %d is outside %d..%d bytes", c.HotFileSize, MinHotFileSize, MaxHotFileSize)
	}
	room := batchRoom(c.HotFileSize)
	setDefault(&c.MaxBatch, min(DefaultMaxBatch, room))
	if c.MaxBatch > room {
		return c, invalidf("MaxBatch %d does not fit into a journal file of %d bytes, which holds batches of up to %d; "+
			"lower it, or raise HotFileSize", c.MaxBatch, c.HotFileSize, room)
	}
	largest := recordRoom(c.MaxBatch)
	if largest < 1 {
		return c, invalidf("MaxBatch %d is too small for a record; at least %d is needed", c.MaxBatch, c.MaxBatch+1-largest)
	}
	setDefault(&c.MaxRecord, min(DefaultMaxRecord, largest))
	if c.MaxRecord > largest {
		return c, invalidf("MaxRecord %d does not fit into a batch of MaxBatch %d bytes, which holds at most %d; lower it, "+
			"or raise MaxBatch too", c.MaxRecord, c.MaxBatch, largest)
	}
	setDefault(&c.MaxUnflushed, DefaultMaxUnflushed)
	if least := coordinator.LeastBudgetUpTo(c.HotFileSize); c.HotBudget != 0 && c.HotBudget < least {
		return c, invalidf("HotBudget %d is below %d, the minimum for journal files of %d bytes; raise it, "+
			"or leave HotFileSize 0", c.HotBudget, least, c.HotFileSize)
	}
	if least := coordinator.LeastWarmBudget(c.HotFileSize); c.WarmBudget != 0 && c.WarmBudget < least && !c.HotOnly {
		return c, invalidf("WarmBudget %d is below %d, the minimum for packs made from journal files of %d bytes; "+
			"raise it, lower HotFileSize, or set HotOnly", c.WarmBudget, least, c.HotFileSize)
	}
	if c.LocalAge != 0 && c.Cold == nil {
		return c, invalidf("LocalAge %v removes records that are also in a bucket, but there is no bucket; set Cold, or leave LocalAge 0", c.LocalAge)
	}
	if err := cmp.Or(c.fillLease(), c.checkUploadEvery()); err != nil {
		return c, err
	}
	if err := c.Retention.check("Retention"); err != nil {
		return c, err
	}
	if lacksUnit(c.KeyAge) {
		return c, invalidf("KeyAge is %d nanoseconds: a time.Duration needs a unit, such as time.Hour", c.KeyAge)
	}
	if c.RetentionShare == 0 {
		c.RetentionShare = DefaultRetentionShare
	}
	if !(c.RetentionShare > 0 && c.RetentionShare <= 1) { // not NaN either
		return c, invalidf("RetentionShare %v must be above 0 and at most 1", c.RetentionShare)
	}
	if c.WhenFull > WaitWhenFull {
		return c, invalidf("WhenFull %d is neither FailWhenFull nor WaitWhenFull", c.WhenFull)
	}
	c.DeletedAge, c.CloseTimeout = cmp.Or(c.DeletedAge, DefaultDeletedAge), cmp.Or(c.CloseTimeout, DefaultCloseTimeout)
	c.KeyAge, c.MaxKeys = cmp.Or(c.KeyAge, DefaultKeyAge), cmp.Or(c.MaxKeys, DefaultMaxKeys)
	if c.Now == nil {
		c.Now, c.systemClock = time.Now, true
	}
	return c, nil
}

func (o *Options) checkUploadEvery() error {
	switch d := o.UploadEvery; {
	case d == 0, d == Forever:
	case d < time.Millisecond:
		return invalidf("UploadEvery is %d nanoseconds: a time.Duration without a unit is nanoseconds; "+
			"write %d*time.Second", d, d)
	case o.Cold == nil || o.HotOnly:
		return invalidf("UploadEvery is %v, and there is no bucket to upload to; set Cold, and leave out HotOnly", d)
	}
	return nil
}

// fileThatFits is the HotFileSize that suits the budgets.
func (o *Options) fileThatFits() int64 {
	size := int64(DefaultHotFileSize)
	if o.HotBudget > 0 {
		size = min(size, coordinator.LargestFile(o.HotBudget))
	}
	if o.WarmBudget > 0 && !o.HotOnly {
		size = min(size, coordinator.LargestCut(o.WarmBudget))
	}
	return max(MinHotFileSize, size/(64<<10)*(64<<10)) // a round number
}

// usualFile returns the size of hot files unless a batch needs a larger one; 0 means HotFileSize.
func (o *Options) usualFile() int64 {
	usual := o.HotFileSize
	if o.HotBudget != 0 && o.HotBudget < coordinator.LeastBudget(o.HotFileSize) {
		usual = max(MinHotFileSize, coordinator.UsualFile(o.HotBudget))
	}
	if o.fitted && o.WarmBudget > 0 && !o.HotOnly {
		usual = min(usual, max(MinHotFileSize, coordinator.UsualCut(o.WarmBudget)))
	}
	if usual == o.HotFileSize {
		return 0
	}
	return usual
}

// checkSigns refuses negative sizes and durations.
func (o *Options) checkSigns() error {
	for _, f := range []struct {
		name  string
		value int64
	}{
		{"HotFileSize", o.HotFileSize},
		{"MaxRecord", o.MaxRecord},
		{"MaxBatch", o.MaxBatch},
		{"MaxUnflushed", o.MaxUnflushed},
		{"HotBudget", o.HotBudget},
		{"WarmBudget", o.WarmBudget},
		{"UploadEvery", int64(o.UploadEvery)},
		{"Lease", int64(o.Lease)},
		{"LocalAge", int64(o.LocalAge)},
		{"DeletedAge", int64(o.DeletedAge)},
		{"CloseTimeout", int64(o.CloseTimeout)},
		{"LockWait", int64(o.LockWait)},
		{"KeyAge", int64(o.KeyAge)},
		{"MaxKeys", o.MaxKeys},
	} {
		if f.value < 0 {
			return invalidf("%s is negative (%d); leave it 0 for the default", f.name, f.value)
		}
	}
	return nil
}

// warnOfUnits logs a warning for each duration that seems to lack its unit. The value may be intended, so it is used as
// it is.
func (o *Options) warnOfUnits() {
	if o.Logger == nil {
		return
	}
	for _, f := range []struct {
		name  string
		value time.Duration
	}{{"LocalAge", o.LocalAge}, {"DeletedAge", o.DeletedAge}, {"CloseTimeout", o.CloseTimeout}, {"LockWait", o.LockWait}} {
		if lacksUnit(f.value) {
			o.Logger.Warn("aof", "detail", fmt.Sprintf("%s is %d nanoseconds: a time.Duration without a unit is nanoseconds; write %[2]d*time.Second or %[2]d*time.Millisecond", f.name, f.value))
		}
	}
}

// lacksUnit reports whether a duration looks like a bare number, such as 14 for 14 days, or 5000 for 5000 milliseconds.
// One nanosecond does not count, because tests set it.
func lacksUnit(d time.Duration) bool { return d > 1 && d < time.Millisecond }

// deletedAge returns DeletedAge for the coordinator, where 0 means forever. It is also 0 with HotOnly, because no pack
// is written then.
func (o *Options) deletedAge() time.Duration {
	if o.DeletedAge == Forever || o.HotOnly {
		return 0
	}
	return o.DeletedAge
}

func setDefault(v *int64, d int64) {
	if *v == 0 {
		*v = d
	}
}

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrInvalid}, args...)...)
}

// StreamOptions configure a new stream. The zero value is useful.
type StreamOptions struct {
	// Metadata is stored with the stream and returned by its Info. It may have up to
	// MaxMetadataBytes.
	Metadata []byte
	// Retention replaces Options.Retention for this stream; nil uses Options.Retention, and the zero Retention keeps
	// everything. SetRetention changes it later.
	Retention *Retention
}

// Effective returns a copy in which every zero limit has the value that Open would use. It returns ErrInvalid, with the
// reason, if Open would refuse these options.
func (o *Options) Effective() (Options, error) {
	c, err := o.withDefaults()
	c.systemClock, c.fitted = false, false // the caller may set another clock in the copy
	return c, err
}
