package aofhttp

import (
	"encoding/binary"
	"io"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// text is what is to be sent. The data of a large record is not copied into it: as JSON, that can be six times as long.
type text struct {
	buffer
	large  []byte // of the last record, in the memory of its reader; nil if that is in the buffer
	at     int    // where it belongs, in a form that has it as it is
	asJSON bool
}

func (t *text) writeTo(w io.Writer) (err error) {
	switch {
	case t.large != nil && t.asJSON:
		return wire.WriteWith(w, t.data, t.large)
	case t.large != nil:
		for _, part := range [...][]byte{t.data[:t.at], t.large, t.data[t.at:]} {
			if _, err = w.Write(part); err != nil {
				return err
			}
		}
		return nil
	}
	_, err = w.Write(t.data)
	return err
}

// printer writes records in one of the forms.
type printer struct {
	text
	form    form
	until   time.Time
	limit   uint64 // 0 is none
	records uint64
	first   aof.Seq
	tired   bool   // a page has looked for its types as long as it may
	from    source // of a page, nil once that is left
}

// leave gives up what a page was read from.
func (p *printer) leave() {
	if p.from != nil {
		p.from.leave()
		p.from = nil
	}
}

// besides is how much of a record is written at most beside its data, its type and headers and the name of its
// stream, and behind the last one.
const besides = 512

// length is how much print writes of a record at most, without its type and headers.
func (p *printer) length(r *aof.Record) int {
	if p.form == formRecords || p.form == formItems {
		return besides + len(r.Data)
	}
	if most := besides + wire.MostEscaped*len(r.Data); most <= chunkBytes || len(r.Data) > pageBytes {
		return most // which is too little, or too much, to count it exactly
	}
	return besides + wire.MostData(r.Data)
}

// print appends a record to what is to be sent. Its data had so many bytes before it was shortened; 0 says that it was not. Behind a large one, the
// text has to be sent before the next record is read.
func (p *printer) print(r *aof.Record, behind *spot, whole int, large bool) {
	if p.records == 0 {
		p.first = r.Seq
	}
	p.records++
	copied := *r
	if large {
		p.large, copied.Data = r.Data, nil
	}
	p.asJSON = p.form == formLines || p.form == formEvents
	switch p.form {
	case formRecords:
		p.data = append(binary.BigEndian.AppendUint32(p.data, uint32(len(r.Data))), copied.Data...)
	case formItems:
		if behind.stream != "" {
			p.data = wire.AppendItemStream(p.data, behind.among, behind.stream)
		}
		p.data = append(wire.AppendItemRecordHead(p.data, r, behind.cursor), copied.Data...)
	case formEvents:
		id := behind.String()
		p.data = append(append(p.data, "id: "...), id...)
		p.data = append(p.data, "\ndata: "...)
		p.data = append(p.line(&copied, behind, id), '\n')
	default:
		p.data = p.line(&copied, behind, behind.String())
		if whole > len(r.Data) {
			p.data = wire.AppendWhole(p.data, whole)
		}
	}
	p.at = len(p.data)
}

// line appends a record as a line of JSON.
func (p *printer) line(r *aof.Record, behind *spot, cursor string) []byte {
	if behind.stream != "" {
		return wire.AppendNamed(p.data, behind.stream, behind.among.ID, r, cursor)
	}
	return wire.AppendRecord(p.data, 0, r, cursor)
}
