package records

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aof2/aof/internal/human"
)

// cutAll feeds a text to a cutter in chunks of n bytes, and returns the records up to the first error.
func cutAll(c Cutter, text string, n int) (records []string, err error) {
	for {
		chunk := text[:min(n, len(text))]
		c.Feed([]byte(chunk))
		if text = text[len(chunk):]; text == "" {
			c.End()
		}
		for {
			record, ok, err := c.Next()
			if err != nil {
				return records, err
			}
			if !ok {
				break
			}
			records = append(records, string(record))
		}
		if text == "" {
			return records, nil
		}
	}
}

// split cuts a text at a delimiter, and reports whether a record was over the limit.
func split(text, delimiter string, limit, n int) (records []string, long bool) {
	records, err := cutAll(Format{Delimiter: []byte(delimiter)}.Cutter(int64(limit)), text, n)
	return records, err != nil
}

func cutPrefixed(text string, limit, n int) ([]string, error) {
	return cutAll(Format{Kind: Prefixed}.Cutter(int64(limit)), text, n)
}

// splitPlainly is the model of split: it cuts the whole text at once.
func splitPlainly(text, delimiter string) []string {
	records := strings.Split(text, delimiter)
	if records[len(records)-1] == "" {
		records = records[:len(records)-1]
	}
	return records
}

func TestRecordsAreTheBytesBetweenDelimiters(t *testing.T) {
	for _, text := range []string{
		"", "\n", "a", "a\n", "a\nb", "a\n\nb\n", "\n\n", "a\r\nb\r\n", "one\ntwo\nthree",
		"ab--c-d--", "----", "---", "a-", "-\n-",
	} {
		for _, delimiter := range []string{"\n", "--", "\r\n", "\x00", "-\n-"} {
			want := splitPlainly(text, delimiter)
			for n := 1; n <= len(text)+1; n++ {
				got, long := split(text, delimiter, 100, n)
				if long || !slices.Equal(got, want) {
					t.Errorf("%q at %q in chunks of %d: %q, want %q", text, delimiter, n, got, want)
				}
			}
		}
	}
}

func FuzzSplitterAgreesWithSplittingAtOnce(f *testing.F) {
	f.Add("one\ntwo\n\nthree", "\n", 3)
	f.Add("a--b---c", "--", 1)
	f.Fuzz(func(t *testing.T, text, delimiter string, n int) {
		if delimiter == "" || n < 1 || n > 1<<16 {
			t.Skip("an empty separator is refused elsewhere")
		}
		got, long := split(text, delimiter, len(text), n)
		if want := splitPlainly(text, delimiter); long || !slices.Equal(got, want) {
			t.Errorf("%q at %q in chunks of %d: %q, want %q", text, delimiter, n, got, want)
		}
	})
}

func TestARecordOverTheLimitIsFoundWithoutReadingItAll(t *testing.T) {
	for n := 1; n < 30; n++ {
		records, long := split("one\ntwo\n"+strings.Repeat("x", 11)+"\nfour\n", "\n", 10, n)
		if !long || !slices.Equal(records, []string{"one", "two"}) {
			t.Errorf("in chunks of %d: %q, long %v", n, records, long)
		}
		if _, long := split(strings.Repeat("x", 10)+"\n", "\n", 10, n); long {
			t.Errorf("in chunks of %d: a record of exactly the limit is refused", n)
		}
	}
	s := Format{Delimiter: []byte("\r\n")}.Cutter(4)
	s.Feed([]byte("12345\r"))
	if _, _, err := s.Next(); err == nil {
		t.Error("an unfinished record over the limit is not noticed")
	}
}

func TestDelimitersAreTextWithEscapes(t *testing.T) {
	for s, want := range map[string]string{
		`\n`: "\n", `\r\n`: "\r\n", `\t`: "\t", `;`: ";", `\x1e`: "\x1e", `\\`: `\`, `"`: `"`, `'`: `'`, `é`: "é",
		`\x00`: "\x00", "\n": "\n",
		"\xff": "\xff", `\xff`: "\xff", `\u00e9`: "é", `a\tb"c`: "a\tb\"c",
	} {
		got, ok := ParseDelimiter(s)
		if !ok || string(got) != want {
			t.Errorf("%q is %q, %v; want %q", s, got, ok, want)
		}
	}
	for _, s := range []string{"", `\`, `\q`, `\x`} {
		if got, ok := ParseDelimiter(s); ok {
			t.Errorf("%q is %q", s, got)
		}
	}
}

func TestReadAheadGivesEverythingAndTheError(t *testing.T) {
	text := bytes.Repeat([]byte("0123456789abcdef"), ChunkBytes/8)
	for name, r := range map[string]io.Reader{
		"at once":       bytes.NewReader(text),
		"in halves":     iotest.HalfReader(bytes.NewReader(text)),
		"end with data": iotest.DataErrReader(bytes.NewReader(text)),
	} {
		var got []byte
		var err error
		for c := range ReadAhead(r, nil) {
			got, err = append(got, c.Data...), c.Err
		}
		if !bytes.Equal(got, text) || !errors.Is(err, io.EOF) {
			t.Errorf("%s: %d bytes and %v, want %d bytes and the end", name, len(got), err, len(text))
		}
	}
}

func TestReadAheadEndsWhenStopped(t *testing.T) {
	stop := make(chan struct{})
	chunks := ReadAhead(strings.NewReader("something"), stop)
	close(stop)
	for range chunks {
	}
}

// withLengths is records as --length-prefixed has them.
func withLengths(records ...string) string {
	var b []byte
	for _, r := range records {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(r))), r...)
	}
	return string(b)
}

func TestPrefixedRecordsAreFoundInChunksOfAnySize(t *testing.T) {
	for _, want := range [][]string{nil, {""}, {"", "", ""}, {
		"one", "", "two\n",
		"\x00\xff",
	}, {strings.Repeat("x", 100)}} {
		text := withLengths(want...)
		for n := 1; n <= len(text)+1; n++ {
			if got, err := cutPrefixed(text, 100, n); err != nil || !slices.Equal(got, want) {
				t.Errorf("%q in chunks of %d: %q, %v", text, n, got, err)
			}
		}
	}
}

// Every offset at which the input can end: behind a record it is complete, everywhere
// else it is cut, and the missing bytes are counted.
func TestPrefixedInputThatIsCutIsNoticedWhereverItEnds(t *testing.T) {
	text := withLengths("one", "", "three")
	for end := range len(text) + 1 {
		want, missing, inside := 0, 0, ""
		switch {
		case end < 4:
			missing, inside = 4-end, "the length of record 1, at the very beginning"
		case end < 7:
			missing, inside = 7-end, "record 1, at the very beginning"
		case end < 11:
			want, missing, inside = 1, 11-end, "the length of record 2, after record 1"
		case end < 15:
			want, missing, inside = 2, 15-end, "the length of record 3, after record 2"
		case end < 20:
			want, missing, inside = 2, 20-end, "record 3, after record 2"
		}
		if end == 0 || end == 7 || end == 11 {
			missing = 0
		}
		got, err := cutPrefixed(text[:end], 100, 3)
		var bad *Error
		says := inside + ": " + human.IsAre(uint64(missing), "byte") + " missing"
		switch {
		case missing == 0 && err != nil:
			t.Errorf("cut at %d, behind a record: %v", end, err)
		case missing > 0 && (!errors.As(err, &bad) || bad.TooLong):
			t.Errorf("cut at %d: %v", end, err)
		case missing > 0 && (!strings.Contains(bad.Error(), says) || len(got) != want):
			t.Errorf("cut at %d: %q, %v; want %d records and %d missing in %s", end, got, err, want, missing, inside)
		}
	}
}

func FuzzPrefixedInputIsCutOrRefused(f *testing.F) {
	f.Add(withLengths("one", "", "two"), 3)
	f.Add(withLengths("one")[:5], 1)
	f.Add("\xff\xff\xff\xff", 2)
	f.Fuzz(func(t *testing.T, text string, n int) {
		if n < 1 || n > 1<<16 {
			n = 1
		}
		got, err := cutPrefixed(text, 1<<10, n)
		if whole := withLengths(got...); !strings.HasPrefix(text, whole) || (err == nil) != (whole == text) {
			t.Errorf("%q in chunks of %d: %q, %v", text, n, got, err)
		}
	})
}

func TestLinesOfJSONAreRecords(t *testing.T) {
	const text = ByteOrderMark + `{"data":"one"}` + "\r\n\n" + `{"seq":7,"data_base64":"/w=="}`
	for n := 1; n <= len(text); n++ {
		got, err := cutAll(Format{Kind: JSON}.Cutter(3), text, n)
		if err != nil || !slices.Equal(got, []string{"one", "\xff"}) {
			t.Errorf("in chunks of %d: %q, %v", n, got, err)
		}
	}
}

func TestALineThatIsNoRecordIsNamed(t *testing.T) {
	const good = `{"data":"one"}` + "\n\n"
	for _, row := range []struct {
		text, want    string
		long, foreign bool
	}{
		{good + `{"data":"four"}`, "line 13 is over the limit of 3 B", true, false},
		{good + strings.Repeat(" ", 2<<10), "line 13 is over the limit of 3 B", true, false},
		{good + `{"data":"x`, "line 13 is not a record", false, false},
		{good + `{"level":"info"}`, "line 13 is not a record", false, true},
		{"\xff\xfe{\x00", "the input is UTF-16", false, false},
	} {
		_, err := cutAll(Format{Kind: JSON}.Cutter(3), row.text, 100)
		var bad *Error
		if !errors.As(err, &bad) {
			t.Fatalf("%.40q: %v", row.text, err)
		}
		if !strings.HasPrefix(bad.After(10), row.want) || bad.TooLong != row.long || bad.Foreign != row.foreign {
			t.Errorf("%.40q: %#v", row.text, bad)
		}
	}
}

// An append that is interrupted goes on at the offset that Taken has told.
func TestACutterKnowsTheOffsetAndTheEventTimeOfARecord(t *testing.T) {
	const stamp = "2026-12-22T10:00:00Z"
	for _, row := range []struct {
		format Format
		record string
		timed  bool
	}{
		{Format{Delimiter: []byte("\n"), Timed: true}, stamp + " a\n", true},
		{Format{Delimiter: []byte("\n")}, stamp + " a\n", false},
		{Format{Kind: JSON}, `{"data":"a","event_time":"` + stamp + `"}` + "\n", true},
		{Format{Kind: Prefixed}, withLengths(stamp), false},
	} {
		c := row.format.Cutter(100)
		for n := 1; n <= 2; n++ {
			c.Feed([]byte(row.record))
			_, ok, err := c.Next()
			if timed := c.EventTime().Format(time.RFC3339) == stamp; !ok || timed != row.timed {
				t.Errorf("%q: %v, %v, at %v", row.record, ok, err, c.EventTime())
			}
			if c.Taken() != int64(n*len(row.record)) {
				t.Errorf("%d times %q took %d bytes", n, row.record, c.Taken())
			}
		}
	}
}

func TestTextThatIsNotPlainGetsAWarning(t *testing.T) {
	for begin, tool := range map[string]string{
		"\xfe\xff": "`iconv", ByteOrderMark: "`tail", "\x1f\x8b\x08": "`zcat", "BZh91AY&SY": "`bzcat", "BZh": "", "": "",
	} {
		if got := Warning([]byte(begin)); !strings.Contains(got, tool) || (got == "") != (tool == "") {
			t.Errorf("%q: %q", begin, got)
		}
	}
}
