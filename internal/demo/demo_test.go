package demo

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// file is a file with this text.
func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTheChildReportsEveryAcknowledgementAndEndsWithItsParent(t *testing.T) {
	defer signal.Reset(syscall.SIGINT)
	dir := t.TempDir()
	text, err := gather(t.Context(), file(t, strings.Repeat("a line\n", 40_000)), filepath.Join(dir, "text"), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	stdin, parent := io.Pipe()
	lines, stdout := io.Pipe()
	ended := make(chan error)
	go func() {
		ended <- Write(t.Context(), stdin, stdout, filepath.Join(dir, "store"), filepath.Join(dir, "text"), 64<<10)
	}()
	var h heard
	for said := bufio.NewScanner(io.TeeReader(lines, echo{parent})); !h.done && said.Scan(); {
		if err := h.take(said.Text()); err != nil {
			t.Fatal(err)
		}
	}
	parent.Close()
	lines.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	for i, part := range text.parts {
		if uint64(h.acked[i]) != part.lines {
			t.Errorf("%s: %d acknowledged of %d", part.stream, h.acked[i], part.lines)
		}
	}
	if !h.ready || h.total != text.lines() || h.followed == 0 {
		t.Errorf("heard %+v", h)
	}
}

func TestOnlyWholeLinesOfTheChildCount(t *testing.T) {
	kills := 0
	h, err := listen(t.Context(), strings.NewReader("ready\nacked 0 5\nacked 2 7\nfollowed 3\nacked 0 8\nacked 0 99"), 10, func() error { kills++; return nil })
	if err != nil || h.acked[0] != 8 || h.acked[2] != 7 || h.total != 15 || h.followed != 3 || !h.ready || h.done {
		t.Errorf("heard %+v, %v", h, err)
	}
	for _, line := range []string{"", "acked 99 1", "acked -1 1", "acked x", "hello"} {
		if err := (&heard{}).take(line); err == nil {
			t.Errorf("%q is taken", line)
		}
	}
}

func TestTheChildIsKilledAtTheGoalAndHeardToItsEnd(t *testing.T) {
	r, w := io.Pipe()
	killed := make(chan struct{})
	go func() {
		fmt.Fprintln(w, "ready")
		fmt.Fprintln(w, "acked 0 11")
		fmt.Fprintln(w, "followed 1")
		<-killed
		fmt.Fprintln(w, "acked 0 12")
		w.Close()
	}()
	h, err := listen(t.Context(), r, 10, func() error { close(killed); return nil })
	if err != nil || h.acked[0] != 12 {
		t.Errorf("heard %+v, %v", h, err)
	}
}

func TestTextIsDealtOutWholeAndInOrder(t *testing.T) {
	source := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(source, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	large := ""
	for i := range 5000 {
		large += fmt.Sprintf("line %d of some text that is long enough to look like one\n", i)
	}
	write("a/large", large)
	write("b", "no newline at the end")
	write("c", "")
	write("d", "bin\x00ary")
	write(".hidden", "hidden\n")
	write(".git/config", "hidden\n")
	write("e", "last\n")
	dir := filepath.Join(t.TempDir(), "text")
	text, err := gather(t.Context(), source, dir, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if text.files != 3 || text.lines() != 5002 || text.bytes != int64(len(large)+len("no newline at the end\n")+len("last\n")) {
		t.Errorf("%d files, %d lines, %d bytes", text.files, text.lines(), text.bytes)
	}
	all := map[string]int{}
	for _, p := range text.parts {
		data, err := os.ReadFile(p.path)
		if err != nil {
			t.Fatal(err)
		}
		if int64(len(data)) != p.bytes || uint64(bytes.Count(data, []byte("\n"))) != p.lines {
			t.Errorf("%+v is %d bytes", p, len(data))
		}
		for line := range strings.Lines(string(data)) {
			all[line]++
		}
	}
	for line := range strings.Lines(large + "no newline at the end\nlast\n") {
		if all[line]--; all[line] < 0 {
			t.Fatalf("%q is missing", line)
		}
	}
	limited, err := gather(t.Context(), source, filepath.Join(t.TempDir(), "text"), 1000)
	if err != nil || limited.bytes > 1000 || limited.bytes < 900 {
		t.Errorf("at most 1000 bytes: %+v, %v", limited, err)
	}
}

// A demo that lies would be worse than none: what is missing or different must
// end it with exit code 1.
func TestTheDemoNoticesWhatIsMissingOrDifferent(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "text")
	source := file(t, "one\ntwo\nthree\n")
	text, err := gather(t.Context(), source, dir, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name                string
		records             []string
		acked, followed     uint64
		missing, different  uint64
		back                uint64
		difference, verdict string
	}{
		{"all back", []string{"one", "two"}, 2, 1, 0, 0, 2, "nothing missing", ""},
		{"one more", []string{"one", "two"}, 1, 1, 0, 0, 2, "nothing missing, 1 more", ""},
		{"one missing", []string{"one"}, 2, 1, 1, 0, 1, "1 ACKNOWLEDGED RECORDS ARE MISSING", "1 record missing, 0 different"},
		{"the stream is missing", nil, 2, 1, 2, 0, 0, "2 ACKNOWLEDGED RECORDS ARE MISSING", "2 records missing"},
		{"the follower saw more", []string{"one"}, 1, 3, 2, 0, 1, "2 ACKNOWLEDGED RECORDS ARE MISSING", "2 records missing"},
		{"one different", []string{"one", "too"}, 2, 1, 0, 1, 2, "1 RECORDS DIFFER FROM THE SOURCE", "0 records missing, 1 different"},
		{"more than were written", []string{"one", "two", "three", "four"}, 3, 1, 0, 1, 4, "1 RECORDS DIFFER", "1 different"},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := &run{o: Options{Tell: io.Discard}, store: t.TempDir(), text: text}
			if err := d.introduce(t.Context()); err != nil {
				t.Fatal(err)
			}
			d.report.Streams[0].Acknowledged, d.report.Followed = row.acked, aof.Seq(row.followed)
			d.report.Verified = &aof.Report{}
			for i := range d.report.Streams {
				d.report.Streams[i].Same, d.report.Streams[i].Restored = true, true
			}
			s, err := d.open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if row.records != nil {
				stream, err := s.CreateStream(t.Context(), streamName(0), nil)
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range row.records {
					if _, err := stream.Append(t.Context(), []byte(r)); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := errors.Join(d.compareAll(t.Context(), s), s.Close()); err != nil {
				t.Fatal(err)
			}
			got := d.report.Streams[0]
			if got.Missing != row.missing || got.Different != row.different || got.CameBack != row.back || !strings.HasPrefix(got.difference(), row.difference) {
				t.Errorf("got %+v: %s", got, got.difference())
			}
			if err := d.end(); err != nil || d.report.OK != (row.verdict == "") || !strings.Contains(d.report.Problem(), row.verdict) {
				t.Errorf("the verdict is %v: %s, %v", d.report.OK, d.report.Problem(), err)
			}
		})
	}
}

// What is read back and is not the source byte for byte ends it with exit code 1 too.
func TestTheDemoNoticesWhatIsNotReadBackAsWritten(t *testing.T) {
	for records, want := range map[string]bool{"one two three": true, "one two": false, "one two thre": false, "one two three four": false, "one two Three": false} {
		source := file(t, "one\ntwo\nthree\n")
		text, err := gather(t.Context(), source, filepath.Join(t.TempDir(), "text"), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		d := &run{o: Options{Tell: io.Discard}, store: t.TempDir(), text: text}
		d.report.Verified = &aof.Report{}
		s, err := d.open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		stream, err := s.CreateStream(t.Context(), streamName(0), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range strings.Fields(records) {
			if _, err := stream.Append(t.Context(), []byte(r)); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(d.introduce(t.Context()), d.readBack(t.Context(), s), s.Close()); err != nil {
			t.Fatal(err)
		}
		for i := range d.report.Streams {
			d.report.Streams[i].Restored = true
		}
		if err := d.end(); err != nil || d.report.Streams[0].Same != want || d.report.OK != want || !want && !strings.Contains(d.report.Problem(), "1 stream not read back as written") {
			t.Errorf("%q: %+v, %s, %v", records, d.report.Streams[0], d.report.Problem(), err)
		}
		d.report.Streams[1].Restored = false
		if err := d.end(); err != nil || d.report.OK {
			t.Errorf("a stream that was not restored is well: %v", err)
		}
	}
}

// The demo's store may be opened whatever the size of its text.
func TestTheDemosBudgetIsEnough(t *testing.T) {
	bucket, err := object.OpenDirectory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer bucket.Close()
	for _, text := range []text{{bytes: 1, longest: 1}, {bytes: 1 << 20, longest: 200}, {bytes: 32 << 20, longest: 1 << 10}, {bytes: 1 << 40, longest: 8 << 20}, {bytes: 60 << 20, longest: 100 << 10}} {
		o, err := storeOptions(text.hotFileSize(), bucket).Effective()
		if err != nil || o.MaxRecord < int64(text.longest) || o.MaxBatch < o.HotFileSize/4+int64(text.longest) {
			t.Errorf("%+v: %+v, %v", text, o, err)
		}
	}
}

func TestTheDemoFindsTheGoDistribution(t *testing.T) {
	root, err := goroot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "src", "fmt", "print.go")); err != nil {
		t.Error(err)
	}
}
