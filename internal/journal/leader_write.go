package journal

import (
	"fmt"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// laneExtent is where frames of one lane lie side by side in a file.
type laneExtent struct {
	lane   *Lane
	file   *File
	extent segment.Extent
	next   uint64 // one past the last record in it
}

// writing is the frames of one slot on their way into a file. They are completed and written a few at a time. So the
// system call copies bytes that are still in the processor's cache, and the disk works while the next frames are
// completed.
type writing struct {
	ld        *leader
	file      *File
	handle    fsys.File
	round     *round
	buffer    int // index of the round's buffer that holds the last span
	watermark int64
	off       int64  // where the next frame goes
	done      int64  // where the next write goes
	asked     int64  // the offset up to which writeback has been requested
	ready     []byte // completed and not yet written
	moved     bool   // ready is a copy, and not a part of a buffer
	took      time.Duration
}

// writePart completes the frames of one slot for their offsets in f, writes them and syncs. A file that holds nothing
// yet gets its roll frame first.
func (ld *leader) writePart(r *round, f *File, part []span) error {
	ld.onDisk.Add(1)
	defer ld.onDisk.Add(1)
	h, err := f.Open()
	if err != nil {
		return err
	}
	w := writing{ld: ld, file: f, handle: h, round: r, watermark: f.End(), off: ld.end, moved: r.mixed}
	if f != ld.file {
		w.watermark, w.off, w.moved = 0, segment.HeaderBytes, true
	}
	ld.finisher.Reset(f.Nonce, ld.epoch)
	begin := w.off
	w.done, w.asked = begin, begin
	if w.moved {
		w.ready = ld.moved[:0]
	}
	if f != ld.file {
		w.roll(segment.Peek(r.buffer(part[0].buffer)[part[0].from:]).Place)
	}
	for _, s := range part {
		if err := w.span(s); err != nil {
			return err
		}
	}
	if err := w.write(len(w.ready)); err != nil {
		return err
	}
	ld.metrics.Write.Record(uint64(w.took))
	synced := time.Now()
	if err := f.sync(h, begin, w.off); err != nil {
		return err
	}
	ld.metrics.Sync.Since(synced)
	ld.metrics.RoundBytes.Record(uint64(w.off - begin))
	ld.written(f, w.off)
	return nil
}

// fillAhead writes zeros after a small round that has reached unwritten blocks, so that the next rounds find their
// blocks written. It returns the offset up to which the file has now been written.
func (f *File) fillAhead(h fsys.File, begin, end int64) (int64, error) {
	if end <= f.written || end-begin > aheadBytes/4 {
		return end, nil
	}
	f.ahead = min(max(2*f.ahead, leastAhead), aheadBytes)
	to := min((end/f.ahead+1)*f.ahead, f.Size())
	if to <= end {
		return end, nil
	}
	if _, err := h.WriteAt(zeros[:to-end], end); err != nil {
		return end, fmt.Errorf("write ahead: %w", asNoRoom(err))
	}
	return to, nil
}

// sync makes the bytes from begin to end durable. If their blocks were never written before, the file system also has
// to confirm that its own journal is alive: see the top of supply_blank.go.
func (f *File) sync(h fsys.File, begin, end int64) error {
	end, err := f.fillAhead(h, begin, end)
	if err != nil {
		return err
	}
	if err := h.Sync(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	if end <= f.written {
		return nil
	}
	if err := h.Confirm(); err != nil {
		return fmt.Errorf("confirm a sync: %w", err)
	}
	f.written = (end + blockBytes - 1) / blockBytes * blockBytes
	return nil
}

// roll adds the frame that names the previous file. place is the place of the first frame accepted for this file.
func (w *writing) roll(place uint64) {
	w.ready = segment.AppendRoll(w.ready, w.file.previous, w.file.previousEnd, w.ld.cfg.Now().UnixMilli())
	segment.SetPlace(w.ready, place)
	w.file.place = place
	w.ld.finisher.Finish(w.ready, w.off, w.watermark)
	w.off += int64(len(w.ready))
}

// span adds the frames of a span, and writes whenever leader.chunk bytes are ready. If beginBytes have been written
// and another frame follows, it requests their writeback.
func (w *writing) span(s span) error {
	if s.buffer != w.buffer && !w.moved { // ready cannot continue in another buffer
		if err := w.write(len(w.ready)); err != nil {
			return err
		}
	}
	w.buffer = s.buffer
	l, buf := w.round.ends[s.nth].lane, w.round.buffer(s.buffer)[:s.to]
	for at := s.from; at < s.to; {
		if w.done-w.asked >= beginBytes {
			if err := w.handle.WriteBack(w.asked, w.done-w.asked); err != nil {
				return fmt.Errorf("write back: %w", err)
			}
			w.asked = w.done
		}
		at = w.complete(l, buf, at)
		if len(w.ready) < w.ld.chunk {
			continue
		}
		if err := w.write(w.whole()); err != nil {
			return err
		}
	}
	return nil
}

// complete completes frames from at on until leader.chunk bytes are ready, and returns the offset of the next frame in
// buf. If the frames are completed in the round's own buffer, attach has to wait meanwhile.
func (w *writing) complete(l *Lane, buf []byte, at int) int {
	if !w.moved {
		w.ld.finishing.Lock()
		defer w.ld.finishing.Unlock()
	}
	for at < len(buf) && len(w.ready) < w.ld.chunk {
		fr := segment.Peek(buf[at:])
		frame := buf[at : at+int(fr.Length)]
		at += len(frame)
		frame = w.add(frame)
		fr.Offset = w.off
		w.ld.finisher.Finish(frame, w.off, w.watermark)
		w.note(l, fr)
		w.off += fr.Length
	}
	return at
}

// add appends a frame to ready, and returns the frame's bytes in ready.
func (w *writing) add(frame []byte) []byte {
	n := len(w.ready)
	switch {
	case w.moved:
		w.ready = append(w.ready, frame...)
	case n == 0:
		w.ready = frame
	default:
		w.ready = w.ready[:n+len(frame)] // the frame directly follows ready in the buffer
	}
	return w.ready[n:]
}

// note notes where a frame will lie.
func (w *writing) note(l *Lane, fr segment.Frame) {
	if fr.Kind == segment.KindMark {
		return
	}
	e, next := fr.Extent(), fr.First+uint64(fr.Count)
	landed := w.ld.landed
	if n := len(landed); n > 0 {
		p := &landed[n-1]
		if p.lane == l && p.file == w.file && p.extent.Len+e.Len <= read.ExtentBytes {
			p.extent.Len += e.Len
			p.extent.Newest = max(p.extent.Newest, e.Newest)
			p.next = next
			return
		}
	}
	w.ld.landed = append(landed, laneExtent{l, w.file, e, next})
}

// whole is how many ready bytes are written now: up to a file offset that is a multiple of leader.chunk. Pages of the
// page cache are as large as the writes allow, and begin at multiples of their own size.
func (w *writing) whole() int {
	if over := (w.done + int64(len(w.ready))) % int64(w.ld.chunk); over < int64(len(w.ready)) {
		return len(w.ready) - int(over)
	}
	return len(w.ready)
}

// write writes the first n bytes of ready.
func (w *writing) write(n int) error {
	if n == 0 {
		return nil
	}
	begin := time.Now()
	if _, err := w.handle.WriteAt(w.ready[:n], w.done); err != nil {
		return fmt.Errorf("write: %w", asNoRoom(err))
	}
	w.took += time.Since(begin)
	w.done += int64(n)
	if w.moved {
		w.ready = w.ready[:copy(w.ready, w.ready[n:])]
		if cap(w.ready) <= mostBuffer { // a buffer that grew for one large frame is not kept
			w.ld.moved = w.ready
		}
	} else {
		w.ready = w.ready[n:]
	}
	return nil
}
