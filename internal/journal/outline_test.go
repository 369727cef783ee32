package journal

import (
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// outlinedBy are the two ways in which complete files get their outlines: Close writes them, and so does whoever seals
// another file.
var outlinedBy = map[string]func(*world) *memfs.Mem{
	"closed": func(w *world) *memfs.Mem { return w.close() },
	"killed": func(w *world) *memfs.Mem {
		w.j.Sealer.outline()
		return w.kill()
	},
}

// Of complete files nothing is read but their outlines, and all that is known of them is the same.
func TestCompleteFilesAreNotReadToGoOn(t *testing.T) {
	for how, end := range outlinedBy {
		w, want := busy(t)
		tail := w.j.Files()[2].End() - segment.HeaderBytes
		before := map[uint32][]read.Run{}
		for ordinal := range want {
			before[ordinal] = w.j.Lane(ordinal).Runs()
		}
		w = open(t, end(w), life{})
		if w.found.ReadOnly != nil || len(w.found.Damage) > 0 {
			t.Fatalf("%s: %+v", how, w.found)
		}
		if w.found.Scanned > segment.HeaderBytes+tail+segment.MarkBytes {
			t.Errorf("%s: %d bytes were read, and the last file has %d", how, w.found.Scanned, tail)
		}
		for ordinal, records := range want {
			l := w.j.Lane(ordinal)
			for i, r := range l.Runs() {
				if b := before[ordinal][i]; r.File.ID != b.File.ID || r.First != b.First || r.Last != b.Last || r.Bytes != b.Bytes {
					t.Errorf("%s: stream %d has %+v, and had %+v", how, ordinal, r, b)
				}
			}
			w.append(l, "new")
			w.wantRecords(l, append(slices.Clone(records), "new")...)
		}
		for w.j.Sealer.Rolled() != nil {
			w.seal()
		}
		for ordinal, records := range want {
			w.wantRecords(w.j.Lane(ordinal), append(slices.Clone(records), "new")...)
		}
		if n := w.count(Damaged); n > 0 {
			t.Errorf("%s: %d places are said to be damaged", how, n)
		}
	}
}

// Outlines leave out what had been trimmed or deleted. That is not taken for a loss, and what is lost beside it is.
func TestAnOutlineMissesNothingThatWasTrimmed(t *testing.T) {
	for how, end := range outlinedBy {
		w, want := busy(t)
		w.decide(decision{Kind: "trim", Ordinal: 2, First: 3}) // b1 lies in the first file, b2 and b3 in the second
		w.j.Lane(2).Trim(3)
		w.decide(decision{Kind: "delete", Ordinal: 3})
		w.j.DropLane(w.j.Lane(3))
		mem := end(w)
		w = open(t, mem, life{})
		if w.found.ReadOnly != nil || len(w.found.Damage) > 0 {
			t.Errorf("%s: %+v", how, w.found)
		}
		w.wantRecords(w.j.Lane(1), want[1]...)
		w.wantRecords(w.j.Lane(2), want[2][2:]...)
		if seq, err := w.tryAppend(w.j.Lane(2), "new"); seq != 5 || err != nil {
			t.Errorf("%s: goes on with %d, %v", how, seq, err)
		}
	}
}

// Damage in a file that was not read is told of when the file is sealed, with the records that it took, and stays
// known.
func TestSealingTellsOfDamageThatOpenDidNotLookFor(t *testing.T) {
	for _, part := range []int64{8, segment.FrameHeaderBytes + 2*segment.RecordHeaderBytes} { // of the header, and of a payload
		w, want := busy(t)
		mem := w.close()
		bad := data(frames(t, mem, 1))[0] // a1 and a2
		spoil(t, mem, 1, bad.Offset+part)
		w = open(t, mem, life{})
		if w.found.ReadOnly != nil || len(w.found.Damage) > 0 {
			t.Fatalf("it was read: %+v", w.found)
		}
		if seq, err := w.tryAppend(w.j.Lane(1), "a6"); seq != 6 || err != nil {
			t.Errorf("goes on with %d, %v", seq, err)
		}
		lost := "!1-1"
		if part == 8 {
			lost = "!1-2"
		}
		for range 2 {
			got := w.read(w.j.Lane(1))
			if got[0] != lost || !slices.Equal(got[len(got)-4:], append(slices.Clone(want[1][2:]), "a6")) {
				t.Errorf("records are %q", got)
			}
			if w.j.Sealer.Rolled() != nil {
				w.seal()
			}
		}
		w.mu.Lock()
		var told []string
		for _, e := range w.mu.events {
			if e.Kind == Damaged {
				told = append(told, e.Damage.Problem)
				if e.Damage.Ordinal != 1 || e.Damage.First != 1 || e.Damage.File != fileName(1) {
					t.Errorf("told of %+v", e.Damage)
				}
			}
		}
		w.mu.Unlock()
		if len(told) != 3 || len(slices.Compact(told)) != 1 { // by both readers too
			t.Errorf("told of %q", strings.Join(told, "; "))
		}
	}
}

// Files of a store that were copied at different times may know of a decision that the journal does not have. Then it
// has lost some.
func TestAnOutlineKnowsOfLostDecisions(t *testing.T) {
	w, _ := busy(t)
	old := w.mem.Clone()
	w.decide(decision{Kind: "delete", Ordinal: 3})
	mem := w.close()
	poke(t, mem, fileName(1), 0, nil)
	old.RestoreFile(fileName(1), mem)
	if w = open(t, old, life{}); w.found.ReadOnly == nil ||
		!strings.Contains(w.found.ReadOnly.Error(), "metadata changes 4..4 are missing") {
		t.Errorf("found %+v", w.found)
	}
}
