package journal

import (
	"errors"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// takeOutlined takes a complete file from its outline, or with open the file of a clean end. If no outline fits, it
// returns false and has taken only decisions: then the data has to be read.
func (r *Recovery) takeOutlined(f *File, end int64, open bool) (bool, error) {
	if r.j.view {
		return false, nil // a view has to find damage, so it reads the data
	}
	o, err := segment.ReadOutline(f, f.ID, f.Nonce, end, f.Size(), open)
	if errors.Is(err, segment.ErrNotSegment) || errors.Is(err, segment.ErrDamaged) || errors.Is(err, segment.ErrVersion) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if open {
		if intact, err := f.endsIntact(o.Runs, end); !intact || err != nil {
			return false, err
		}
	}
	f.SetEnd(end)
	f.SetState(read.StateRolled)
	if len(o.Runs) > 0 && o.Runs[0].Ordinal == 0 {
		if err := r.indexedDecisions(f, o.Runs[0]); err != nil {
			return false, err
		}
	}
	lanes := make([]*Lane, len(o.Runs))
	for i, run := range o.Runs {
		l := r.lane(run.Ordinal)
		if lanes[i] = l; l == nil && !r.sink.Gone(run.Ordinal) || l != nil && l.isStream() && run.First < l.next {
			return false, nil // reading the data shows exactly what is wrong
		}
	}
	f.unread, f.lanes = true, int(o.Streams)
	r.outlined, r.decided = true, max(r.decided, o.Decided)
	for i, run := range o.Runs {
		l, oldest := lanes[i], run.Extents[0].Newest
		if l == nil {
			continue // the stream has been deleted
		}
		if l.isStream() {
			if run.First > l.next {
				r.gap(f, run.Extents[0].Off, l, run.First-1)
			}
			l.next = run.Last + 1
		}
		if open {
			oldest = o.Oldest[i]
		}
		r.addRun(f, l, run, oldest)
	}
	if open {
		f.SetState(read.StateOpen)
		f.frames, r.j.mu.place = int(o.Frames), max(r.j.mu.place, o.Place)
		r.step("%s was closed cleanly, and its outline locates its records: its data is read when it is sealed", f.Name())
		return true, nil
	}
	r.step("%s is complete, and its outline locates its records: its data is read when it is sealed", f.Name())
	return true, nil
}

// endsIntact reports whether the frames after a file's newest watermark verify. Only the clean end proves that they
// were acknowledged. Activation withdraws it, and after a crash their damage would pass for a torn write.
func (f *File) endsIntact(runs []segment.Run, end int64) (bool, error) {
	var from, watermark, damageEnd int64 = segment.HeaderBytes, segment.HeaderBytes, 0
	for _, run := range runs {
		from = max(from, run.Extents[len(run.Extents)-1].Off)
	}
	for ; watermark < end; from, end = watermark, from { // the last extent, then the rest of its round
		s := segment.NewScan(f, f.Nonce, from, end, segment.WalkerOptions{})
		for s.Next() {
			hole := s.Hole()
			if hole == nil {
				var err error
				if hole, err = s.CheckFrame(); err != nil {
					return false, err
				}
				watermark = max(watermark, s.Frame().Watermark)
			}
			if hole != nil {
				damageEnd = max(damageEnd, hole.End)
			}
		}
		if s.Err() != nil {
			return false, s.Err()
		}
	}
	return damageEnd <= watermark, nil
}

// addRun adds a run of an outline to its lane.
func (r *Recovery) addRun(f *File, l *Lane, x segment.Run, oldest int64) {
	added := &read.Run{
		File: f.File, First: x.First, Last: x.Last, Bytes: x.Bytes(), Newest: x.Newest(), Oldest: oldest, Extents: x.Extents,
	}
	l.AddRun(added)
	r.j.mu.lastTime = max(r.j.mu.lastTime, added.Newest)
}

// gap notes that the lane's records from its next one up to last are missing before offset off. Outlines leave out
// trimmed records and deleted streams. So once an outline has been used, Attach decides whether the gap is damage.
func (r *Recovery) gap(f *File, off int64, l *Lane, last uint64) {
	d := read.Damage{File: f.Name(), Offset: off, Ordinal: l.Ordinal, First: l.next, Last: last, Problem: "records are missing before this place"}
	if r.outlined {
		r.gaps = append(r.gaps, d)
		return
	}
	r.add(d)
}

// missed reports as damage the gaps in a stream's untrimmed records.
func (r *Recovery) missed(s *StreamState) {
	for _, d := range r.gaps {
		if d.First = max(d.First, s.First); d.Ordinal == s.Ordinal && d.First <= d.Last {
			r.add(d)
		}
	}
}
