package aofcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof/internal/demo"
)

// textDir is a directory with n files of some lines each.
func textDir(t *testing.T, n int) string {
	t.Helper()
	dir := t.TempDir()
	for i := range n {
		text := strings.ReplaceAll(lines(400), "line", fmt.Sprintf("file %d, line", i))
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.txt", i)), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func sum(streams []demo.StreamReport, of func(demo.StreamReport) uint64) (n uint64) {
	for _, s := range streams {
		n += of(s)
	}
	return n
}

func TestTheDemoLosesNothingThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), t.TempDir()
	r := c.run("demo", textDir(t, 60), "--dir", dir, "--json")
	if r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	report := decode[demoReport](t, r.stdout)
	if !report.OK || len(report.Streams) != demo.Streams || report.TextFiles != 60 || report.TextLines != 60*400 || report.Followed == 0 {
		t.Errorf("got %+v", report)
	}
	for _, s := range report.Streams {
		if s.Acknowledged == 0 || s.CameBack < s.Acknowledged || s.CameBack > s.Lines || s.Missing != 0 || s.Different != 0 || s.End != s.Lines || !s.Same || !s.Restored || s.FromBucket+s.FromPacks+s.FromHot != s.Lines {
			t.Errorf("got %+v", s)
		}
	}
	if back := sum(report.Streams, func(s demo.StreamReport) uint64 { return s.CameBack }); back == report.TextLines {
		t.Error("the child had written everything before it was killed")
	}
	if v := report.Verified; !v.OK || v.Records < report.TextLines || len(report.Files) == 0 || len(report.Packs) == 0 {
		t.Errorf("verified %+v, files %+v, packs %+v", v, report.Files, report.Packs)
	}
	for tier, of := range map[string]func(demo.StreamReport) uint64{
		"cold": func(s demo.StreamReport) uint64 { return s.FromBucket },
		"warm": func(s demo.StreamReport) uint64 { return s.FromPacks },
		"hot":  func(s demo.StreamReport) uint64 { return s.FromHot },
	} {
		if sum(report.Streams, of) == 0 {
			t.Errorf("no record was read from the %s tier: %+v", tier, report.Streams)
		}
	}
	if report.UploadedPacks < len(report.Packs) || report.UploadedBytes == 0 { // some may have been merged since
		t.Errorf("%d packs were uploaded, and there are %d", report.UploadedPacks, len(report.Packs))
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestTheDemoTellsItsStoryAndKeepsTheStoreWhenAsked(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), t.TempDir()
	story := c.ok("demo", textDir(t, 20), "--dir", dir, "--keep")
	for _, want := range []string{
		"1. The text: 20 files of ", "2. A child process appends", "was killed with SIGKILL, in the middle of writing",
		"3. Open the store again.", "ACKNOWLEDGED  RECOVERED  DIFFERENCE", "nothing missing",
		"0 acknowledged records missing",
		"4. Append the rest", "6. Verify", "0 ranges damaged", "8000 records compared with their source by SHA-256",
		"5. Upload everything", "file:///",
		"7. Where the bytes are: ", "8. Read the same streams back from all three tiers",
		"9. Pretend that the disk is lost", "10. The directory was kept.", "nothing that was acknowledged is missing",
	} {
		if !strings.Contains(story, want) {
			t.Errorf("the story lacks %q:\n%s", want, story)
		}
	}
	stores, err := filepath.Glob(filepath.Join(dir, "aof-demo-*", "restored"))
	if err != nil || len(stores) != 1 {
		t.Fatalf("kept: %q, %v", stores, err)
	}
	parts, err := filepath.Glob(filepath.Join(filepath.Dir(stores[0]), "text", "*"))
	if err != nil || len(parts) != demo.Streams {
		t.Fatalf("the text is in %q, %v", parts, err)
	}
	for _, part := range parts {
		text, err := os.ReadFile(part)
		if err != nil {
			t.Fatal(err)
		}
		stream := strings.TrimSuffix(filepath.Base(part), ".txt")
		if got := c.ok("cat", stream, "--dir", stores[0]); got != string(text) {
			t.Errorf("%s is not its source", stream)
		}
	}
}

func TestTheDemoTakesOneFileHoweverSmall(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	story := c.ok("demo", c.file("tiny.txt", "just this"), "--dir", t.TempDir())
	if !strings.Contains(story, "1 file of ") || !strings.Contains(story, "1 line, 10 B") || !strings.Contains(story, "nothing that was acknowledged is missing") {
		t.Errorf("got:\n%s", story)
	}
}

func TestTheDemoNeedsText(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.fails(exitUsage, []string{"there is no text in", "aof demo DIRECTORY"}, "demo", t.TempDir())
	c.fails(exitUsage, []string{"there is no text in"}, "demo", c.file("binary", "a\x00b"))
	c.fails(exitNotFound, []string{"missing"}, "demo", filepath.Join(t.TempDir(), "missing"))
	c.fails(exitNotFound, []string{"missing"}, "demo", c.file("a", "a"), "--dir", filepath.Join(t.TempDir(), "missing"))
}

func TestAnInterruptedDemoLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	needSignals(t)
	c, dir := newCLI(t), t.TempDir()
	p := c.start("demo", textDir(t, 200), "--dir", dir)
	for !strings.HasPrefix(p.line(), "2. A child process") {
	}
	c.wantFailure(p.signal(syscall.SIGINT), interrupted, "aof: interrupted: ")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
