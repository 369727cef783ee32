package aofcmd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/wire"
)

// printer writes records and knows how far it came.
type printer struct {
	w        *bufio.Writer
	json     bool
	prefixed bool
	limit    uint64 // of the records; 0 is none
	window   window
	types    typeChoice
	cursors  bool // each JSON line has one
	named    bool // each record follows the name of its stream
	gaps     gaps
	hits     *hits // nil prints every selected record
	follows  bool

	origin
	line    []byte // of JSON
	ended   bool   // a record behind the window was met
	records uint64
	met     uint64 // records that were read
	last    aof.Seq
}

// origin says where the record that is printed comes from.
type origin struct {
	name     string       // of its stream, where several are printed
	id       uint32       // of that stream
	stream   uint32       // of the record, where that is in no store; else 0
	at       aof.Cursor   // behind the last record that was printed, or is too old
	position aof.Position // the same, where several streams are printed
}

func (a *app) printer(o *catOptions) *printer {
	return &printer{
		w: bufio.NewWriterSize(a.out, 64<<10), json: o.format.value == "json", prefixed: o.prefixed,
		limit: o.limit.value, window: window{since: o.since.at, until: o.until, own: o.eventTime}, cursors: o.cursor,
		gaps: gaps{passed: o.keepGoing, note: a.note}, types: typeChoice{set: aof.Types(o.types...), list: o.types},
		hits: newHits(o), follows: o.follow,
	}
}

// read prints a range of a stream.
func (p *printer) read(ctx context.Context, s source, ask aof.ReaderOptions, o *catOptions) error {
	ask.LocalOnly, ask.InBucket, p.gaps.end = o.local, o.inBucket, ask.To
	r, err := s.reader(ask)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	p.at = r.Cursor()
	if p.hits != nil && o.after.set {
		p.hits.back = func(_ context.Context, _ string, from aof.Seq) (recordReader, error) {
			return s.reader(aof.ReaderOptions{From: max(from, s.bounds.First), ToNewest: true, LocalOnly: o.local})
		}
	}
	if some := ask.To != 0 && ask.To >= ask.From; !some && !o.endless() {
		return nil
	}
	return p.all(ctx, r)
}

// all prints records until the reader, limit or until ends it. Where nothing of since
// or later is there yet, what comes and is older does not count.
func (p *printer) all(ctx context.Context, r recordReader) error {
	var record aof.Record
	for !p.enough() {
		err := p.next(ctx, r, &record)
		if err != nil && p.gaps.pass(r, err) {
			p.mark(r)
			continue
		}
		if err != nil {
			if p.types.list != nil && (errors.Is(err, io.EOF) || errors.Is(err, context.Canceled)) {
				p.mark(r) // a server may have passed records
			}
			return err
		}
		printed, ends := p.window.judge(p.window.timeOf(&record))
		if p.ended = ends; ends {
			return nil
		}
		if p.hits != nil {
			err = p.sift(ctx, r, &record, printed)
		} else if p.mark(r); printed && p.types.selects(record.Type) {
			err = p.count(&record)
		}
		if err != nil {
			return err
		}
		if p.met++; p.met%1024 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// enough reports whether all that --limit allows is printed.
func (p *printer) enough() bool {
	if p.hits != nil {
		return p.hits.done()
	}
	return p.limit > 0 && p.records == p.limit
}

// count prints a record, and counts it.
func (p *printer) count(r *aof.Record) error {
	if err := p.print(*r); err != nil {
		return outputError(err)
	}
	p.records, p.last = p.records+1, r.Seq
	return nil
}

// selected returns how many records had the times and types that are asked for.
func (p *printer) selected() uint64 {
	if p.hits != nil {
		return p.hits.seen
	}
	return p.records
}

// noteNone says why no record was printed.
func (p *printer) noteNone(note noter, ended error) {
	p.types.noteNone(note, p.selected(), ended)
	if p.hits != nil {
		p.hits.noteEnd(note, p.records, ended)
	}
}

// mark notes how far a reader came. The cursor stays before records that were read behind the last hit of --limit.
func (p *printer) mark(r recordReader) {
	stays := p.hits != nil && p.hits.beyond > 0
	if m, several := r.(*merged); several {
		at := m.Position()
		if p.name, p.id = m.name, at.ID; !stays {
			p.position = at
		}
	} else if !stays {
		p.at = r.Cursor()
	}
}

// progress is how far the printing came, for --after.
func (p *printer) progress() string {
	if p.position != (aof.Position{}) {
		return p.position.String()
	}
	return p.at.String()
}

// complete reports whether nothing further is to be printed.
func (p *printer) complete() bool { return p.ended || p.enough() || p.hits != nil && p.hits.full() }

// next reads a record. What is printed reaches the output before it waits for more. The record is not returned, because
// each copy of it takes a few percent of a search.
func (p *printer) next(ctx context.Context, r recordReader, record *aof.Record) (err error) {
	if several, is := r.(*merged); is && !several.lasts {
		next, err := several.storeReader.Next(ctx) // to try would take longer
		*record, several.name = next.Record, next.Stream
		return err
	}
	if *record, err = r.TryNext(); err == nil || !errors.Is(err, aof.ErrWouldBlock) {
		return err
	}
	if err := p.w.Flush(); err != nil {
		return outputError(err)
	}
	if p.follows && p.hits != nil && p.hits.full() {
		*record, err = nextOfRest(ctx, r)
		return err
	}
	*record, err = r.Next(ctx)
	return err
}

func (p *printer) print(r aof.Record) error {
	if p.prefixed {
		var length [records.PrefixBytes]byte
		binary.BigEndian.PutUint32(length[:], uint32(len(r.Data)))
		if _, err := p.w.Write(length[:]); err != nil {
			return err
		}
		_, err := p.w.Write(r.Data)
		return err
	}
	if !p.json {
		if p.named {
			p.line = append(append(p.line[:0], quoteName(p.name)...), '\t')
			if _, err := p.w.Write(p.line); err != nil {
				return err
			}
		}
		if _, err := p.w.Write(r.Data); err != nil {
			return err
		}
		return p.w.WriteByte('\n')
	}
	cursor := ""
	if p.cursors {
		cursor = p.progress()
	}
	var large []byte // as JSON it can be six times as long, so that is never in memory
	if len(r.Data) > 32<<10 {
		large, r.Data = r.Data, nil
	}
	if p.named {
		p.line = wire.AppendNamed(p.line[:0], p.name, p.id, &r, cursor)
	} else {
		p.line = wire.AppendRecord(p.line[:0], p.stream, &r, cursor)
	}
	if large != nil {
		return wire.WriteWith(p.w, p.line, large)
	}
	_, err := p.w.Write(p.line)
	return err
}

// explain joins what ended the reading with how far it came.
func (p *printer) explain(err error) error {
	var out *outputFailure
	if errors.As(err, &out) {
		return err
	}
	s := &stoppedError{far: plural(p.records, "record") + " printed" + p.gaps.text(), err: err}
	if errors.Is(err, aof.ErrDiverged) { // behind the last record printed, the store may have others than those that follow it
		return s
	}
	switch unreadable := errors.Is(err, aof.ErrCorrupt) || errors.Is(err, aof.ErrNotLocal); {
	case p.named && unreadable:
		s.do = "skip unreadable records with --keep-going"
		return s
	case p.position != (aof.Position{}):
		s.do = "continue with --after " + p.progress()
		return s
	}
	if p.records > 0 {
		s.far += fmt.Sprintf(", the last was seq %d", p.last)
		s.do = fmt.Sprintf("continue with --from %d", p.last+1)
		if p.cursors {
			s.do = "continue with --after " + p.progress()
		}
	} else {
		s.do = "run the same command again"
	}
	var far *aof.NotLocalError
	if errors.As(err, &far) {
		s.do = fmt.Sprintf("continue after them with --from %d, or skip all such records with --keep-going", far.Last+1)
	}
	var damage *aof.CorruptError
	if errors.As(err, &damage) && damage.Last > 0 {
		s.do = fmt.Sprintf("continue after the damage with --from %d, or skip all damage with --keep-going", damage.Last+1)
	}
	return s
}
