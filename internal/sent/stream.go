package sent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/statelog"
)

// This file reads and writes Stream for package statelog.

func storeCursor(c statelog.Cursor) aof.Cursor {
	return aof.Cursor{Stream: c.Stream, Epoch: c.Epoch, Seq: aof.Seq(c.Seq), Digest: c.Digest}
}

func logCursor(c aof.Cursor) statelog.Cursor {
	return statelog.Cursor{Stream: c.Stream, Epoch: c.Epoch, Seq: uint64(c.Seq), Digest: c.Digest}
}

func (t *Table) open(ctx context.Context) (s statelog.Stream[*item], _ error) {
	h, err := Open(ctx, t.src, Stream)
	if errors.Is(err, aof.ErrNotFound) {
		return s, nil
	}
	s.ID, s.Read = uint64(h.ID), h.readItems
	s.First, s.Durable, s.Next = uint64(h.Bounds.First), uint64(h.Bounds.Durable), uint64(h.Bounds.Next)
	return s, advise(err)
}

// readItems is statelog.Stream.Read.
func (h Handle) readItems(ctx context.Context, at statelog.Cursor, apply func(*item, uint64)) (statelog.Cursor, error) {
	r, err := h.Reader(aof.ReaderOptions{FromCursor: storeCursor(at), ToNewest: true})
	if errors.Is(err, aof.ErrTrimmed) { // the remaining records repeat all facts
		r, err = h.Reader(aof.ReaderOptions{ToNewest: true})
	}
	if err != nil {
		return at, advise(err)
	}
	defer func() { _ = r.Close() }() // which never fails
	for ; ; at = logCursor(r.Cursor()) {
		switch rec, err := r.Next(ctx); {
		case errors.Is(err, io.EOF):
			return logCursor(r.Cursor()), nil
		case err != nil:
			return at, advise(err)
		case rec.Type == itemType:
			var it item
			if err := json.Unmarshal(rec.Data, &it); err != nil {
				return at, advise(&aof.CorruptError{Stream: Stream, First: rec.Seq, Last: rec.Seq, Problem: err.Error()})
			}
			apply(&it, uint64(rec.Seq))
		}
	}
}

// advise adds the remedy to an error that reports damage in Stream.
func advise(err error) error {
	if !errors.Is(err, aof.ErrCorrupt) {
		return err
	}
	return fmt.Errorf("the senders' cursors cannot be read: %w. Run `aof repair`, "+
		"or trim that stream past the damage with `aof trim --force`, which may cause duplicate records", err)
}

// write accepts one commit with the items and the parts, and adds the items to the table. The items come first, so that
// a reader of all streams sees the commit's last record. ErrMismatch: Stream has a record that the table lacks.
func (s *Server) write(
	ctx context.Context, items []*item, parts []aof.Part, groups []int,
) (receipts []aof.PartReceipt, _ error) {
	own := aof.Part{Stream: Stream, Records: make([]aof.Entry, len(items))}
	for i, it := range items {
		data, err := json.Marshal(it)
		if err != nil {
			return nil, err
		}
		own.Records[i] = aof.Entry{Type: itemType, Data: data}
	}
	records := len(items)
	for _, p := range parts {
		records += len(p.Records)
	}
	own.Records[0].Headers = []aof.Header{{Name: "records", Value: strconv.Itoa(records)}} // a takeover's copy reads it
	err := s.log.Write(items, func(after statelog.Cursor) (statelog.Cursor, error) {
		done, err := s.store.Commit(ctx, &aof.Commit{
			If:     []aof.Condition{{Stream: Stream, After: storeCursor(after)}},
			Append: append([]aof.Part{own}, parts...),
			Ack:    aof.AckAccepted,
			Groups: append(slices.Repeat([]int{1}, len(items)), groups...), // readers see the commits of the sender
		})
		if err != nil {
			return after, err
		}
		receipts = done.Parts[1:]
		return logCursor(done.Parts[0].Cursor), nil
	})
	return receipts, err
}

// itemBytes is more than an item takes in a batch.
const itemBytes = 3 << 10

// rewrite appends the items of one part of a snapshot.
func (s *Server) rewrite(ctx context.Context, part []*item) error {
	for items := range slices.Chunk(part, int(max(1, s.store.Options().MaxBatch/itemBytes))) {
		if _, err := s.write(ctx, items, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// noteSafe notes the Safe of an answer, which may let the table trim Stream.
func (s *Server) noteSafe(ctx context.Context, st *aof.Stream, a *Standing) {
	s.log.NoteSafe(ctx, a.Life, uint64(a.Safe), func(before uint64) error { return st.TrimBefore(ctx, aof.Seq(before)) })
}
