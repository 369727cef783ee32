package aofcmd

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// What cat prints in one format, append takes in the same: any bytes come through, and with JSON the times as well.
func TestAppendTakesWhatCatPrints(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	entries := []aof.Entry{
		{Data: []byte("text"), EventTime: time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC)}, // in the future
		{Data: []byte{0xff, '\n', 0}, EventTime: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)},
		{Data: []byte{}, EventTime: time.Date(12000, 2, 29, 0, 0, 0, 0, time.UTC)},
		{Data: []byte("\"\u2028\\ \U0001f642")},
	}
	c.writing(nil, func(st *aof.Stream) {
		if _, err := st.AppendBatch(t.Context(), &aof.Batch{Records: entries}); err != nil {
			t.Fatal(err)
		}
	})
	read := func(stream string) (records []wire.Record) {
		for line := range strings.Lines(c.ok("cat", stream, "--format", "json")) {
			records = append(records, decode[wire.Record](t, line))
		}
		return records
	}
	text := func(r wire.Record) string {
		if r.Data != nil {
			return *r.Data
		}
		return string(r.Base64)
	}
	r := c.pipe(c.run("cat", "orders", "--format", "json", "--cursor").stdout+"\n", "append", "json", "--format", "json")
	if r.code != exitDone || strings.Count(r.stderr, "\n") != 1 || !strings.Contains(r.stderr, "an event time in the year 12000") {
		t.Errorf("%+v", r)
	}
	c.okPipe(c.ok("cat", "orders", "--length-prefixed"), "append", "prefixed", "--length-prefixed")
	were := read("orders")
	for stream, times := range map[string]bool{"json": true, "prefixed": false} {
		are := read(stream)
		if len(are) != len(entries) {
			t.Fatalf("%s has %d records, want %d", stream, len(are), len(entries))
		}
		for i, r := range are {
			want := were[i].EventTime
			if want == "" {
				want = were[i].Time
			}
			if !times {
				want = ""
			}
			if text(r) != string(entries[i].Data) || r.EventTime != want {
				t.Errorf("%s, record %d: %q at %q, want %q at %q", stream, i+1, text(r), r.EventTime, entries[i].Data, want)
			}
		}
	}
}

func TestAppendOfJSONEndsWhereALineIsNoRecord(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	r := c.pipe("\xef\xbb\xbf{\"data\":\"a\"}\r\n\n{\"data\":\"b\",\"more\":1}\n", "append", "s", "--format", "json")
	c.wantFailure(r, exitDamage, "stdin: line 3 is not a record in the format of", `a field "more"`, "correct that "+
		"line, then continue with", "1 record is durable in stream s (seq 1)", "`aof append s --format json --skip 1`")
	c.wantFailure(c.pipe("\xff\xfe{\x00", "append", "s", "--format", "json"), exitDamage, "is UTF-16", "`iconv -f UTF-16 -t UTF-8`")
	c.wantFailure(c.pipe(`{"data":"`+strings.Repeat("a", 2<<10)+`"}`, "append", "s", "--format", "json", "--max-record", "1KiB"), exitUsage, "line 1 is over the limit of 1 KiB")
	for _, own := range []string{`{"time":"2026-01-02T15:04:05Z","bus":7}`, "text"} { // somebody took the flag for that of such lines
		c.wantFailure(c.pipe(own, "append", "own", "--format", "json", "--expect-next", "1"), exitDamage,
			"stdin: line 1 is not a record", "append these lines unchanged: `aof append own --expect-next 1`. "+
				"Or convert them to records with a time", "{event_time: (fromjson | .time), data: .}")
	}
	c.fails(exitUsage, []string{"--format json and --null cannot be used together"}, "append", "s", "--format", "json",
		"-0")
	if got := c.ok("cat", "s"); got != "a\n" {
		t.Errorf("the stream holds %q", got)
	}
}

// The command that is named after a part was taken appends the rest, whatever the first one looked like.
func TestTheNamedCommandAppendsTheRest(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	file := c.file("it's a file", "3\n"+strings.Repeat("x", 2<<10)+"\n5\n")
	first := c.pipe("1\n2\n", "append", "--max-record", "1KiB", "--expect-next", "1", "--", "-odd", "-", file)
	c.wantFailure(first, exitUsage, "3 records are durable", `--max-record 1KiB --skip 3 --expect-next 4 -- -odd - '`+strings.ReplaceAll(file, "'", `'\''`)+"'`")
	args := []string{"append", "--max-record", "4KiB", "--skip", "3", "--expect-next", "4", "--", "-odd", "-", file}
	c.okPipe("1\n2\n", args...)
	if got := c.ok("cat", "--", "-odd"); got != "1\n2\n3\n"+strings.Repeat("x", 2<<10)+"\n5\n" {
		t.Errorf("the stream holds %d bytes", len(got))
	}
}

func TestSkipBeyondTheInputAppendsNothing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.ok("append", "other")
	for _, format := range [][]string{nil, {"--format", "json"}} {
		for _, row := range []struct {
			input string
			has   string
		}{{"", "0 records"}, {`{"data":"1"}`, "1 record,"}, {"{\"data\":\"1\"}\n{\"data\":\"2\"}\n", "2 records"}} {
			c.wantFailure(c.pipe(row.input, append([]string{"append", "s", "--skip", "3"}, format...)...), exitUsage, "the input has only "+row.has, "--skip is 3", "same input")
		}
	}
	c.fails(exitNotFound, []string{"no stream s"}, "info", "s")
	c.okPipe("1\n2\n3\n", "append", "s", "--skip", "3") // all of it was taken before
	if got := c.ok("cat", "s"); got != "" {
		t.Errorf("the stream holds %q", got)
	}
}

// An append beside a program goes on when that has been started again, as it does with a server: with each flag, and
// what it reports in the end is about all of its input.
func TestAppendingOutlivesTheProgramBesideIt(t *testing.T) {
	t.Parallel()
	plain := func(text string) string { return text }
	for flags, line := range map[string]func(string) string{
		"": plain, "--skip 2 --expect-next 1 --json": plain, "--format json --skip 2": func(text string) string { return `{"data":"` + text + `"}` },
	} {
		t.Run(flags, func(t *testing.T) {
			c := newCLI(t)
			s := c.serve("--listen", "none")
			writer := c.start(append([]string{"append", "orders"}, strings.Fields(flags)...)...)
			write := func(text string) {
				t.Helper()
				if _, err := io.WriteString(writer.stdin, text); err != nil {
					t.Fatal(err)
				}
			}
			if strings.Contains(flags, "--skip") {
				write(line("passed") + "\n" + line("over") + "\n")
			}
			for round := range 3 {
				write(line(fmt.Sprint(round)) + "\n" + line("half")[:2])
				for !strings.Contains(c.run("ls").stdout, fmt.Sprintf(" %d ", 2*round+1)) { // until it is there
					continue
				}
				if code := s.stop(); code != exitDone {
					t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
				}
				write(line("half")[2:] + "\n")
				s = c.serve("--listen", "none")
			}
			if err := writer.stdin.Close(); err != nil {
				t.Fatal(err)
			}
			r := writer.wait()
			if r.code != exitDone {
				t.Errorf("%+v", r)
			}
			if strings.Contains(flags, "--json") {
				if done := decode[wire.Appended](t, r.stdout); done.First != 1 || done.Last != 6 || done.Records != 6 || done.Bytes != 15 {
					t.Errorf("%+v", done)
				}
			} else if !strings.Contains(r.stdout, "6 records are durable, seq 1 to 6") {
				t.Errorf("%q", r.stdout)
			}
			if got := c.ok("cat", "orders"); got != "0\nhalf\n1\nhalf\n2\nhalf\n" {
				t.Errorf("%q", got)
			}
		})
	}
}

// What is wrong in an input is found by the line of the file, also behind blank lines, and where only the rest of the
// file was sent again.
func TestAWrongLineIsNamedAsTheFileHasIt(t *testing.T) {
	t.Parallel()
	for flags, row := range map[string]struct{ first, then, want string }{
		"--format json": {`{"data":"1"}` + "\n\n\n", `{"data":"2"}` + "\n" + `{"data":3}` +
			"\n", "stdin: line 5 is not a record"},
		"--max-record 1KiB":    {"1\n", "2\n" + strings.Repeat("3", 2<<10) + "\n", "stdin: line 3 is over the limit"},
		"-0 --max-record 1KiB": {"1\x00", "\n\n\x00" + strings.Repeat("3", 2<<10) + "\x00", "stdin: record 3 is over the limit"},
	} {
		c := newCLI(t)
		args := append([]string{"append", "orders"}, strings.Fields(flags)...)
		c.wantFailure(c.pipe(row.first+row.then, args...), map[bool]int{true: exitDamage, false: exitUsage}[strings.Contains(flags, "json")], row.want)
		c = newCLI(t)
		s := c.serve("--listen", "none", "--max-record", "1KiB")
		writer := c.start(args...)
		if _, err := io.WriteString(writer.stdin, row.first); err != nil {
			t.Fatal(err)
		}
		for !strings.Contains(c.run("ls").stdout, " 1 ") { // until it is there
			continue
		}
		if code := s.stop(); code != exitDone {
			t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
		}
		c.serve("--listen", "none", "--max-record", "1KiB")
		if _, err := io.WriteString(writer.stdin, row.then); err != nil {
			t.Fatal(err)
		}
		if r := writer.wait(); !strings.Contains(r.stderr, row.want) {
			t.Errorf("%s, after a restart: %+v", flags, r)
		}
	}
}

// Of an input that breaks off, the records that arrived are appended, but of a batch of a file that is followed none:
// it is sent again as a whole.
func TestAFollowersBatchThatBreaksOffAppendsNothing(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]aof.Seq{"": 4, "--follow": 2} {
		f := newFar(t, nil)
		var out, errs bytes.Buffer
		code := Command(f.store, f.dir)(t.Context(), &aofhttp.Command{
			Args: strings.Fields("append orders " + flag), Dir: f.dir, Out: &out, Err: &errs,
			Input: func() (io.Reader, error) {
				return io.MultiReader(strings.NewReader("2\n3\nhalf"), iotest.ErrReader(io.ErrUnexpectedEOF)), nil
			},
		})
		orders, err := f.store.Stream(t.Context(), "orders")
		if err != nil {
			t.Fatal(err)
		}
		if next := orders.Bounds().Next; code == exitDone || next != want {
			t.Errorf("%q: exit code %d, the next record is %d, want %d; %s", flag, code, next, want, errs.String())
		}
	}
}

func near(st *aof.Stream) *nearTarget { return &nearTarget{app: &app{}, stream: st, waits: func() {}} }

// A batch that is too large is not appended in two: its follower would not know the first one again.
func TestAFollowersBatchIsNeverHalved(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.writing(&aof.Options{HotFileSize: aof.MinHotFileSize}, func(st *aof.Stream) {
		records := make([]aof.Entry, aof.MinHotFileSize)
		for _, oneBatch := range []bool{true, false} {
			before := st.Bounds().Next
			ap := &appender{to: near(st), oneBatch: oneBatch}
			err := ap.hand(t.Context(), records, make([]int64, len(records)))
			if appended := st.Bounds().Next - before; oneBatch && (appended > 0 || classify(err).what != overBatch) || !oneBatch && (int(appended) != len(records) || err != nil) {
				t.Errorf("one batch %v: %d records appended, %v", oneBatch, appended, err)
			}
		}
	})
}

// begun is an append whose first record is durable, and more is to come.
func (c *cli) begun() *running {
	c.t.Helper()
	writer := c.start("append", "orders")
	if _, err := io.WriteString(writer.stdin, "1\n"); err != nil {
		c.t.Fatal(err)
	}
	for !strings.Contains(c.run("ls").stdout, " 1 ") { // until it is there
		continue
	}
	return writer
}

// What comes in place of the program may refuse the rest. The first records are durable all the same.
func TestAnAppendThatCannotGoOnSaysHowFarItCame(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	writer := s.away().begun()
	if code := s.stop(); code != exitDone {
		t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
	}
	l, err := net.Listen("tcp", strings.TrimPrefix(s.URL, "http://")) //nolint:noctx // it is there at once
	if err != nil {
		t.Fatal(err)
	}
	other := &httptest.Server{Listener: l, Config: &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"kind":"forbidden","detail":"not for you"}`)
	})}}
	other.Start()
	t.Cleanup(other.Close)
	if _, err := io.WriteString(writer.stdin, "2\n"); err != nil {
		t.Fatal(err)
	}
	if r := writer.wait(); r.code != exitUnavailable || !strings.Contains(r.stderr, "not for you. From this input, 1 "+
		"record is durable in stream orders (seq 1)") || !strings.Contains(r.stderr,
		"continue with the same input: `aof append orders --skip 1`") {
		t.Errorf("%+v", r)
	}
}

// Of a store that was put back from an older copy, an append notices that it lacks a part of what the append had made
// durable.
func TestAnAppendNoticesAStoreFromAnOlderCopy(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--listen", "none")
	writer := c.begun()
	old := filepath.Join(t.TempDir(), "old")
	c.ok("backup", old)
	if _, err := io.WriteString(writer.stdin, "2\n"); err != nil {
		t.Fatal(err)
	}
	for !strings.Contains(c.run("ls").stdout, " 2 ") { // until it is there
		continue
	}
	if code := s.stop(); code != exitDone {
		t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
	}
	if err := os.Rename(c.dir, c.dir+".lost"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(old, c.dir); err != nil {
		t.Fatal(err)
	}
	c.serve("--listen", "none")
	if err := writer.stdin.Close(); err != nil { // else one that notices nothing would wait for more
		t.Fatal(err)
	}
	if r := writer.wait(); r.code != exitDamage || !strings.Contains(r.stderr, "stream orders no longer has record 2") {
		t.Errorf("%+v", r)
	}
}

// An append whose input has ended needs no program to do the rest: where none comes back, the store is free.
func TestAnAppendDoesTheRestWhereNoProgramComesBack(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--listen", "none")
	writer := c.start("append", "orders", "--expect-next", "1", "--lock-wait", "0")
	if _, err := io.WriteString(writer.stdin, "1\n2\n"); err != nil {
		t.Fatal(err)
	}
	for !strings.Contains(c.run("ls").stdout, " 2 ") { // until it is there
		continue
	}
	if code := s.stop(); code != exitDone {
		t.Fatalf("the server: exit code %d\n%s", code, s.stderr.String())
	}
	if _, err := io.WriteString(writer.stdin, "3\n4"); err != nil {
		t.Fatal(err)
	}
	if err := writer.stdin.Close(); err != nil {
		t.Fatal(err)
	}
	if r := writer.wait(); r.code != exitDone || !strings.Contains(r.stdout, "4 records are durable, seq 1 to 4") {
		t.Errorf("%+v", r)
	}
	if got := c.ok("cat", "orders"); got != "1\n2\n3\n4\n" {
		t.Errorf("%q", got)
	}
}

// The command that is named counts the records of this input, and not those that others appended in between.
func TestTheNamedCommandLeavesOutNothingThatOthersAppended(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.writing(nil, func(st *aof.Stream) {
		ap := &appender{to: near(st), progress: &progress{}, in: "stdin", args: []string{"append", "orders"}}
		ap.done.Stream = "orders"
		for range 2 {
			if err := ap.hand(t.Context(), []aof.Entry{{Data: []byte("mine")}}, []int64{5}); err != nil {
				t.Fatal(err)
			}
			if _, err := st.Append(t.Context(), []byte("theirs")); err != nil {
				t.Fatal(err)
			}
		}
		err := ap.explain(io.ErrUnexpectedEOF, ap.settle(t.Context()))
		var report strings.Builder
		ap.text(&report)
		if !strings.Contains(report.String(),
			"2 records are durable, seq 1 to 3 with 1 record from other writers in between, 8 B") {
			t.Error(report.String())
		}
		if f := classify(err); !strings.Contains(f.what, "2 records are durable in stream orders (seq 1 to 3 with 1 "+
			"record from other writers in between)") || !strings.Contains(f.do, "--skip 2`") {
			t.Errorf("%+v", f)
		}
	})
}

// A time is that of the clocks where it is typed, also where another program runs the verb, and what may surprise is
// said once.
func TestTimesAreThoseOfTheClocksWhereTheyAreTyped(t *testing.T) {
	t.Parallel()
	first := time.Date(2026, 10, 25, 0, 30, 0, 0, time.UTC) // 02:30 in Berlin, and an hour later once more
	c := stored(t, first.Add(-time.Minute), first, first.Add(time.Hour), first.Add(time.Hour+time.Minute))
	c.serve("--listen", "none")
	for flag, want := range map[string]string{"--since": "2\n3\n4\n", "--until": "1\n2\n3\n"} {
		cmd := c.command("cat", "orders", flag, "2026-10-25 02:30")
		cmd.Env = append(cmd.Env, "TZ=Europe/Berlin")
		r := c.finish(cmd)
		if r.code != exitDone || r.stdout != want || strings.Count(r.stderr, "\n") != 1 || !strings.Contains(r.stderr,
			"note: "+flag+" '2026-10-25 02:30': 2026-10-25 02:30:00 occurred twice") {
			t.Errorf("%s: %+v", flag, r)
		}
	}
}

func TestTheRestIsCountedFromTheBeginningOfTheInput(t *testing.T) {
	t.Parallel()
	ap := &appender{args: []string{"append", "s", "--skip=5", "a b"}, skips: 5}
	if got, want := ap.again(2), "`aof append s 'a b' --skip 7`"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// An input that was only compared with what is there goes on where it was expected to, and not behind what is there: it
// would be appended twice.
func TestAnInputThatIsComparedGoesOnWhereItWasExpected(t *testing.T) {
	t.Parallel()
	stream, err := aoftest.Memory(t, nil).CreateStream(t.Context(), "orders", nil)
	if err == nil {
		_, err = stream.Append(t.Context(), []byte("1"), []byte("2"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for expect, want := range map[aof.Seq]aof.Seq{0: 3, 1: 1} {
		if next := (&appender{to: near(stream), expect: expect}).rest().Done.Next; next != want {
			t.Errorf("expecting %d, it goes on with %d, want %d", expect, next, want)
		}
	}
}

// A batch of more lines than any follower sends is refused while it is cut, although the store could take them.
func TestAFollowersBatchHasALargestNumberOfRecords(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	for lines, want := range map[int]int{follow.BatchLines: exitDone, follow.BatchLines + 1: exitUsage} {
		if r := f.raw("append:orders", strings.Repeat("\n", lines), "append orders --follow"); r.code != want || (want == exitUsage) != strings.Contains(r.stderr, "this is too much for one batch") {
			t.Errorf("%d lines: %+v", lines, r)
		}
	}
}

// A full store tells a caller how far it came, and of no stream that the caller may not see.
func TestAFullStoreNamesNoStreamToAStranger(t *testing.T) {
	t.Parallel()
	for _, may := range []bool{true, false} {
		var said strings.Builder
		a := &app{err: &said, caller: &aofhttp.Caller{May: func(aofhttp.Right, string) bool { return may }}}
		code := a.complain(t.Context(), &stoppedError{far: "1 record is durable", err: &aof.FullError{Pinned: []string{"secret"}}})
		if code != exitIO || strings.Contains(said.String(), "secret") != may || !strings.Contains(said.String(), "1 record is durable") {
			t.Errorf("%d: %s", code, &said)
		}
	}
}
