package follow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/records"
)

// streamEnd is the end of the stream, as one call to the store has found it.
type streamEnd struct {
	next     aof.Seq
	at       aof.Position // for checkpoint.At
	previous Presence     // of the record of the previous checkpoint
}

// send appends lines as one batch, and reports whether the next step can follow without a pause.
func (f *Follower) send(ctx context.Context, lines []byte) (more bool) {
	if records.IsUTF16(lines) {
		f.report.once("%s appears to be UTF-16, so its records are split in the middle of characters. Make the "+
			"program write UTF-8, or convert each complete file with `iconv -f UTF-16 -t UTF-8` and append that", f.path)
	}
	sent := &pending{After: f.log.After(len(lines)), AnySeq: f.refused >= mostRefused}
	var batch aof.Batch
	times := logfile.Times{Live: true}
	for line := range bytes.Lines(bytes.Clone(lines)) { // keepFiles uses the reader during the append.
		line = bytes.TrimSuffix(line, []byte("\n"))
		sent.Lines.add(line)
		batch.Records = append(batch.Records, aof.Entry{Data: line, EventTime: times.Of(line, time.Now())})
	}
	if times.Unusable != nil {
		f.report.once("some lines of %s get no event time, because a timestamp %s", f.path, times.Unusable)
	}
	if !sent.AnySeq {
		batch.ExpectNext = f.current.Next
	}
	f.current.Pending = sent
	if err := f.save(); err != nil { // Without the checkpoint, a crash would send these lines twice.
		f.current.Pending = nil
		f.complain(ctx, err)
		return false
	}
	var end streamEnd
	notes, err := f.useAndKeepFiles(ctx, func(s Stream) (err error) {
		end, err = f.append(ctx, s, &batch)
		return err
	})
	var other *aof.MismatchError
	switch seqTaken := errors.As(err, &other); {
	case err == nil && end.previous == Lacking: // Nothing was appended. The next step settles, and rewinds.
		f.settled, f.current.Pending = false, nil
	case err == nil:
		f.report.troubleOver(notes)
		f.advance(end)
	case seqTaken && f.doubt == 0: // No earlier batch is on its way, so another writer took the seq.
		f.current.Next, f.current.Pending = other.Next, nil
		f.refused++
	case errors.Is(err, ErrLargeBatch):
		f.mostLines, f.doubt, f.current.Pending = sent.Lines.Records/2, 0, nil
	case errors.Is(err, ErrLongLine):
		f.noteLeftOut(int64(len(lines) - 1))
		f.advance(streamEnd{next: f.current.Next, at: f.current.At})
		f.mostLines = 0
	default: // The batch, or an earlier one with the same lines, may be in the stream.
		f.settled, f.doubt = false, sent.Lines.Records
		if !seqTaken {
			f.complain(ctx, err)
			return false
		}
	}
	return true
}

// append appends a batch, unless the stream lacks the record of the checkpoint.
func (f *Follower) append(ctx context.Context, s Stream, b *aof.Batch) (end streamEnd, err error) {
	if end.previous, err = PresenceOf(ctx, s, f.current.At.Record); err != nil || end.previous == Lacking {
		return end, err
	}
	first, err := s.Append(ctx, b)
	if err != nil {
		return end, err
	}
	end.next = first + aof.Seq(len(b.Records))
	end.at, err = PositionOf(ctx, s, end.next-1, f.current.At.Record)
	return end, err
}

// advance moves the checkpoint past the pending batch, which has arrived or is left out.
func (f *Follower) advance(end streamEnd) {
	f.log.TakeTo(f.current.Pending.After)
	f.current.Next, f.current.At, f.current.Pending = end.next, end.at, nil
	f.doubt, f.refused = 0, 0
}

// settle finds out which lines the stream has, and moves the reader of the log after them. It runs at the start and
// after each failed append. If the store does not answer, f.settled stays false.
func (f *Follower) settle(ctx context.Context) error {
	var end streamEnd
	notes, err := f.useAndKeepFiles(ctx, func(s Stream) (err error) {
		end, err = f.findEnd(ctx, s)
		return err
	})
	if err != nil {
		if _, kind := f.store.Explain(err); kind == UsageFailure && !f.answered {
			return err
		}
		f.complain(ctx, err)
		return nil
	}
	f.answered = true
	switch {
	case f.current.StateLost:
		if !f.recoverCheckpoint(ctx, end.next) {
			return nil
		}
	case end.previous == Lacking:
		if !f.rewind(ctx, end) {
			return nil
		}
	case f.current.Pending != nil && end.next > f.current.Next:
		found, ok := f.findPending(ctx, end.next)
		if !ok {
			return nil
		}
		if found {
			f.advance(end)
		}
		f.doubt = 0 // The expected seq is taken, so the store refuses a late batch, unless that has AnySeq.
	}
	if f.current.Pending == nil { // A batch that was refused may be refused again, so its trouble is not over.
		f.report.troubleOver(notes)
	}
	f.current.Next, f.current.At, f.current.Pending, f.settled, f.dirty = end.next, end.at, nil, true, true
	return nil
}

// findEnd returns the end of the stream. It makes the stream if necessary.
func (f *Follower) findEnd(ctx context.Context, s Stream) (end streamEnd, err error) {
	known := f.current.At.Record
	if end.previous, err = PresenceOf(ctx, s, known); err == nil {
		err = s.Create(ctx)
	}
	if err != nil {
		return end, err
	}
	if end.previous == Lacking {
		known = aof.Cursor{}
	}
	b, _ := s.Bounds()
	end.next = b.Next
	end.at, err = PositionOf(ctx, s, b.Durable, known)
	return end, err
}

// findPending looks for the pending batch among the records before next. ok is false if the store has failed. Among
// damaged records, it moves the reader of the log past the lines that have arrived, and found is false.
func (f *Follower) findPending(ctx context.Context, next aof.Seq) (found, ok bool) {
	sent := f.current.Pending
	to := next - 1
	if !sent.AnySeq {
		to = min(to, f.current.Next+aof.Seq(sent.Lines.Records)-1)
	}
	finder := sent.Lines.finder()
	gap, ok := f.readStream(ctx, f.current.Next, to, func(_ aof.Seq, record []byte) { finder.add(record) })
	switch {
	case errors.Is(gap, aof.ErrTrimmed): // Trimmed records are not sent again.
		return true, ok
	case gap != nil && ok: // A damaged record spoils the sum, so the lines are compared one by one.
		m := &matcher{path: f.path, log: f.log, next: f.current.Next}
		ok = f.skipSent(ctx, m, next)
		f.log = m.log
		return false, ok
	}
	return finder.found > 0, ok
}

// readStream calls add with each readable record of a range. gap is the first error about trimmed or damaged records.
// ok is false if the store has failed.
func (f *Follower) readStream(
	ctx context.Context, from, to aof.Seq, add func(seq aof.Seq, record []byte),
) (gap error, ok bool) {
	_, err := f.use(ctx, func(s Stream) error {
		r, err := s.Reader(ctx, from, to)
		var trimmed *aof.TrimmedError
		if errors.As(err, &trimmed) {
			if gap = err; trimmed.First > to {
				return nil
			}
			r, err = s.Reader(ctx, trimmed.First, to)
		}
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }() // A reader has nothing to lose.
		for {
			var damage *aof.CorruptError
			switch record, err := r.Next(ctx); {
			case err == nil:
				add(record.Seq, record.Data)
			case errors.Is(err, io.EOF):
				return nil
			case errors.As(err, &damage) && damage.Last > 0: // The reader goes on after the damage.
				gap = cmp.Or(gap, err)
				f.report.once("skipped unreadable records of stream %s: %s: %s",
					human.Name(f.stream), human.Seqs(uint64(damage.First), uint64(damage.Last)), f.explain(err))
			default:
				return err
			}
		}
	})
	f.complain(ctx, err)
	return gap, err == nil
}
