package read

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/segment"
)

// closingFS is a file system that is closed while a file is being opened.
type closingFS struct {
	fsys.FS
	closes func()
}

func (c *closingFS) Open(string) (fsys.File, error) {
	c.closes()
	return nil, fs.ErrClosed
}

// A reader that opens its file while the journal and the file system are closed hears only of the journal.
func TestAnOpenThatCloseOvertakes(t *testing.T) {
	closing := &closingFS{}
	f := NewFile(closing, "hot", 1, 1, StateSealed)
	closing.closes = func() { _ = f.Close() }
	if _, err := f.ReadAt(make([]byte, 8), 0); !errors.Is(err, ErrClosed) || errors.Is(err, fs.ErrClosed) {
		t.Errorf("the reader is told %v", err)
	}
}

// The last reader closes the file that Close left to it: none stays open.
func TestTheLastReaderClosesTheFile(t *testing.T) {
	s := newStore(t)
	f := s.unsealed(batch{1, 1, 1, 0})
	first, err := f.Use()
	s.must(err)
	second, err := f.Use()
	if err != nil || second != first {
		t.Fatalf("another handle, %v", err)
	}
	s.must(f.Close())
	s.must(first.Done())
	b := make([]byte, 8)
	if _, err := second.ReadAt(b, 0); err != nil {
		t.Errorf("the last reader reads no more: %v", err)
	}
	s.must(second.Done())
	if _, err := second.ReadAt(b, 0); err == nil {
		t.Error("the file is still open")
	}
	if second.Take() {
		t.Error("a closed handle has got a user")
	}
}

// A caller that goes over a whole file holds no lease between two reads. So it may even give the file up itself, and
// is then told that the file has gone.
func TestAFileGoesWhileSomebodyGoesOverIt(t *testing.T) {
	for name, goOver := range map[string]func(s *store, f *File, goes func()) error{
		"a run": func(s *store, f *File, goes func()) error {
			r, err := s.RunOf(f, 1)
			s.must(err)
			return s.ReadRun(f, &r, func(segment.Record, uint64) error { goes(); return nil }, nil)
		},
		"a verification": func(s *store, f *File, goes func()) error {
			if there, err := s.NewVerifier(nil).File(s.t.Context(), f, func(int64) { goes() }); there || err != nil {
				return fmt.Errorf("there is %v, %w", there, err)
			}
			return ErrStale
		},
	} {
		synctest.Test(t, func(t *testing.T) { // which reports a Retire that waits for ever
			s := newStore(t)
			// Progress is reported before the large record, for which the file is read once more.
			f := s.sealed(append(times(verifyEvery, batch{1, 1, 1, 0}), batch{1, 1, scanWindow, 0})...)
			gone := false
			err := goOver(s, f, func() {
				if !gone {
					gone = true
					f.Retire()
				}
			})
			if !gone || !errors.Is(err, ErrStale) {
				t.Errorf("%s: gone is %v, %v", name, gone, err)
			}
		})
	}
}

// A recycled file is closed while its journal stays open. A caller without a lease must not hear of a closed journal.
func TestARecycledFileIsStaleAndNotClosed(t *testing.T) {
	f := NewFile(nil, "hot", 1, 1, StateSealed)
	f.Retire()
	if err := errors.Join(f.Close(), f.dropCache()); !errors.Is(err, ErrStale) || errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}
