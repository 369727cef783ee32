package bucket_test

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// Packs become objects, those whose room is needed go from the disk, and every record
// is read in order from wherever it lies, in the next life too.
func TestRecordsAreReadFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.OnEvent = func(e aof.Event) {
			if e.Err != nil {
				t.Errorf("nothing is wrong, and the store tells of %s: %v", e.Kind, e.Err)
			}
		}
		d, s, st, last := kit.Frozen(t, o)
		kit.Watch(t, d, kit.LeastBudget+kit.LeastWarmBudget)
		if got := s.Stats(); got.ColdPacks != got.Packs || got.Uploaded != uint64(got.Packs) ||
			got.WarmBytes > kit.LeastWarmBudget || got.ColdBytes == 0 {
			t.Errorf("%+v", got)
		}
		kit.ExpectRecords(t, st, 1, last)
		_, st = kit.Reopen(t, d, s, kit.Cold(bucket))
		kit.ExpectRecords(t, st, 1, last)
		r := kit.Reader(t, st, aof.ReaderOptions{})
		for _, seq := range []aof.Seq{1, last, 2, last / 2, 1, last / 3} {
			kit.Expect(t, "seek", r.Seek(seq), nil)
			if rec, err := kit.TryNext(r); err != nil || rec.Seq != seq ||
				strings.TrimRight(string(rec.Data), ".") != kit.Text(seq) {
				t.Errorf("record %d: %d %q, %v", seq, rec.Seq, rec.Data, err)
			}
		}
	})
}

// Verification reads the bucket when it is asked to, and says what it left out.
func TestVerifyingTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		before := bucket.Requests()
		if rep := verify(t, s, aof.VerifyOptions{}); len(rep.Damage) > 0 || rep.NotRead < 5 || bucket.Requests() != before {
			t.Errorf("without the bucket: %+v", rep)
		}
		if rep := verify(t, s, aof.VerifyOptions{Cold: true}); len(rep.Damage) > 0 || rep.NotRead != 0 {
			t.Errorf("with it: %+v", rep)
		}
		packs := s.Packs()
		bucket.Tamper(packs[0].Key, kit.Garbled)
		deleted(bucket, packs[1].Key)
		here := packs[len(packs)-1] // lies on the disk too: no record is lost with its object
		bucket.Tamper(here.Key, func(b []byte) []byte { b[len(b)/3] ^= 1; return b })
		lost := map[string]aof.Seq{}
		for _, d := range verify(t, s, aof.VerifyOptions{Cold: true}).Damage {
			lost[d.File] = max(lost[d.File], d.First)
		}
		if len(lost) != 3 || lost[packs[0].Key] == 0 || lost[packs[1].Key] == 0 || !here.Local || lost[here.Key] != 0 {
			t.Errorf("damage: %v, %+v", lost, here)
		}
	})
}

// Records in the bucket only are an error with their range for a local reader, and
// the reader stays before it.
func TestReadingLocally(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		begin := time.Now()
		_, s, st, last := kit.Frozen(t, kit.Cold(bucket))
		before := bucket.Requests()
		r := kit.Reader(t, st, aof.ReaderOptions{LocalOnly: true})
		var far *aof.NotLocalError
		for range 3 {
			_, err := r.Next(kit.Ctx)
			if !errors.Is(err, aof.ErrNotLocal) || !errors.As(err, &far) || far.Stream != "s" || far.First != 1 ||
				far.Last == 0 {
				t.Fatalf("a record in the bucket: %v", err)
			}
			if _, again := kit.TryNext(r); again == nil || again.Error() != err.Error() {
				t.Fatalf("TryNext: %v", again)
			}
		}
		kit.Expect(t, "seek", r.Seek(far.Last), nil)
		kit.Expect(t, "the last record of the pack", nextErr(r), aof.ErrNotLocal)
		if err := r.SeekTime(begin); !errors.As(err, &far) || far.First != 1 || far.Last == 0 ||
			r.Cursor().Seq != far.Last-1 {
			t.Errorf("seek to a time of records in the bucket: %v, and the reader is behind %d", err, r.Cursor().Seq)
		}
		first := oldestLocal(t, s).Runs[0].First
		kit.Expect(t, "seek", r.Seek(first), nil)
		kit.ExpectSeqs(t, readTo(t, r, last), first, last)
		expectRequests(t, bucket, before)
	})
}

// A pack that is damaged here, or that the disk does not give, is read from the bucket,
// record by record the same, and an event says so once.
func TestADamagedPackIsReadFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Evicted(t, func() *aof.Options { o := aoftest.Small(); o.Cold = bucket; return o }())
		last := st.Bounds().Durable
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		packs := s.Packs()
		kit.Expect(t, "close", s.Close(), nil)
		o := kit.Tiered(kit.LeastBudget)
		o.Cold = bucket
		passed := map[uint64]int{}
		o.OnEvent = func(e aof.Event) {
			if e.Kind == aof.EventDamage {
				passed[e.Pack]++
			}
		}
		d.ExpectDamage()
		d.Remove(packs[0].Path)
		d.FlipBit(packs[1].Path, 8*packs[1].Bytes/2)
		s = d.Open(o)
		expectNone(t, "damage", s.Recovery().Damage)
		d.Fail(func(kind, name string) bool { return kind == "read" && name == packs[2].Path })
		for range 2 {
			kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, last)
		}
		d.Fail(nil)
		synctest.Wait() // for the events
		if len(passed) != 3 || passed[packs[0].ID] != 1 || passed[packs[1].ID] != 1 || passed[packs[2].ID] != 1 {
			t.Errorf("told of packs %v, harmed were the first three of %v", passed, packs)
		}
	})
}

// The next pack is fetched before a reader that reads in order comes to it.
func TestTheNextPackIsAskedForAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		s, st := kit.Reopen(t, d, s, kit.Cold(bucket))
		packs := s.Packs()
		asked := map[string]bool{}
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			asked[r.Key] = true
			return objecttest.Fault{}
		})
		r := kit.Reader(t, st, aof.ReaderOptions{})
		early := 0
		for i, p := range packs[:4] {
			if p.Local || packs[i+1].Local {
				t.Fatalf("packs %d and %d lie here", i, i+1)
			}
			for seq := p.Runs[0].First; seq <= p.Runs[0].Last; seq++ {
				if rec, err := r.Next(kit.Ctx); err != nil || rec.Seq != seq {
					t.Fatalf("record %d: %d, %v", seq, rec.Seq, err)
				}
			}
			synctest.Wait()
			if asked[packs[i+1].Key] {
				early++
			}
		}
		if early == 0 {
			t.Error("no pack was asked for before the one before it had been read")
		}
	})
}

// A scan of the bucket takes turns with appends: on a clock that stands still while anybody works, that is the only
// wait.
func TestAScanOfTheBucketGivesWayToAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		scan := func(between func()) time.Duration {
			s, _ = kit.Reopen(t, d, s, kit.Cold(bucket)) // nothing is decoded yet
			synctest.Wait()
			begun := time.Now()
			r, err := kit.Stream(t, s, "s").Reader(aof.ReaderOptions{To: s.Packs()[3].Runs[0].Last})
			kit.Expect(t, "reader", err, nil)
			for _, err := range r.All(kit.Ctx) {
				kit.Expect(t, "read", err, nil)
				between()
			}
			kit.Expect(t, "close the reader", r.Close(), nil)
			return time.Since(begun)
		}
		alone := scan(func() {})
		beside := scan(func() {
			kit.Append(t, kit.Stream(t, s, "s"), []byte("x"))
		})
		if beside <= alone {
			t.Errorf("a scan waited for %v beside appends, and for %v alone", beside, alone)
		}
	})
}

// gets counts the bytes that are asked for of packs.
type gets struct {
	object.Store
	bytes atomic.Int64
}

func (g *gets) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if strings.HasPrefix(key, "packs/") {
		g.bytes.Add(r.Len)
	}
	return g.Store.Get(ctx, key, r)
}

// threePacks puts records of so many bytes into three packs or more of a bucket, and says what the first two have. The
// store that it returns has them there alone.
func threePacks(t *testing.T, bucket object.Store, size int) (d *aoftest.Disk, first, second aof.RunInfo) {
	t.Helper()
	_, s, st := kit.Active(t, &aof.Options{HotFileSize: 4 << 20, Cold: bucket})
	for s.Stats().Packs < 3 {
		kit.Append(t, st, kit.Noise(uint64(st.Bounds().Next), size))
		synctest.Wait()
	}
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	first, second = s.Packs()[0].Runs[0], s.Packs()[1].Runs[0]
	kit.Expect(t, "close", s.Close(), nil)
	d, _ = kit.Restored(t, bucket)
	return d, first, second
}

// A reader with an end is fetched next to nothing behind it: neither of the pack it ends in, nor of the next one.
func TestNothingIsFetchedBehindTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		const size = 16_000
		d, first, second := threePacks(t, bucket, size)
		for i, to := range []aof.Seq{first.Last / 2, first.Last, second.First + first.Last/3, first.Last} {
			asked := &gets{Store: bucket}
			s := d.Open(&aof.Options{HotFileSize: 4 << 20, Cold: asked})
			r, err := kit.Stream(t, s, "s").Reader(aof.ReaderOptions{To: to})
			kit.Expect(t, "reader", err, nil)
			if i == 3 { // a reader keeps its end behind a seek
				kit.Expect(t, "seek", r.Seek(1), nil)
			}
			kit.ExpectSeqs(t, readTo(t, r, to), 1, to)
			synctest.Wait()
			kit.Expect(t, "close", r.Close(), nil)
			kit.Expect(t, "close", s.Close(), nil)
			want := int64(to) * size
			if got := asked.bytes.Load(); got < want || got > want+1<<20 {
				t.Errorf("up to record %d there are %d bytes, and %d were fetched", to, want, got)
			}
		}
	})
}

// A reader with an end is fetched all up to there with its first record, in the next pack too, but not where it goes
// from one record to another.
func TestAReaderWithAnEndIsFetchedAllWithItsFirstRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := &gets{Store: objecttest.NewMemory()}
		const size = 16_000
		d, first, second := threePacks(t, asked, size)
		to := second.First + first.Last/3
		for _, seeks := range []int{0, 4} {
			s := d.Open(&aof.Options{HotFileSize: 4 << 20, Cold: asked})
			before := asked.bytes.Load()
			r, err := kit.Stream(t, s, "s").Reader(aof.ReaderOptions{To: to})
			kit.Expect(t, "reader", err, nil)
			for i := range max(1, seeks) {
				if seeks > 0 {
					kit.Expect(t, "seek", r.Seek(1+aof.Seq(i*40)), nil)
				}
				_, err = r.Next(kit.Ctx)
				kit.Expect(t, "read", err, nil)
				synctest.Wait()
			}
			kit.Expect(t, "close", r.Close(), nil)
			kit.Expect(t, "close", s.Close(), nil)
			all := int64(to) * size
			if got := asked.bytes.Load() - before; (got >= all) != (seeks == 0) {
				t.Errorf("behind %d seeks %d bytes were fetched of %d", seeks, got, all)
			}
		}
	})
}

// Thousands of readers of records that lie in a bucket alone ask it for as much as one does, those that stop on the way
// hold little memory each, and all of them read on.
func TestThousandsOfReadersOfABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.HydrateAskedOnly = true
		d, s, st, last := kit.Frozen(t, o)
		for _, p := range s.Packs() {
			if !p.Local {
				last = p.Runs[len(p.Runs)-1].Last
			}
		}
		before, held := bucket.Requests()[objecttest.Get], kit.Heap()
		readers := make([]*aof.Reader, testsize.Pick(t, 200, 2000))
		kit.InParallel(len(readers), func(i int) {
			r, err := st.Reader(aof.ReaderOptions{To: last})
			if err != nil {
				t.Errorf("reader %d: %v", i, err)
				return
			}
			readers[i] = r
			for want := aof.Seq(1); want <= last/2; want++ {
				if rec, err := r.Next(kit.Ctx); err != nil || rec.Seq != want {
					t.Errorf("reader %d, record %d: %d, %v", i, want, rec.Seq, err)
					return
				}
			}
		})
		held = kit.Heap() - held
		if most := int64(32<<20) + int64(len(readers))*72<<10; held > most {
			t.Errorf("%d readers in the middle hold %d bytes, at most %d", len(readers), held, most)
		}
		kit.InParallel(len(readers), func(i int) { kit.ExpectSeqs(t, kit.Drain(t, readers[i]), last/2+1, last) })
		together := bucket.Requests()[objecttest.Get] - before
		runtime.KeepAlive(readers)
		kit.Expect(t, "close", s.Close(), nil)

		st = kit.Stream(t, d.Open(o), "s")
		before = bucket.Requests()[objecttest.Get]
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{To: last}), 1, last)
		alone := bucket.Requests()[objecttest.Get] - before
		t.Logf("%d gets for %d readers of %d records, %d for one; in the middle each holds %d KiB", together, len(readers),
			last, alone, held>>10/int64(len(readers)))
		if together > 2*alone {
			t.Errorf("%d readers make %d gets, one makes %d", len(readers), together, alone)
		}
	})
}

// A view reads the bucket as a store does. An object that is missing is damage with its
// exact range, because no program runs that could have erased it; one whose head does
// not verify fails an upload as damage too.
func TestAViewOverABucketThatIsDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, last := kit.Frozen(t, kit.Cold(bucket))
		far := s.Packs()[1]
		kit.Expect(t, "close", s.Close(), nil)
		kit.Expect(t, "delete", bucket.Delete(kit.Ctx, far.Key), nil)

		v := d.Inspect(kit.Cold(bucket))
		r, err := v.Reader("s", aof.ReaderOptions{To: last})
		kit.Expect(t, "reader", err, nil)
		defer r.Close()
		seqs, lost := []aof.Seq{}, (*aof.CorruptError)(nil)
		for {
			rec, err := r.Next(kit.Ctx)
			if lost == nil && errors.As(err, &lost) {
				continue
			}
			if err != nil {
				break
			}
			seqs = append(seqs, rec.Seq)
		}
		run := far.Runs[0]
		if lost == nil || lost.File != far.Key || lost.First < run.First || lost.Last != run.Last ||
			seqs[len(seqs)-1] != last {
			t.Errorf("lost %+v, read %v; pack %+v", lost, kit.Ends(seqs), run)
		}

		bucket.Tamper("owner", kit.Flipped)
		s = d.Open(kit.Cold(bucket))
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 100)
		kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt, "owner")
	})
}
