package records

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/wire"
)

// jsonCutter reads a record from each line that is not blank.
type jsonCutter struct {
	lines     textCutter
	limit     int64 // bytes of the longest record
	eventTime time.Time
	labels    wire.Labels
}

func newJSONCutter(limit int64) *jsonCutter {
	const otherFields = 1 << 10 // bytes of a line that do not count against the limit
	lines := textCutter{delimiter: []byte{'\n'}, limit: limit*wire.MostEscaped + otherFields}
	return &jsonCutter{lines: lines, limit: limit}
}

func (c *jsonCutter) Feed(data []byte)     { c.lines.Feed(data) }
func (c *jsonCutter) End()                 { c.lines.End() }
func (c *jsonCutter) EventTime() time.Time { return c.eventTime }
func (c *jsonCutter) Taken() int64         { return c.lines.Taken() }
func (c *jsonCutter) Holds() int           { return c.lines.Holds() }
func (c *jsonCutter) Labels() wire.Labels  { return c.labels }

func (c *jsonCutter) Next() (record []byte, ok bool, err error) {
	for {
		line, ok, err := c.lines.Next()
		var long *Error
		if errors.As(err, &long) {
			return nil, false, tooLong(Line, long.number, c.limit)
		}
		if !ok {
			return nil, false, nil
		}
		number := c.lines.count
		if number == 1 {
			line = bytes.TrimPrefix(line, []byte(ByteOrderMark))
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		e, err := wire.ParseRecord(line)
		switch {
		case err != nil && number == 1 && IsUTF16(line):
			return nil, false, &Error{
				text: "the input is UTF-16, but JSON must be UTF-8", Advice: "pass it through `iconv -f UTF-16 -t UTF-8`",
			}
		case err != nil:
			return nil, false, &Error{
				text: fmt.Sprintf("is not a record in the format of `aof cat --format json`: %v", err), Advice: "correct that line",
				Unit: Line, number: number, Foreign: errors.As(err, new(wire.ForeignError)),
			}
		case int64(e.Size()) > c.limit:
			return nil, false, tooLong(Line, number, c.limit)
		}
		c.eventTime, c.labels = e.EventTime, wire.Labels(e)
		return e.Data, true, nil
	}
}
