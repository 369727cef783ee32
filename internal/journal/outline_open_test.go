package journal

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/segment"
)

// roomy has journal files that are large enough for the open one to get an outline.
var roomy = life{size: 2 * leastOutlined}

// outlinedOpen returns a journal of two streams whose open file gets an outline, and the records of the first stream.
func outlinedOpen(t *testing.T) (w *world, want []string) {
	t.Helper()
	w = open(t, memfs.New(1), roomy)
	first, second := w.create(), w.create()
	for i := 0; w.j.leader.file.End() < leastOutlined; i++ {
		want = append(want, fmt.Sprint(i, strings.Repeat("x", 4000)))
		w.append(first, want[i])
		if i%50 == 0 {
			w.append(second, "other")
		}
	}
	return w, want
}

// known is all that a journal knows about its open file.
func (w *world) known() []any {
	f := w.j.Directory.tail
	all := []any{f.End(), f.State(), w.j.mu.place, w.j.unusedPlace, w.j.epoch, w.book.made}
	for ordinal := range w.book.made + 1 {
		r, _ := w.j.Lane(ordinal).RunIn(f.File)
		all = append(all, w.j.Lane(ordinal).next, r.First, r.Last, r.Oldest, r.Newest)
	}
	return all
}

// withoutOutline returns a copy of a closed journal whose open file has to be read.
func withoutOutline(t *testing.T, mem *memfs.Mem) *memfs.Mem {
	t.Helper()
	mem = mem.Clone()
	c, _, err := readCurrent(mem)
	if err != nil {
		t.Fatal(err)
	}
	spoil(t, mem, c.CleanFile, c.CleanEnd+70)
	return mem
}

// An outline gives the same knowledge as reading the file, also if the file was read or outlined before.
func TestTheOpenFileIsNotReadAfterACleanEnd(t *testing.T) {
	w, want := outlinedOpen(t)
	lanes := 0
	for round := range 4 {
		mem := w.close()
		read := open(t, withoutOutline(t, mem), roomy)
		w = open(t, mem, roomy)
		if w.found.Scanned != 0 || read.found.Scanned < leastOutlined || len(w.found.Damage)+len(read.found.Damage) > 0 {
			t.Fatalf("round %d: found %+v with the outline, and %+v without it", round, w.found, read.found)
		}
		if got, want := w.known(), read.known(); !reflect.DeepEqual(got, want) {
			t.Errorf("round %d: the outline gives %v, and the file %v", round, got, want)
		}
		if f := w.j.Directory.tail; f.frames < len(want) || f.lanes < int(w.book.made)+1 || round == 3 && f.lanes != lanes {
			t.Errorf("round %d: %d frames of %d lanes, after %d lanes", round, f.frames, f.lanes, lanes)
		}
		lanes = w.j.Directory.tail.lanes
		if round == 0 {
			w = read
			w.create()
		}
		want = append(want, "more")
		w.append(w.j.Lane(1), "more")
		w.wantRecords(w.j.Lane(1), want...)
	}
}

// The new frames overwrite only a part of the outline. The rest must not be taken for data or for damage.
func TestACrashAfterAnOutlinedOpenRecoversExactly(t *testing.T) {
	w, before := outlinedOpen(t)
	closed := w.close()
	for appends := range 3 {
		w, want := open(t, closed.Clone(), roomy), slices.Clone(before)
		for range appends {
			want = append(want, "more")
			w.append(w.j.Lane(1), "more")
		}
		for seed := range uint64(3) {
			rng := newRand(seed)
			after := open(t, w.mem.Clone().Crash(rng, memfs.RandomLoss(rng)), roomy)
			if after.found.ReadOnly != nil || len(after.found.Damage) > 0 {
				t.Fatalf("%d appends, seed %d: %+v", appends, seed, after.found)
			}
			after.append(after.j.Lane(1), "last")
			after.wantRecords(after.j.Lane(1), append(slices.Clone(want), "last")...)
		}
	}
}

func TestDamageInAnOutlinedOpenFileIsFoundByReadersAndBySealing(t *testing.T) {
	for _, part := range []int64{8, segment.FrameHeaderBytes + 100} { // of the header, and of the payload
		w, want := outlinedOpen(t)
		mem := w.close()
		all := data(frames(t, mem, 1))
		spoil(t, mem, 1, all[slices.IndexFunc(all, func(f segment.Frame) bool { return f.Last() == uint64(len(want)) })].Offset+part)
		want[len(want)-1] = fmt.Sprintf("!%d-%[1]d", len(want))
		w = open(t, mem, roomy)
		w.append(w.j.Lane(1), "more") // it must not get the seq of the damaged record
		w.wantRecords(w.j.Lane(1), append(want, "more")...)
		told := w.count(Damaged)
		w.roll()
		if w.seal(); w.count(Damaged) == told {
			t.Errorf("sealing reports no damage at byte %d of the frame", part)
		}
		w = open(t, w.kill(), roomy)
		w.wantRecords(w.j.Lane(1), append(want, "more")...)
	}
}

// No later frame proves that these records were acknowledged, so a crash would discard them and reuse their seqs.
func TestOpenReportsDamageInTheLastRoundOfAnOutlinedFile(t *testing.T) {
	w, _ := outlinedOpen(t)
	w.idle()
	var ticket Ticket
	for i := range 3 { // each is an extent, and the round waits for its leader
		next, err := w.j.TryAppend(w.j.Lane(1), Batch{Records: [][]byte{make([]byte, 40_000)}}, i == 0, nil)
		if err != nil {
			t.Fatal(err)
		} else if i == 0 {
			ticket = next
		}
	}
	w.j.mu.Lock()
	w.j.mu.slot.capacity = w.j.mu.slot.used // no room for a mark
	w.j.mu.Unlock()
	if err := w.j.Wait(context.WithoutCancel(t.Context()), ticket); err != nil {
		t.Fatal(err)
	}
	closed := w.close()
	all := frames(t, closed, 1)
	round := all[len(all)-3:]
	if round[2].Kind != segment.KindData || round[0].Watermark != round[2].Watermark {
		t.Fatalf("the file does not end with the round: %+v", round)
	} else if w = open(t, closed.Clone(), roomy); w.found.Scanned != 0 {
		t.Fatalf("the intact file was read: %+v", w.found)
	}
	for i, frame := range round {
		for _, part := range []int64{8, segment.FrameHeaderBytes + 100} { // of the header, and of the payload
			mem := closed.Clone()
			spoil(t, mem, 1, frame.Offset+part)
			if w = open(t, mem, roomy); len(w.found.Damage) == 0 {
				t.Errorf("byte %d of frame %d: found %+v", part, i, w.found)
			}
		}
	}
}

func TestDamageThatOneOpenReportsIsReportedByTheNext(t *testing.T) {
	w, _ := outlinedOpen(t)
	mem := withoutOutline(t, w.close())
	spoil(t, mem, 1, data(frames(t, mem, 1))[0].Offset+segment.FrameHeaderBytes+100)
	for range 2 {
		if w = open(t, mem, roomy); len(w.found.Damage) != 1 {
			t.Fatalf("found %+v", w.found)
		}
		w.append(w.j.Lane(1), "more")
		mem = w.close()
	}
}
