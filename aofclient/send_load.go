package aofclient

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

// This file makes requests of the records that a sender reads.

// taken is a record that has been read.
type taken struct {
	st     *outgoing
	mark   sent.Mark
	entry  aof.Entry
	time   time.Time
	commit uint64 // its CommitRef.Place
}

// unitReader reads units: a record, or the records of a commit. A unit is never split between two requests.
type unitReader struct {
	r       *aof.StoreReader
	streams map[sent.ID]*outgoing

	next   [1]taken
	held   bool    // next has been read, and is in no unit yet
	ends   bool    // next is the last record of its commit
	commit []taken // copies of the records that have been read of a commit
}

// read returns the next unit, which is valid until the next call. The errors are those of StoreReader.TryNext.
func (u *unitReader) read() ([]taken, error) {
	for next := &u.next[0]; ; {
		if !u.held {
			if err := u.readRecord(); err != nil && len(u.commit) > 0 && atTail(err) {
				return u.endCommit(), nil // its other records are in streams that are not read
			} else if err != nil {
				return nil, err
			}
		}
		if u.held = len(u.commit) > 0 && u.commit[0].commit != next.commit; u.held {
			return u.endCommit(), nil
		}
		if next.commit == 0 {
			return u.next[:], nil
		}
		kept := *next
		kept.entry.Data = append([]byte(nil), kept.entry.Data...)
		if u.commit = append(u.commit, kept); u.ends {
			return u.endCommit(), nil
		}
	}
}

func (u *unitReader) endCommit() (unit []taken) {
	unit, u.commit = u.commit, u.commit[:0]
	return unit
}

func (u *unitReader) readRecord() error {
	rec, err := u.r.TryNext()
	if err != nil {
		return err
	}
	at, next := u.r.Position().Record, &u.next[0]
	if next.st == nil || next.st.id != sent.ID(at.Stream) {
		next.st = u.streams[sent.ID(at.Stream)]
	}
	next.mark, next.entry, next.time, next.commit = sent.MarkOf(at), rec.Entry(), rec.Time, rec.Commit.Place
	if rec.EventTime.IsZero() {
		next.entry.EventTime = rec.Time
	}
	u.ends = rec.Commit.Index == rec.Commit.Records-1
	return nil
}

// atTail reports whether the error of a reader says that there is no further record.
func atTail(err error) bool {
	var block *aof.WouldBlockError
	return errors.Is(err, io.EOF) || errors.As(err, &block) && block.Kind == aof.BlockTail
}

// Upper bounds of what a load takes at the server, beside the Entry.Size of its records. A wrong guess costs a refusal.
const (
	loadBytes   = 1 << 10
	pieceBytes  = 1 << 10
	spanBytes   = 80
	partBytes   = 96
	recordBytes = 48
)

// A load ends once it has so many streams or parts.
const (
	mostPieces = 1000
	mostParts  = 8000
)

// shipment is a load that is being filled, or is on its way.
type shipment struct {
	sent.Load
	streams []*outgoing // in the order of Load.Streams
	items   []byte
	size    int // at the server, at most
	units   int
	alone   int // records since the last commit
	records uint64
	bytes   uint64
	last    *outgoing // the stream of the last record
	newest  time.Time // the time of that record
}

// sizeOf returns an upper bound of what a unit adds to the size of a load, but for names and lives.
func (l *shipment) sizeOf(unit []taken) (size int) {
	last := l.last
	for i := range unit {
		t := &unit[i]
		size += recordBytes + t.entry.Size() + 8*len(t.entry.Headers)
		if t.st != last {
			size += partBytes
			if last = t.st; t.st.load != l {
				size += pieceBytes
			}
		}
	}
	return size
}

// takes reports whether a unit of that size goes into the load. The load ends between two batches if it can.
func (l *shipment) takes(unit []taken, size int, limits *sizing) bool {
	switch first := &unit[0]; {
	case l.units == 0:
		return true
	case l.size+size > min(2*limits.aim, limits.most):
		return false
	case first.st == l.last && first.commit == 0 && first.time.Equal(l.newest):
		return true
	}
	return l.size < limits.aim && len(l.streams) < mostPieces && len(l.Parts) < 2*mostParts
}

// pieceOf returns the piece of a stream, and begins one if the load has none.
func (l *shipment) pieceOf(st *outgoing, prefix string) *sent.Piece {
	if st.load != l {
		st.load, st.piece = l, len(l.streams)
		l.streams = append(l.streams, st)
		fork := st.fork && st.loaded == st.at
		l.Streams = append(l.Streams, sent.Piece{Stream: st.id, Name: prefix + st.name, After: st.loaded, Fork: fork})
	}
	return &l.Streams[st.piece]
}

// add appends a unit of that size.
func (l *shipment) add(unit []taken, size int, prefix string) {
	for i := range unit {
		t := &unit[i]
		p := l.pieceOf(t.st, prefix)
		if n := len(p.Spans) - 1; n >= 0 && p.Spans[n].Last.Life == t.mark.Life && p.Spans[n].Last.Seq+1 == t.mark.Seq {
			p.Spans[n].Last = t.mark
		} else {
			p.Spans, size = append(p.Spans, sent.Span{First: t.mark.Seq, Last: t.mark}), size+spanBytes
		}
		if p.Lacks, t.st.loaded = 0, t.mark; t.st != l.last {
			l.Parts, l.last = append(l.Parts, t.st.piece, 0), t.st
		}
		l.Parts[len(l.Parts)-1]++
		l.items = wire.AppendItemEntry(l.items, &t.entry)
		l.records, l.bytes, l.newest = l.records+1, l.bytes+uint64(len(t.entry.Data)), t.time
	}
	if len(unit) == 1 {
		l.alone++
	} else {
		l.Groups, l.alone = append(append(l.Groups, slices.Repeat([]int{1}, l.alone)...), len(unit)), 0
	}
	l.size, l.units = l.size+size, l.units+1
}

// sizing says how large loads are. They begin small, so that a bad connection brings some through.
type sizing struct {
	aim  int // a load ends after the batch with which it reaches this size
	most int // only a load of one unit is larger
	// inVain says that the last load was of the smallest kind, and had no answer. Answers to questions then do not count
	// against Options.MostWait.
	inVain bool
}

const (
	leastAim = 16 << 10
	firstAim = 256 << 10
	mostAim  = 2 << 20
)

// reset forgets the sizes that were refused.
func (z *sizing) reset(maxBatch int64) {
	z.aim, z.most = max(z.aim, firstAim), int(min(maxBatch, 4*mostAim))-loadBytes
}

// refused notes that a request of that size was too large for the server, or for a proxy.
func (z *sizing) refused(size int) { z.most = min(z.most, size) / 2 }

// took notes how long a load was on its way, and whether it was answered.
func (z *sizing) took(d time.Duration, answered bool) {
	z.inVain = !answered && z.aim == leastAim
	switch {
	case !answered || d > 10*time.Second:
		z.aim = max(z.aim/2, leastAim)
	case d < 2*time.Second:
		z.aim = min(2*z.aim, mostAim)
	}
}
