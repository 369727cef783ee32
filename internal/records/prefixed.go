package records

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// PrefixBytes is the size of the length before a record in the format Prefixed. The length is big-endian. It does not
// count its own bytes.
const PrefixBytes = 4

// prefixedCutter cuts where the lengths say.
type prefixedCutter struct {
	limit int64 // bytes of the longest record

	buf    []byte
	start  int    // offset of the next length in buf
	offset int64  // offset of the next length in the input
	count  uint64 // records returned
	ended  bool
}

func (c *prefixedCutter) Feed(data []byte) {
	rest := copy(c.buf, c.buf[c.start:])
	c.start = 0
	c.buf = append(c.buf[:rest], data...)
}

func (c *prefixedCutter) End()                 { c.ended = true }
func (c *prefixedCutter) EventTime() time.Time { return time.Time{} }
func (c *prefixedCutter) Taken() int64         { return c.offset }
func (c *prefixedCutter) Holds() int           { return cap(c.buf) }

func (c *prefixedCutter) Next() (record []byte, ok bool, err error) {
	rest := c.buf[c.start:]
	if len(rest) == 0 {
		return nil, false, nil
	}
	if len(rest) < PrefixBytes {
		return nil, false, c.incomplete("the length of record", PrefixBytes-len(rest))
	}
	length := int64(binary.BigEndian.Uint32(rest))
	if length > c.limit {
		return nil, false, &Error{
			TooLong: true,
			text: fmt.Sprintf("record %d, whose length is at byte %d, would have %d bytes, over the limit of %s",
				c.count+1, c.offset, length, human.Size(c.limit)),
			Advice: "check that this is a 4-byte big-endian length, and if so, raise --max-record",
		}
	}
	end := PrefixBytes + int(length)
	if len(rest) < end {
		return nil, false, c.incomplete("record", end-len(rest))
	}
	c.start += end
	c.offset += int64(end)
	c.count++
	return rest[PrefixBytes:end:end], true, nil
}

// incomplete is the error for a length or a record that lacks bytes. It is nil while more input may come.
func (c *prefixedCutter) incomplete(part string, missing int) error {
	if !c.ended {
		return nil
	}
	after := "at the very beginning"
	if c.count > 0 {
		after = fmt.Sprintf("after record %d", c.count)
	}
	return &Error{
		text: fmt.Sprintf("the input ends in the middle of %s %d, %s: %s missing",
			part, c.count+1, after, human.IsAre(uint64(missing), "byte")),
		Advice: "supply the rest of the input",
	}
}

func (*prefixedCutter) Labels() wire.Labels { return wire.Labels{} }
