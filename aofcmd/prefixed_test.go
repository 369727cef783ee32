package aofcmd

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// withLengths is records as --length-prefixed has them.
func withLengths(records ...string) string {
	var b []byte
	for _, r := range records {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(r))), r...)
	}
	return string(b)
}

func TestRecordsOfAnyBytesGoThroughAppendAndCat(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	records := []string{"", "\n", "a\nb\n", "\x00\x00\x00\x01", "\xff\xfe", strings.Repeat("long ", 200_000)}
	for range 500 {
		b := make([]byte, random.IntN(2000))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		records = append(records, string(b))
	}
	text := withLengths(records...)
	c := newCLI(t)
	r := decode[wire.Appended](t, c.okPipe(text, "append", "s", "--length-prefixed", "--json"))
	if r.Records != uint64(len(records)) || r.Bytes != int64(len(text)-4*len(records)) {
		t.Errorf("%d records, %d bytes are reported", r.Records, r.Bytes)
	}
	for _, args := range [][]string{{"cat", "s", "--length-prefixed"}, {"cat", "s", "--length-prefixed", "--read-only"}} {
		if got := c.ok(args...); got != text {
			t.Errorf("%q: %d bytes came back, not the %d that were appended", args, len(got), len(text))
		}
	}
	if got, want := c.ok("cat", "s", "--length-prefixed", "--from", "3", "--limit", "2"), withLengths(records[2:4]...); got != want {
		t.Errorf("a range: %q, want %q", got, want)
	}
	c.okPipe(c.ok("cat", "s", "--length-prefixed"), "append", "copy", "--length-prefixed")
	if got := c.ok("cat", "copy", "--length-prefixed"); got != text {
		t.Errorf("the copy has %d bytes, not %d", len(got), len(text))
	}
}

func TestPrefixedInputThatIsCutKeepsWhatCameBefore(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, input, problem, skip string
		kept                       []string
	}{
		{"inside a length", withLengths("one", "two") + "\x00\x00", "stdin: the input ends in the middle of the length of record 3, after record 2: 2 bytes are missing", " --skip 2", []string{"one", "two"}},
		{"inside a record", withLengths("one", "two", "three")[:19], "stdin: the input ends in the middle of record 3, after record 2: 4 bytes are missing", " --skip 2", []string{"one", "two"}},
		{"in the last byte", withLengths("one", "two")[:13], "the input ends in the middle of record 2, after record 1: 1 byte is missing", " --skip 1", []string{"one"}},
		{"before any record", "\x00", "the input ends in the middle of the length of record 1, at the very beginning: 3 bytes are missing", "", nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCLI(t)
			r := c.pipe(row.input, "append", "s", "--length-prefixed", "--json")
			durable := isAre(uint64(len(row.kept)), "record") + " durable in stream s"
			c.wantFailure(r, exitDamage, row.problem, durable, "supply the rest of the input, "+
				"then continue with the same input: `aof append s --length-prefixed --json"+row.skip+"`")
			if len(row.kept) == 0 {
				c.fails(exitNotFound, []string{"no stream s"}, "cat", "s")
				return
			}
			if done := decode[wire.Appended](t, r.stdout); done.Records != uint64(len(row.kept)) {
				t.Errorf("stdout reports %+v", done)
			}
			if got, want := c.ok("cat", "s", "--length-prefixed"), withLengths(row.kept...); got != want {
				t.Errorf("the stream holds %q, want %q", got, want)
			}
		})
	}
}

func TestALengthOverTheLimitIsRefusedWithItsOffset(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	limit := strings.Repeat("x", aof.DefaultMaxRecord)
	c.okPipe(withLengths(limit), "append", "limit", "--length-prefixed")
	for _, length := range []uint32{aof.DefaultMaxRecord + 1, 1 << 31, 1<<32 - 1} {
		input := withLengths("one", "two") + string(binary.BigEndian.AppendUint32(nil, length)) + "and so on"
		r := c.pipe(input, "append", "over", "--length-prefixed")
		c.wantFailure(r, exitUsage, "stdin: record 3, whose length is at byte 14, would have ", "over the limit of 16 MiB",
			"2 records are durable", "`aof append over --length-prefixed --skip 2`")
	}
	if got, want := c.ok("cat", "over"), strings.Repeat("one\ntwo\n", 3); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each file is cut for itself: a file that ends inside a record does not take the
// beginning of the next.
func TestAPrefixedFileEndsItsLastRecord(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	a, b := c.file("a", withLengths("one", "two")[:12]), c.file("b", withLengths("three"))
	r := c.run("append", "s", "--length-prefixed", b, a, b)
	c.wantFailure(r, exitDamage, a+": the input ends in the middle of record 2, after record 1: 2 bytes are missing", "2 records are durable", " --skip 2`")
	if got := c.ok("cat", "s"); got != "three\none\n" {
		t.Errorf("the stream holds %q", got)
	}
}
