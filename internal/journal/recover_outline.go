package journal

import (
	"errors"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// takeOutlined takes a complete file from its outline. If no outline fits, it returns false and has taken only
// decisions: then the data has to be read.
func (r *Recovery) takeOutlined(f *File, end int64) (bool, error) {
	if r.j.view {
		return false, nil // a view has to find damage, so it reads the data
	}
	o, err := segment.ReadOutline(f, f.ID, f.Nonce, end, f.Size())
	if errors.Is(err, segment.ErrNotSegment) || errors.Is(err, segment.ErrDamaged) || errors.Is(err, segment.ErrVersion) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	f.SetEnd(end)
	f.SetState(read.StateRolled)
	runs := o.Runs
	if len(runs) > 0 && runs[0].Ordinal == 0 {
		if err := r.indexedDecisions(f, runs[0]); err != nil {
			return false, err
		}
		r.addRun(f, r.j.mu.lanes[0], runs[0])
		runs = runs[1:]
	}
	lanes := make([]*Lane, len(runs))
	for i, run := range runs {
		if lanes[i] = r.lane(run.Ordinal); lanes[i] == nil && !r.sink.Gone(run.Ordinal) || lanes[i] != nil && run.First < lanes[i].next {
			return false, nil // reading the data shows exactly what is wrong
		}
	}
	f.unread, f.lanes = true, int(o.Streams)
	r.outlined, r.decided = true, max(r.decided, o.Decided)
	for i, run := range runs {
		l := lanes[i]
		if l == nil {
			continue // the stream has been deleted
		}
		if run.First > l.next {
			r.gap(f, run.Extents[0].Off, l, run.First-1)
		}
		l.next = run.Last + 1
		r.addRun(f, l, run)
	}
	r.step("%s is complete, and its outline locates its records: its data is read when it is sealed", f.Name())
	return true, nil
}

// addRun adds a run of an outline to its lane.
func (r *Recovery) addRun(f *File, l *Lane, x segment.Run) {
	added := &read.Run{File: f.File, First: x.First, Last: x.Last, Bytes: x.Bytes(), Newest: x.Newest(), Oldest: x.Extents[0].Newest, Extents: x.Extents}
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
