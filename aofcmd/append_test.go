package aofcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
)

// lines is n different lines.
func lines(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line %d of some text that is long enough to look like one\n", i+1)
	}
	return b.String()
}

func (c *cli) file(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func TestAppendTakesARecordPerLine(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	got := normalise(c.dir, c.okPipe("one\ntwo\n\nthree", "append", "orders"))
	if want := "orders: 4 records are durable, seq 1 to 4, 11 B, N s\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := c.ok("cat", "orders"); got != "one\ntwo\n\nthree\n" {
		t.Errorf("what is there now: %q", got)
	}
	got = normalise(c.dir, c.okPipe("four\n", "append", "orders"))
	if want := "orders: 1 record is durable, seq 5, 4 B, N s\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAppendCutsAtTheDelimiterThatIsAskedFor(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name    string
		args    []string
		stdin   string
		records []string
	}{
		{"a carriage return stays in the record", nil, "a\r\nb\r\n", []string{"a\r", "b\r"}},
		{"NUL", []string{"--null"}, "a\nb\x00c\x00", []string{"a\nb", "c"}},
		{"whole lines only", []string{"--whole"}, "a\n\nb", []string{"a", ""}},
		{"and a last line that is whole", []string{"--whole"}, "a\nb\n", []string{"a", "b"}},
		{"NUL, in short", []string{"-0"}, "a\x00", []string{"a"}},
		{"several bytes", []string{"--delimiter", `\r\n`}, "a\nb\r\nc", []string{"a\nb", "c"}},
		{"a letter", []string{"-d", ";"}, "a;;b;", []string{"a", "", "b"}},
		{"bytes that are not text", nil, "\xff\xfd\n\x00\n", []string{"\xff\xfd", "\x00"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCLI(t)
			c.okPipe(row.stdin, append([]string{"append", "s"}, row.args...)...)
			if got, want := c.ok("cat", "s"), strings.Join(row.records, "\n")+"\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestAppendReportsAsJSON(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	r := decode[wire.Appended](t, c.okPipe("one\ntwo\n", "append", "two words", "--json"))
	if r.Seconds <= 0 {
		t.Errorf("%v seconds", r.Seconds)
	}
	r.Seconds = 0
	if want := (wire.Appended{Stream: "two words", First: 1, Last: 2, Records: 2, Bytes: 6, Next: 3}); r != want {
		t.Errorf("got %+v, want %+v", r, want)
	}
	if r := decode[wire.Appended](t, c.ok("append", "two words", "--json")); r.First != 0 || r.Last != 0 || r.Records != 0 {
		t.Errorf("nothing on stdin: %+v", r)
	}
}

func TestAppendOfNothingCreatesTheStream(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	if got := c.ok("append", "orders"); got != "orders: nothing to append\n" {
		t.Errorf("got %q", got)
	}
	if got := c.ok("cat", "orders"); got != "" {
		t.Errorf("the stream holds %q", got)
	}
}

func TestAppendTakesFilesInOrder(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	a, b := c.file("a", "a1\na2"), c.file("b", "b1\n")
	c.okPipe("in\n", "append", "s", b, a, "-", b)
	if got, want := c.ok("cat", "s"), "b1\na1\na2\nin\nb1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAppendChangesNothingWhenAFileIsMissing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	missing := filepath.Join(t.TempDir(), "missing")
	c.fails(exitNotFound, []string{missing, "check the name"}, "append", "s", c.file("a", "a\n"), missing)
	c.fails(exitUsage, []string{"is a directory"}, "append", "s", t.TempDir())
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
}

func TestAppendOfMuchKeepsEverythingInOrder(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	text := lines(100_000)
	r := decode[wire.Appended](t, c.okPipe(text, "append", "s", "--json"))
	if want := int64(len(text) - 100_000); r.Records != 100_000 || r.Bytes != want || r.Last != 100_000 {
		t.Errorf("got %+v, want %d bytes", r, want)
	}
	if got := c.ok("cat", "s"); got != text {
		t.Errorf("%d bytes came back, not the %d that were appended", len(got), len(text))
	}
}

func TestAppendTakesAMillionEmptyRecords(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	r := decode[wire.Appended](t, c.okPipe(strings.Repeat("\n", 1_000_000), "append", "s", "--json"))
	if r.Records != 1_000_000 || r.Bytes != 0 {
		t.Errorf("got %+v", r)
	}
	if got := c.ok("cat", "s", "--from", "999999"); got != "\n\n" {
		t.Errorf("the last two are %q", got)
	}
}

func TestARecordOverTheLimitLosesNothingBeforeIt(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	limit := strings.Repeat("x", aof.DefaultMaxRecord)
	c.okPipe(limit+"\n", "append", "limit")
	if got := c.ok("cat", "limit"); got != limit+"\n" {
		t.Errorf("a record of exactly the limit came back as %d bytes", len(got))
	}
	r := c.pipe("one\ntwo\n"+limit+"x\nfour\n", "append", "over", "--json")
	c.wantFailure(r, exitUsage, "stdin: line 3 is over the limit of 16 MiB", "2 records are durable in stream over "+
		"(seq 1 to 2)", "split it, or raise --max-record, then continue with the same input: "+
		"`aof append over --json --skip 2`")
	if done := decode[wire.Appended](t, r.stdout); done.Records != 2 {
		t.Errorf("stdout reports %+v", done)
	}
	if got := c.ok("cat", "over"); got != "one\ntwo\n" {
		t.Errorf("the stream holds %q", got)
	}
	c.wantFailure(c.pipe(limit+"x", "append", "never"), exitUsage, "line 1 is over the limit", "0 records are durable")
	c.fails(exitNotFound, []string{"no stream never"}, "info", "never")
	c.ok("append", "empty")
	c.wantFailure(c.pipe(limit+"x", "append", "empty"), exitUsage, "line 1 is over the limit")
	c.ok("info", "empty") // was there before
}

// What it says is durable after Ctrl-C is exactly what is there.
func TestAnInterruptedAppendSaysHowFarItCame(t *testing.T) {
	t.Parallel()
	needSignals(t)
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		c := newCLI(t)
		p := c.start("append", "s")
		text := lines(60_000)
		if _, err := p.stdin.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		r := p.signal(s)
		c.wantFailure(r, exitSignal+int(s), "aof: interrupted: ", "continue with the same input: `aof append s --skip ")
		durable := numberIn(t, `(\d+) records are durable in stream s`, r.stderr)
		skip := numberIn(t, `--skip (\d+)`, r.stderr)
		got := c.ok("cat", "s")
		if durable == 0 || skip != durable || strings.Count(got, "\n") != durable || !strings.HasPrefix(text, got) {
			t.Errorf("%v: it says that %d are durable and to skip %d, and %d came back", s, durable, skip, strings.Count(got, "\n"))
		}
	}
}

func TestAppendInterruptedBeforeAnyInputHasNothingToTell(t *testing.T) {
	t.Parallel()
	needSignals(t)
	c := newCLI(t)
	c.okPipe("old\n", "append", "s")
	p := c.start("append", "s", "-", "/dev/null")
	if _, err := p.stdin.Write(bytes.Repeat([]byte("no line yet "), 60_000)); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(p.signal(syscall.SIGINT), interrupted, "0 records are durable in stream s",
		"continue with the same input: `aof append s - /dev/null`")
	if got := c.ok("cat", "s"); got != "old\n" {
		t.Errorf("the stream holds %q", got)
	}
}

func numberIn(t *testing.T, pattern, text string) int {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in %q", pattern, text)
	}
	n, err := strconv.Atoi(found[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Each record is durable as soon as it was there to read, not only at the end.
func TestAppendDoesNotWaitForMoreInput(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	p := c.start("append", "s")
	if _, err := p.stdin.Write([]byte("one\ntwo\nunfinished")); err != nil {
		t.Fatal(err)
	}
	for {
		r := c.run("cat", "s", "--read-only")
		if r.code == exitDone && r.stdout == "one\ntwo\n" {
			break
		}
		early := r.code == exitNotFound || r.code == exitDone && strings.HasPrefix("one\ntwo\n", r.stdout)
		if !early {
			t.Fatalf("beside the append: %+v", r)
		}
	}
	if err := p.stdin.Close(); err != nil {
		t.Fatal(err)
	}
	r := p.wait()
	if r.code != exitDone || !strings.HasPrefix(r.stdout, "s: 3 records are durable") {
		t.Errorf("at the end of the input: %+v", r)
	}
}

// Windows programs write UTF-16 and byte-order marks. Nothing is changed, and whoever appends such a file is told.
func TestTextThatIsNotWhatItSeemsIsAppendedWithANote(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ text, note string }{
		{"\xff\xfea\x00\n\x00b\x00\n\x00", "`iconv -f UTF-16 -t UTF-8`"},
		{"\xfe\xff\x00a\x00\n", "`iconv -f UTF-16 -t UTF-8`"},
		{"\xef\xbb\xbf{}\n{}\n", "`tail -c +4`"},
		{"\x1f\x8b\x08\x00\n\x00", "`zcat`"},
		{"\x28\xb5\x2f\xfd\x00", "`zstdcat`"},
		{"\xfd7zXZ\x00\x00", "`xzcat`"},
		{"BZh91AY&SY\x00", "`bzcat`"},
	} {
		c := newCLI(t)
		file := c.file("saved", row.text)
		r := c.run("append", "s", file)
		if r.code != exitDone || strings.Count(r.stderr, "\n") != 1 {
			t.Errorf("%q: %+v", row.text, r)
		}
		c.wantText(r.stderr, "aof: note: "+file+" ", row.note)
		if got := c.ok("cat", "s"); strings.TrimSuffix(got, "\n") != strings.TrimSuffix(row.text, "\n") {
			t.Errorf("%q came back as %q", row.text, got)
		}
		c.okPipe("\x00\x00\x00\x02\xff\xfe", "append", "s", "--length-prefixed")
	}
}

// An append that fails before its first record leaves alone what others have appended to the stream meanwhile.
func TestAnAppendThatFailsLeavesTheRecordsOfOthers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, err := aof.Open(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	broken := errors.New("the input is broken")
	input := func() (io.Reader, error) {
		st, err := store.OpenStream(t.Context(), "app", nil)
		if err == nil {
			_, err = st.Append(t.Context(), []byte("important"))
		}
		return nil, errors.Join(broken, err)
	}
	var errs bytes.Buffer
	code := Command(store, dir)(t.Context(), &aofhttp.Command{Args: []string{"append", "app"}, Dir: dir, Input: input, Out: io.Discard, Err: &errs})
	if code == exitDone || !strings.Contains(errs.String(), broken.Error()) {
		t.Errorf("exit code %d, %s", code, &errs)
	}
	st, err := store.Stream(t.Context(), "app")
	if err != nil {
		t.Fatalf("after an append that failed: %v", err)
	}
	if b := st.Bounds(); b.First != 1 || b.Durable != 1 {
		t.Errorf("the stream has %+v, and record 1 was durable", b)
	}
}
