package statelog

import "context"

// snapshot is the progress of keeping the stream short: the whole table is written again, and the rest is trimmed.
type snapshot struct {
	busy bool
	next uint64 // the table is not measured before the stream has this record
	// Records first to last repeat all values. Both are 0 unless the earlier records wait to be trimmed.
	first, last uint64
}

// Snapshot writes the table again if the stream exceeds three times its size by slack records, or at once if
// slack is negative. Other calls proceed between its parts. For each part, limit bounds the waiting, and write is
// called within With to pass the records to Write. After a failure, a later call begins again.
func (t *Table[R]) Snapshot(
	ctx context.Context, slack int,
	limit func(context.Context) (context.Context, context.CancelFunc), write func(context.Context, []R) error,
) {
	var parts []func() []R
	var began *Position
	err := t.With(ctx, func() error {
		w, pos := &t.snapshot, t.pos
		if w.busy || w.last != 0 || pos.At.Seq < w.next && slack >= 0 {
			return nil
		}
		s, err := t.cfg.Open(ctx)
		if w.next = s.First + uint64(max(slack, 0)+3*t.cfg.Size()); err == nil && (pos.At.Seq >= w.next || slack < 0) {
			w.busy, parts, began = true, t.cfg.Parts(), new(pos)
		}
		return nil
	})
	if began == nil {
		return
	}
	for i := 0; i < len(parts) && err == nil; i++ {
		ctx, done := limit(context.WithoutCancel(ctx)) // the work is not left half done because the caller has gone
		err = t.With(ctx, func() error { return write(ctx, parts[i]()) })
		done()
	}
	t.lock <- struct{}{}
	defer func() { <-t.lock }()
	if t.pos.Instance != began.Instance {
		return
	}
	if t.snapshot = (snapshot{next: t.pos.At.Seq + uint64(max(slack, 0))}); err == nil {
		t.snapshot = snapshot{first: began.At.Seq + 1, last: t.pos.At.Seq}
	}
}

// SnapshotEnd returns the last record of the snapshot that waits for NoteSafe, or 0. It may only be called within With.
func (t *Table[R]) SnapshotEnd() uint64 { return t.snapshot.last }

// NoteSafe notes that a record of an instance is in the bucket, or durable in a store without one. Once a whole
// snapshot is safe, it calls trim, without the lock, for the records before it. A bucket can know of a trim before it
// has earlier records, so an earlier trim could cost a restored store its table.
func (t *Table[R]) NoteSafe(ctx context.Context, instance string, seq uint64, trim func(before uint64) error) {
	var before uint64
	_ = t.With(ctx, func() error {
		if instance == t.pos.Instance {
			t.pos.Safe = max(t.pos.Safe, seq)
		}
		if w := &t.snapshot; w.last != 0 && w.last <= t.pos.Safe {
			before = w.first
		}
		return nil
	})
	if before == 0 || trim(before) != nil { // the next call tries again
		return
	}
	_ = t.With(ctx, func() error {
		if t.snapshot.first == before {
			t.snapshot = snapshot{}
		}
		return nil
	})
}
