package damage_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/test/kit"
)

// stalling is a disk on which one read of one file waits.
type stalling struct {
	fsys.FS
	name string
	left atomic.Int64 // reads until the one that waits
	goOn chan struct{}
}

func (s *stalling) Open(name string) (fsys.File, error) {
	f, err := s.FS.Open(name)
	if err != nil || name != s.name {
		return f, err
	}
	return stallingFile{f, s}, nil
}

type stallingFile struct {
	fsys.File
	disk *stalling
}

func (f stallingFile) ReadAt(b []byte, off int64) (int, error) {
	if f.disk.left.Add(-1) == 0 {
		<-f.disk.goOn
	}
	return f.File.ReadAt(b, off)
}

// Each life searches a damaged file for its missing records. Forget may remove the file at any read of that search.
func TestForgettingOvertakesTheSearchForMissingRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, o := "", aoftest.Small()
		damaged, _ := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) {
			path = f.Path
			d.FlipBit(path, 8*int64(bytes.Index(d.Read(path), []byte("record 7."))))
		})
		s := damaged.Open(o)
		kit.Fill(t, kit.Stream(t, s, "a"), 1, 0)
		kit.PassTime(time.Minute)
		expectMissing(t, s, "a 7-7 in "+path)
		kit.Expect(t, "close", s.Close(), nil)
		for nth, stalled := int64(1), true; stalled; nth++ {
			d := damaged.Copy()
			d.ExpectDamage()
			disk := &stalling{FS: d.Options(o).FS, name: path, goOn: make(chan struct{})}
			o.FS = disk
			o.OnEvent = func(e aof.Event) {
				if e.Kind == aof.EventFailed { // a Forget or an Upload that still waits ends with this error
					t.Errorf("at read %d: %v", nth, e.Err)
				}
			}
			s = kit.OpenAt(t, "memory", o)
			disk.left.Store(nth)
			kit.Fill(t, kit.Stream(t, s, "a"), 1, 0) // the search begins with the first append
			synctest.Wait()
			stalled = disk.left.Swap(0) <= 0
			forgotten := make(chan error)
			go func() { forgotten <- s.Forget(kit.Ctx, "b", aof.ForgetOptions{}) }()
			synctest.Wait()
			close(disk.goOn)
			err := <-forgotten
			kit.Expect(t, "close", s.Close(), nil)
			kit.Expect(t, fmt.Sprint("forget at read ", nth), err, nil)
		}
	})
}
