package journal

import (
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// take reads one file of the chain: the run index of a sealed one, the data of
// one that is not.
func (r *Recovery) take(i int, c *candidate) error {
	r.sealed = r.sink.Sealed(c.file.ID) // a snapshot written while the seal was being decided knows of it
	end, known := int64(0), false
	if i+1 < len(r.chain) && r.chain[i+1].predecessor == c.file.ID {
		end, known = r.chain[i+1].end, true
	}
	if c.footer != nil && (!known || c.footer.DataEnd == end) {
		if i+1 == len(r.chain) {
			r.add(read.Damage{File: c.file.Name(), Offset: c.footer.DataEnd, Problem: "the file that followed this one is missing"})
			r.readOnly("the newest journal file is missing")
		}
		return r.takeSealed(c)
	}
	if known {
		if done, err := r.takeOutlined(c.file, end, false); done || err != nil {
			return err
		}
	}
	// A file is allocated in full before it is taken: the last one is never shorter.
	limit, acknowledged := max(c.file.Size(), c.header.Capacity), int64(0)
	if known {
		limit, acknowledged = end, end
	} else if r.j.Directory.current.CleanFile == c.file.ID && r.found.Clean {
		acknowledged = r.j.Directory.current.CleanEnd
		more, err := c.file.goesOn(acknowledged)
		if err != nil {
			return err
		}
		limit = max(limit, acknowledged)
		if !more {
			limit = acknowledged // nothing was ever written after the clean end
			if done, err := r.takeOutlined(c.file, limit, true); done || err != nil {
				return err
			}
		}
	}
	if acknowledged == 0 && r.orphaned(i) {
		return r.takeOrphan(c, limit)
	}
	return r.takeOpen(c, acknowledged, limit, known)
}

// orphaned reports whether the successor of chain file i cannot be read, or may be a file that cannot be read.
func (r *Recovery) orphaned(i int) bool {
	id := r.chain[i].file.ID
	if i+1 < len(r.chain) {
		return r.chain[i+1].predecessor != id
	}
	return r.lastMissing > id
}

// takeOrphan scans a file whose end is named only by its missing successor. Frames that no watermark covers may have
// been given up, and other records may have got their seqs. Such frames are reported and not taken.
func (r *Recovery) takeOrphan(c *candidate, limit int64) error {
	f := c.file
	to, err := r.writtenBefore(f, min(limit, f.Size()))
	if err != nil {
		return err
	}
	v, err := segment.FindEnd(f, f.Nonce, 0, to, nil)
	if err != nil {
		return err
	}
	end := max(segment.HeaderBytes, min(v.End, v.Acknowledged))
	w := segment.NewWalker(f, f.Nonce, end, v.End, segment.WalkerOptions{Window: scanWindow})
	for w.Next() {
		fr := w.Frame()
		if fr.Kind == segment.KindData || fr.Kind == segment.KindControl {
			r.add(read.Damage{
				File: f.Name(), Offset: fr.Offset, Length: fr.Length, Ordinal: fr.Ordinal, First: fr.First, Last: fr.Last(),
				Problem: "whether these records count is said by the file that goes on behind this one, which cannot be read",
			})
		}
	}
	var invalid *segment.InvalidError
	if err := w.Err(); err != nil && !errors.As(err, &invalid) {
		return err
	}
	return r.takeOpen(c, end, end, true)
}

// takeOpen scans a file that is not sealed.
func (r *Recovery) takeOpen(c *candidate, acknowledged, limit int64, followed bool) error {
	f := c.file
	lanes := map[uint32]bool{}
	counts := func(w *segment.Walker) error { return r.frame(f, w, lanes) }
	if r.j.cfg.DurableOnly && !followed {
		counts = nil // which frames count is known only at the end
	}
	to := min(limit, f.Size())
	if acknowledged == 0 { // otherwise an unwritten range before acknowledged is damage
		var err error
		if to, err = r.writtenBefore(f, to); err != nil {
			return err
		}
	}
	v, err := segment.FindEnd(f, f.Nonce, acknowledged, to, counts)
	if err != nil {
		return err
	}
	if f.Size() < limit {
		v.Damage = append(v.Damage, segment.Hole{Off: f.Size(), End: limit, Reason: "the file is too short"})
	}
	r.found.Scanned += v.End
	f.SetEnd(v.End)
	f.SetState(read.StateRolled)
	if v.Cut != nil {
		r.step("%s ends at %d, where a frame was begun and its records do not all verify", f.Name(), v.End)
	}
	if followed && limit < f.Size() {
		r.abandoned(f, limit)
	}
	if !followed {
		f.SetState(read.StateOpen)
		r.found.Torn = v.Torn
		if r.j.cfg.DurableOnly { // frames after the durable end may be given up and overwritten
			if v.End, err = r.durableEnd(f, v); err != nil {
				return err
			}
			f.SetEnd(v.End)
		}
		if r.found.Clean && v.End != acknowledged {
			if r.j.cfg.Lock != nil { // without the lock, another process may just have opened the store and appended
				r.found.Notes = append(r.found.Notes, fmt.Sprintf("%s was closed at %d and ends at %d", f.Name(), acknowledged, v.End))
			}
			r.unclean()
		}
	}
	return r.replay(f, v, lanes)
}

// durableEnd is the offset up to which the last file is known to be durable, from a frame, from Config.Told, or from
// the snapshot. A snapshot is written once its decisions are durable, which may be before the next frame. With
// DecidedToo, every decision counts as durable. So does the rest of a durable decision's commit.
func (r *Recovery) durableEnd(f *File, v segment.Ending) (int64, error) {
	acknowledged := v.Acknowledged
	if told := r.j.cfg.Told; told.File == f.ID {
		acknowledged = max(acknowledged, told.End)
	}
	end := max(segment.HeaderBytes, min(v.End, acknowledged))
	w := segment.NewWalker(f, f.Nonce, end, v.End, segment.WalkerOptions{Window: scanWindow})
	for joined := false; w.Next(); {
		fr := w.Frame()
		if joined || fr.Kind == segment.KindControl && (fr.First <= r.start.Seq || r.j.cfg.DecidedToo) {
			end, joined = fr.End(), fr.Joined()
		}
	}
	var invalid *segment.InvalidError
	if err := w.Err(); err != nil && !errors.As(err, &invalid) {
		return 0, err
	}
	return end, nil
}

// writtenBefore returns the end of the part of a file that may hold frames, at most limit. The rest was never written:
// reading it would take time and find zeros. A view reads it anyway, because another process may be writing there.
func (r *Recovery) writtenBefore(f *File, limit int64) (int64, error) {
	if r.j.view {
		return limit, nil
	}
	h, err := f.Use()
	if err != nil {
		return 0, err
	}
	end, err := h.Written()
	_ = h.Done() // nothing was written
	if err != nil {
		return 0, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return min(limit, max(end, segment.HeaderBytes)), nil
}

// goesOn reports whether a whole frame begins at off.
func (f *File) goesOn(off int64) (bool, error) {
	w := segment.NewWalker(f, f.Nonce, off, f.Size(), segment.WalkerOptions{Window: 8 << 10})
	if w.Next() {
		return true, nil
	}
	var invalid *segment.InvalidError
	if err := w.Err(); err != nil && !errors.As(err, &invalid) {
		return false, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return false, nil
}

// abandoned notes whether a whole frame lies after the end that the next file names.
func (r *Recovery) abandoned(f *File, end int64) {
	if more, err := f.goesOn(end); more && err == nil {
		r.step("frames in %s after %d were abandoned after a failed write or fsync: the next file continues from there",
			f.Name(), end)
	}
}

// unclean marks the end of the last life as not clean after all.
func (r *Recovery) unclean() {
	if r.found.Clean {
		r.found.Clean, r.j.Directory.clean = false, false
		r.j.epoch++
	}
}

// takeSealed reads the decisions in a sealed file and where its streams end.
func (r *Recovery) takeSealed(c *candidate) error {
	f := c.file
	f.SetEnd(c.footer.DataEnd)
	f.SetState(read.StateRolled)
	x, err := r.j.Records.Index(f.File)
	if err != nil {
		if !errors.Is(err, segment.ErrDamaged) && !errors.Is(err, segment.ErrNotSegment) {
			return err
		}
		// The crash may have come while the file was being sealed. If the seal had been decided, Attach reports the damage.
		c.footer = nil
		f.ForgetFooter()
		r.step("%s has a footer and its run index does not verify: its data is read instead", f.Name())
		return r.takeOpen(c, f.End(), f.End(), true)
	}
	f.lanes = x.Len()
	own, ok, err := x.Find(0)
	if err == nil && ok {
		if err := r.indexedDecisions(f, own); err != nil {
			return err
		}
	}
	for i := range x.Len() {
		run, err := x.Run(i)
		if err != nil {
			return fmt.Errorf("run index: %w", err)
		}
		if run.Ordinal == 0 {
			continue
		}
		if l := r.lane(run.Ordinal); l != nil && run.Last >= l.next {
			l.next = run.Last + 1
			l.AddRun(&read.Run{File: f.File, First: run.First, Last: run.Last, Bytes: run.Bytes(), Newest: run.Newest()})
		}
	}
	return nil
}

// indexedDecisions folds the decisions in a complete file. own is where they lie.
func (r *Recovery) indexedDecisions(f *File, own segment.Run) error {
	r.last = max(r.last, own.Last)
	if own.Last <= r.start.Seq {
		return nil
	}
	r.step("metadata changes up to %d are read from %s alone, without its records", own.Last, f.Name())
	for _, e := range own.Extents {
		if err := r.extentDecisions(f, e); err != nil {
			return fmt.Errorf("read metadata changes: %w", err)
		}
	}
	if r.nextSeq <= own.Last {
		r.lost(own.Last)
	}
	return nil
}

// extentDecisions folds the decisions in an extent, and reports those that do not verify.
func (r *Recovery) extentDecisions(f *File, e segment.Extent) error {
	s := segment.NewScan(f, f.Nonce, e.Off, e.Off+e.Len, segment.WalkerOptions{})
	for s.Next() {
		if h := s.Hole(); h != nil {
			r.add(read.Damage{
				File: f.Name(), Offset: h.Off, Length: h.End - h.Off,
				Problem: "metadata changes cannot be read: " + h.Reason,
			})
			continue
		}
		bad, err := s.CheckFrame()
		if err != nil {
			return err
		}
		if bad != nil {
			r.damaged(f, *bad)
		}
		if err := r.decisions(s.Walker); err != nil {
			return err
		}
	}
	return s.Err()
}

// decisions folds the decisions in the walker's frame.
func (r *Recovery) decisions(w *segment.Walker) error {
	if w.Frame().Kind != segment.KindControl {
		return nil
	}
	r.last = max(r.last, w.Frame().Last())
	for {
		if !w.NextRecord() {
			if err := w.RecordErr(); err != nil {
				var bad *segment.RecordError
				if !errors.As(err, &bad) {
					return err
				}
				if bad.Seq >= r.nextSeq {
					r.lost(bad.Seq)
				}
				continue
			}
			return nil
		}
		rec := w.Record()
		if rec.Seq < r.nextSeq {
			continue
		}
		if rec.Seq > r.nextSeq {
			r.lost(rec.Seq - 1)
		}
		if err := r.sink.Decision(rec.Seq, rec.Payload); err != nil {
			return fmt.Errorf("metadata change %d: %w", rec.Seq, err)
		}
		r.found.Replayed++
		r.expect(rec.Seq + 1)
	}
}

// lost notes that the decisions up to last cannot be read. Their content is unknown, and no decision ever replaces
// them. The sink folds the later decisions as far as it can.
func (r *Recovery) lost(last uint64) {
	what := fmt.Sprintf("metadata changes %d..%d are missing", r.nextSeq, last)
	r.step("%s: later changes are applied as far as possible without them", what)
	r.readOnly(what + ": records that they deleted or trimmed may reappear, " +
		"and the names of the streams that they created are unknown")
	r.expect(last + 1)
}

// expect sets the seq of the next decision.
func (r *Recovery) expect(next uint64) {
	r.nextSeq = next
	r.j.mu.lanes[0].next = next
}

// lane returns the lane of a stream that the decisions so far know, or nil.
func (r *Recovery) lane(ordinal uint32) *Lane {
	if l := r.j.mu.lanes[ordinal]; l != nil {
		return l
	}
	next, known := r.sink.Next(ordinal)
	if !known {
		return nil
	}
	l := newLane(ordinal, next)
	r.j.mu.lanes[ordinal] = l
	return l
}
