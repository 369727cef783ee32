package aofcmd

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof/internal/logfile"
)

// cutter cuts the bytes of one input into records. It holds at most one
// unfinished record and what was fed last.
type cutter interface {
	// feed takes the next bytes of the input. What next returned before is no
	// longer valid.
	feed(data []byte)
	// end says that nothing more will be fed.
	end()
	// next returns the next complete record, or false when more input is needed.
	// Its error is an *inputError, and nothing follows it.
	next() (record []byte, ok bool, err error)
	// taken is how many bytes of the input what next returned has taken.
	taken() int64
	// holds is how many bytes of memory the unfinished record takes.
	holds() int
}

// timedCutter cuts records that have event times.
type timedCutter interface {
	cutter
	// eventTime is that of the record which next returned last, or zero.
	eventTime() time.Time
}

// inputError is input that is no record, although all before it was.
type inputError struct {
	code int
	what string
	do   string

	part   string // what of the input what is about: a line, or a record; "" where that says so itself
	number uint64 // of it, from 1

	foreign bool // it may be the data of a record
}

func (e *inputError) Error() string { return e.behind(0) }

// behind is the error in an input of which so many lines or records were cut elsewhere.
func (e *inputError) behind(before uint64) string {
	if e.part == "" {
		return e.what
	}
	return fmt.Sprintf("%s %d %s", e.part, before+e.number, e.what)
}

const (
	aLine   = "line"
	aRecord = "record"
)

// overLimit says that a record is too long. The command of commit cf052ecd goes by these words: see carried.
const overLimit = "is over the limit of "

// tooLong is the error for a record over the limit.
func tooLong(part string, number uint64, limit int64) error {
	return &inputError{code: exitUsage, what: overLimit + sizeText(limit), do: "split it, or allow larger ones with --max-record", part: part, number: number}
}

// splitter cuts at a delimiter.
type splitter struct {
	delimiter []byte
	limit     int64 // bytes of the longest record
	whole     bool  // what no delimiter ends is no record
	timed     bool  // records begin with their event times

	buf     []byte
	before  int64  // bytes of the input that are no longer in buf
	start   int    // where the unfinished record begins in buf
	scanned int    // no delimiter begins before this place in buf
	count   uint64 // records returned
	ended   bool   // what is left is the last record
	at      time.Time
}

func (s *splitter) feed(data []byte) {
	rest := copy(s.buf, s.buf[s.start:])
	s.scanned -= s.start
	s.before += int64(s.start)
	s.start = 0
	s.buf = append(s.buf[:rest], data...)
}

func (s *splitter) end() { s.ended = !s.whole }

func (s *splitter) eventTime() time.Time { return s.at }

func (s *splitter) part() string {
	if string(s.delimiter) == "\n" {
		return aLine
	}
	return aRecord
}

func (s *splitter) taken() int64 { return s.before + int64(s.start) }

func (s *splitter) holds() int { return cap(s.buf) }

func (s *splitter) next() (record []byte, ok bool, err error) {
	i := bytes.Index(s.buf[s.scanned:], s.delimiter)
	switch {
	case i >= 0:
		end := s.scanned + i
		record = s.buf[s.start:end:end]
		s.start = end + len(s.delimiter)
		s.scanned = s.start
	case s.ended && s.start < len(s.buf):
		record = s.buf[s.start:]
		s.start, s.scanned = len(s.buf), len(s.buf)
	default:
		if cap(s.buf) > 2*chunkBytes && len(s.buf)-s.start < chunkBytes { // a long record is over, and the input may pause
			s.buf, s.before, s.start = bytes.Clone(s.buf[s.start:]), s.before+int64(s.start), 0
		}
		s.scanned = max(s.start, len(s.buf)-len(s.delimiter)+1)
		if int64(s.scanned-s.start) > s.limit {
			return nil, false, tooLong(s.part(), s.count+1, s.limit)
		}
		return nil, false, nil
	}
	s.count++
	if int64(len(record)) > s.limit {
		return nil, false, tooLong(s.part(), s.count, s.limit)
	}
	if s.timed && logfile.HasYear(record) { // the input may be of any time
		s.at = eventTime(record)
	} else {
		s.at = time.Time{}
	}
	return record, true, nil
}

// prefixBytes is the length that stands before a record in length-prefixed input
// and output: four bytes, big-endian, the record's bytes without these four.
const prefixBytes = 4

// prefixed cuts where the lengths say.
type prefixed struct {
	limit int64 // bytes of the longest record

	buf    []byte
	start  int    // where the next length begins in buf
	offset int64  // and where in the input
	count  uint64 // records returned
	ended  bool
}

func (p *prefixed) feed(data []byte) {
	rest := copy(p.buf, p.buf[p.start:])
	p.start = 0
	p.buf = append(p.buf[:rest], data...)
}

func (p *prefixed) end() { p.ended = true }

func (p *prefixed) taken() int64 { return p.offset }

func (p *prefixed) holds() int { return cap(p.buf) }

func (p *prefixed) next() (record []byte, ok bool, err error) {
	rest := p.buf[p.start:]
	if len(rest) < prefixBytes {
		return nil, false, p.cut("the length of record", prefixBytes-len(rest), len(rest) > 0)
	}
	length := int64(binary.BigEndian.Uint32(rest))
	if length > p.limit {
		return nil, false, &inputError{
			code: exitUsage,
			what: fmt.Sprintf("record %d, whose length stands at byte %d, would have %d bytes, over the limit of %s", p.count+1, p.offset, length, sizeText(p.limit)),
			do:   "look whether a 4-byte big-endian length stands there, and if so, allow larger records with --max-record",
		}
	}
	end := prefixBytes + int(length)
	if len(rest) < end {
		return nil, false, p.cut("record", end-len(rest), true)
	}
	p.start += end
	p.offset += int64(end)
	p.count++
	return rest[prefixBytes:end:end], true, nil
}

// cut is the error for input that ends too early, or nil when it goes on or ends
// behind a record.
func (p *prefixed) cut(inside string, missing int, begun bool) error {
	if !p.ended || !begun {
		return nil
	}
	after := "at the very beginning"
	if p.count > 0 {
		after = fmt.Sprintf("after record %d", p.count)
	}
	return &inputError{
		code: exitDamage,
		what: fmt.Sprintf("the input ends in the middle of %s %d, %s: %s missing", inside, p.count+1, after, isAre(uint64(missing), "byte")),
		do:   "get the rest of the input",
	}
}

// noteEncoding tells of text that does not give the records that it seems to have. Its bytes are appended as they are.
func (ap *appender) noteEncoding(begin []byte) {
	name := quoteName(ap.in)
	switch {
	case isUTF16(begin):
		ap.note("%s begins as UTF-16 text does, so its records are cut in the middle of characters. To append its lines, use what `iconv -f UTF-16 -t UTF-8` makes of it", name)
	case bytes.HasPrefix(begin, byteOrderMark):
		ap.note("%s begins with a byte-order mark, which is part of the first record now. To leave it out, use what `tail -c +4` makes of it", name)
	}
	if kind, tool := packed(begin); kind != "" {
		ap.note("%s begins as %s does, and its bytes are appended as they are. To append the lines that are in it, use what `%s` makes of it", name, kind, tool)
	}
}

// packed returns how bytes are compressed, and what unpacks them.
func packed(begin []byte) (kind, tool string) {
	for _, p := range [][3]string{{"\x1f\x8b\x08", "gzip", "zcat"}, {"\x28\xb5\x2f\xfd", "zstd", "zstdcat"}, {"\xfd7zXZ\x00", "xz", "xzcat"}, {"BZh", "bzip2", "bzcat"}} {
		if bytes.HasPrefix(begin, []byte(p[0])) && (p[1] != "bzip2" || bytes.HasPrefix(begin[min(4, len(begin)):], []byte("1AY&SY"))) {
			return p[1], p[2]
		}
	}
	return "", ""
}

// byteOrderMark is what some editors begin UTF-8 with.
var byteOrderMark = []byte("\xef\xbb\xbf")

func isUTF16(begin []byte) bool {
	return bytes.HasPrefix(begin, []byte("\xff\xfe")) || bytes.HasPrefix(begin, []byte("\xfe\xff"))
}

// parseDelimiter reads a delimiter from the command line: the text itself, where
// a backslash begins an escape as in a Go string (\n, \t, \x1e, \\).
func parseDelimiter(s string) ([]byte, error) {
	if s == "" {
		return nil, usagef("name one or more bytes, for example --delimiter ';', or leave the flag out for lines", "--delimiter is empty")
	}
	var text []byte
	for rest := s; rest != ""; {
		if rest[0] != '\\' {
			text, rest = append(text, rest[0]), rest[1:]
			continue
		}
		char, multibyte, tail, err := strconv.UnquoteChar(rest, 0)
		if err != nil {
			return nil, usagef(`write it as text with escapes such as \n, \t, \x1e or \\`, "--delimiter %q does not parse", s)
		}
		if rest = tail; multibyte {
			text = utf8.AppendRune(text, char)
		} else {
			text = append(text, byte(char))
		}
	}
	return text, nil
}

// chunkBytes is how much input is taken at once; what one read returns becomes
// one batch, so that nothing waits for more to come.
const chunkBytes = 256 << 10

// leastChunk is how much room there is for input that comes slowly.
const leastChunk = 4 << 10

// chunk is what one read returned.
type chunk struct {
	data []byte
	err  error
}

// readAhead reads r in a goroutine, so that waiting for input overlaps with
// appending and can be given up. A chunk is valid until the next one is
// received. The goroutine ends after the first error, io.EOF included, or when
// stop closes; a Read that never returns keeps it until the process ends.
func readAhead(r io.Reader, stop <-chan struct{}) <-chan chunk {
	chunks := make(chan chunk)
	go func() {
		defer close(chunks)
		var buffers [2][]byte
		for i, size := 0, leastChunk; ; i = 1 - i {
			if len(buffers[i]) != size {
				buffers[i] = make([]byte, size)
			}
			n, err := r.Read(buffers[i])
			if n == size {
				size = min(2*size, chunkBytes)
			} else if n < size/4 { // many may wait for input that comes slowly
				size = leastChunk
			}
			select {
			case chunks <- chunk{buffers[i][:n], err}:
			case <-stop:
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return chunks
}
