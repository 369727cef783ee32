package aofcmd

import (
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

func TestAppendExpectsTheNextRecord(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("1\n2\n", "append", "orders", "--expect-next", "1")
	for _, row := range []struct {
		expect uint64
		advice string
	}{
		{1, "check the records from 1 on, which"},
		{2, "check the records from 2 on, which"},
		{4, "fewer records than expected"},
		{1000, "fewer records"},
		{math.MaxUint64, "fewer records"},
	} {
		for _, input := range []string{"one\ntwo\n", ""} {
			args := []string{"append", "orders", "--expect-next", fmt.Sprint(row.expect)}
			r := c.pipe(input, args...)
			c.wantFailure(r, exitDamage, fmt.Sprintf("the next record of stream orders is 3, and %d was expected. "+
				"From this input, 0 records are durable in stream orders", row.expect),
				row.advice)
			if r.stdout != "" || strings.Contains(r.stderr, "`") {
				t.Errorf("stdout: %q, and a command: %s", r.stdout, r.stderr)
			}
			r = c.pipe(input, append(args, "--json")...)
			done := decode[wire.Appended](t, r.stdout)
			done.Seconds = 0
			if want := (wire.Appended{Stream: "orders", Next: 3, Expected: aof.Seq(row.expect)}); r.code != exitDamage || done != want {
				t.Errorf("exit code %d, %+v, want %+v", r.code, done, want)
			}
		}
	}
	c.prints("1 2", "")
	c.okPipe("", "append", "orders", "--expect-next", "3")
	done := decode[wire.Appended](t, c.okPipe("3\n4\n5\n", "append", "orders", "--expect-next", "3", "--json"))
	if done.First != 3 || done.Last != 5 || done.Next != 6 || done.Expected != 0 {
		t.Errorf("%+v", done)
	}
	c.ok("trim", "orders", "--before", "6")
	c.wantFailure(c.pipe("1\n", "append", "orders", "--expect-next", "1"), exitDamage, "is 6, and 1 was expected")
	c.okPipe("6\n", "append", "orders", "--expect-next", "6")
	c.prints("6", "")
}

func TestAnExpectationIsHeldAgainstWhatThereIs(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.wantFailure(c.pipe("1\n", "append", "orders", "--expect-next", "2"), exitNotFound, "there is no store in "+c.dir)
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
	c.ok("append", "other")
	c.wantFailure(c.pipe("1\n", "append", "orders", "--expect-next", "2"), exitNotFound, "there is no stream orders in "+c.dir)
	if got := c.ok("ls", "--json"); strings.Contains(got, "orders") {
		t.Errorf("the stream was made: %s", got)
	}
	c.okPipe("1\n", "append", "orders", "--expect-next", "1")
	c.prints("1", "")
}

// All of a long input is expected to follow on itself, over as many batches as it takes.
func TestAnExpectationHoldsOverManyBatches(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	text := lines(3 * maxBatchRecords)
	for i, args := range [][]string{nil, {"--max-batch", "64KiB", "--max-record", "1KiB"}} {
		next := fmt.Sprint(1 + i*3*maxBatchRecords)
		done := decode[wire.Appended](t, c.okPipe(text, append([]string{"append", "orders", "--json", "--expect-next", next}, args...)...))
		if done.Records != 3*maxBatchRecords {
			t.Errorf("%q: %+v", args, done)
		}
	}
	if got := c.ok("cat", "orders"); got != text+text {
		t.Errorf("%d bytes came back, want %d", len(got), 2*len(text))
	}
}

// Somebody else's record between two batches ends the append, and what was accepted before it is durable.
func TestAnExpectationThatEndsBetweenTwoBatches(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.writing(nil, func(st *aof.Stream) {
		ap := &appender{to: near(st), expect: 1, progress: &progress{}, in: "stdin", args: []string{"append", "orders", "--expect-next", "1"}}
		ap.done.Stream = "orders"
		batch := []aof.Entry{{Data: []byte("mine")}, {Data: []byte("mine too")}}
		if err := ap.hand(t.Context(), batch, []int64{5, 14}); err != nil {
			t.Fatal(err)
		}
		if _, err := st.Append(t.Context(), []byte("theirs")); err != nil {
			t.Fatal(err)
		}
		failed := ap.hand(t.Context(), batch, []int64{5, 14})
		err := ap.explain(failed, ap.settle(t.Context()))
		want := "the next record of stream orders is 4, and 3 was expected. From this input, " +
			"2 records are durable in stream orders (seq 1 to 2)"
		if f := classify(err); f.code != exitDamage || f.what != want || !strings.Contains(f.do,
			"--skip 2 --expect-next 4 to append the rest") {
			t.Errorf("%+v", f)
		}
		if ap.done.Records != 2 || ap.done.Next != 4 || ap.done.Expected != 3 {
			t.Errorf("%+v", ap.done)
		}
	})
	if got, want := c.ok("cat", "orders"), "mine\nmine too\ntheirs\n"; got != want {
		t.Errorf("the stream holds %q, want %q", got, want)
	}
}

// Whoever makes an append a second time is told what of it is there. The command that is named appends the rest, and none is where that is not known.
func TestAnAppendThatIsThereIsNotMadeTwice(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("0\n1\n2\n3\n", "append", "orders")
	file := c.file("file", "1\n2\n")
	args := func(more string) []string { return append([]string{"append", "orders"}, strings.Fields(more)...) }
	for _, row := range []struct{ input, args, far, advice string }{
		{"1\n2\n3\n", "--expect-next 2", "All of the input is already present, seq 2 to 4", "nothing is left to do"},
		{"x\n2\n3\n", "--expect-next 3 --skip 1", "All of the input is already present, seq 3 to 4", "nothing is left to do"},
		{"x\n2\n3\n4\n", "--expect-next 3 --skip 1", "After record 1 of this input, " +
			"2 records are already present, seq 3 to 4", "append the rest: `aof append orders --skip 3 --expect-next 5`"},
		{"1\n2\n", "--expect-next 2", "All of the input is already present, seq 2 to 3", "nothing is left to do"},
		{"1\nx\n", "--expect-next 2", "From this input, 1 record is already present, seq 2", "check the records from 3 " +
			"on, which differ from this input, then use --skip 1 --expect-next 5"},
		{"x\n", "--expect-next 2", "From this input, 0 records are durable", "check the records from 2 on, " +
			"which differ from this input, then use --expect-next 5"},
		{"{\"data\":\"3\",\"event_time\":\"2026-01-02T15:04:05Z\"}\n", "--expect-next 4 --format json", "From this " +
			"input, 0 records are durable", "check the records from 4 on"},
		{"3\n4\n", "--expect-next 2 " + file + " -", "From this input, 3 records are already " +
			"present, seq 2 to 4", "append the rest: `aof append orders " + file + " - --skip 3 --expect-next 5`"},
	} {
		c.wantFailure(c.pipe(row.input, args(row.args)...), exitDamage, row.far, row.advice)
	}
	c.okPipe("3\n4\n", args(file+" - --skip 3 --expect-next 5")...)
	if got := c.ok("cat", "orders"); got != "0\n1\n2\n3\n4\n" {
		t.Errorf("the stream holds %q", got)
	}
}

// Damaged records do not keep an append from going on behind them.
func TestAnAppendThatIsThereAndDamaged(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe(numbered(1, 5), "append", "orders")
	c.harm("line 0002")
	c.harm("line 0005")
	for _, row := range []struct {
		to          int
		far, advice string
	}{
		{5, "All of the input is already present, seq 1 to 5, " +
			"of which 2 records are damaged and could not be compared", "nothing is left to do"},
		{7, "From this input, 5 records are already present, seq 1 to 5, " +
			"of which 2 records are damaged and could not be compared", "`aof append orders --skip 5 --expect-next 6`"},
	} {
		c.wantFailure(c.pipe(numbered(1, row.to), "append", "orders", "--expect-next", "1"), exitDamage, row.far, row.advice)
	}
}

// A pipe that brings nothing is not waited for.
func TestAnInputThatPausesIsNotComparedOn(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("1\n2\n", "append", "orders")
	again := c.start("append", "orders", "--expect-next", "1")
	if _, err := io.WriteString(again.stdin, "1\n"); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(again.wait(), exitDamage, "From this input, 1 record is already present, seq 1",
		"append the rest: `aof append orders --skip 1 --expect-next 2`")
}
