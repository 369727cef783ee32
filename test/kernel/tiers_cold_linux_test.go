package kernel

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/test/kit/testsize"
)

const (
	coldHot    = 3 << 20
	coldWarm   = 2 << 20
	coldBudget = coldHot + coldWarm
	coldKeep   = 5 << 20 // what a stream may hold: three of them have three times both budgets
	coldDisk   = 64 << 20
)

// TestThreeTiersLiveWithinTheirBudgets appends and trims many times both budgets on an ext4 that has 5 % more room than
// they, over a bucket in a directory on another one. Streams hold three times what the disk may, so that most of it lies
// in the bucket: in the end every record is read from wherever it is, and from the bucket alone behind a restore. Neither
// disk runs full, the budgets are never exceeded, and what the store says that it takes is what the file systems say.
func TestThreeTiersLiveWithinTheirBudgets(t *testing.T) {
	if testsize.Race() {
		t.Skip("many times a disk is written, and the race detector makes that long")
	}
	needRoot(t, "mkfs.ext4", "mount")
	d := ext4Disk(t, 32<<20)
	far := ext4Disk(t, coldDisk)
	d.mount(t)
	far.mount(t)
	leaveFree(t, d.dir, coldBudget+coldBudget/20)
	bucket, err := object.OpenDirectory(far.store())
	if err != nil {
		t.Fatal(err)
	}
	c := &tierChurn{t: t}
	told := make(chan struct{}, 1)
	o := &aof.Options{
		HotFileSize: 256 << 10, HotBudget: coldHot, WarmBudget: coldWarm, Cold: bucket, WhenFull: aof.WaitWhenFull,
		UploadEvery: aof.Forever,
		OnEvent: func(e aof.Event) {
			c.event(e)
			select {
			case told <- struct{}{}:
			default:
			}
		},
	}
	s, err := aof.Open(t.Context(), d.store(), o)
	if err != nil {
		t.Fatal(err)
	}
	all := mostTaken(d.store())
	for _, name := range []string{"a", "b", "c"} {
		st, err := s.CreateStream(t.Context(), name, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.streams = append(c.streams, &tierStream{Stream: st, keep: coldKeep})
	}
	turns := testsize.Pick(t, 4, 20, 400) * coldBudget / tierRecord / 3
	for first := range 3 {
		c.appenders.Go(func() { c.append(first, turns) })
	}
	c.appenders.Wait()
	most, st := all(), s.Stats()
	if most > coldBudget || most < coldBudget/2 {
		t.Errorf("at most %d bytes were taken of %d", most, coldBudget)
	}
	if st.Poisoned > 0 || st.Recycled == 0 || st.Dropped == 0 || st.Uploaded == 0 || st.Evicted == 0 {
		t.Errorf("%+v", st)
	}
	c.everywhere(s)
	if err := s.Upload(t.Context()); err != nil {
		t.Error(err)
	}
	for { // what is not needed goes from the bucket in its own time
		if n, _ := c.objects(far.store()); n == s.Stats().ColdPacks {
			break
		}
		<-told
	}
	erased := s.Stats().Erased
	if erased == 0 {
		t.Errorf("%d packs were dropped and no object was erased", st.Dropped)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if s, err = aof.Open(t.Context(), d.store(), o); err != nil {
		t.Fatal(err)
	}
	c.account(s, d.store(), far.store())
	c.everywhere(s)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	c.restored(bucket, filepath.Join(t.TempDir(), "restored"))
	t.Logf("%d MiB appended within %d MiB, at most %d KiB taken; %d uploaded, %d evicted, %d erased, %d times without room",
		int64(st.Bytes)>>20, coldBudget>>20, most>>10, st.Uploaded, st.Evicted, erased, st.WouldBlock[aof.BlockAdmission])
	if err := bucket.Close(); err != nil {
		t.Error(err)
	}
	d.unmount(t)
	far.unmount(t)
}

// everywhere reads every record, and whatever lies in any tier.
func (c *tierChurn) everywhere(s *aof.Store) {
	c.t.Helper()
	c.compare(s)
	rep, err := s.Verify(c.t.Context(), aof.VerifyOptions{Cold: true})
	if err != nil || len(rep.Damage) > 0 || rep.NotRead > 0 {
		c.t.Errorf("%+v, %v", rep, err)
	}
	far := 0
	for _, p := range s.Packs() {
		if !p.Local {
			far++
		}
	}
	if far == 0 || far == len(s.Packs()) || len(s.Files()) == 0 {
		c.t.Errorf("%d of %d packs lie in the bucket only, beside %d hot files", far, len(s.Packs()), len(s.Files()))
	}
}

// account holds what a store at rest says that it takes against its disk, and against its bucket.
func (c *tierChurn) account(s *aof.Store, dir, bucket string) {
	c.t.Helper()
	st := s.Stats()
	if got, want := st.HotBytes+st.WarmBytes, footprint(dir).bytes(); got != want {
		c.t.Errorf("the store takes %d bytes by its own account and %d by the file system's", got, want)
	}
	if objects, bytes := c.objects(bucket); objects != st.ColdPacks || bytes != st.ColdBytes {
		c.t.Errorf("the bucket has %d objects of %d bytes; the store says %d of %d", objects, bytes, st.ColdPacks, st.ColdBytes)
	}
}

// objects is how many packs lie in a bucket, and how large they are.
func (c *tierChurn) objects(bucket string) (n int, bytes int64) {
	c.t.Helper()
	entries, err := os.ReadDir(filepath.Join(bucket, "packs"))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // the sums of one
			continue
		}
		if info, err := e.Info(); err == nil { // else it has gone meanwhile
			n, bytes = n+1, bytes+info.Size()
		}
	}
	if err != nil {
		c.t.Error(err)
	}
	return n, bytes
}

// restored reads every record from the bucket alone.
func (c *tierChurn) restored(bucket object.Store, dir string) {
	c.t.Helper()
	told, err := aof.Restore(c.t.Context(), dir, bucket, nil)
	if err != nil || told.Unknown > 0 || len(told.Missing) > 0 {
		c.t.Fatalf("%+v, %v", told, err)
	}
	s, err := aof.Open(c.t.Context(), dir, &aof.Options{Cold: bucket, UploadEvery: aof.Forever})
	if err != nil {
		c.t.Fatal(err)
	}
	c.compare(s)
	if err := s.Close(); err != nil {
		c.t.Error(err)
	}
}
