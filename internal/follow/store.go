package follow

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/aof2/aof"
)

// Store is the follower's way to its stream.
type Store interface {
	// Use calls use with the stream as it is now. The stream is valid during that call only. Notes for the user go to
	// notes, each a line that begins with "aof: note: ".
	Use(ctx context.Context, notes io.Writer, use func(Stream) error) error
	// Explain puts an error of the store, the log or the state file into words for the user.
	Explain(err error) (text string, kind Failure)
}

// Failure is the kind of an error, as far as the follower acts on it.
type Failure int

// The kinds of errors.
const (
	OtherFailure Failure = iota
	DiskFailure          // It may pass, as a full disk does. An error of no known kind counts as one too.
	UsageFailure         // The command line is wrong.
)

// Stream is the stream that gets the lines. It need not exist.
type Stream interface {
	// Bounds are those of an empty stream if the stream does not exist.
	Bounds() (b aof.Bounds, exists bool)
	// Create makes the stream unless it exists.
	Create(ctx context.Context) error
	// Append returns when the batch is durable. It makes the stream if necessary. A refusal for size matches
	// ErrLargeBatch or ErrLongLine.
	Append(ctx context.Context, b *aof.Batch) (first aof.Seq, err error)
	Reader(ctx context.Context, from, to aof.Seq) (Reader, error)
	// CursorAfter is aof.Stream.Begin for seq 0. Its error may match ErrMayNotRead or ErrUnreachable.
	CursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error)
	// End is the position after all records of the store.
	End(ctx context.Context) (aof.Position, error)
}

// Reader reads records as aof.Reader does.
type Reader interface {
	Next(ctx context.Context) (aof.Record, error)
	Close() error
}

// The errors of a Stream that the follower acts on.
var (
	// ErrLargeBatch says that the store or a proxy has refused several lines for their size. Fewer lines may pass.
	ErrLargeBatch = errors.New("the batch is too large")
	// ErrLongLine says that the only line of a batch is too long for the store. The follower leaves the line out.
	ErrLongLine = errors.New("the line is too long for a record")
	// ErrMayNotRead says that the follower has the right to append only.
	ErrMayNotRead = errors.New("the token may not read the stream")
	// ErrUnreachable says that the request has not reached the store.
	ErrUnreachable = errors.New("the store is unreachable")
)

// Presence says whether a record that was durable is still in its stream.
type Presence int

// The answers of PresenceOf.
const (
	Present    Presence = iota // Nothing shows that the record has gone.
	Unreadable                 // A damaged record has its seq. That may be another record.
	Lacking                    // The stream was deleted, or the store was put back from an older copy.
)

// PresenceOf looks for the record before a cursor. A cursor without a stream is compared by its seq alone.
func PresenceOf(ctx context.Context, s Stream, record aof.Cursor) (Presence, error) {
	switch bounds, exists := s.Bounds(); {
	case record == aof.Cursor{}:
		return Present, nil
	case !exists || record.Seq >= bounds.Next:
		return Lacking, nil
	case record.Stream == 0:
		return Present, nil
	}
	now, unread, err := cursorAfter(ctx, s, record.Seq)
	switch {
	case err != nil:
		return Present, err
	case now.Stream != 0 && now.Stream != record.Stream, unread == nil && now != record:
		return Lacking, nil
	case errors.Is(unread, aof.ErrCorrupt):
		return Unreadable, nil
	}
	return Present, nil
}

// PositionOf returns the position by which the follower recognizes the stream later. That is the end of the store, with
// the cursor after the record last. If that record cannot be read, the cursor known stands in, unless it is zero.
func PositionOf(ctx context.Context, s Stream, last aof.Seq, known aof.Cursor) (aof.Position, error) {
	record, unread, err := cursorAfter(ctx, s, last)
	if err != nil {
		return aof.Position{}, err
	}
	switch {
	case errors.Is(unread, ErrMayNotRead):
		record = aof.Cursor{Seq: last}
	case unread != nil && known.Stream != 0:
		record = known
	}
	at, err := s.End(ctx)
	at.Record = record
	return at, err
}

// recordWait is how long the bucket may take to deliver one record. After that, the record counts as present.
const recordWait = 5 * time.Second

// cursorAfter returns the cursor after a record. If the record cannot be read, unread says why, and the cursor is the
// beginning of the stream. Without the right to read, the cursor is zero.
func cursorAfter(ctx context.Context, s Stream, seq aof.Seq) (at aof.Cursor, unread, err error) {
	within, end := context.WithTimeout(ctx, recordWait)
	defer end()
	switch at, unread = s.CursorAfter(within, seq); {
	case unread == nil, errors.Is(unread, ErrMayNotRead):
		return at, unread, nil
	case errors.Is(unread, ErrUnreachable):
		return at, nil, unread
	}
	at, err = s.CursorAfter(ctx, 0)
	return at, unread, err
}

// Replaced reports whether the store that ends at now is an older copy of the one that ended at was, or another store.
func Replaced(now, was aof.Position) bool {
	return now.Store != was.Store || now.Place < was.Place || restores(now) > restores(was)
}

// restores is the upper bits of the next record's place. A restore makes the places jump, so that these bits grow. See
// ADR 0039.
func restores(at aof.Position) uint64 { return (at.Place + 1) >> 44 }
