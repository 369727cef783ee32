package journal

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// threeBatches is a journal whose stream 1 got a1 a2, b1 and c1 in three rounds,
// all in file 1, and that ended as the death of the process ends it.
func threeBatches(t *testing.T) (*memfs.Mem, []segment.Frame) {
	t.Helper()
	w := begin(t)
	l := w.create()
	w.append(l, "a1", "a2")
	w.append(l, "b1")
	w.append(l, "c1")
	mem := w.kill()
	return mem, frames(t, mem, 1)
}

// outcome is what a life finds.
type outcome struct {
	records  []string // of stream 1
	damage   int      // ranges reported
	readOnly bool
	torn     bool // bytes are reported as torn
}

// check opens the disk, compares, and unless the journal is read-only appends,
// dies, and looks again: what was found must stay what is found.
func (o outcome) check(t *testing.T, mem *memfs.Mem, l life) {
	t.Helper()
	w := open(t, mem, l)
	if got := len(w.found.Damage); got != o.damage {
		t.Errorf("%d damaged ranges reported, want %d: %+v", got, o.damage, w.found.Damage)
	}
	if got := w.found.ReadOnly != nil; got != o.readOnly {
		t.Errorf("read-only is %v: %v", got, w.found.ReadOnly)
	}
	if got := w.found.Torn > 0; got != o.torn {
		t.Errorf("%d torn bytes", w.found.Torn)
	}
	if o.records != nil {
		w.wantRecords(w.j.Lane(1), o.records...)
	}
	if o.readOnly {
		if _, err := w.tryAppend(w.j.Lane(0), "z"); err == nil {
			t.Error("a read-only journal took an append")
		}
		w.end()
		return
	}
	if o.records == nil {
		w.end()
		return
	}
	w.append(w.j.Lane(1), "z")
	want := append(append([]string{}, o.records...), "z")
	w.wantRecords(w.j.Lane(1), want...)
	for range 2 {
		mem = w.kill()
		w = open(t, mem, l)
		w.wantRecords(w.j.Lane(1), want...)
		if w.found.ReadOnly != nil {
			t.Errorf("the life after is read-only: %v", w.found.ReadOnly)
		}
	}
	w.end()
}

func TestAnUncleanEndIsReadFrameByFrame(t *testing.T) {
	all := []string{"a1", "a2", "b1", "c1"}
	rows := []struct {
		name   string
		damage func(t *testing.T, m fsys.FS, all, data []segment.Frame)
		want   outcome
	}{
		{"nothing is wrong", func(*testing.T, fsys.FS, []segment.Frame, []segment.Frame) {}, outcome{records: all}},
		{"the mark at the very end is torn: no record is in it", func(t *testing.T, m fsys.FS, all, _ []segment.Frame) {
			wipe(t, m, 1, all[len(all)-1].Offset, 8)
		}, outcome{records: all}},
		{"the last batch is torn in its header and nothing came behind: it is cut", func(t *testing.T, m fsys.FS, all, data []segment.Frame) {
			wipe(t, m, 1, data[2].Offset, 16)
			wipe(t, m, 1, all[len(all)-1].Offset, segment.MarkBytes)
		}, outcome{records: all[:3]}},
		{"the last batch is torn in its payload and nothing came behind: it is cut", func(t *testing.T, m fsys.FS, all, data []segment.Frame) {
			poke(t, m, fileName(1), data[2].End()-8, []byte("x"))
			wipe(t, m, 1, all[len(all)-1].Offset, segment.MarkBytes)
		}, outcome{records: all[:3], torn: true}},
		{"the zeros behind the last payload are torn and nothing came behind: it is cut", func(t *testing.T, m fsys.FS, all, data []segment.Frame) {
			poke(t, m, fileName(1), data[2].End()-1, []byte{1})
			wipe(t, m, 1, all[len(all)-1].Offset, segment.MarkBytes)
		}, outcome{records: all[:3], torn: true}},
		{"the last batch's header does not verify and a mark says that it was synced: damage, and nobody knows whose", func(t *testing.T, m fsys.FS, _, data []segment.Frame) {
			wipe(t, m, 1, data[2].Offset, 16)
		}, outcome{records: all[:3], damage: 1, readOnly: true}},
		{"a header in the middle does not verify below a later watermark: damage", func(t *testing.T, m fsys.FS, _, data []segment.Frame) {
			wipe(t, m, 1, data[1].Offset, 16)
		}, outcome{records: []string{"a1", "a2", "!3-3", "c1"}, damage: 2, readOnly: true}},
		{"a mark in the middle does not verify: nothing else is as short, so no record was in it", func(t *testing.T, m fsys.FS, all, data []segment.Frame) {
			at := slices.IndexFunc(all, func(f segment.Frame) bool { return f.Kind == segment.KindMark && f.Offset > data[1].Offset })
			wipe(t, m, 1, all[at].Offset, 16)
		}, outcome{records: all, damage: 1}},
		{"a payload in the middle does not verify under an intact header: only that record is refused", func(t *testing.T, m fsys.FS, _, data []segment.Frame) {
			poke(t, m, fileName(1), data[1].End()-8, []byte("x"))
		}, outcome{records: []string{"a1", "a2", "!3-3", "c1"}, damage: 1}},
		{"the second record of a batch does not verify: the first one is read", func(t *testing.T, m fsys.FS, _, data []segment.Frame) {
			poke(t, m, fileName(1), data[0].End()-6, []byte("x"))
		}, outcome{records: []string{"a1", "!2-2", "b1", "c1"}, damage: 1}},
		{"the decision that made the stream does not verify: nothing may be decided in its place", func(t *testing.T, m fsys.FS, all, _ []segment.Frame) {
			poke(t, m, fileName(1), all[1].End()-16, []byte("xxxx"))
		}, outcome{damage: 4, readOnly: true}},
		{"a length in a header is larger than the file, below a watermark", func(t *testing.T, m fsys.FS, _, data []segment.Frame) {
			poke(t, m, fileName(1), data[1].Offset+4, []byte{0xf8, 0xff, 0xff, 0x7f})
		}, outcome{records: []string{"a1", "a2", "!3-3", "c1"}, damage: 2, readOnly: true}},
		{"everything behind the header is zero", func(t *testing.T, m fsys.FS, _, _ []segment.Frame) {
			wipe(t, m, 1, segment.HeaderBytes, testFileSize-segment.HeaderBytes)
		}, outcome{}},
		{"the roll frame does not verify and frames behind it say that they were synced", func(t *testing.T, m fsys.FS, _, _ []segment.Frame) {
			wipe(t, m, 1, segment.HeaderBytes, 16)
		}, outcome{damage: 1, readOnly: true}},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			mem, fr := threeBatches(t)
			row.damage(t, mem, fr, data(fr))
			row.want.check(t, mem, life{})
		})
	}
}

// The decision that is damaged is the last one, so no later one shows the gap.
func TestADamagedLastDecisionIsNotMadeAgain(t *testing.T) {
	w := begin(t)
	l := w.create()
	w.append(l, "a1")
	w.decide(decision{Kind: "delete", Ordinal: l.Ordinal})
	w.create()
	w.decide(decision{Kind: "trim", Ordinal: 2, First: 1, Pad: "padding"})
	mem := w.kill()
	fr := frames(t, mem, 1)
	last := fr[len(fr)-2]
	poke(t, mem, fileName(1), last.End()-16, []byte("xxxx"))
	outcome{damage: 1, readOnly: true}.check(t, mem, life{})
}

// A round of three batches whose sync never returned is cut at its first torn
// byte, wherever that is, and what arrived behind it never comes back.
func TestWhatIsBehindATornPlaceNeverComesBack(t *testing.T) {
	for torn := range 3 {
		w := begin(t)
		l := w.create()
		w.append(l, "a")
		var image *memfs.Mem
		w.mem.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpSync && strings.HasPrefix(op.Name, fileName(1)) && image == nil {
				image = w.mem.Clone()
			}
			return nil
		})
		if err := w.together(l, "one", "two", "six"); err != nil {
			t.Fatal(err)
		}
		w.end()
		d := data(frames(t, image, 1))
		if len(d) != 4 || d[3].Watermark >= d[1].Offset {
			t.Fatalf("not one round: %+v", d)
		}
		want := []string{"a", "one", "two", "six"}[:1+torn]
		mem := image
		wipe(t, mem, 1, d[1+torn].Offset, d[1+torn].Length)
		for n := range 4 {
			// Each life puts something where the torn frame was, of the same length.
			w = open(t, mem, life{})
			w.wantRecords(w.j.Lane(1), want...)
			if len(w.found.Damage) > 0 || w.found.ReadOnly != nil {
				t.Fatalf("torn %d, life %d: %+v %v", torn, n, w.found.Damage, w.found.ReadOnly)
			}
			if n%2 == 1 {
				w.append(w.j.Lane(1), "new")
				want = append(want, "new")
			}
			mem = w.kill()
		}
	}
}

// A life that cuts a tail, makes itself ready, writes nothing and closes must not
// call that tail clean: the next one would append in front of what is behind.
func TestACutTailIsNeverAppendedTo(t *testing.T) {
	mem, fr := threeBatches(t)
	d := data(fr)
	wipe(t, mem, 1, d[1].Offset, d[1].Length)
	for _, f := range fr { // so that nothing says that b1 was synced
		if f.Watermark > d[1].Offset {
			wipe(t, mem, 1, f.Offset, f.Length)
		}
	}
	w := open(t, mem, life{})
	w.wantRecords(w.j.Lane(1), "a1", "a2")
	if _, err := w.j.TryAppend(w.j.Lane(1), Batch{Records: [][]byte{nil}}, false, nil); err == nil {
		t.Fatal("an append before the journal was made ready")
	}
	if err := w.pump(); err != nil {
		t.Fatal(err)
	}
	mem = w.close()
	w = open(t, mem, life{})
	if w.found.Clean {
		t.Error("the cut tail counts as clean")
	}
	w.append(w.j.Lane(1), "B1")
	mem = w.kill()
	if got := len(data(frames(t, mem, 1))); got != 1 {
		t.Errorf("file 1 has %d data frames, the cut left 1", got)
	}
	w = open(t, mem, life{})
	w.wantRecords(w.j.Lane(1), "a1", "a2", "B1")
}

func TestACleanEndGoesOnInTheSameFile(t *testing.T) {
	w := begin(t)
	l := w.create()
	w.append(l, "a")
	for n := range 3 {
		mem := w.close()
		w = open(t, mem, life{})
		if !w.found.Clean || w.found.Scanned > 8<<10 {
			t.Fatalf("life %d: clean %v, %d bytes scanned", n, w.found.Clean, w.found.Scanned)
		}
		w.append(w.j.Lane(1), "more")
		if len(w.j.mu.files) != 1 {
			t.Errorf("life %d: %d files", n, len(w.j.mu.files))
		}
	}
	w.roll() // into the file that the first life prepared
	w.append(w.j.Lane(1), "next file")
	if n := w.count(Poisoned); n > 0 {
		t.Errorf("%d files were poisoned", n)
	}
	w.wantRecords(w.j.Lane(1), "a", "more", "more", "more", "next file")
}

// A clean end is believed to the byte.
func TestACleanEndIsHeldAgainstTheFile(t *testing.T) {
	closed := func(t *testing.T) *memfs.Mem {
		w := begin(t)
		l := w.create()
		w.append(l, "a1")
		w.append(l, "b1")
		return w.close()
	}
	t.Run("the last batch does not verify: nothing was torn, so it is damage", func(t *testing.T) {
		mem := closed(t)
		d := data(frames(t, mem, 1))
		wipe(t, mem, 1, d[1].Offset, testFileSize-d[1].Offset)
		outcome{records: []string{"a1"}, damage: 1, readOnly: true}.check(t, mem, life{})
	})
	t.Run("the file is cut at a frame's end", func(t *testing.T) {
		mem := closed(t)
		mem.CutFile(fileName(1), data(frames(t, mem, 1))[1].Offset)
		outcome{records: []string{"a1"}, damage: 1, readOnly: true}.check(t, mem, life{})
	})
	t.Run("a valid frame lies behind it", func(t *testing.T) {
		mem := closed(t)
		fr := frames(t, mem, 1)
		end := fr[len(fr)-1].End()
		mark := segment.AppendMark(nil)
		segment.FinishFrame(mark, headerOf(t, mem, 1).Nonce, end, 0, 1)
		poke(t, mem, fileName(1), end, mark)
		w := open(t, mem.Clone(), life{})
		if w.found.Clean {
			t.Error("the end still counts as clean")
		}
		outcome{records: []string{"a1", "b1"}}.check(t, mem, life{})
	})
	t.Run("the end was withdrawn", func(t *testing.T) {
		w := open(t, closed(t), life{})
		w.append(w.j.Lane(1), "c1")
		mem := w.kill()
		w = open(t, mem.Clone(), life{})
		if w.found.Clean {
			t.Error("the old end counts")
		}
		outcome{records: []string{"a1", "b1", "c1"}}.check(t, mem, life{})
	})
}

// An old page in a newer place is caught by the nonce, a page of the same file in
// another place by the offset.
func TestMisplacedPagesAreNotFrames(t *testing.T) {
	w := begin(t)
	l := w.create()
	big := string(bytes.Repeat([]byte("x"), 3900))
	w.append(l, big)
	w.append(l, big)
	mem := w.kill()
	if !mem.SwapPages(fileName(1), 1, fileName(1), 2) {
		t.Fatal("nothing swapped")
	}
	w = open(t, mem, life{})
	if w.found.ReadOnly == nil || len(w.found.Damage) == 0 {
		t.Errorf("found %+v", w.found)
	}
}

// Decisions that are missing cost what they said. Those behind them are told of, whether the frame or a record of it
// does not verify, and in sealed files too; what is missing is reported, and the journal takes no appends.
func TestDecisionsBehindAMissingOneAreToldOf(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		for _, at := range []int64{8, segment.FrameHeaderBytes + segment.RecordHeaderBytes + 2} {
			w := begin(t)
			w.create()
			w.append(w.create(), "lost")
			w.append(w.create(), "a", "b")
			if sealed {
				w.roll()
				w.decideSealed(w.seal())
			}
			mem := w.kill()
			for _, f := range frames(t, mem, 1) {
				if f.Kind == segment.KindControl && f.First == 2 {
					spoil(t, mem, 1, f.Offset+at)
				}
			}
			w = open(t, mem, life{})
			if w.found.ReadOnly == nil || !strings.Contains(w.found.ReadOnly.Error(), "metadata changes 2..2 are missing") ||
				len(w.found.Damage) == 0 {
				t.Errorf("sealed %v, byte %d: %v, %+v", sealed, at, w.found.ReadOnly, w.found.Damage)
			}
			if !w.book.gap || w.book.last < 3 || w.j.Lane(2) != nil {
				t.Errorf("sealed %v, byte %d: %d decisions", sealed, at, w.book.last)
			}
			w.wantRecords(w.j.Lane(3), "a", "b")
		}
	}
}

// Beside a running program only what a frame says was synced is shown.
func TestAViewShowsWhatIsSaidToBeDurable(t *testing.T) {
	mem, fr := threeBatches(t)
	wipe(t, mem, 1, fr[len(fr)-1].Offset, segment.MarkBytes) // the one that tells of c1
	w := open(t, mem.Clone(), life{view: true, durable: true})
	w.wantRecords(w.j.Lane(1), "a1", "a2", "b1")
	w.end()
	ops := 0
	mem.SetHook(func(op *memfs.Op) error {
		if op.Kind.Changes() {
			ops++
		}
		return nil
	})
	w = open(t, mem, life{view: true})
	w.wantRecords(w.j.Lane(1), "a1", "a2", "b1", "c1")
	if ops != 0 {
		t.Errorf("a view did %d operations that change the disk", ops)
	}
	if err := w.j.CloseView(); err != nil {
		t.Error(err)
	}
	c := w.j.Records.Cursor(&w.j.Lane(1).Stream, 1)
	if err := c.Fill(); err == nil {
		t.Error("a closed view is read")
	}
}

// A snapshot is written once its decisions are durable, which may be before a frame says so. A view believes it: the
// decisions of the snapshot are there in the journal too, and those behind it are not.
func TestAViewBelievesTheSnapshot(t *testing.T) {
	w := begin(t)
	w.create()
	before := w.snapshot()
	w.create()
	with := w.snapshot()
	mem := w.kill()
	fr := frames(t, mem, 1)
	wipe(t, mem, 1, fr[len(fr)-1].Offset, segment.MarkBytes) // the one that tells of the second decision
	for _, l := range []life{before, with} {
		l.view, l.durable = true, true
		w := open(t, mem.Clone(), l)
		var last uint64
		_, err := w.j.Decisions(t.Context(), func(d DecisionAt) error {
			last = d.Seq
			return nil
		})
		if err != nil || last != l.start.Seq || w.book.last != last {
			t.Errorf("the snapshot ends with decision %d, the journal with %d: %v", l.start.Seq, last, err)
		}
	}
}

// A file may be sealed, and its records packed, after a view has listed it and before it reads the decisions that say
// so. It is there all the same.
func TestAViewOfAFileThatIsSealedMeanwhile(t *testing.T) {
	w := begin(t)
	l := w.create()
	w.append(l, "a")
	w.roll()
	w.append(l, "b")
	var listed atomic.Bool
	w.mem.SetHook(func(op *memfs.Op) error {
		if op.Kind != memfs.OpRead || op.Name != fileName(1) {
			listed.CompareAndSwap(false, op.Name == fileName(2))
			return nil
		}
		if listed.Load() {
			w.mem.SetHook(nil)
			s, err := w.j.Sealer.Seal(w.j.Sealer.Rolled(), noState, func() {})
			if err != nil {
				t.Fatal(err)
			}
			w.decide(decision{Kind: "seal", Runs: s.Runs, Sealed: &SealedFile{ID: 1, DataEnd: s.DataEnd, Size: s.Size, IndexHash: s.IndexHash, Packed: true}})
			w.j.Sealer.SealDecided(s)
		}
		return nil
	})
	v := open(t, w.mem, life{view: true, durable: true})
	if f := v.j.Hot(1); f == nil || f.State() != read.StateSealed || len(v.found.Damage)+len(v.found.Notes) > 0 {
		t.Errorf("%+v", v.found)
	}
	v.wantRecords(v.j.Lane(1), "a", "b")
}

// A view notices that a file became another one under it.
func TestAViewNoticesARecycledFile(t *testing.T) {
	mem, _ := threeBatches(t)
	w := open(t, mem, life{view: true})
	h := headerOf(t, mem, 1)
	h.Nonce, h.ID = h.Nonce+1, 9
	b := make([]byte, segment.HeaderBytes)
	segment.EncodeHeader(b, h)
	poke(t, mem, fileName(1), 0, b)
	c := w.j.Records.Cursor(&w.j.Lane(1).Stream, 1)
	if err := c.Fill(); !errors.Is(err, read.ErrStale) {
		t.Errorf("fill: %v", err)
	}
}
