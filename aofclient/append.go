package aofclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// Append appends the records as one batch and returns when they are durable, with the seq of the first. It waits while
// the server applies backpressure, is overloaded or is restarting.
//
// After aof.ErrUnsettled, the records were or may have been appended: check the stream before you append them again.
// After any other error, nothing was appended.
func (st *Stream) Append(ctx context.Context, recs ...[]byte) (aof.Seq, error) {
	l := &load{records: len(recs)}
	size := 0
	for _, data := range recs {
		size += wire.ItemHeadBytes + len(data)
	}
	l.body = make([]byte, 0, size)
	for _, data := range recs {
		l.body = wire.AppendItem(l.body, wire.ItemData, data)
	}
	return st.append(ctx, l)
}

// AppendBatch is like Append for a Batch, and returns when the records have reached the level b.Ack. If ExpectNext is
// not the stream's Next, it returns an *aof.MismatchError.
//
// With aof.AckBucket, the errors of WaitInBucket are returned with the seq. If the server restarts or fails over during
// that wait, the next one gets the batch again, and appends it if it was rolled back. If ExpectNext no longer holds by
// then, the error is aof.ErrDiverged, and nothing is appended.
//
// A server without request numbers gets a batch again only if it has an ExpectNext. If the stream has advanced by then,
// the error is a *LostError, because the first attempt may be the cause. With Options.SoleWriter, the server resolves
// this.
func (st *Stream) AppendBatch(ctx context.Context, b *aof.Batch) (aof.Seq, error) {
	if b == nil {
		b = &aof.Batch{}
	}
	if b.Ack > aof.AckBucket {
		return 0, fmt.Errorf("%w: acknowledgement level %d", aof.ErrInvalid, b.Ack)
	}
	l := &load{records: len(b.Records), expect: b.ExpectNext, ack: b.Ack, key: b.IdempotencyKey}
	size := 0
	for i := range b.Records {
		if err := b.Records[i].Check(); err != nil {
			return 0, fmt.Errorf("record %d of the batch: %w", i+1, err)
		}
		size += wire.ItemEntryBytes(&b.Records[i])
	}
	l.body = make([]byte, 0, size)
	for i := range b.Records {
		l.body = wire.AppendItemEntry(l.body, &b.Records[i])
	}
	first, err := st.append(ctx, l)
	if err != nil {
		err = explainOlder(err)
	}
	return first, err
}

// explainOlder adds the reason to the refusal of a server that does not know some field of an entry.
func explainOlder(err error) error {
	var answer *AnswerError
	if !errors.As(err, &answer) || answer.Kind != "invalid" {
		return err
	}
	for _, words := range []string{"there is an item 'y'", "there is an item 'h'", `there is no parameter "type"`} {
		if strings.HasPrefix(answer.Detail, words) {
			return fmt.Errorf("the server is an older version, which supports neither types nor headers: %w", err)
		}
	}
	if d := answer.Detail; strings.HasPrefix(d, "there is an item 'K'") || strings.HasPrefix(d, "there is an item 'N'") {
		return fmt.Errorf("the server is an older version, which supports neither keys nor null values: %w", err)
	}
	return err
}

func (st *Stream) append(ctx context.Context, l *load) (aof.Seq, error) {
	if l.records == 0 {
		return 0, fmt.Errorf("%w: an append needs at least one record", aof.ErrInvalid)
	}
	if ctx.Err() != nil {
		return 0, ctxerr.Error(ctx)
	}
	l.ctx, l.since, l.done = ctx, time.Now(), make(chan struct{})
	if err := st.lane.add(l); err != nil {
		return 0, err
	}
	select {
	case <-l.done:
	case <-ctx.Done():
		st.lane.leave(l)
	}
	if l.err == nil && l.ack == aof.AckBucket {
		defer st.lane.release(l)
		moved, err := l.wait.share(ctx)
		if l.first += moved; errors.As(err, new(*takenBackError)) {
			return 0, err
		} else if err != nil {
			last := l.first + aof.Seq(l.records) - 1
			return l.first, &aof.UnsettledError{First: l.first, Last: last, Durable: true, Err: err}
		}
	}
	return l.first, l.err
}
