package append_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// burstRow is a burst, and when cutting has to go on in it. Times are those of a virtual clock.
type burstRow struct {
	o       aof.Options
	free    int64 // of the disk; 0 is much
	cramped bool  // no further hot file finds room, whatever the disk says
	bytes   int   // are appended every 10 ms
	before  func(*testing.T, *aof.Store)
	atOnce  func(*aof.Store) error
	ends    time.Duration // the waiting, about
}

func (r burstRow) hook(op *memfs.Op) error {
	if r.cramped && op.Kind == memfs.OpAllocate && op.Len == r.o.HotFileSize {
		return fsys.ErrNoSpace
	}
	return nil
}

// fullSized is a disk on which the first hot files are as large as all others.
type fullSized struct {
	*memfs.Mem
	size int64
}

func (d fullSized) FirstFile() int64 { return d.size }

// firstCut appends until a file is cut, and returns when that was. What is cut in the first 200 ms does not count: then the burst is not known yet.
func (r burstRow) firstCut(t *testing.T) time.Duration {
	disk := memfs.New(1)
	if r.free > 0 {
		disk.SetFree(r.free)
	}
	s := kit.OpenOn(t, fullSized{disk, r.o.HotFileSize}, r.o)
	defer func() { kit.Expect(t, "close", s.Close(), nil) }()
	st, record := kit.Create(t, s, "s"), make([]byte, r.bytes)
	if kit.Create(t, s, "other"); r.before != nil {
		r.before(t, s)
	}
	asked, begun := make(chan error, 1), time.Now()
	for tick, cut := 0, uint64(0); tick <= 20 || s.Stats().Cut == cut; tick++ {
		if _, err := st.Append(kit.Ctx, record); err != nil || tick > 1200 {
			t.Fatalf("nothing is cut after %v: %v", time.Since(begun), err)
		}
		<-time.After(10 * time.Millisecond)
		if n := s.Stats().Queues.Seal.Waiting; n > 2 {
			t.Fatalf("%d files wait to be sealed", n)
		}
		if tick == 20 {
			cut = s.Stats().Cut
			disk.SetHook(r.hook)
		}
		if tick == 100 && r.atOnce != nil {
			go func() { asked <- r.atOnce(s) }()
			defer func() { kit.Expect(t, "what was asked for", <-asked, nil) }()
		}
	}
	return time.Since(begun)
}

// trimALittle trims a record of a pack, and lets three seconds pass.
func trimALittle(t *testing.T, s *aof.Store) {
	st := kit.Stream(t, s, "other")
	kit.Fill(t, st, 10, 1000)
	kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	<-time.After(time.Second)
	kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 2), nil)
	<-time.After(3 * time.Second)
}

func TestCuttingWaitsForABurstUntilItMayNot(t *testing.T) {
	const small, fast = 256 << 10, 32 << 10 // 3 MiB a second
	bucket := func(o aof.Options) aof.Options {
		o.HotFileSize, o.Cold, o.UploadEvery = small, objecttest.NewMemory(), aof.Forever
		return o
	}
	for name, row := range map[string]burstRow{
		"appends are not fast":    {o: aof.Options{HotFileSize: 64 << 10}, bytes: 10 << 10, ends: 250 * time.Millisecond},
		"ten seconds":             {o: aof.Options{HotFileSize: small}, bytes: fast, ends: 10 * time.Second},
		"256 MiB":                 {o: aof.Options{HotFileSize: 16 << 20}, bytes: 2 << 20, ends: 1400 * time.Millisecond},
		"an eighth of the budget": {o: aof.Options{HotFileSize: small, HotBudget: 48 << 20}, bytes: fast, ends: 2 * time.Second},
		"an eighth of the disk":   {o: aof.Options{HotFileSize: small}, free: 56 << 20, bytes: fast, ends: 2 * time.Second},
		"room is short":           {o: aof.Options{HotFileSize: 4 << 20}, cramped: true, bytes: fast, ends: 1400 * time.Millisecond},
		"LocalAge":                {o: bucket(aof.Options{LocalAge: 2 * time.Second}), bytes: fast, ends: 2 * time.Second},
		"DeletedAge":              {o: aof.Options{HotFileSize: small, DeletedAge: 2 * time.Second}, bytes: fast, ends: 2 * time.Second},
		"an upload":               {o: bucket(aof.Options{}), bytes: fast, atOnce: func(s *aof.Store) error { return s.Upload(kit.Ctx) }, ends: time.Second},
		"a deletion": {
			o: aof.Options{HotFileSize: small}, bytes: fast, ends: time.Second,
			atOnce: func(s *aof.Store) error { return s.Forget(kit.Ctx, "other", aof.ForgetOptions{}) },
		},
		"a mending": {
			o: aof.Options{HotFileSize: small}, bytes: fast, ends: time.Second,
			atOnce: func(s *aof.Store) error { _, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{}); return err },
		},
		"a ripe pack": {
			o: aof.Options{HotFileSize: small, DeletedAge: 4 * time.Second}, bytes: fast, ends: time.Second,
			before: trimALittle,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if at := row.firstCut(t); at < row.ends*3/4 || at > row.ends*5/4 {
					t.Errorf("a file is cut after %v, want about %v", at, row.ends)
				}
			})
		})
	}
}

// Under a load that lasts, packs are merged all the same.
func TestALastingBurstKeepsNothingFromBeingMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := kit.OpenOn(t, memfs.New(1), aof.Options{HotFileSize: 256 << 10})
		st, record := kit.Create(t, s, "s"), make([]byte, 32<<10)
		for range 1300 {
			if _, err := st.Append(kit.Ctx, record); err != nil {
				t.Fatal(err)
			}
			<-time.After(10 * time.Millisecond)
		}
		if now := s.Stats(); now.Cut < 120 || now.Packs > 48 {
			t.Errorf("%d files were cut, and there are %d packs", now.Cut, now.Packs)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// Appends that are faster than cutting slow down before the budget is used up. None waits for a whole file to be cut.
func TestAppendsSlowDownInSmallSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const file, cutTakes = 1 << 20, 40 * time.Millisecond
		s := kit.OpenOn(t, newSlowDisk(40), aof.Options{HotFileSize: file, HotBudget: 8 * file})
		st, record := kit.Create(t, s, "s"), make([]byte, 16<<10)
		var longest time.Duration
		begun := time.Now()
		const files = 30
		for i := range files * file / len(record) {
			at := time.Now()
			if _, err := st.Append(kit.Ctx, record); err != nil {
				t.Fatal(err)
			}
			if i > 10*file/len(record) { // by then it is known how long a cut takes
				longest = max(longest, time.Since(at))
			}
		}
		if took := time.Since(begun); longest > cutTakes/4 || took > files*cutTakes*5/4 {
			t.Errorf("an append took %v, and all took %v, where a cut takes %v", longest, took, cutTakes)
		}
		if pauses := s.Stats().PauseTime; pauses.Count == 0 || pauses.Sum == 0 {
			t.Errorf("the pauses are not counted: %+v", pauses)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// A disk without a budget ends up full of packs, and not of files that have no room to be cut.
func TestASmallDiskFillsWithPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 8 << 20
		disk, rng := newSlowDisk(40), rand.NewChaCha8([32]byte{})
		disk.SetFree(size)
		s := kit.OpenOn(t, disk, aof.Options{HotFileSize: 256 << 10})
		defer func() { kit.Expect(t, "close", s.Close(), nil) }()
		st, record := kit.Create(t, s, "s"), make([]byte, 32<<10)
		for taken := 0; taken < 4*size; taken += len(record) {
			_, _ = rng.Read(record[:len(record)/10]) // the rest packs to nothing
			if _, err := st.Append(kit.Ctx, record); err != nil {
				t.Fatalf("after %d MiB, with %d files that wait to be cut: %v", taken>>20, s.Stats().Queues.Cut.Waiting, err)
			}
		}
	})
}

// With default options, files suit the disk: none grows so large that its pack finds no room.
func TestASmallDiskIsNotFullOfOneLargeFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		size := testsize.Pick[int64](t, 16<<20, 64<<20)
		disk, rng := memfs.New(1), rand.NewChaCha8([32]byte{})
		disk.SetFree(size)
		s := kit.OpenOn(t, disk, aof.Options{})
		defer func() { kit.Expect(t, "close", s.Close(), nil) }()
		st, record := kit.Create(t, s, "s"), make([]byte, 64<<10)
		for taken := int64(0); taken < 6*size; taken += int64(len(record)) {
			_, _ = rng.Read(record[:len(record)/10]) // the rest packs to nothing
			if _, err := st.Append(kit.Ctx, record); err != nil {
				t.Fatalf("after %d MiB, with %d MiB in hot files: %v", taken>>20, s.Stats().HotBytes>>20, err)
			}
		}
	})
}

// Files that lie in packs are written again before new ones are made, also where there is room for those.
func TestFilesThatWereCutAreUsedAgainFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := kit.OpenOn(t, memfs.New(1), aof.Options{HotFileSize: 2 << 20})
		st, record := kit.Create(t, s, "s"), make([]byte, 1<<20)
		var before aof.Stats
		for i := range 16 {
			if _, err := st.Append(kit.Ctx, record); err != nil {
				t.Fatal(err)
			}
			if <-time.After(10 * time.Second); i == 8 {
				before = s.Stats()
			}
		}
		now := s.Stats()
		if made, reused := now.Prepared-before.Prepared, now.Reused-before.Reused; made == 0 || reused != made {
			t.Errorf("%d of %d files were written before", reused, made)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// A hot file is the second copy of its records until the bucket has its pack.
func TestAFileIsNotUsedAgainBeforeItsPackIsUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(kit.Fails(objecttest.Put, "packs/", objecttest.Fault{Kind: objecttest.Refuse}))
		s := kit.OpenOn(t, fullSized{memfs.New(1), 2 << 20}, aof.Options{HotFileSize: 2 << 20, Cold: bucket})
		defer func() { kit.Expect(t, "close", s.Close(), nil) }()
		kit.Fill(t, kit.Create(t, s, "s"), 5, 1<<20)
		<-time.After(time.Minute)
		if now := s.Stats(); now.Cut < 3 || now.Recycled > 0 {
			t.Errorf("without an upload, %d files were cut and %d recycled", now.Cut, now.Recycled)
		}
		bucket.SetScript(nil)
		if <-time.After(time.Hour); s.Stats().Recycled == 0 {
			t.Errorf("no file was recycled after %d uploads", s.Stats().Uploaded)
		}
	})
}

// While the first round in a file is synced, the file before it is about to be complete. That file may give room back.
func TestAnAppendIsNotRefusedWhileAFileRolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const file = 256 << 10
		disk := newSlowDisk(0)
		s := kit.OpenOn(t, fullSized{disk, file}, aof.Options{HotFileSize: file})
		defer func() { kit.Expect(t, "close", s.Close(), nil) }()
		st := kit.Create(t, s, "s")
		kit.Fill(t, st, 1, file*5/8)
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 2), nil)
		<-time.After(time.Second)
		disk.SetFree(file / 4)
		batch := &aof.Batch{Records: []aof.Entry{{Data: make([]byte, file*5/8)}}, Ack: aof.AckAccepted}
		for range 2 { // each batch needs another file
			_, err := st.AppendBatch(kit.Ctx, batch)
			kit.Expect(t, "append", err, nil)
			synctest.Wait()
		}
	})
}
