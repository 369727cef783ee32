package follow

import (
	"bytes"
	"context"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/logfile"
)

// This file finds the next line to send when the last checkpoint is of no use. Either the stream has lost records
// (rewind), or the state file was lost (recoverCheckpoint). Each function reports false if the store or a file has
// failed. The follower then tries again.

// rewind moves the reader of the log back to the first line that the stream lacks. The lines of a deleted stream are
// not sent again.
func (f *Follower) rewind(ctx context.Context, end streamEnd) (ok bool) {
	was := f.current.At
	// The stream has another ordinal, or an unknown one, in a store that has not gone back.
	if (end.at.Record.Stream != was.Record.Stream || end.at.Record.Stream == 0) && !Replaced(end.at, was) {
		f.report.note("stream %s was deleted after lines were sent to it. They are not sent again", human.Name(f.stream))
		f.state.replaceNext(nil)
		return true
	}
	all, err := f.state.checkpoints()
	if err != nil {
		f.complain(ctx, err)
		return false
	}
	present, ok := f.countPresent(ctx, all)
	if !ok {
		return false
	}
	last := all[max(0, present-1)] // If none is present, the oldest checkpoint is the earliest known offset.
	lines, _, err := logfile.Open(f.path, last.Past)
	if err != nil {
		f.complain(ctx, err)
		return false
	}
	m := &matcher{path: f.path, log: lines, next: 1}
	if present > 0 {
		m.next = min(last.At.Record.Seq+1, end.next)
	}
	if !f.skipSent(ctx, m, end.next) {
		m.log.Close()
		return false
	}
	f.log.Close()
	f.log = m.log
	f.state.replaceNext(all[:present])
	f.report.note("stream %s lacks records that were sent to it, possibly because the store was restored. "+
		"The missing lines are being sent again", human.Name(f.stream))
	return true
}

// countPresent returns how many checkpoints, from the oldest on, have a record that is certainly in the stream.
func (f *Follower) countPresent(ctx context.Context, all []checkpoint) (present int, ok bool) {
	_, err := f.use(ctx, func(s Stream) error {
		for end := len(all); present < end; {
			middle := (present + end) / 2
			switch was, err := PresenceOf(ctx, s, all[middle].At.Record); {
			case err != nil:
				return err
			case was == Present:
				present = middle + 1
			default:
				end = middle
			}
		}
		return nil
	})
	f.complain(ctx, err)
	return present, err == nil
}

// skipSent moves a matcher past the lines that are among the records before next.
func (f *Follower) skipSent(ctx context.Context, m *matcher, next aof.Seq) (ok bool) {
	m.log.Hurry(true)
	defer func() { m.log.Hurry(false) }()
	if next > m.next {
		if _, ok := f.readStream(ctx, m.next, next-1, m.add); !ok {
			return false
		}
	}
	m.take()
	return true
}

// tailRecords is how many of the stream's last records recoverCheckpoint compares with the log.
const tailRecords = 1000

// seqRecord is a copy of a record of the stream.
type seqRecord struct {
	seq  aof.Seq
	data []byte
}

// recoverCheckpoint moves the reader of the log after the last line that is a record of the stream. If there is no such
// line, the whole log is sent.
func (f *Follower) recoverCheckpoint(ctx context.Context, next aof.Seq) (ok bool) {
	var tail []seqRecord
	if next > 1 {
		add := func(seq aof.Seq, record []byte) { tail = append(tail, seqRecord{seq, bytes.Clone(record)}) }
		if _, ok := f.readStream(ctx, next-min(next-1, tailRecords), next-1, add); !ok {
			return false
		}
	}
	inLog := map[uint64]bool{} // by the hash of a record
	for _, r := range tail {
		inLog[hashRecord(r.data)] = false
	}
	if len(tail) > 0 {
		f.scanLog(func(line []byte) bool {
			sum := hashRecord(line)
			if _, is := inLog[sum]; is {
				inLog[sum] = true
			}
			return false
		}).Close()
	}
	ours, end := longestSeries(tail, inLog)
	if f.current.StateLost = false; ours.Records > 0 {
		finder := ours.finder()
		lines := f.scanLog(finder.add)
		if finder.found > 0 {
			m := &matcher{path: f.path, log: lines, next: tail[end-1].seq + 1}
			for _, r := range tail[end:] {
				m.add(r.seq, r.data)
			}
			m.take()
			m.log.Hurry(false)
			f.log.Close()
			f.log = m.log
			f.report.note("%s was lost, possibly in a power failure. Resuming after the last line in stream %s",
				f.state.path, human.Name(f.stream))
			return true
		}
		lines.Close()
	}
	if next > 1 {
		f.report.note("%s was lost, possibly in a power failure, and stream %s does not show how much of %s was sent. "+
			"Sending the whole file, but no older files", f.state.path, human.Name(f.stream), f.path)
	}
	return true
}

// longestSeries returns the longest series of records that are lines of the log, and the index after its last record.
// An unreadable record ends a series. A record of another writer is left out of it.
func longestSeries(tail []seqRecord, inLog map[uint64]bool) (longest series, end int) {
	var now series
	for i, r := range tail {
		if i > 0 && r.seq != tail[i-1].seq+1 {
			now = series{}
		}
		if inLog[hashRecord(r.data)] {
			now.add(r.data)
		}
		if now.Records > longest.Records {
			longest, end = now, i+1
		}
	}
	return longest, end
}

// scanLog calls stop with each line of the log and of its rotated files, until stop returns true. It returns a reader
// that stands after that line.
func (f *Follower) scanLog(stop func(line []byte) bool) *logfile.Reader {
	// With the zero Past, the reader would skip the older files.
	nothingRead := logfile.Past{Older: time.Unix(0, 0), Destinations: f.current.Past.Destinations}
	lines, _, err := logfile.Open(f.path, nothingRead)
	lines.Hurry(true)
	defer lines.Hurry(false)
	for m := (&matcher{log: lines}); err == nil; {
		if m.fill(); m.ended {
			break
		}
		for line := range bytes.Lines(m.buf) {
			if m.skipped += len(line); stop(bytes.TrimSuffix(line, []byte("\n"))) {
				m.take()
				return lines
			}
		}
	}
	return lines
}
