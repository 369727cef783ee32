package pair_test

import (
	"context"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// pieces returns the keys of the objects of the tail that are not empty.
func pieces(bucket *objecttest.Memory) []string {
	return slices.DeleteFunc(bucket.Keys(), func(key string) bool {
		data, _ := bucket.Data(key)
		return !strings.HasPrefix(key, "tail/") || len(data) == 0
	})
}

func viewOf(t testing.TB, bucket object.Store) *aof.View {
	t.Helper()
	v, err := aof.InspectBucket(kit.Ctx, bucket, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { kit.Expect(t, "close the view", v.Close(), nil) })
	return v
}

// shows refreshes a view, and expects it to have the records of "s" up to last.
func shows(t testing.TB, v *aof.View, last aof.Seq) {
	t.Helper()
	_, err := v.Refresh(kit.Ctx)
	kit.Expect(t, "refresh", err, nil)
	r, err := v.Reader("s", aof.ReaderOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	kit.ExpectSeqs(t, kit.Drain(t, r), 1, last)
}

func TestAViewEndsBeforeABadPieceUntilPacksCome(t *testing.T) {
	for name, spoil := range map[string]func([]byte) []byte{
		"damaged": func(b []byte) []byte { return b[:len(b)-1] }, "emptied": func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, _ := w.followed()
				a.fill(1)
				bad := slices.Max(pieces(w.bucket))
				a.fill(1)
				w.bucket.Tamper(bad, spoil)
				v := viewOf(w, w.bucket)
				shows(w, v, 10)
				report, err := v.Verify(kit.Ctx, aof.VerifyOptions{Streams: []string{}})
				if err != nil || len(report.Damage) != 1 || report.Damage[0].File != bad || len(v.Recovery().Notes) != 1 {
					w.Errorf("got %+v, %v, and the notes %q", report, err, v.Recovery().Notes)
				}
				if files := v.Files(); report.Records != 20 || len(files) != 1 || files[0].Runs[0].First != 6 {
					w.Errorf("%d records were verified, and the files are %+v", report.Records, files)
				}
				kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil)
				a.fill(1)
				shows(w, v, 13)
			})
		})
	}
}

func TestAViewHoldsAQuarterOfTheMemoryLimit(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.followed()
		a.fill(1)
		limit := debug.SetMemoryLimit(4 * 1000)
		v := viewOf(w, w.bucket)
		debug.SetMemoryLimit(limit)
		info, _ := v.Stream("s")
		notes := v.Recovery().Notes
		if info.Bounds.Durable != 10 || len(notes) != 1 || !strings.Contains(notes[0], "memory") {
			w.Errorf("the view has %+v, and the notes %q", info.Bounds, notes)
		}
		kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil)
		shows(w, v, 11)
	})
}

func TestAViewSaysThatItNeedsToList(t *testing.T) {
	inWorld(t, func(w *world) {
		w.followed()
		l := &line{Store: w.bucket}
		v := viewOf(w, l)
		l.wrap(func(_ context.Context, _ objecttest.Op, key string, do func() error) error {
			if _, there := w.bucket.Data(key); !there {
				return object.ErrDenied
			}
			return do()
		})
		_, err := v.Refresh(kit.Ctx)
		kit.ExpectSays(t, "refresh", err, aof.ErrUnavailable, "permission to list")
		_, err = aof.InspectBucket(kit.Ctx, l, nil)
		kit.ExpectSays(t, "inspect", err, aof.ErrUnavailable, "permission to list")
	})
}

func TestATakeoverDoesNotReadTheTailAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		held := pieces(w.bucket)
		a.fill(1) // each life reads the last piece of the chain before its own
		a.dies()
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Get && slices.Contains(held, key) {
				w.Errorf("%s is read again", key)
			}
			return do()
		})
		b.takesOver(2 * term)
		kit.ExpectSeqs(w, kit.Read(w, kit.Stream(w, b.store, "s"), aof.ReaderOptions{}), 1, 11)
	})
}

func TestAFollowerForgetsTheKeptRecordsOfADeletedStream(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		a.line.cut.Store(true)
		kit.Fill(w, kit.Stream(w, a.store, "s"), 1, 100)
		b.takesOver(2 * term)
		a = a.again().follow()
		for _, want := range []uint64{1, 0} {
			pass(2 * looks)
			if kept, err := aof.ListKept(kit.Ctx, "a", a.opts); err != nil || len(kept) != 1 || kept[0].Records != want {
				w.Fatalf("kept %+v, %v; want %d", kept, err, want)
			}
			if want == 1 {
				kit.Expect(w, "delete", b.store.DeleteStream(kit.Ctx, "s"), nil)
				pass(term)
			}
		}
	})
}

// withTail returns a store with n streams in packs, and a function that puts one more object into its tail.
func withTail(t testing.TB, n int) (bucket *objecttest.Memory, add func()) {
	bucket = objecttest.NewMemory()
	s := aoftest.Memory(t, &aof.Options{HotFileSize: 4 << 20, Cold: bucket, UploadEvery: time.Hour})
	kit.InParallel(n, func(i int) { kit.Fill(t, kit.Create(t, s, kit.StreamName(i)), 1, 20) })
	st := kit.Create(t, s, "s")
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	return bucket, func() {
		_, err := st.AppendBatch(kit.Ctx, kit.Batch(aof.AckBucket, kit.Padded(st.Bounds().Next, 100)))
		kit.Expect(t, "append", err, nil)
	}
}

func TestAViewTakesOneRequestForEachPiece(t *testing.T) {
	inWorld(t, func(w *world) {
		bucket, add := withTail(w, testsize.Pick(t, 500, 20_000))
		for range 40 {
			add()
		}
		var requests atomic.Int64
		l := &line{Store: bucket}
		l.wrap(func(_ context.Context, _ objecttest.Op, _ string, do func() error) error {
			requests.Add(1)
			<-time.After(30 * time.Millisecond)
			return do()
		})
		began := time.Now()
		v := viewOf(w, l)
		n, took := len(pieces(bucket)), time.Since(began)
		others := testsize.Pick(t, 4, 5) // the manifest twice, a listing, the end, and a snapshot if that is large
		if n < 40 || int(requests.Load()) > n+others || took > 300*time.Millisecond {
			w.Errorf("%d requests for %d pieces, in %v", requests.Load(), n, took)
		}
		shows(w, v, 40)
		add()
		requests.Store(0)
		if shows(w, v, 41); requests.Load() != 3 {
			w.Errorf("a refresh with one new piece took %d requests", requests.Load())
		}
	})
}

func BenchmarkViewOfATail(b *testing.B) {
	bucket, add := withTail(b, 20_000)
	v := viewOf(b, bucket)
	b.Run("refresh", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			add()
			b.StartTimer()
			if moved, err := v.Refresh(kit.Ctx); !moved {
				b.Fatal(err)
			}
		}
	})
	b.Run("inspect", func(b *testing.B) {
		for b.Loop() {
			v, err := aof.InspectBucket(kit.Ctx, bucket, nil)
			kit.Expect(b, "inspect", err, nil)
			kit.Expect(b, "close", v.Close(), nil)
		}
		b.ReportMetric(float64(len(pieces(bucket))), "pieces")
	})
}
