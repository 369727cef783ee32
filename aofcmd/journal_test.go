package aofcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

// anyDecision is a decision as JSON has it.
type anyDecision struct {
	Decision uint64         `json:"decision"`
	File     string         `json:"file"`
	Offset   int64          `json:"offset"`
	Time     string         `json:"time"`
	Kind     string         `json:"kind"`
	Fields   map[string]any `json:"fields"`
}

// dumped reads what journal dump --json printed.
func dumped(t *testing.T, stdout string) (all []anyDecision) {
	t.Helper()
	for line := range strings.Lines(stdout) {
		var d anyDecision
		if err := json.Unmarshal([]byte(line), &d); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		all = append(all, d)
	}
	return all
}

// What differs from run to run in a dump.
var inDumps = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`@\d+ *`), "@N "},
	{regexp.MustCompile(`(checksum|index_hash|hash|state|time_ms|newest|data_end|size|life|"life"|"offset"|"time_ms"|"newest"|"data_end"|"size")([=:])"?[0-9a-f]+"?`), "${1}${2}N"},
	{regexp.MustCompile(`"(checksum|index_hash|hash|state)":"[0-9a-f]+"`), `"$1":"N"`},
}

func (c *cli) goldenDump(name, output string) {
	c.t.Helper()
	for _, d := range inDumps {
		output = d.pattern.ReplaceAllString(output, d.with)
	}
	c.golden(name, output)
}

// decided is a store in which little was decided, and always the same.
func decided(t *testing.T) *cli {
	t.Helper()
	c := ten(t)
	c.okPipe("one\n", "append", "the other", "--hot-only")
	c.ok("trim", "orders", "--before", "4", "--hot-only")
	c.ok("seal", "--hot-only")
	c.okPipe("eleven\n", "append", "orders", "--hot-only")
	c.ok("rm", "the other", "--hot-only")
	return c
}

func TestJournalDumpShowsEveryDecision(t *testing.T) {
	t.Parallel()
	c := decided(t)
	c.goldenDump("journal-dump", c.ok("journal", "dump"))
	text := c.ok("journal", "dump", "--json")
	c.goldenDump("journal-dump-json", text)
	all := dumped(t, text)
	for i, d := range all {
		if i > 0 && d.Decision != all[i-1].Decision+1 || d.Offset < headerBytes || !strings.HasPrefix(d.File, "journal/") || d.Kind == "" || len(d.Fields) == 0 {
			t.Errorf("decision %+v", d)
		}
	}
	some := dumped(t, c.ok("journal", "dump", "--json", "--from", "3", "--to", "4"))
	if len(some) != 2 || some[0].Decision != 3 || some[1].Decision != 4 {
		t.Errorf("from 3 to 4: %+v", some)
	}
	c.ok("trim", "orders", "--before", "7", "--hot-only")
	last := dumped(t, c.ok("journal", "dump", "--json"))
	if d := last[len(last)-1]; d.Kind != "trimmed" || d.Fields["first"] != 7.0 {
		t.Errorf("the last one is %+v", d)
	}
}

// Kinds of all tiers are shown, and all that was decided adds up, beside a running program too.
func TestJournalOfAllTiersAddsUp(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket := filepath.Join(t.TempDir(), "bucket")
	c.okPipe(lines(700), "append", "orders", "--hot-file-size", "16KiB")
	if r := c.run("upload", "--cold", "file://"+bucket); r.code != exitDone {
		t.Fatal(r.stderr)
	}
	kinds := map[string]bool{}
	for _, d := range dumped(t, c.ok("journal", "dump", "--json")) {
		kinds[d.Kind] = true
	}
	for _, kind := range []string{"created", "sealed", "packed", "claimed", "uploading", "uploaded"} {
		if !kinds[kind] {
			t.Errorf("no decision is %s: %v", kind, kinds)
		}
	}
	report := decode[journalReport](t, c.ok("journal", "check", "--json"))
	if !report.OK || report.Decisions == 0 || report.Sealed == 0 || report.Links == 0 || len(report.Named) == 0 || !report.Clean {
		t.Errorf("%+v", report)
	}
	c.hold()
	r := c.run("journal", "check", "--json")
	if beside := decode[journalReport](t, r.stdout); r.code != exitDone || !beside.OK || !beside.Snapshot {
		t.Errorf("beside a running program: %+v, %s", beside, r.stderr)
	}
	if r := c.run("journal", "dump", "--json"); r.code != exitDone || len(dumped(t, r.stdout)) != int(report.Decisions) {
		t.Errorf("beside a running program: %s", r.stderr)
	}
}

// A store whose oldest files were given up begins with a snapshot, and what follows gives the newest one.
func TestJournalCheckSaysWhatItFound(t *testing.T) {
	t.Parallel()
	c := layered(t)
	text := c.ok("journal", "check")
	for _, says := range []string{
		"snapshot   snapshot/", ", up to change ", "\nchanges    ",
		" onto the oldest snapshot, resulting in the newest, byte for byte; ",
		"\nsealed     1 file is as recorded, with 2 runs\n",
		"\nchain      2 files with data, of which 1 begin where the one before ends\n",
		"\ncurrent    names ", "the last run shut down cleanly\n", "\neverything is consistent\n",
	} {
		if !strings.Contains(text, says) {
			t.Errorf("no %q in:\n%s", says, text)
		}
	}
	report := decode[journalReport](t, c.ok("journal", "check", "--json"))
	if !report.OK || len(report.Snapshots) != 2 || report.Last == 0 {
		t.Errorf("%+v", report)
	}
	if restored := warmed(t); !decode[journalReport](t, restored.ok("journal", "check", "--json")).OK {
		t.Error("a store with packs does not add up")
	}
}

func TestJournalCheckFindsWhatDoesNotAddUp(t *testing.T) {
	t.Parallel()
	c := layered(t)
	sealed, open := c.takeApart(aof.FileSealed), c.takeApart(aof.FileOpen)
	control := open.ofKind(2)
	for _, harm := range []struct {
		name, path string
		at         int
		says       []string
	}{
		{"a decision", open.path, control[0].off + frameHeaderBytes + recordHeaderBytes +
			1, []string{"does not verify", "inconsistency was found|inconsistencies were found"}},
		{"a roll frame", open.path, open.ofKind(4)[0].off + 30, []string{open.path}},
		{"a footer", sealed.path, sealed.size - 40, []string{sealed.path, "footer"}},
		{"the newest snapshot", c.names("snapshot")[1], 80, []string{c.names("snapshot")[1] + " does not verify"}},
	} {
		t.Run(harm.name, func(t *testing.T) {
			c := &cli{t: t, dir: c.dir}
			c.flip(harm.path, harm.at)
			defer c.flip(harm.path, harm.at)
			r := c.run("journal", "check")
			c.wantFailure(r, exitDamage, "inconsistenc", "aof verify")
			for _, says := range harm.says {
				found := false
				for s := range strings.SplitSeq(says, "|") {
					found = found || strings.Contains(r.stdout+r.stderr, s)
				}
				if !found || !strings.HasPrefix(r.stdout, "problem: ") {
					t.Errorf("no %q in:\n%s", says, r.stdout)
				}
			}
			report := decode[journalReport](t, c.run("journal", "check", "--json").stdout)
			if report.OK || len(report.Problems) == 0 {
				t.Errorf("%+v", report)
			}
		})
	}
	c.flip(open.path, control[0].off+frameHeaderBytes+recordHeaderBytes+1)
	r := c.run("journal", "dump")
	c.wantFailure(r, exitDamage, "aof: note: damage: "+open.path,
		"1 metadata change is damaged, and all others were printed")
	if r.stdout == "" {
		t.Error("no other decision was printed")
	}
}

func TestJournalRefusesWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.fails(exitUsage, []string{"aof journal requires dump|check"}, "journal")
	c.fails(exitUsage, []string{"aof journal has no action dmp", "did you mean aof journal dump?"}, "journal", "dmp")
	c.fails(exitUsage, []string{"check does not accept --from or --to"}, "journal", "check", "--from", "2")
	c.fails(exitUsage, []string{"--to 2 is before --from 3"}, "journal", "dump", "--from", "3", "--to", "2")
	empty := newCLI(t)
	empty.fails(exitNotFound, []string{"there is no store in"}, "journal", "check")
	if _, err := os.Stat(empty.dir); err == nil {
		t.Error("looking made a store")
	}
}
