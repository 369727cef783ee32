package segment

import "io"

const (
	endWindow    = 1 << 20 // the memory of FindEnd
	maxAccounted = 1 << 14 // the most frames after the first hole that count towards Torn
)

// Ending describes the end of a file that is not sealed.
type Ending struct {
	End          int64  // where the data ends
	Acknowledged int64  // the data is known to have been acknowledged up to here
	Damage       []Hole // before End: acknowledged bytes that do not verify
	Torn         int64  // bytes of frames after End, which were written and never acknowledged
	Cut          *Hole  // the frame that ends the data, if its header verifies and not all of its records do
	Told         int64  // FindEnd has passed the frames up to here to fn
}

// FindEnd finds where the data of an unsealed file ends, and which parts of it are damaged. No other code decides this.
//
// After the data of such a file there is unused room. The room may hold zeros, a write that a crash has torn, or bytes
// from an earlier use of the file. So a hole, a range that does not verify, is either damage in the middle of the data
// or its torn end. How far the data was acknowledged decides which. An append is acknowledged only after a sync, and
// synced bytes are either intact or damaged.
//
//   - The data was acknowledged up to the highest offset among the argument acknowledged and the watermarks of the
//     frames that verify. The caller knows acknowledged from the next file or from a clean end. A frame with a
//     watermark may lie far after a hole. Therefore the whole file is read, up to limit, before anything is concluded.
//   - A hole that begins before that offset is damage. The data continues after it.
//   - The first hole that begins at or after that offset is the torn end: the data ends where the hole begins. Later
//     frames were never acknowledged and do not count, even if they verify. Counting them would leave a gap.
//   - A hole without a frame may begin before that offset and end after it. It is damage up to that offset, and the
//     data ends there.
//   - Without any such hole, the data ends after the last frame, or at that offset if no frame reaches it.
//
// A frame counts as a whole or not at all. If its header verifies and one of its records does not, the whole frame is
// the hole. After the acknowledged offset, the batch is torn. Before that offset, the frame's other records are still
// good.
//
// A commit counts as a whole too. If the torn end lies inside it, the data ends before its first frame.
//
// If fn is not nil, it is called with each frame as soon as it is certain that the frame counts: for all whole commits
// and other frames before the first hole, and for all frames if everything up to limit was acknowledged. Ending.Told
// says how far that went. The frames from there to End count too; a caller that needs them reads them
// again.
func FindEnd(r io.ReaderAt, nonce uint64, acknowledged, limit int64, fn func(*Walker) error) (Ending, error) {
	e := Ending{End: HeaderBytes, Acknowledged: acknowledged, Told: HeaderBytes}
	settled := acknowledged >= limit
	var holes []breach
	var behind []Frame // frames after the first hole
	var again Walker
	whole := int64(HeaderBytes) // the end of the last frame that is not joined
	s := NewScan(r, nonce, HeaderBytes, limit, WalkerOptions{Window: endWindow})
	for s.Next() {
		if h := s.Hole(); h != nil {
			holes = append(holes, breach{*h, whole})
			continue
		}
		fr := s.Frame()
		e.Acknowledged = max(e.Acknowledged, fr.Watermark)
		bad, err := s.CheckFrame()
		if err != nil {
			return e, err
		}
		if bad != nil {
			holes = append(holes, breach{*bad, whole})
		}
		if len(holes) > 0 && len(behind) < maxAccounted {
			fr.Ext = nil
			behind = append(behind, fr)
		}
		if !fr.Joined() {
			whole = fr.End()
		}
		if fn == nil || !settled && (len(holes) > 0 || fr.Joined()) {
			continue
		}
		if !settled && e.Told < fr.Offset {
			err = again.repeat(s.Walker, e.Told, fr.Offset, fn)
		}
		if e.Told = fr.End(); err == nil {
			err = fn(s.Walker)
		}
		if err != nil {
			return e, err
		}
	}
	if s.Err() != nil {
		return e, s.Err()
	}
	e.End = whole
	e.conclude(holes)
	for from := e.End + e.Torn; len(behind) > 0; behind = behind[1:] {
		if fr := behind[0]; fr.Offset >= from {
			e.Torn += fr.Length
		}
	}
	return e, nil
}

// repeat calls fn with frames that another walker has passed. It reads them only if that walker no longer holds them.
func (w *Walker) repeat(other *Walker, from, to int64, fn func(*Walker) error) error {
	if b := other.win.held(from, int(to-from)); b != nil {
		w.ResetBytes(b, from, other.nonce)
	} else {
		w.Reset(other.win.r, other.nonce, from, to)
	}
	for w.Next() {
		if err := fn(w); err != nil {
			return err
		}
	}
	return w.Err()
}

// breach is a hole. The frames from whole up to the hole are joined to the bytes in it.
type breach struct {
	Hole
	whole int64
}

// conclude separates damage from the torn end. On entry, End is the end of the last frame that is not joined.
func (e *Ending) conclude(holes []breach) {
	for _, h := range holes {
		if h.Off >= e.Acknowledged {
			e.End = max(h.whole, e.Acknowledged)
			if e.Torn = h.Off - e.End; h.Records != nil {
				e.Cut = &h.Hole
			}
			return
		}
		if h.Records == nil && h.End > e.Acknowledged {
			h.End, e.End = e.Acknowledged, e.Acknowledged
			e.Damage = append(e.Damage, h.Hole)
			return
		}
		e.Damage = append(e.Damage, h.Hole)
	}
	e.End = max(e.End, e.Acknowledged)
}
