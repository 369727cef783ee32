package read

import (
	"errors"
	"testing"
)

// A reader finds a record nowhere if it was trimmed, or its stream was deleted, since the reader began to look. The
// reader is told that. Only a record that is still needed is damage.
func TestWhatIsGivenUpDuringTheLookIsNoDamage(t *testing.T) {
	var trimmed *TrimmedError
	var damage *DamageError
	for _, tt := range []struct {
		name    string
		givesUp func(*Stream)
		says    func(error) bool
	}{
		{"deleted", func(s *Stream) { s.Tail().End(); s.Clear() }, func(err error) bool {
			return errors.Is(err, ErrGone)
		}},
		{"trimmed", func(s *Stream) { s.Trim(3) }, func(err error) bool {
			return errors.As(err, &trimmed) && trimmed.First == 3
		}},
		{"still needed", func(*Stream) {}, func(err error) bool {
			return errors.As(err, &damage) && damage.First == 1 && damage.Last == 2
		}},
	} {
		for _, rest := range []string{"the rest is there", "nothing is"} {
			t.Run(tt.name+", "+rest, func(t *testing.T) {
				s := newStore(t)
				first := s.sealed(batch{1, 2, 1, 0})
				if rest == "the rest is there" {
					s.unsealed(batch{1, 1, 1, 0})
				}
				s.streams[1].Drop(first) // as if it lay in a pack alone
				s.SetPacked(&oneSegment{onFind: func() { tt.givesUp(s.streams[1]) }})
				c := s.Cursor(s.streams[1], 1)
				defer c.Release()
				if err := c.Fill(); !tt.says(err) {
					t.Error(err)
				}
			})
		}
	}
}

func TestAStreamIsReadFromPacksAndHotFiles(t *testing.T) {
	s := newStore(t)
	first := s.sealed(threeFrames...)
	s.unsealed(threeFrames...)
	s.pack(1, 6, true)
	c := s.Cursor(s.streams[1], 2)
	defer c.Release()
	if err := c.FillLocal(); err != nil {
		t.Errorf("the hot file is not preferred: %v", err)
	}
	s.streams[1].Drop(first)
	c.Seek(2)
	var remote *RemoteError
	if err := c.FillLocal(); !errors.As(err, &remote) || *remote != (RemoteError{First: 2, Last: 6}) {
		t.Errorf("records that are only in the bucket: %v", err)
	}
	if lost := s.scan(1, 1); len(lost) > 0 {
		t.Errorf("records %v are damaged", lost)
	}
}

func TestAPackStandsInForADamagedHotFile(t *testing.T) {
	for name, harm := range map[string]func(s *store, f *File){
		"two payloads":     func(s *store, f *File) { s.flip(f, s.payloadAt(2)); s.flip(f, s.payloadAt(5)) },
		"a frame's header": func(s *store, f *File) { s.flip(f, s.frameAt(3)+20) },
		"reads that fail":  func(s *store, _ *File) { s.mem.SetHook(failReads) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			f := s.sealed(threeFrames...)
			s.pack(1, 6, false)
			harm(s, f)
			if lost := append(s.scan(1, 1), s.scan(1, 1)...); len(lost) > 0 || len(s.damaged) > 0 {
				t.Errorf("records %v are damaged, reported: %+v", lost, s.damaged)
			}
			if len(s.aside) != 1 || s.aside[0].File != f.Name() {
				t.Errorf("the file is to be reported once: %+v", s.aside)
			}
		})
	}
}

// Only a scan has a pack decoded ahead, and not beyond the last record that it wants.
func TestOnlyAScanExpectsWhatFollows(t *testing.T) {
	s := newStore(t)
	s.sealed(times(1, batch{ordinal: 1, records: 2000, bytes: 1000})...)
	s.streams[1].Drop(s.streams[1].Runs()[0].File)
	s.pack(1, 2000, false)
	held := s.packed.(*oneSegment).File.body.(*body)
	c := s.Cursor(s.streams[1], 1)
	defer c.Release()
	c.Want(Wanted{End: 1000})
	for seq := uint64(1); seq <= 1000; seq++ {
		_, err := step(c)
		s.must(err)
		if seq == 200 && held.expected != 0 || seq == 500 && held.expected < 900_000 {
			t.Errorf("after %d records of 1,000 bytes, %d bytes are expected", seq, held.expected)
		}
	}
	if held.expected > 1_100_000 {
		t.Errorf("%d bytes are expected for 1,000 records of 1,000 bytes", held.expected)
	}
}
