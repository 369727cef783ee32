package journal

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Before it accepts an append, the next life has to know the next seq of each stream. For complete, unsealed files it
// learns this from their outlines, without reading the data. An outline is made from the lanes, so it also covers
// frames that are damaged later. Such damage is found when the file is sealed or read, and no seq is given twice.

// outline writes the outlines of complete files that have none. A file that an earlier life wrote to gets none: Open
// reports the damage of such a file in each life. The sealer calls outline, and so does Close after the sealer has
// ended. A failure to write an outline is ignored.
func (sl *Sealer) outline() {
	sl.mu.Lock()
	var files []*File
	for _, f := range sl.mu.files {
		if sl.mu.fatal != nil {
			break // a file may hold frames of a failed round, which no lane knows
		}
		if f.State() == read.StateRolled && !f.outlined && !f.poisoned && f.wholeAt != 0 && f.wholeAt <= sl.beat.At() && f.KnownFooter() == nil {
			files = append(files, f)
		}
	}
	lanes := slices.Collect(maps.Values(sl.mu.lanes))
	decided, streams := sl.mu.lanes[0].Durable(), uint32(sl.mu.lanesAtMost)
	sl.mu.Unlock()
	if len(files) == 0 {
		return
	}
	runs := make(map[*read.File][]segment.Run, len(files))
	for _, f := range files {
		runs[f.File] = nil
	}
	for _, l := range lanes {
		l.outlineRuns(files[0].ID, runs)
	}
	for _, f := range files {
		f.outlined = true
		slices.SortFunc(runs[f.File], func(a, b segment.Run) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
		// after a failure, the next life reads the file
		_ = f.putOutline(segment.Outline{ID: f.ID, Nonce: f.Nonce, DataEnd: f.End(), Decided: decided, Streams: streams, Runs: runs[f.File]})
	}
}

// leastOutlined is the size from which the open file gets an outline. Reading less takes about a millisecond, and finds
// damage sooner.
const leastOutlined = 1 << 20

// outlineOpen writes the outline of the open file at a clean end. If no frame was written since Open, an earlier outline
// is still there. After damage or a failed write there is none, so that the next Open reads the file.
func (sl *Sealer) outlineOpen(f *File) {
	sl.mu.Lock()
	o := segment.Outline{
		ID: f.ID, Nonce: f.Nonce, DataEnd: f.End(), Decided: sl.mu.lanes[0].Durable(), Streams: uint32(sl.mu.slot.lanes),
		Open: true, Place: sl.mu.place, Frames: uint64(sl.mu.slot.frames),
	}
	due := f.End() >= leastOutlined && sl.mu.stats.Rounds > 0 && sl.mu.stats.Poisoned == 0 && !sl.metDamage
	lanes := slices.Collect(maps.Values(sl.mu.lanes))
	sl.mu.Unlock()
	if !due {
		return
	}
	slices.SortFunc(lanes, func(a, b *Lane) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	for _, l := range lanes {
		if l.EndsIn(f.File) {
			r, _ := l.RunIn(f.File)
			o.Runs = append(o.Runs, segment.Run{Ordinal: l.Ordinal, First: r.First, Last: r.Last, Extents: r.Extents})
			o.Oldest = append(o.Oldest, r.Oldest)
		}
	}
	_ = f.putOutline(o) // after a failure, the next Open reads the file
}

// outlineRuns adds the lane's runs for the files that are keys of runs. oldest is the id of the first of them.
func (l *Lane) outlineRuns(oldest uint64, runs map[*read.File][]segment.Run) {
	for r := range l.Back {
		if r.File.ID < oldest {
			break
		}
		if some, ok := runs[r.File]; ok {
			// the extents no longer change
			runs[r.File] = append(some, segment.Run{Ordinal: l.Ordinal, First: r.First, Last: r.Last, Extents: r.Extents})
		}
	}
}

func (f *File) putOutline(o segment.Outline) error {
	b := segment.EncodeOutline(o)
	if o.DataEnd+int64(len(b)) > f.Size() {
		return nil
	}
	h, err := f.fs.OpenWrite(f.Name())
	if err != nil {
		return err
	}
	_, err = h.WriteAt(b, o.DataEnd)
	return errors.Join(err, h.Close())
}

// TellDamage finds out exactly which records of a file are damaged, and reports them as events.
func (sl *Sealer) TellDamage(f *File) error {
	damage, err := sl.Records.Alone(context.Background(), f.File)
	for _, d := range damage {
		if d.First == 0 && !f.unread && d.Offset < f.End() {
			continue // Open has read the file and reported its damage; this may be a mark that was never synced
		}
		sl.event(Event{Kind: Damaged, File: f.ID, Damage: &d})
	}
	return err
}
