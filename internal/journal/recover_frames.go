package journal

import (
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

const scanWindow = 1 << 20 // the memory of a scan

// replay takes the frames of an unsealed file that segment.FindEnd has not reported: records go to the lanes, and
// decisions to the sink. If frames are missing, it reports which records are lost.
func (r *Recovery) replay(f *File, v segment.Ending, lanes map[uint32]bool) error {
	w := segment.NewWalker(f, f.Nonce, v.Told, min(v.End, f.Size()), segment.WalkerOptions{Window: scanWindow})
	for w.Next() || w.Resync() {
		if w.Frame().Length == 0 { // no frame, only an offset to go on from
			continue
		}
		if err := r.frame(f, w, lanes); err != nil {
			return err
		}
	}
	f.lanes = len(lanes) + 1
	var invalid *segment.InvalidError
	if err := w.Err(); err != nil && !errors.As(err, &invalid) {
		return err
	}
	for _, s := range v.Damage {
		r.damaged(f, s)
	}
	return nil
}

// frame counts the walker's frame, and passes its records to their lane and its decisions to the sink.
func (r *Recovery) frame(f *File, w *segment.Walker, lanes map[uint32]bool) error {
	fr := w.Frame()
	f.frames++
	lanes[fr.Ordinal] = true
	r.j.mu.lastTime = max(r.j.mu.lastTime, fr.TimeMs) // the clock may have stepped back meanwhile
	r.j.mu.place = max(r.j.mu.place, nextPlace(w))
	switch fr.Kind {
	case segment.KindControl:
		if f.ID == r.j.Directory.current.CleanFile { // appends continue in this file, and its outline lists all decisions
			r.j.mu.lanes[0].Add(f.File, fr.Extent(), fr.Last()+1)
		}
		return r.decisions(w)
	case segment.KindData:
		r.data(f, fr)
	}
	return nil
}

// nextPlace is what a frame says of the next record's place in the order of all streams.
func nextPlace(w *segment.Walker) uint64 {
	if !w.FrameRef().Placed() {
		return segment.GenerationPlaces // records without a stored place get one counted in milliseconds
	}
	return w.NextPlace()
}

// data adds a data frame to its lane.
func (r *Recovery) data(f *File, fr segment.Frame) {
	if r.sealed {
		return
	}
	if r.j.mu.lanes[fr.Ordinal] == nil && r.sink.Gone(fr.Ordinal) {
		return // the snapshot knows of its deletion, which may lie further on in the journal
	}
	l := r.lane(fr.Ordinal)
	if l == nil {
		r.add(read.Damage{
			File: f.Name(), Offset: fr.Offset, Length: fr.Length, Ordinal: fr.Ordinal, First: fr.First, Last: fr.Last(),
			Problem: "records of a stream whose creation is not recorded",
		})
		r.strangers = true
		return
	}
	if fr.First < l.next {
		r.add(read.Damage{
			File: f.Name(), Offset: fr.Offset, Length: fr.Length, Ordinal: fr.Ordinal, First: fr.First, Last: fr.Last(),
			Problem: fmt.Sprintf("records that were there before: %d was expected", l.next),
		})
		return
	}
	if fr.First > l.next {
		r.gap(f, fr.Offset, l, fr.First-1)
	}
	l.next = fr.Last() + 1
	l.Add(f.File, fr.Extent(), l.next)
}

// damaged reports a hole that is damage. If a frame's header does not verify, the stream of its records is unknown.
// Streams may have lost their last records, and giving those seqs again would hide that. Such a journal can be read,
// and takes no appends. If the hole has the size of a mark frame, no record is lost.
func (r *Recovery) damaged(f *File, h segment.Hole) {
	if h.Records == nil {
		r.add(read.Damage{File: f.Name(), Offset: h.Off, Length: h.End - h.Off, Problem: h.Reason})
		if h.End-h.Off == segment.MarkBytes && h.End < f.Size() { // at the end of a truncated file, more may have been lost
			return
		}
		r.readOnly(fmt.Sprintf("acknowledged frames in %s at %d..%d do not verify, and their stream is not known",
			f.Name(), h.Off, h.End))
		return
	}
	if h.Records.Padding && len(h.Records.Faults) == 0 {
		r.add(read.Damage{File: f.Name(), Offset: h.Off, Length: h.End - h.Off, Ordinal: h.Frame.Ordinal, Problem: h.Reason})
	}
	for _, fault := range h.Records.Faults {
		r.add(read.Damage{
			File: f.Name(), Offset: fault.Offset, Length: fault.Length, Ordinal: h.Frame.Ordinal,
			First: fault.Seq, Last: fault.Seq + uint64(fault.Count) - 1, Problem: "the record's checksum does not match",
		})
	}
}
