// Package statelog keeps a key-value table in a reserved stream. Each change is a record in the same commit as the
// records that it describes, so a crash, restore or failover keeps both or neither. The package hides when the copy in
// memory is brought up to date or discarded, and when the stream is rewritten and trimmed.
//
// A record holds values, never differences, and replaces earlier values of its keys. The records from the start of a
// complete snapshot therefore add up to the table. Keys, values and their encoding belong to the table's owner, which
// also supplies the access to the stream, because this package is below package aof.
package statelog

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/aof2/aof/internal/ctxerr"
)

// Cursor is an aof.Cursor.
type Cursor struct{ Stream, Epoch, Seq, Digest uint64 }

// Stream is the reserved stream at one moment. R is a decoded record. The zero value is a stream that does not exist.
type Stream[R any] struct {
	ID, First, Durable, Next uint64 // Cursor.Stream, and the bounds
	// Read applies the durable records after a cursor, or all that remain if its successor has been trimmed. It returns
	// the cursor that it has reached, also with an error.
	Read func(ctx context.Context, after Cursor, apply func(record R, seq uint64)) (Cursor, error)
}

// Config connects a Table to its stream and its contents. The functions are called with the table's lock held.
type Config[R any] struct {
	Open     func(context.Context) (Stream[R], error)
	Diverged error // matches the error of Stream.Read for a cursor from another history

	Reset func()                     // empties the contents
	Apply func(record R, seq uint64) // changes them; seq is that of the record, or a later one of its commit
	Size  func() int                 // estimates the number of records in a snapshot
	// Parts divides the present keys into groups. Each function returns records with the values that its group has when
	// it is called.
	Parts func() []func() []R
}

// Table keeps contents in step with their stream, which it reads on first use. It is safe for concurrent use.
type Table[R any] struct {
	cfg  Config[R]
	lock chan struct{} // full while a call uses the contents or the fields below

	pos      Position
	snapshot snapshot
}

// Position is how far a table has come.
type Position struct {
	// Instance changes whenever the contents may have gone back. Sequence numbers of other instances mean nothing.
	Instance string
	At       Cursor // the last record that has been applied
	Safe     uint64 // a record that is known to be in the bucket
}

// New returns an empty table.
func New[R any](cfg Config[R]) *Table[R] {
	t := &Table[R]{cfg: cfg, lock: make(chan struct{}, 1), pos: Position{Instance: rand.Text()}}
	cfg.Reset()
	return t
}

// reset empties the table, for the stream with that ID.
func (t *Table[R]) reset(stream uint64) {
	if t.pos.At.Seq != 0 {
		t.pos.Instance = rand.Text()
	}
	t.pos.At, t.pos.Safe, t.snapshot = Cursor{Stream: stream}, 0, snapshot{}
	t.cfg.Reset()
}

// With calls do with the table's lock held, once the contents include all durable records of the stream.
func (t *Table[R]) With(ctx context.Context, do func() error) error {
	select {
	case t.lock <- struct{}{}:
		defer func() { <-t.lock }()
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	err := t.catchUp(ctx)
	if err != nil && errors.Is(err, t.cfg.Diverged) { // a follower has got another history
		t.reset(0)
		err = t.catchUp(ctx)
	}
	if err != nil {
		return err
	}
	return do()
}

// catchUp reads the records that the table lacks.
func (t *Table[R]) catchUp(ctx context.Context) error {
	s, err := t.cfg.Open(ctx)
	if err != nil {
		return err
	}
	if s.ID != t.pos.At.Stream {
		t.reset(s.ID)
	}
	if at := t.pos.At; s.Read != nil && (at.Seq < s.Durable || at.Seq >= s.Next) {
		t.pos.At, err = s.Read(ctx, at, t.cfg.Apply)
	}
	return err
}

// Position returns how far the table has come. It may only be called within With.
func (t *Table[R]) Position() Position { return t.pos }

// Write changes the table, within With. commit must append the records on condition that the stream ends at after, and
// return the cursor of the last one. They are applied once it has succeeded, which may be before they are durable.
func (t *Table[R]) Write(records []R, commit func(after Cursor) (Cursor, error)) error {
	last, err := commit(t.pos.At)
	if err != nil {
		return err
	}
	for _, r := range records {
		t.cfg.Apply(r, last.Seq)
	}
	t.pos.At = last
	return nil
}
