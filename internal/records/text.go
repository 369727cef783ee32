package records

import (
	"bytes"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/wire"
)

// textCutter cuts at a delimiter.
type textCutter struct {
	delimiter []byte
	limit     int64          // bytes of the longest record
	whole     bool           // see Format
	times     *logfile.Times // nil unless Format.Timed is set

	buf       []byte
	dropped   int64  // bytes of the input that are no longer in buf
	start     int    // offset of the unfinished record in buf
	scanned   int    // No delimiter of the unfinished record begins before this offset in buf.
	count     uint64 // records returned
	ended     bool   // The rest of buf is the last record.
	eventTime time.Time
}

func (c *textCutter) Feed(data []byte) {
	rest := copy(c.buf, c.buf[c.start:])
	c.scanned -= c.start
	c.dropped += int64(c.start)
	c.start = 0
	c.buf = append(c.buf[:rest], data...)
}

func (c *textCutter) End()                 { c.ended = !c.whole }
func (c *textCutter) EventTime() time.Time { return c.eventTime }
func (c *textCutter) Taken() int64         { return c.dropped + int64(c.start) }
func (c *textCutter) Holds() int           { return cap(c.buf) }

func (c *textCutter) unit() Unit {
	if string(c.delimiter) == "\n" {
		return Line
	}
	return Record
}

func (c *textCutter) Next() (record []byte, ok bool, err error) {
	i := bytes.Index(c.buf[c.scanned:], c.delimiter)
	switch {
	case i >= 0:
		end := c.scanned + i
		record = c.buf[c.start:end:end]
		c.start = end + len(c.delimiter)
		c.scanned = c.start
	case c.ended && c.start < len(c.buf):
		record = c.buf[c.start:]
		c.start, c.scanned = len(c.buf), len(c.buf)
	default:
		// The input may pause for long, so the buffer of a long record is given back.
		if cap(c.buf) > 2*ChunkBytes && len(c.buf)-c.start < ChunkBytes {
			c.buf, c.dropped, c.start = bytes.Clone(c.buf[c.start:]), c.dropped+int64(c.start), 0
		}
		c.scanned = max(c.start, len(c.buf)-len(c.delimiter)+1)
		if int64(c.scanned-c.start) > c.limit {
			return nil, false, tooLong(c.unit(), c.count+1, c.limit)
		}
		return nil, false, nil
	}
	c.count++
	if int64(len(record)) > c.limit {
		return nil, false, tooLong(c.unit(), c.count, c.limit)
	}
	if c.times != nil {
		c.eventTime = c.times.Of(record, time.Now())
	}
	return record, true, nil
}

// ParseDelimiter reads a delimiter as it is typed. A backslash begins an escape as in a Go string: \n, \t, \x1e, \\.
// An empty text is no delimiter.
func ParseDelimiter(text string) (delimiter []byte, ok bool) {
	for text != "" {
		if text[0] != '\\' {
			delimiter, text = append(delimiter, text[0]), text[1:]
			continue
		}
		char, multibyte, tail, err := strconv.UnquoteChar(text, 0)
		if err != nil {
			return nil, false
		}
		if text = tail; multibyte {
			delimiter = utf8.AppendRune(delimiter, char)
		} else {
			delimiter = append(delimiter, byte(char))
		}
	}
	return delimiter, len(delimiter) > 0
}

func (*textCutter) Labels() wire.Labels { return wire.Labels{} }
