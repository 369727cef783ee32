package aof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/mark"
)

// Errors that callers can handle. Test for them with errors.Is. docs/reference/errors.md explains what to do about
// each.
var (
	// ErrWouldBlock is matched by every WouldBlockError.
	ErrWouldBlock = ctxerr.Sentinel("aof: would block")
	// ErrUnsettled is matched by every UnsettledError: a change was accepted, but may not be durable. Test for it
	// first, because such an error also matches the error that ended the wait, often that of a context.
	ErrUnsettled = ctxerr.Sentinel("aof: accepted, durability unknown")
	// ErrClosed means that the store, view or reader has been closed.
	ErrClosed = ctxerr.Sentinel("aof: closed")
	// ErrNotFound means that the store or stream does not exist.
	ErrNotFound = ctxerr.Sentinel("aof: not found")
	// ErrExists means that a stream of that name already exists.
	ErrExists = ctxerr.Sentinel("aof: exists already")
	// ErrInvalid means that an argument is invalid. Retrying does not help.
	ErrInvalid = ctxerr.Sentinel("aof: invalid")
	// ErrTrimmed is matched by every TrimmedError.
	ErrTrimmed = ctxerr.Sentinel("aof: trimmed")
	// ErrTooLarge means that a record or batch exceeds its size limit and will never fit.
	ErrTooLarge = ctxerr.Sentinel("aof: too large")
	// ErrMismatch is matched by every MismatchError and ConditionError.
	ErrMismatch = ctxerr.Sentinel("aof: unexpected next record")
	// ErrDiverged is matched by every DivergedError.
	ErrDiverged = ctxerr.Sentinel("aof: the stream does not match the cursor")
	// ErrFull is matched by every FullError: the budget or the disk has no space for another journal file, and no work
	// in progress will free any.
	ErrFull = ctxerr.Sentinel("aof: full")
	// ErrLocked is matched by every LockedError.
	ErrLocked = ctxerr.Sentinel("aof: locked")
	// ErrCorrupt is matched by every CorruptError.
	ErrCorrupt = ctxerr.Sentinel("aof: corrupt")
	// ErrReadOnly means that the store accepts no appends, because its disk failed, its directory was moved or removed
	// (see DisplacedError), or Open found damage that needs attention first. Reads still work.
	ErrReadOnly = ctxerr.Sentinel("aof: read-only")
	// ErrNotLocal is matched by every NotLocalError.
	ErrNotLocal = ctxerr.Sentinel("aof: not on the local disk")
	// ErrUnavailable means that the bucket is unreachable or responds incorrectly, so records that are only there
	// cannot be read at present. Nothing is lost; try again later.
	ErrUnavailable = ctxerr.Sentinel("aof: the bucket is not available")
	// ErrFenced means that the bucket belongs to another store, which has claimed it or has always owned it. This store
	// no longer changes the bucket. Local operations still work; with Options.Lease, only reads do.
	ErrFenced = ctxerr.Sentinel("aof: the bucket is not this store's")
	// ErrStale means that the program that has the store open has removed a file that the View needs: call Inspect
	// again. For a view of a bucket, it means that a cursor is ahead of the bucket.
	ErrStale = ctxerr.Sentinel("aof: the view is out of date")
	// ErrVersion means that a newer version of this package wrote the directory. Nothing was changed; open it with that
	// version.
	ErrVersion = ctxerr.Sentinel("aof: written by a newer version")
	// ErrKeyReused means that an idempotency key was first used with other records, or with another Request.
	ErrKeyReused = ctxerr.Sentinel("aof: the idempotency key was used before")
	// ErrTooMany means that the limit on idempotency keys or on consumers is reached. The call had no effect.
	ErrTooMany = ctxerr.Sentinel("aof: too many")
	// ErrReplaced means that a Session is not the active one of its consumer any more: another has taken over, the
	// consumer was reset, or the store was restarted. Nothing was committed; fetch again.
	ErrReplaced = ctxerr.Sentinel("aof: the consumer's session was replaced")
)

// repeatable are the errors of calls that had no effect and may succeed later.
var repeatable = []error{
	ErrWouldBlock, ErrFull, ErrClosed, ErrLocked, ErrStale, ErrUnavailable, ErrTooMany,
	context.DeadlineExceeded, context.Canceled,
}

// Retryable reports whether the call that returned err had no effect and may succeed later. It is false for nil, for
// permanent errors, and for ErrUnsettled, whichever error it wraps: a retry would append those records twice.
//
// The result is meant for a service, whose clients may reach another instance or a reopened store. After ErrClosed, the
// same Store never succeeds again, so a retry loop in the program that opened it must end.
func Retryable(err error) bool {
	return !errors.Is(err, ErrUnsettled) && slices.ContainsFunc(repeatable, func(e error) bool { return errors.Is(err, e) })
}

// BlockKind identifies what a call would have to wait for.
type BlockKind uint8

// The reasons for which a call can block.
const (
	// BlockAdmission is backpressure: space for another journal file is still being freed in the budget or on the disk,
	// or the backlog of journal files to be compressed is at its limit.
	BlockAdmission BlockKind = iota + 1
	// BlockRollover means that the next journal file is not prepared yet.
	BlockRollover
	// BlockFlush means that MaxUnflushed bytes have been accepted and are not on disk yet.
	BlockFlush
	// BlockHydration means that the records are being fetched from the disk or the bucket.
	BlockHydration
	// BlockTail means that the reader is at the end, and there is no further record yet.
	BlockTail
	// BlockLease means that this machine is not known to be the leader: its lease has expired, or it is a follower.
	BlockLease
)

// String returns the kind as one word.
func (k BlockKind) String() string {
	switch k {
	case BlockAdmission:
		return "admission"
	case BlockRollover:
		return "rollover"
	case BlockFlush:
		return "flush"
	case BlockHydration:
		return "hydration"
	case BlockTail:
		return "tail"
	case BlockLease:
		return "lease"
	}
	return "unknown"
}

// WouldBlockError reports why a Try call could not proceed. The call had no effect.
type WouldBlockError struct {
	Kind BlockKind

	mark   *mark.Mark
	target uint64
	ready  <-chan struct{} // if set, used instead of mark
}

// NewWouldBlock returns the error for a Try call that is implemented outside a store, as in package aofclient. The
// caller closes ready when it is worth trying again.
func NewWouldBlock(kind BlockKind, ready <-chan struct{}) *WouldBlockError {
	return &WouldBlockError{Kind: kind, ready: ready}
}

func (e *WouldBlockError) Error() string { return "aof: would block: " + e.Kind.String() }

// Is matches ErrWouldBlock.
func (e *WouldBlockError) Is(target error) bool { return errors.Is(ErrWouldBlock, target) }

// Ready returns a channel that is closed when it is worth trying again, or when the store closes. It is a hint, not a
// promise: the next attempt may block again. For an error that was built as a literal, as in your own tests, the
// channel is already closed.
func (e *WouldBlockError) Ready() <-chan struct{} {
	if e.ready != nil {
		return e.ready
	}
	if e.mark == nil {
		return new(mark.Mark).Reached(0)
	}
	return e.mark.Reached(e.target)
}

// FullError reports that there is no space for another journal file. Trim or delete streams, free disk space, or raise
// Options.HotBudget (or Options.WarmBudget, if the packs are out of space), and append again. Only a new budget needs a
// restart.
type FullError struct {
	Used   int64 // bytes that the store uses
	Budget int64 // bytes that it may use; 0 if the cause is a full disk or the Backlog
	// Backlog is the size of the journal files waiting to be compressed, if appends were refused because this backlog
	// is at its limit, and 0 otherwise. Err then explains why the files are not being compressed.
	Backlog int64
	// Pinned names up to eight streams that prevent the removal of the oldest journal file: those with records in the
	// oldest file that is not in a pack yet or, if packs are out of space too, in the oldest pack. Trimming all of them
	// frees it.
	Pinned []string
	Err    error // the operation that was refused

	// Fits is the approximate size in bytes of the largest append that still fits into the open journal file. It is 0
	// if the file is (almost) full, and before the first append. Only Store.Writable and Store.Full set it.
	Fits int64

	// UploadErr is the error that prevents packs from being uploaded, which would free space, or nil.
	UploadErr error
}

func (e *FullError) Error() string {
	s := fmt.Sprintf("aof: full: %v", e.Err)
	if len(e.Pinned) > 0 {
		s += fmt.Sprintf("; the oldest records belong to %q", e.Pinned)
	}
	if e.UploadErr != nil {
		s += fmt.Sprintf("; nothing is uploaded: %v", e.UploadErr)
	}
	return s
}

// Is matches ErrFull.
func (e *FullError) Is(target error) bool { return errors.Is(ErrFull, target) }

// Unwrap returns Err, the operation that was refused.
func (e *FullError) Unwrap() error { return e.Err }

// RemainsError lists the files and objects that may still hold records, or names of streams, that Store.Forget was
// asked to erase. The records cannot be read through the store. Repeating the call continues the work. A RemainsError
// also matches the error that prevented the removal.
type RemainsError struct {
	Files   []string // relative to the store's directory
	Objects []string // keys in the bucket
	// Until is the time at which to call again if another copy of the store may need some of the objects, and zero
	// otherwise. Store.AdoptBucket ends this wait.
	Until time.Time
	Err   error
}

func (e *RemainsError) Error() string {
	var where []string
	for _, c := range []struct {
		n    int
		what string
	}{{len(e.Files), "file"}, {len(e.Objects), "object"}} {
		switch {
		case c.n == 1:
			where = append(where, "1 "+c.what)
		case c.n > 1:
			where = append(where, fmt.Sprintf("%d %ss", c.n, c.what))
		}
	}
	if len(where) == 0 {
		where = []string{"files that are waiting to be reused"}
	}
	var kept string
	if !e.Until.IsZero() {
		kept = ", some of it at least until " + e.Until.UTC().Format(time.RFC3339) +
			" (if no other copy of the store is in use, AdoptBucket or `aof upload --adopt` ends that)"
	}
	return fmt.Sprintf("aof: records that are to be erased may still be in %s%s: %s",
		strings.Join(where, " and "), kept, strings.TrimPrefix(fmt.Sprint(e.Err), "aof: "))
}

// Unwrap returns the error that prevented the removal.
func (e *RemainsError) Unwrap() error { return e.Err }

// UnsettledError reports that records First..Last were accepted, but that the wait for their durability ended early
// with Err. Do not append them again. While the store is open, WaitDurable(Last) determines the outcome.
//
// If Durable is set, the records have been fsynced and only the wait for the bucket ended early. WaitInBucket
// determines that outcome, for each record.
//
// First is 0 if the accepted change was the creation, deletion or trim of a stream. A Reader with Undurable returns
// this error for records that the store has abandoned after a disk failure.
type UnsettledError struct {
	First, Last Seq
	Err         error
	Durable     bool // the records are durable on this disk, and not known to be in the bucket
}

func (e *UnsettledError) Error() string {
	if e.Durable && errors.As(e.Err, new(*CorruptError)) {
		return fmt.Sprintf("aof: records %d..%d accepted, and damaged on their way to the bucket: %v", e.First, e.Last, e.Err)
	}
	if e.Durable {
		return fmt.Sprintf("aof: records %d..%d are durable here, not yet in the bucket: %v", e.First, e.Last, e.Err)
	}
	if e.First == 0 {
		return fmt.Sprintf("aof: accepted, durability unknown: %v", e.Err)
	}
	return fmt.Sprintf("aof: records %d..%d accepted, durability unknown: %v", e.First, e.Last, e.Err)
}

// Is matches ErrUnsettled.
func (e *UnsettledError) Is(target error) bool { return errors.Is(ErrUnsettled, target) }

// Unwrap returns the error that ended the wait.
func (e *UnsettledError) Unwrap() error { return e.Err }

// MismatchError reports that a conditional append was refused without effect: another caller appended first, or this
// append was already accepted. Read the stream from Expected, decide again, and append with Next.
type MismatchError struct {
	Stream   string
	Expected Seq // the batch's ExpectNext
	Next     Seq // the stream's next record, counting accepted ones that are not durable yet
}

func (e *MismatchError) Error() string {
	return fmt.Sprintf("aof: stream %q: expected record %d to be the next one, but that is %d", e.Stream, e.Expected, e.Next)
}

// Is matches ErrMismatch.
func (e *MismatchError) Is(target error) bool { return errors.Is(ErrMismatch, target) }

// DivergedError reports that the stream no longer matches what the cursor's reader saw: the record was lost in a crash
// before it was durable, or this is another stream of the same name. Continuing would silently skip or repeat records,
// so first review the results that were derived from the records up to the cursor.
type DivergedError struct {
	Stream string
	Seq    Seq // of the cursor
	Why    string
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("aof: stream %q has diverged from the cursor at record %d: %s", e.Stream, e.Seq, e.Why)
}

// Is matches ErrDiverged.
func (e *DivergedError) Is(target error) bool { return errors.Is(ErrDiverged, target) }

// TrimmedError reports that the requested record has been trimmed. First is the oldest remaining one.
type TrimmedError struct {
	First  Seq
	Stream string // only from a StoreReader
}

func (e *TrimmedError) Error() string {
	if e.Stream != "" {
		return fmt.Sprintf("aof: trimmed: the first record of stream %q is now %d", e.Stream, e.First)
	}
	return fmt.Sprintf("aof: trimmed: the first record is now %d", e.First)
}

// Is matches ErrTrimmed.
func (e *TrimmedError) Is(target error) bool { return errors.Is(ErrTrimmed, target) }

// NotLocalError reports that records First..Last are only in the bucket, which a Reader with LocalOnly does not read.
type NotLocalError struct {
	Stream      string
	First, Last Seq
}

func (e *NotLocalError) Error() string {
	return fmt.Sprintf("aof: stream %q: records %d..%d are not on the local disk", e.Stream, e.First, e.Last)
}

// Is matches ErrNotLocal.
func (e *NotLocalError) Is(target error) bool { return errors.Is(ErrNotLocal, target) }

// CorruptError reports damage. Records First..Last of Stream cannot be read; everything
// else can. First is 0 if it is not known which records are affected.
type CorruptError struct {
	File        string // relative to the store's directory
	Offset      int64
	Stream      string
	First, Last Seq
	Problem     string
}

func (e *CorruptError) Error() string {
	s := "aof: corrupt: " + e.Problem
	if e.File != "" {
		s = fmt.Sprintf("aof: corrupt: %s at offset %d: %s", e.File, e.Offset, e.Problem)
	}
	if e.First != 0 {
		s += fmt.Sprintf(" (stream %q, records %d..%d)", e.Stream, e.First, e.Last)
	}
	return s
}

// Is matches ErrCorrupt.
func (e *CorruptError) Is(target error) bool { return errors.Is(ErrCorrupt, target) }

// LockedError reports that another program has the store open.
type LockedError struct {
	Dir    string
	Holder string // pid, host and start time, as the holder wrote them
}

func (e *LockedError) Error() string {
	return fmt.Sprintf("aof: locked: %s is in use by %s", e.Dir, e.Holder)
}

// Is matches ErrLocked.
func (e *LockedError) Is(target error) bool { return errors.Is(ErrLocked, target) }

// DisplacedError reports that the store is no longer the one in its directory. The directory, the file LOCK or a
// journal file was removed, moved away or replaced while the store was open, so another program may have opened a store
// there. The displaced store accepts no more appends and makes no more changes. Records acknowledged earlier are in the
// directory that it had opened. Close the store, and find out what happened to the directory before opening it again.
type DisplacedError struct {
	Name string // the file or directory that is gone
	What string // how it was displaced
}

func (e *DisplacedError) Error() string {
	return fmt.Sprintf("aof: read-only: %s %s while the store was open", e.Name, e.What)
}

// Is matches ErrReadOnly.
func (e *DisplacedError) Is(target error) bool { return errors.Is(ErrReadOnly, target) }

// maxMissing is how many missing objects the message names.
const maxMissing = 8

// MissingError reports that objects are missing from the bucket. Restore fails with it unless RestoreOptions.Incomplete
// is set.
//
// An open store reports it if its bucket is at a new address, or is an older copy, and lacks objects that exist nowhere
// else. The store resumes automatically once the objects have been copied there. If it was opened with
// Options.NewBucket, it continues without them.
type MissingError struct {
	Objects []MissingObject
}

func (e *MissingError) Error() string {
	s := fmt.Sprintf("aof: corrupt: %d objects that the store needs are missing from the bucket or have another size:", len(e.Objects))
	for i, o := range e.Objects {
		if i == maxMissing {
			return s + " ..."
		}
		s += " " + o.Key
	}
	return s
}

// Is matches ErrCorrupt.
func (e *MissingError) Is(target error) bool { return errors.Is(ErrCorrupt, target) }
