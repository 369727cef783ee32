package aofcmd

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/logfile"
)

// life is what a place says of how often the store was restored: the next record gets a higher one then, see ADR 0039.
func life(at aof.Position) uint64 { return (at.Place + 1) >> 44 }

// older reports whether a store was put back from an older copy since it was at a position, or is another one.
func older(now, was aof.Position) bool {
	return now.Store != was.Store || now.Place < was.Place || life(now) > life(was)
}

// again goes back to where the stream has the lines, which lacks some that were sent. Those of a stream that was deleted are not sent again.
func (s *shipper) again(ctx context.Context, now standing) (known bool) {
	was := s.noted.At
	if (now.at.Record.Stream != was.Record.Stream || now.at.Record.Stream == 0) && !older(now.at, was) {
		s.note("stream %s was deleted since lines were sent to it. These are not sent again", quoteName(s.stream))
		s.state.begin(nil)
		return true
	}
	notes, err := s.state.notes()
	if err != nil {
		s.trouble.complainOf(ctx, err)
		return false
	}
	has, known := s.newest(ctx, notes)
	if !known {
		return false
	}
	last := notes[max(0, has-1)] // if it has none of them, all is sent that was noted
	lines, _, err := logfile.Open(s.path, last.Past)
	if err != nil {
		s.trouble.complainOf(ctx, err)
		return false
	}
	p := &passer{path: s.path, lines: lines, next: 1}
	if has > 0 {
		p.next = min(last.At.Record.Seq+1, now.next)
	}
	if !s.passed(ctx, p, now.next) {
		p.lines.Close()
		return false
	}
	s.lines.Close()
	s.lines = p.lines
	s.state.begin(notes[:has])
	s.note("stream %s lacks records that were sent to it, as if an older copy of the store was put back. What is missing is sent again", quoteName(s.stream))
	return true
}

// newest returns how many notes are of records that the stream has for certain, the oldest first.
func (s *shipper) newest(ctx context.Context, notes []noted) (has int, known bool) {
	_, err := s.with(ctx, func(to target) error {
		for end := len(notes); has < end; {
			middle := (has + end) / 2
			switch was, err := presenceOf(ctx, to, notes[middle].At.Record); {
			case err != nil:
				return err
			case was == present:
				has = middle + 1
			default:
				end = middle
			}
		}
		return nil
	})
	s.trouble.complainOf(ctx, err)
	return has, err == nil
}

// passed passes over lines that are among the records of the stream, up to the next one.
func (s *shipper) passed(ctx context.Context, p *passer, next aof.Seq) (known bool) {
	p.lines.Hurry(true)
	defer func() { p.lines.Hurry(false) }()
	if next > p.next {
		if _, known := s.records(ctx, p.next, next-1, p.add); !known {
			return false
		}
	}
	p.take()
	return true
}

// passer passes over the lines that are in a stream. They are there in their order, and records of others may be between them.
type passer struct {
	path  string
	lines *logfile.Reader
	part  []byte // of the lines
	taken int    // of these
	ended bool

	next   aof.Seq // the record that follows
	unread aof.Seq // records before it that cannot be read, and may be as many lines
	looks  int     // how often a record may still be looked for behind these lines
}

// mostLooks is how many records behind some that cannot be read are looked for in later lines. Those of others are in none of them.
const mostLooks = 100

func (p *passer) add(seq aof.Seq, record []byte) {
	if seq > p.next {
		p.unread, p.looks = p.unread+seq-p.next, mostLooks
	}
	p.next = seq + 1
	line, is := p.line()
	switch {
	case is && bytes.Equal(line, record):
		p.over(line)
	case is && p.unread > 0 && p.looks > 0:
		p.ahead(record)
	}
}

// ahead goes on behind a later line that is the record, if those before it may be records that cannot be read.
func (p *passer) ahead(record []byte) {
	p.looks--
	p.take()
	lines, _, err := logfile.Open(p.path, p.lines.Past())
	lines.Hurry(true)
	later := &passer{lines: lines, ended: err != nil}
	for left := p.unread; ; left-- {
		line, is := later.line()
		if is {
			later.over(line)
		}
		if is && bytes.Equal(line, record) {
			later.take()
			p.lines.Close()
			p.lines, p.unread = lines, left
			return
		}
		if !is || left == 0 {
			lines.Close()
			return
		}
	}
}

// line returns the next line, if there is one.
func (p *passer) line() (line []byte, is bool) {
	if p.taken == len(p.part) && !p.ended {
		p.more()
	}
	if p.ended {
		return nil, false
	}
	line, _, _ = bytes.Cut(p.part[p.taken:], []byte("\n"))
	return line, true
}

// over passes over that line.
func (p *passer) over(line []byte) {
	p.taken += len(line) + 1
}

// take takes the lines that were passed over. There may have been none to read.
func (p *passer) take() {
	if p.taken > 0 {
		p.lines.Take(p.taken)
	}
	p.part, p.taken = nil, 0
}

func (p *passer) more() {
	p.take()
	var err error
	for {
		p.part, err = p.lines.Lines(maxBatchBytes, shipLines)
		if !errors.Is(err, logfile.ErrLost) && !errors.As(err, new(*logfile.LongLineError)) {
			break
		}
	}
	p.ended = err != nil || len(p.part) == 0
}

// fewKnown is how many records tell how far the lines were sent, where the notes were lost.
const fewKnown = 1000

// find goes on behind the last line that is a record of the stream. Without any, all of the file is sent.
func (s *shipper) find(ctx context.Context, next aof.Seq) (known bool) {
	var last []seqRecord
	if next > 1 {
		add := func(seq aof.Seq, record []byte) { last = append(last, seqRecord{seq, bytes.Clone(record)}) }
		if _, known := s.records(ctx, next-min(next-1, fewKnown), next-1, add); !known {
			return false
		}
	}
	there := map[uint64]bool{} // whether the files have a record
	for _, r := range last {
		there[hashRecord(r.data)] = false
	}
	if len(last) > 0 {
		s.read(func(line []byte) bool {
			sum := hashRecord(line)
			if _, is := there[sum]; is {
				there[sum] = true
			}
			return false
		}).Close()
	}
	ours, behind := longest(last, there)
	if s.noted.Lost = false; ours.Records > 0 {
		f := ours.finder()
		lines := s.read(f.add)
		if f.found > 0 {
			p := &passer{path: s.path, lines: lines, next: last[behind-1].seq + 1}
			for _, r := range last[behind:] {
				p.add(r.seq, r.data)
			}
			p.take()
			p.lines.Hurry(false)
			s.lines.Close()
			s.lines = p.lines
			s.note("%s was lost, as when the power fails. The lines are sent that follow the last one in stream %s", s.state.path, quoteName(s.stream))
			return true
		}
		lines.Close()
	}
	if next > 1 {
		s.note("%s was lost, as when the power fails, and stream %s does not tell how far %s was sent. So all of it is sent, and none of the older files", s.state.path, quoteName(s.stream), s.path)
	}
	return true
}

// longest returns the longest series of records that the files have too, among those without one between them that cannot be read. behind is how many
// records there are up to its end.
func longest(last []seqRecord, there map[uint64]bool) (ours series, behind int) {
	var now series
	for i, r := range last {
		if i > 0 && r.seq != last[i-1].seq+1 {
			now = series{}
		}
		if there[hashRecord(r.data)] { // and not one of somebody else
			now.add(r.data)
		}
		if now.Records > ours.Records {
			ours, behind = now, i+1
		}
	}
	return ours, behind
}

// read reads the lines of all files that there are, up to one at which it is to end.
func (s *shipper) read(ends func(line []byte) bool) *logfile.Reader {
	lines, _, err := logfile.Open(s.path, logfile.Past{Older: time.Unix(0, 0), Places: s.noted.Past.Places})
	lines.Hurry(true)
	defer lines.Hurry(false)
	for p := (&passer{lines: lines}); err == nil; {
		if p.more(); p.ended {
			break
		}
		for line := range bytes.Lines(p.part) {
			if p.taken += len(line); ends(bytes.TrimSuffix(line, []byte("\n"))) {
				p.take()
				return lines
			}
		}
	}
	return lines
}
