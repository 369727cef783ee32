package aofcmd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

// The stores of these tests have room for few files, so that most of what is appended
// lies in packs alone.
const warmBudget = 1 << 20

// warmed is a store of two streams whose oldest records lie in packs and nowhere else.
// Record n of either is warmText(stream, n).
func warmed(t *testing.T) *cli {
	t.Helper()
	c := newCLI(t)
	ctx := t.Context()
	s, err := aof.Open(ctx, c.dir, &aof.Options{HotFileSize: 32 << 10, HotBudget: warmBudget, WhenFull: aof.WaitWhenFull})
	if err != nil {
		t.Fatal(err)
	}
	var streams []*aof.Stream
	for _, name := range []string{"orders", "trickle"} {
		st, err := s.CreateStream(ctx, name, nil)
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, st)
	}
	for n := 1; s.Stats().Recycled < 20; n++ {
		if n == 100_000 {
			t.Fatalf("nothing is given up: %+v", s.Stats())
		}
		for i, st := range streams {
			if i == 0 || n%50 == 1 {
				if _, err := st.Append(ctx, []byte(warmRecord(st.Name(), int(st.Bounds().Next)))); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return c
}

// warmRecord is record n of a stream.
func warmRecord(stream string, n int) string {
	return fmt.Sprintf("%s %d %s", stream, n, strings.Repeat("and so on ", 40+n%7))
}

// Every record is printed from wherever it lies, by the store and by a view, and what is
// shown of the tiers is what lies there.
func TestRecordsAreShownAndPrintedFromEveryTier(t *testing.T) {
	t.Parallel()
	c := warmed(t)
	for _, name := range []string{"orders", "trickle"} {
		info := decode[infoReport](t, c.ok("info", name, "--json"))
		var want bytes.Buffer
		for n := range info.Durable {
			want.WriteString(warmRecord(name, int(n)+1) + "\n")
		}
		for _, args := range [][]string{{"cat", name}, {"cat", name, "--read-only"}} {
			if got := c.ok(args...); got != want.String() || info.Durable == 0 {
				t.Errorf("aof %q: %d bytes, want %d", args, len(got), want.Len())
			}
		}
		if info.First != 1 || len(info.InPack) == 0 || len(info.InPack) != info.Packs || info.Warm == 0 || len(info.Runs) != info.Files || info.FirstTime == nil {
			t.Errorf("%s: %+v", name, info)
		}
		// The packs begin with record 1, and where they end the hot files go on.
		next := aof.Seq(1)
		for _, p := range info.InPack {
			if p.Tier != "warm" || len(p.Runs) != 1 || p.Runs[0].First != next || p.Runs[0].Stream != name {
				t.Errorf("pack %+v, want seq %d", p, next)
			}
			next = p.Runs[0].Last + 1
		}
		text := c.ok("info", name)
		for _, want := range []string{"\nwarm      ", fmt.Sprintf(" before compression (seq 1 to %d) in %d packs, ", next-1, len(info.InPack)), "; the oldest is " + info.InPack[0].Path + "\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in:\n%s", want, text)
			}
		}
	}
	if got := c.ok("verify"); !strings.HasSuffix(got, ": no damage\n") {
		t.Errorf("verify: %s", got)
	}
}

// Packs are listed with what they take and hold; one whose hot file is there is told
// from one that is the only place.
func TestSegmentsShowTheTiers(t *testing.T) {
	t.Parallel()
	c := warmed(t)
	report := decode[segmentsReport](t, c.ok("segments", "--json"))
	states, hot := map[string]int{}, map[uint64]bool{}
	for _, f := range report.Files {
		hot[f.ID] = true
	}
	for _, p := range report.Packs {
		states[p.State]++
		if (p.State == packCopy) != hot[p.File] || p.Bytes == 0 || p.DiskBytes < p.Bytes || p.DataBytes < 2*p.Bytes || p.LiveBytes != p.DataBytes || len(p.Runs) == 0 {
			t.Errorf("%+v", p)
		}
	}
	if states["packed"] == 0 || len(states) > 2 || len(report.Packs) < 10 {
		t.Errorf("the packs are %v", states)
	}
	text := c.ok("segments")
	for _, want := range []string{"\n" + report.Packs[0].Path + " ", "  warm  packed ", fmt.Sprintf("\n%d packs of ", len(report.Packs)), ", compressed to 1/"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
	of := decode[segmentsReport](t, c.ok("segments", "trickle", "--json"))
	if len(of.Packs) == 0 || len(of.Packs[0].Runs) != 1 || of.Packs[0].Runs[0].Stream != "trickle" {
		t.Errorf("of one stream: %+v", of.Packs)
	}
	if text := c.ok("segments", "trickle"); !strings.HasPrefix(text, "FILE") || !strings.Contains(text, "\n"+report.Packs[0].Path+"  warm  packed      1") {
		t.Errorf("got:\n%s", text)
	}
}

// A pack that is damaged costs the records in it: verify names it with its exact range
// and exits with 1, segments shows one that is gone or too short, and cat prints
// everything else.
func TestADamagedPackIsNamedAndTheRestIsRead(t *testing.T) {
	t.Parallel()
	for what, harm := range map[string]func(path string) error{
		"missing": os.Remove,
		"cut":     func(path string) error { return os.Truncate(path, 200) },
		"flipped": func(path string) error {
			b, err := os.ReadFile(path)
			if err == nil {
				b[len(b)/3] ^= 0x10
				err = os.WriteFile(path, b, 0o600)
			}
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			c := warmed(t)
			whole := decode[segmentsReport](t, c.ok("segments", "--json"))
			p := whole.Packs[2]
			if p.State != "packed" {
				t.Fatalf("pack 3 is %+v", p)
			}
			if err := harm(filepath.Join(c.dir, p.Path)); err != nil {
				t.Fatal(err)
			}
			r := c.run("verify", "--json")
			report := decode[verifyReport](t, r.stdout)
			c.wantFailure(r, exitDamage, "damaged", "all other records can be read")
			lost := map[string][2]aof.Seq{}
			for _, d := range report.Damage {
				if d.File != p.Path || d.Stream == "" || d.First == 0 {
					t.Errorf("%+v", d)
				}
				lost[d.Stream] = [2]aof.Seq{d.First, d.Last}
			}
			for _, run := range p.Runs {
				if got := lost[run.Stream]; what != "flipped" && got != [2]aof.Seq{run.First, run.Last} {
					t.Errorf("%s: %v is reported, %d to %d lie there", run.Stream, got, run.First, run.Last)
				}
			}
			if report.OK || len(report.Damage) == 0 || report.ReadOnly != "" || report.Hidden {
				t.Errorf("%+v", report)
			}
			c.wantText(c.run("verify").stdout, "damage: "+p.Path, "stream orders, seq ")
			of := lost["orders"]
			before := c.ok2("cat", "orders", "--read-only", "--to", fmt.Sprint(of[0]-1))
			behind := c.ok2("cat", "orders", "--read-only", "--from", fmt.Sprint(of[1]+1))
			if !strings.HasPrefix(before, warmRecord("orders", 1)+"\n") || !strings.HasPrefix(behind, warmRecord("orders", int(of[1])+1)+"\n") {
				t.Errorf("%d bytes before the damage, %d behind", len(before), len(behind))
			}
			c.wantFailure(c.run("cat", "orders", "--read-only"), exitDamage, p.Path,
				fmt.Sprintf("continue after the damage with --from %d", of[1]+1))
			state := decode[segmentsReport](t, c.ok2("segments", "--json")).Packs[2].State
			if (state == packMissing) != (what != "flipped") {
				t.Errorf("segments shows it as %s", state)
			}
		})
	}
}

// What hot_only keeps from being cut stays in hot files, and what was cut before is
// read from where it lies.
func TestHotOnlyCutsNothingMore(t *testing.T) {
	t.Parallel()
	c := warmed(t)
	before := decode[segmentsReport](t, c.ok("segments", "--json"))
	c.okPipe(lines(3000), "append", "more", "--hot-only", "--hot-file-size", "32KiB")
	c.ok("seal", "--hot-only", "--hot-file-size", "32KiB")
	after := decode[segmentsReport](t, c.ok("segments", "--json"))
	if len(after.Packs) != len(before.Packs) {
		t.Errorf("%d packs became %d", len(before.Packs), len(after.Packs))
	}
	if got := c.ok("cat", "orders", "--hot-only", "--limit", "1"); got != warmRecord("orders", 1)+"\n" {
		t.Errorf("got %q", got)
	}
	if text := c.ok("info", "more"); !strings.Contains(text, "\nwarm      none\n") {
		t.Errorf("got:\n%s", text)
	}
	if text := c.ok("info", "orders"); !strings.Contains(text,
		"\npins      the oldest sealed file that is not in a pack\n") {
		t.Errorf("the file that was open before has no pack, and orders has records in it:\n%s", text)
	}
}

// leftovers puts files into the directory of packs that no catalog knows.
func leftovers(dir string) error {
	warm := filepath.Join(dir, "warm")
	return errors.Join(
		os.MkdirAll(warm, 0o700),
		os.WriteFile(filepath.Join(warm, "00000000000000ff.pack.zst"), make([]byte, 5000), 0o600),
		os.WriteFile(filepath.Join(warm, "00000000000000fe.pack.zst.tmp"), make([]byte, 5000), 0o600),
		os.WriteFile(filepath.Join(warm, "1.pack.zst"), nil, 0o600),
	)
}
