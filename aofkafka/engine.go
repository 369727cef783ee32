package aofkafka

import (
	"context"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/kafka/table"
)

// settle waits until an accepted change has reached a level. Its error matches aof.ErrUnsettled.
type settle = func(context.Context, aof.Ack) error

// engine is what the server needs of a store beyond its public API. Package aof implements it: see table.Engine.
type engine interface {
	// Topic returns the topic of a stream, or aof.ErrNotFound.
	Topic(ctx context.Context, name string) (table.Topic, error)
	// Stream returns the stream with that id, or nil if it has been deleted.
	Stream(id uint32) *aof.Stream
	// Grow creates streams and adds them to t, and stores t in the same commit. It fails if any of them exists.
	Grow(ctx context.Context, t *table.Topic, names []string, o *aof.StreamOptions) (settle, error)

	// View calls view with the table's lock held.
	View(ctx context.Context, view func(*table.Table)) error
	// Change appends the record that build returns, unless that is nil. build may be called several times, with the
	// table's lock held.
	Change(ctx context.Context, build func(*table.Table) ([]byte, error)) (settle, error)
	// Append accepts records. For an idempotent producer it stores b in the same commit, or recognises a repeat: see
	// table.Table.Admit. It returns the seq of the first record.
	Append(ctx context.Context, st *aof.Stream, _ []aof.Entry, b *table.Batch, overtakes bool) (aof.Seq, settle, error)

	// Visible returns the last record that consumers may see, which is the high watermark as an offset.
	Visible(ctx context.Context, st *aof.Stream) (_ aof.Bounds, last aof.Seq, _ error)
	// Reached returns a channel that is closed when record seq may have become visible, or the stream has ended.
	Reached(st *aof.Stream, seq aof.Seq) <-chan struct{}
	// Reader opens a reader that counts its memory in the account of ctx.
	Reader(ctx context.Context, st *aof.Stream, o aof.ReaderOptions) (*aof.Reader, error)

	// SetActive tells the store how to list the groups that have members. list may be called with the table's lock.
	SetActive(list func() []string)
}
