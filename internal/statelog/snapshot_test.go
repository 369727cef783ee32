package statelog

import (
	"context"
	"sync"
	"testing"
)

const slack = 4

func (o *owner) trim(before uint64) error {
	o.stream.trimmed = max(o.stream.trimmed, before-1)
	return nil
}

func (o *owner) noteSafe(seq uint64) { o.NoteSafe(o.t.Context(), o.pos.Instance, seq, o.trim) }

func (o *owner) expectStream(trimmed, last uint64) {
	o.t.Helper()
	if s := o.stream; s.trimmed != trimmed || s.end().Seq != last {
		o.t.Fatalf("%d of %d records are trimmed, want %d of %d", s.trimmed, s.end().Seq, trimmed, last)
	}
}

// due returns a table of two keys in 11 records. That is the shortest stream for which a snapshot is due.
func due(t *testing.T) *owner {
	o := newOwner(t, &stream{id: 1})
	o.set("a", 1)
	o.set("b", 0)
	for i := range 9 {
		o.Snapshot(t.Context(), slack, context.WithCancel, o.write)
		o.set("b", i+1)
	}
	o.expectStream(0, 11)
	return o
}

func TestOldRecordsAreTrimmedOnlyOnceTheWholeSnapshotIsSafe(t *testing.T) {
	o := due(t)
	for range 2 { // the second call finds a snapshot that waits for the bucket
		o.Snapshot(t.Context(), slack, context.WithCancel, o.write)
	}
	o.noteSafe(12)
	o.NoteSafe(t.Context(), "an earlier instance", 13, o.trim)
	o.expectStream(0, 13)
	o.NoteSafe(t.Context(), o.pos.Instance, 13, func(uint64) error { return errRefused })
	o.noteSafe(1) // tries the trim again
	o.expectStream(11, 13)
	newOwner(t, o.stream).expect(map[string]int{"a": 1, "b": 9})
}

func TestASnapshotKeepsChangesBetweenItsPartsAndOutlastsItsCaller(t *testing.T) {
	o := due(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	value := 100
	o.Snapshot(ctx, slack, func(ctx context.Context) (context.Context, context.CancelFunc) {
		if cancel(); ctx.Err() != nil {
			t.Error("the snapshot ends with its caller")
		}
		value++
		o.set("b", value)
		o.set("new", value)
		return context.WithCancel(ctx)
	}, o.write)
	o.noteSafe(17)
	o.expectStream(11, 17)
	newOwner(t, o.stream).expect(map[string]int{"a": 1, "b": 102, "new": 102})
}

func TestAFailedSnapshotTrimsNothingAndIsBegunAgainLater(t *testing.T) {
	o := due(t)
	o.Snapshot(t.Context(), slack, context.WithCancel, func(ctx context.Context, part []pair) error {
		if part[0].key == "b" {
			return errRefused
		}
		return o.write(ctx, part)
	})
	for i := range uint64(slack) {
		o.Snapshot(t.Context(), slack, context.WithCancel, o.write)
		o.noteSafe(12 + i)
		o.expectStream(0, 12+i)
		o.set("a", 2)
	}
	o.Snapshot(t.Context(), slack, context.WithCancel, o.write)
	o.noteSafe(18)
	o.expectStream(16, 18)
}

func TestASnapshotOfAReplacedStreamTrimsNothing(t *testing.T) {
	o := due(t)
	o.Snapshot(t.Context(), slack, func(ctx context.Context) (context.Context, context.CancelFunc) {
		o.stream.id = 2
		return context.WithCancel(ctx)
	}, o.write)
	o.noteSafe(13)
	o.expectStream(0, 13)
}

func TestConcurrentWritersAndSnapshotsLoseNothing(t *testing.T) {
	o, ctx := newOwner(t, &stream{id: 1}), t.Context()
	trim := func(before uint64) error { return o.With(ctx, func() error { return o.trim(before) }) }
	var all sync.WaitGroup
	for _, key := range []string{"a", "b", "c"} {
		all.Go(func() {
			for range 100 {
				var pos Position
				err := o.With(ctx, func() error {
					pos = o.Position()
					return o.write(ctx, []pair{{key, o.values[key] + 1}})
				})
				if err != nil {
					t.Error(err)
				}
				o.Snapshot(ctx, slack, context.WithCancel, o.write)
				o.NoteSafe(ctx, pos.Instance, pos.At.Seq, trim)
			}
		})
	}
	all.Wait()
	newOwner(t, o.stream).expect(map[string]int{"a": 100, "b": 100, "c": 100})
	if o.stream.trimmed == 0 {
		t.Error("the stream was never trimmed")
	}
}
