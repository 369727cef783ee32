package journal

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// decisions lists the numbers of the decisions in the hot files.
func (w *world) decisions() (seqs []uint64, damage []read.Damage) {
	w.t.Helper()
	damage, err := w.j.Decisions(w.t.Context(), func(d DecisionAt) error {
		seqs = append(seqs, d.Seq)
		if d.File == "" || d.Offset < segment.HeaderBytes || len(d.Payload) == 0 {
			w.t.Errorf("decision %+v", d)
		}
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return seqs, damage
}

// Every decision in a hot file is told of, in sealed files and others, also those that a snapshot holds; one that does
// not verify is damage, and those around it are told of all the same.
func TestDecisionsAreFoundInEveryFile(t *testing.T) {
	w := begin(t)
	for range 3 {
		l := w.create()
		w.append(l, "record")
		w.roll()
		w.decideSealed(w.seal())
	}
	var want []uint64
	for seq := range w.j.Lane(0).Durable() {
		want = append(want, seq+1)
	}
	if got, damage := w.decisions(); !slices.Equal(got, want) || len(damage) > 0 || len(want) < 6 {
		t.Fatalf("%v, %+v", got, damage)
	}
	stop := errors.New("stop")
	if _, err := w.j.Decisions(t.Context(), func(DecisionAt) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("an error of the caller's became %v", err)
	}
	mem := w.mem
	for _, fr := range frames(t, mem, 2) {
		if fr.Kind == segment.KindControl {
			spoil(t, mem, 2, fr.End()-fr.Length+segment.FrameHeaderBytes+segment.RecordHeaderBytes)
			break
		}
	}
	w = open(t, w.kill(), life{})
	got, damage := w.decisions()
	if len(damage) != 1 || damage[0].First == 0 || slices.Contains(got, damage[0].First) || len(got) != len(want)-1 {
		t.Errorf("with one that does not verify: %v, %+v", got, damage)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := w.j.Decisions(ctx, func(DecisionAt) error { return nil }); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestTheChainIsCheckedAgainstTheFiles(t *testing.T) {
	rows := []struct {
		name string
		harm func(t *testing.T, m *memfs.Mem, j *Journal)
		says string
	}{
		{"nothing is wrong", func(*testing.T, *memfs.Mem, *Journal) {}, ""},
		{"a file is gone", func(_ *testing.T, m *memfs.Mem, _ *Journal) { m.DeleteFile(fileName(2)) }, fileName(2) + " is not there"},
		{"a header does not verify", func(t *testing.T, m *memfs.Mem, _ *Journal) {
			garble(t, m, 3, 50)
		}, fileName(3) + " is not there: its header does not verify"},
		{"a roll frame does not verify", func(t *testing.T, m *memfs.Mem, _ *Journal) {
			garble(t, m, 3, segment.HeaderBytes+20)
		}, fileName(3) + " does not begin with a frame"},
		{"a roll frame says another end", func(t *testing.T, m *memfs.Mem, _ *Journal) {
			h := headerOf(t, m, 3)
			b := segment.AppendRoll(nil, 2, segment.HeaderBytes, 1)
			segment.FinishFrame(b, h.Nonce, segment.HeaderBytes, 0, h.Epoch)
			poke(t, m, fileName(3), segment.HeaderBytes, b)
		}, fileName(3) + " says that " + fileName(2) + " ends at 4096, and that ends at "},
		{"a prepared file is gone", func(_ *testing.T, m *memfs.Mem, j *Journal) {
			m.DeleteFile(fileName(j.Directory.current.Files[len(j.Directory.current.Files)-1].ID))
		}, currentName + " names "},
		{"current says another end", func(t *testing.T, m *memfs.Mem, j *Journal) {
			c := j.Directory.current
			c.CleanFile, c.CleanEnd = 4, 4096
			if err := writeCurrent(m, &c); err != nil {
				t.Fatal(err)
			}
		}, "records that the last run ended in " + fileName(4) + " at 4096, but it did not"},
		{"current is gone", func(_ *testing.T, m *memfs.Mem, _ *Journal) { m.DeleteFile(currentName) }, currentName + " is missing"},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			mem, from := fourFiles(t)
			w := open(t, mem, from)
			row.harm(t, mem, w.j)
			c, err := w.j.Directory.CheckChain()
			if err != nil {
				t.Fatal(err)
			}
			if row.says == "" {
				if len(c.Problems) > 0 || len(c.Files) != 4 || c.Links != 3 || len(c.Named) == 0 || c.Clean {
					t.Errorf("%+v", c)
				}
				return
			}
			if !strings.Contains(strings.Join(c.Problems, "\n"), row.says) {
				t.Errorf("it says %q, want %q", c.Problems, row.says)
			}
		})
	}
}
