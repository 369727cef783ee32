package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/aof2/aof"
)

// What a shipper reads of its stream tells how far the lines are there. Records that cannot be read stay so: it passes over them, and says which.

// isThere looks for the lines that were on their way behind the records that were there before them. next is what the next record gets.
func (s *shipper) isThere(ctx context.Context, next aof.Seq) (there, known bool) {
	sends := s.noted.Sends
	to := next - 1
	if !sends.Free {
		to = min(to, s.noted.Next+aof.Seq(sends.Lines.Records)-1)
	}
	f := sends.Lines.finder()
	lacks, known := s.records(ctx, s.noted.Next, to, func(_ aof.Seq, record []byte) { f.add(record) })
	switch {
	case errors.Is(lacks, aof.ErrTrimmed): // and with them what was there before
		return true, known
	case lacks != nil && known: // so their sum cannot be compared
		p := &passer{path: s.path, lines: s.lines, next: s.noted.Next}
		known = s.passed(ctx, p, next)
		s.lines = p.lines
		return false, known
	}
	return f.found > 0, known
}

// records calls add with the records of a range that can be read. If the beginning of the range is trimmed or a record is damaged, lacks says so.
func (s *shipper) records(ctx context.Context, from, last aof.Seq, add func(seq aof.Seq, record []byte)) (lacks error, known bool) {
	_, err := s.with(ctx, func(to target) error {
		r, err := to.reader(ctx, aof.ReaderOptions{From: from, To: last})
		var trimmed *aof.TrimmedError
		if errors.As(err, &trimmed) {
			if lacks = err; trimmed.First > last {
				return nil
			}
			r, err = to.reader(ctx, aof.ReaderOptions{From: trimmed.First, To: last})
		}
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }() // it was only read from
		for {
			var damage *aof.CorruptError
			switch record, err := r.Next(ctx); {
			case err == nil:
				add(record.Seq, record.Data)
			case errors.Is(err, io.EOF):
				return nil
			case errors.As(err, &damage) && damage.Last > 0: // the reader has gone on by itself
				lacks = cmp.Or(lacks, err)
				s.passedOver(seqRange(damage.First, damage.Last) + ": " + plain(err))
			default:
				return err
			}
		}
	})
	s.trouble.complainOf(ctx, err)
	return lacks, err == nil
}

// passedOver says once which records cannot be read.
func (s *shipper) passedOver(why string) {
	if s.unread[why] {
		return
	}
	if s.unread == nil {
		s.unread = map[string]bool{}
	}
	s.unread[why] = true
	s.note("passed over records of stream %s that cannot be read: %s", quoteName(s.stream), why)
}

// seqRecord is a record of the stream.
type seqRecord struct {
	seq  aof.Seq
	data []byte
}
