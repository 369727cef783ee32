package damage_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// What several processors find out is what one finds out, whatever is damaged.
func TestVerifyingAheadFindsTheSame(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	random := rand.New(rand.NewPCG(1, 2))
	d, s, _ := kit.Active(t, aoftest.Small())
	streams := []*aof.Stream{kit.Create(t, s, "a"), kit.Create(t, s, "b"), kit.Create(t, s, "c")}
	for i := range 12 {
		for range 30 {
			_, err := streams[random.IntN(3)].Append(kit.Ctx, fmt.Appendf(nil, "%0*d", random.IntN(300), i))
			kit.Expect(t, "append", err, nil)
		}
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	}
	kit.Expect(t, "trim", streams[0].TrimBefore(kit.Ctx, 40), nil)
	kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "c"), nil)
	kit.Expect(t, "close", s.Close(), nil)
	clean, disks := 0, testsize.Pick(t, 24, 60)
	for n := range disks {
		hurt := d.Copy()
		hurt.ExpectDamage()
		if n > 0 { // one bit, or two
			for range 1 + n%2 {
				files := hurt.Inspect(nil).Files()
				f := files[random.IntN(len(files))]
				hurt.FlipBit(f.Path, random.Int64N(8*f.Bytes))
			}
		}
		var reports [2]*aof.Report
		for i, processors := range []int{1, 4} {
			runtime.GOMAXPROCS(processors)
			rep, err := hurt.Inspect(nil).Verify(kit.Ctx, aof.VerifyOptions{})
			kit.Expect(t, "verify", err, nil)
			reports[i] = rep
		}
		if !reflect.DeepEqual(reports[0], reports[1]) {
			t.Errorf("disk %d: one processor finds\n%+v\nand several find\n%+v", n, reports[0], reports[1])
		}
		if len(reports[0].Damage) == 0 {
			clean++
		}
	}
	if clean == 0 || clean > disks/2 {
		t.Errorf("%d of %d disks are clean", clean, disks)
	}
}

// The store repairs a pack as soon as it was read ahead. The report has the damage all the same: the disk has failed.
func TestDamageThatIsRepairedBeforeItsTurnIsReported(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	for _, removed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, s, _ := kit.Several(t, aoftest.Small())
			second := s.Packs()[1]
			if removed {
				d.Remove(second.Path)
			} else {
				d.FlipBit(second.Path, 8*second.Bytes/2)
			}
			rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Progress: func(_, _ int64) { synctest.Wait() }})
			if err != nil || len(rep.Damage) == 0 || rep.Damage[0].File != second.Path || !s.Mended(rep.Damage[0]) {
				t.Errorf("removed %v: %+v, %v", removed, rep, err)
			}
		})
	}
}

var errShaky = errors.New("no memory for the read")

// shaky is a disk on which, once fails is set, one read of the named file fails for a reason that is no damage.
type shaky struct {
	fsys.FS
	name  string
	fails *atomic.Bool
}

type shakyFile struct {
	fsys.File
	fails *atomic.Bool
}

func (s shaky) Open(name string) (fsys.File, error) {
	f, err := s.FS.Open(name)
	if err != nil || name != s.name {
		return f, err
	}
	return shakyFile{f, s.fails}, nil
}

func (f shakyFile) ReadAt(b []byte, off int64) (int, error) {
	if f.fails.Swap(false) {
		return 0, errShaky
	}
	return f.File.ReadAt(b, off)
}

// A failed read has the store cut the pack again. A read of the new file would hide what was wrong with the old one.
func TestAFailedReadAheadEndsTheVerification(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	synctest.Test(t, func(t *testing.T) {
		d, s, _ := kit.Several(t, aoftest.Small())
		second := s.Packs()[1]
		kit.Expect(t, "close", s.Close(), nil)
		o, fails := d.Options(aoftest.Small()), new(atomic.Bool)
		o.FS = shaky{o.FS, second.Path, fails}
		s, err := aof.Open(kit.Ctx, d.Path(), o)
		kit.Expect(t, "open", err, nil)
		defer s.Close()
		kit.Create(t, s, "change") // a store repairs nothing before its first change
		synctest.Wait()
		d.FlipBit(second.Path, 8*second.Bytes/2)
		fails.Store(true)
		rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Progress: func(_, _ int64) { synctest.Wait() }})
		if !errors.Is(err, errShaky) {
			t.Errorf("%+v, %v", rep, err)
		}
	})
}
