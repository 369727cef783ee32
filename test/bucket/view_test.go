package bucket_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// viewed is an owner that merges early, with the streams "s" and "t", and a view of its bucket.
type viewed struct {
	*testing.T
	disk   *aoftest.Disk
	bucket *objecttest.Memory
	owner  *aof.Store
	view   *aof.View
}

// perPack is how many records of each stream viewed.upload puts into a pack.
const perPack = 10

// newViewed returns an owner that has uploaded three packs.
func newViewed(t *testing.T) *viewed {
	t.Helper()
	bucket, o := kit.WithBucket()
	w := &viewed{T: t, disk: aoftest.NewDisk(t), bucket: bucket}
	w.owner = openMerging(t, w.disk, o)
	t.Cleanup(func() { _ = w.owner.Close() })
	kit.Create(t, w.owner, "s")
	kit.Create(t, w.owner, "t")
	for range 3 {
		w.upload(w.owner)
	}
	w.view = inspectBucket(t, bucket)
	return w
}

func inspectBucket(t testing.TB, bucket *objecttest.Memory) *aof.View {
	t.Helper()
	v, err := aof.InspectBucket(kit.Ctx, bucket, nil)
	if err != nil {
		t.Fatalf("inspect the bucket: %v", err)
	}
	t.Cleanup(func() { kit.Expect(t, "close the view", v.Close(), nil) })
	return v
}

// fill appends to both streams in turn.
func (w *viewed) fill(s *aof.Store) {
	w.Helper()
	for range perPack {
		kit.Fill(w, kit.Stream(w, s, "s"), 1, 100)
		kit.Fill(w, kit.Stream(w, s, "t"), 1, 100)
	}
}

// upload fills one pack and uploads it.
func (w *viewed) upload(s *aof.Store) {
	w.Helper()
	w.fill(s)
	kit.Expect(w, "upload", s.Upload(kit.Ctx), nil)
	synctest.Wait()
}

// mergeAll lets the owner go on until each object that the bucket has now is merged into another and erased.
func (w *viewed) mergeAll() {
	w.Helper()
	old := keysOf(w.bucket, "packs/")
	for i := 0; slices.ContainsFunc(w.bucket.Keys(), func(key string) bool { return slices.Contains(old, key) }); i++ {
		if i == 200 {
			w.Fatalf("of %q, the bucket still has some: %q", old, w.bucket.Keys())
		}
		w.upload(w.owner)
		kit.PassTime(10 * time.Minute)
	}
}

func (w *viewed) reader(o aof.ReaderOptions) *aof.Reader {
	w.Helper()
	r, err := w.view.Reader("s", o)
	kit.Expect(w, "reader", err, nil)
	w.Cleanup(func() { _ = r.Close() })
	return r
}

// all reads up to n records of all streams, as "s1", "t1" and so on.
func all(t *testing.T, r *aof.StoreReader, n int) (records []string) {
	t.Helper()
	for rec, err := range r.All(kit.Ctx) {
		if err != nil || !kit.IsWhole(rec.Record) {
			t.Fatalf("after %q: %q, %v", records, rec.Data, err)
		}
		if records = append(records, fmt.Sprint(rec.Stream, rec.Seq)); len(records) == n {
			break
		}
	}
	return records
}

func expectInTurn(t *testing.T, got []string, first, last int) {
	t.Helper()
	var want []string
	for seq := first; seq <= last; seq++ {
		want = append(want, fmt.Sprint("s", seq), fmt.Sprint("t", seq))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryMethodOfABucketViewOnlyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewed(t)
		kit.Fill(t, kit.Stream(t, w.owner, "s"), 5, 100) // these are not uploaded
		bucket := w.bucket.Clone()
		before := bucket.Requests()
		v := inspectBucket(t, bucket)
		w.view = v
		kit.ExpectSeqs(t, kit.Drain(t, w.reader(aof.ReaderOptions{InBucket: true})), 1, 30)
		info, err := v.Stream("s")
		if err != nil || info.Bounds.Durable != 30 || info.Bounds.Next != 31 || info.ColdBytes == 0 {
			t.Errorf("stream: %+v, %v", info, err)
		}
		places, err := v.Places("s")
		if err != nil || len(places) != 3 || places[0].Tier != aof.TierCold {
			t.Errorf("places: %+v, %v", places, err)
		}
		if rep, err := v.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || rep.Records != 60 || len(rep.Damage) > 0 {
			t.Errorf("verify: %+v, %v", rep, err)
		}
		missing, err := v.MissingObjects(kit.Ctx)
		kit.Expect(t, "missing objects", err, nil)
		damage, err := v.Decisions(kit.Ctx, func(aof.Decision) error { return io.EOF })
		kit.Expect(t, "decisions", err, nil)
		_, running := v.Running()
		found := len(missing) + len(damage) + len(v.Files()) + len(v.Pinned()) + len(v.Missing()) + len(v.Damaged())
		if found > 0 || running || v.Full() != nil || v.Queues().Upload.Waiting > 0 || len(v.Packs()) != 3 {
			t.Errorf("found %d, running %v, full %v, %+v, %+v", found, running, v.Full(), v.Queues(), v.Packs())
		}
		expectNone(t, "retention", v.PlanRetention().Expiries)
		if plan, err := v.PlanLimits("s", &aof.Retention{MaxRecords: 10}); err != nil || len(plan.Expiries) != 1 {
			t.Errorf("limits: %+v, %v", plan, err)
		}
		_, backup := v.Backup(kit.Ctx, t.TempDir(), nil)
		_, archive := v.BackupArchive(kit.Ctx, io.Discard, nil)
		_, check := v.CheckJournal(kit.Ctx)
		_, plan := v.PlanForget("s", aof.ForgetOptions{})
		for _, err := range []error{backup, archive, check, plan} {
			kit.ExpectSays(t, "without a directory", err, aof.ErrInvalid, "needs the directory")
		}
		after := bucket.Requests()
		if after[objecttest.Put] != before[objecttest.Put] || after[objecttest.Delete] != before[objecttest.Delete] {
			t.Errorf("the requests went from %v to %v", before, after)
		}
	})
}

func TestReadersOfABucketGoOnWhileEverythingIsMerged(t *testing.T) {
	for name, read := range map[string]func(w *viewed){
		"one stream": func(w *viewed) {
			r := w.reader(aof.ReaderOptions{})
			seqs := readTo(w.T, r, 5)
			w.mergeAll()
			seqs = append(seqs, kit.Drain(w, r)...)
			kit.ExpectSeqs(w, seqs, 1, kit.Stream(w, w.owner, "s").Bounds().Durable)
		},
		"all streams": func(w *viewed) {
			r, err := w.view.StoreReader(kit.Ctx, aof.StoreReaderOptions{})
			kit.Expect(w, "reader", err, nil)
			defer r.Close()
			got := all(w.T, r, 5)
			w.mergeAll()
			expectInTurn(w.T, append(got, all(w.T, r, -1)...), 1, 30)
		},
		"search by time": func(w *viewed) {
			w.mergeAll()
			if seq, err := w.view.SeqAt(kit.Ctx, "s", time.Unix(0, 0)); seq != 1 || err != nil {
				w.Errorf("got record %d, %v", seq, err)
			}
		},
		"verify": func(w *viewed) {
			w.mergeAll()
			rep, err := w.view.Verify(kit.Ctx, aof.VerifyOptions{})
			if err != nil || len(rep.Damage) > 0 || rep.Records < 60 {
				w.Errorf("%+v, %v", rep, err)
			}
		},
		"missing objects": func(w *viewed) {
			w.mergeAll()
			missing, err := w.view.MissingObjects(kit.Ctx)
			kit.Expect(w, "list", err, nil)
			expectNone(w.T, "missing", missing)
		},
		"objects that were emptied": func(w *viewed) {
			old := keysOf(w.bucket, "packs/")
			w.mergeAll()
			for _, key := range old {
				w.bucket.Place(key, nil)
			}
			kit.ExpectSeqs(w, kit.Drain(w, w.reader(aof.ReaderOptions{To: 30})), 1, 30)
		},
	} {
		kit.Run(t, name, func(t *testing.T) { read(newViewed(t)) })
	}
}

// adoptByCopy lets a copy of the owner take the bucket. The copy lacks the newest pack that the view shows, and has
// uploaded so many packs of its own.
func (w *viewed) adoptByCopy(packs int) {
	disk := w.disk.Copy()
	w.upload(w.owner)
	w.view = inspectBucket(w, w.bucket)
	kit.Expect(w, "close", w.owner.Close(), nil)
	other := disk.Open(&aof.Options{HotFileSize: aoftest.SmallFile, Cold: w.bucket})
	kit.Expect(w, "adopt", other.AdoptBucket(kit.Ctx), nil)
	for range packs {
		w.upload(other)
	}
}

func (w *viewed) lose(key string) { kit.Expect(w, "delete", w.bucket.Delete(kit.Ctx, key), nil) }

func TestAReaderOfABucketSaysWhyItCannotGoOn(t *testing.T) {
	first := func(w *viewed) string { return w.view.Packs()[0].Key }
	for name, row := range map[string]struct {
		happens func(w *viewed)
		want    error
		says    string
	}{
		"trimmed": {func(w *viewed) {
			kit.Expect(w, "trim", kit.Stream(w, w.owner, "s").TrimBefore(kit.Ctx, 25), nil)
			w.mergeAll()
		}, aof.ErrTrimmed, "25"},
		"forgotten": {func(w *viewed) {
			kit.Expect(w, "forget", w.owner.Forget(kit.Ctx, "s", aof.ForgetOptions{}), nil)
		}, aof.ErrNotFound, "deleted"},
		"the object is lost": {func(w *viewed) { w.lose(first(w)) }, aof.ErrCorrupt, "1..10"},
		"the object is lost, and the owner goes on": {func(w *viewed) {
			w.lose(first(w))
			w.upload(w.owner)
		}, aof.ErrCorrupt, "1..10"},
		"the head is damaged as well": {func(w *viewed) {
			w.lose(first(w))
			w.bucket.Place("owner", []byte("no head"))
		}, aof.ErrUnavailable, "damaged"},
		"an older copy has adopted the bucket": {func(w *viewed) {
			w.adoptByCopy(0)
			w.lose(first(w))
		}, aof.ErrDiverged, "instead of 40"},
		"and has appended other records": {func(w *viewed) {
			w.adoptByCopy(2)
			w.lose(first(w))
		}, aof.ErrDiverged, "other records"},
		"another store has the bucket": {func(w *viewed) {
			w.lose(first(w))
			w.bucket.Place("owner", []byte(head(newViewed(w.T).bucket)))
		}, aof.ErrDiverged, "another store"},
	} {
		kit.Run(t, name, func(t *testing.T) {
			w := newViewed(t)
			row.happens(w)
			kit.ExpectSays(t, "next", nextErr(w.reader(aof.ReaderOptions{})), row.want, row.says)
		})
	}
}

func TestAViewOfABucketFollowsItsOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewed(t)
		refresh := func(want bool) {
			t.Helper()
			before := w.bucket.Requests().Total()
			changed, err := w.view.Refresh(kit.Ctx)
			if n := w.bucket.Requests().Total() - before; changed != want || err != nil || !want && n != 1 {
				t.Fatalf("refresh: %v, %v, with %d requests", changed, err, n)
			}
		}
		refresh(false)
		end := w.view.End()
		w.upload(w.owner)
		kit.Fill(t, kit.Stream(t, w.owner, "s"), 1, 100)
		lost := cursorAfter(t, w.owner, 41)
		refresh(true)
		_, err := w.view.Reader("s", aof.ReaderOptions{FromCursor: lost})
		kit.Expect(t, "a cursor ahead of the bucket", err, aof.ErrStale)
		_, err = w.view.StoreReader(kit.Ctx, aof.StoreReaderOptions{After: w.owner.End()})
		kit.Expect(t, "a position ahead of the bucket", err, aof.ErrStale)

		disk, _ := kit.Restored(t, w.bucket)
		refresh(true)
		_, err = w.view.Reader("s", aof.ReaderOptions{FromCursor: lost})
		kit.Expect(t, "a cursor that the restore has lost", err, aof.ErrDiverged)
		w.upload(disk.Open(&aof.Options{HotFileSize: aoftest.SmallFile, Cold: w.bucket}))
		refresh(true)
		r, err := w.view.StoreReader(kit.Ctx, aof.StoreReaderOptions{After: end, InBucket: true})
		kit.Expect(t, "reader", err, nil)
		defer r.Close()
		expectInTurn(t, all(t, r, -1), 31, 50)
	})
}

func cursorAfter(t *testing.T, s *aof.Store, seq aof.Seq) aof.Cursor {
	t.Helper()
	c, err := kit.Stream(t, s, "s").CursorAfter(kit.Ctx, seq)
	kit.Expect(t, "cursor", err, nil)
	return c
}

func TestABucketAndItsOwnerHaveTheSameCursors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewed(t)
		r := w.reader(aof.ReaderOptions{FromCursor: cursorAfter(t, w.owner, 12)})
		if kit.ExpectSeqs(t, readTo(t, r, 25), 13, 25); r.Cursor() != cursorAfter(t, w.owner, 25) {
			t.Errorf("the view has cursor %v, the owner %v", r.Cursor(), cursorAfter(t, w.owner, 25))
		}
		if w.view.End() != w.owner.End() {
			t.Errorf("the view ends at %v, the owner at %v", w.view.End(), w.owner.End())
		}
		var at aof.Position
		type opener = func(context.Context, aof.StoreReaderOptions) (*aof.StoreReader, error)
		for i, open := range []opener{w.view.StoreReader, w.owner.Reader, w.view.StoreReader} {
			r, err := open(kit.Ctx, aof.StoreReaderOptions{After: at})
			kit.Expect(t, "reader", err, nil)
			expectInTurn(t, all(t, r, 14), 7*i+1, 7*i+7)
			at = r.Position()
			kit.Expect(t, "close", r.Close(), nil)
		}
	})
}

// The owner replaces its snapshot between the two requests of a view.
func TestAViewOfABucketBeginsAgainIfItsSnapshotIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewed(t)
		forget := func(name string) {
			kit.Create(t, w.owner, name)
			kit.Expect(t, "forget", w.owner.Forget(kit.Ctx, name, aof.ForgetOptions{}), nil)
		}
		forget("first")
		old := head(w.bucket)
		forget("second")
		bucket := w.bucket.Clone()
		bucket.Place("owner", []byte(old))
		_, err := aof.InspectBucket(kit.Ctx, bucket, nil)
		kit.ExpectSays(t, "under an unchanged head", err, aof.ErrCorrupt, "snapshots/")
		bucket.Watch(func(r objecttest.Request, _ objecttest.Moment) {
			if strings.HasPrefix(r.Key, "snapshots/") {
				bucket.Place("owner", []byte(head(w.bucket)))
			}
		})
		w.view = inspectBucket(t, bucket)
		kit.ExpectSeqs(t, kit.Drain(t, w.reader(aof.ReaderOptions{})), 1, 30)
	})
}

func TestBucketsThatCannotBeViewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := newViewed(t).bucket.Clone()
		inspect := func(b *objecttest.Memory) error { _, err := aof.InspectBucket(kit.Ctx, b, nil); return err }
		_, err := aof.InspectBucket(kit.Ctx, nil, nil)
		kit.Expect(t, "no bucket", err, aof.ErrInvalid)
		kit.ExpectSays(t, "empty", inspect(objecttest.NewMemory()), aof.ErrNotFound, "prefix")
		b := []byte(head(bucket))
		b[15] |= 0x80 // a required feature
		binary.LittleEndian.PutUint32(b[len(b)-4:], crc32.Checksum(b[:len(b)-4], crc32.MakeTable(crc32.Castagnoli)))
		bucket.Place("owner", b)
		kit.Expect(t, "newer", inspect(bucket), aof.ErrVersion)
		bucket.SetScript(kit.Away)
		kit.Expect(t, "away", inspect(bucket), aof.ErrUnavailable)
	})
}

func TestClosingAViewEndsItsLookAtTheHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewed(t)
		bucket := w.bucket.Clone()
		v := inspectBucket(t, bucket)
		bucket.SetScript(kit.Slow(time.Hour))
		ended := make(chan error, 1)
		go func() { _, err := v.Refresh(kit.Ctx); ended <- err }()
		synctest.Wait()
		kit.Expect(t, "close", v.Close(), nil)
		if synctest.Wait(); len(ended) == 0 || !errors.Is(<-ended, aof.ErrClosed) {
			t.Error("the refresh has not ended with ErrClosed")
		}
	})
}

// manyStreams returns a bucket with one record in each of n streams, and no tail.
func manyStreams(t testing.TB, n int) *objecttest.Memory {
	bucket := objecttest.NewMemory()
	s := aoftest.Memory(t, &aof.Options{HotFileSize: 4 << 20, Cold: bucket, UploadEvery: aof.Forever})
	kit.InParallel(n, func(i int) { kit.Fill(t, kit.Create(t, s, kit.StreamName(i)), 1, 20) })
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	return bucket.Clone()
}

func TestAViewOfManyStreamsTakesTwoRequests(t *testing.T) {
	n := testsize.Pick(t, 2000, 20_000)
	bucket := manyStreams(t, n)
	v := inspectBucket(t, bucket)
	info, err := v.Stream(kit.StreamName(n - 1))
	if err != nil || info.Bounds.Durable != 1 {
		t.Errorf("the last stream: %+v, %v", info, err)
	}
	expectRequests(t, bucket, objecttest.Counts{objecttest.Get: 2})
}

func BenchmarkInspectBucket(b *testing.B) {
	bucket := manyStreams(b, 20_000)
	for b.Loop() {
		v, err := aof.InspectBucket(kit.Ctx, bucket, nil)
		kit.Expect(b, "inspect", err, nil)
		kit.Expect(b, "close", v.Close(), nil)
	}
}

// Followers share one view while the owner appends and merges, and cannot upload for a while now and then.
func TestFollowersOfABucketMissNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const last = 30 * perPack
		w := newViewed(t)
		var followers sync.WaitGroup
		for i := range 3 {
			followers.Go(func() {
				var got []string
				var at aof.Position
				for range 200 {
					_, err := w.view.Refresh(kit.Ctx)
					r, opened := w.view.StoreReader(kit.Ctx, aof.StoreReaderOptions{After: at})
					if err = errors.Join(err, opened); err != nil {
						t.Error(err)
						return
					}
					<-time.After(time.Duration(1+3*i) * time.Minute)
					got, at = append(got, all(t, r, -1)...), r.Position()
					if _ = r.Close(); len(got) == 2*last {
						break
					}
				}
				expectInTurn(t, got, 1, last)
			})
		}
		for pack := 3; pack < last/perPack; pack++ {
			if w.bucket.SetScript(kit.Slow(time.Second)); pack%10 > 3 {
				w.bucket.SetScript(kit.Fails(objecttest.Put, "packs/", refused))
			}
			w.fill(w.owner)
			kit.Expect(t, "seal", w.owner.Seal(kit.Ctx), nil)
			kit.PassTime(2 * time.Minute)
		}
		w.bucket.SetScript(nil)
		followers.Wait()
	})
}
