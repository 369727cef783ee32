package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// probe makes the bytes at off the current frame if header, extensions and record headers verify. Otherwise it returns
// the reason why they are no frame, or the error that prevented the check. The current frame is then undefined.
func (w *Walker) probe(off int64) (reason string, err error) {
	left := w.to - off
	b, err := w.win.bytes(off, int(min(left, FrameHeaderBytes)))
	if err != nil {
		return missing(err)
	}
	if len(b) < FrameHeaderBytes || off%FrameAlign != 0 || binary.LittleEndian.Uint32(b) != w.sync {
		return reasonOf(b), nil
	}
	f := &w.frame
	f.decode(b, off)
	ext := int64(binary.LittleEndian.Uint16(b[extLenAt:]))
	head := FrameHeaderBytes + ext + int64(f.Count)*RecordHeaderBytes
	switch {
	case f.Length >= MaxFrameBytes, f.Length%FrameAlign != 0, f.Length < head, ext > MaxExtensionBytes:
		return ReasonLength, nil
	case f.Length > left:
		return ReasonBeyond, nil
	}
	if head == oneHeadBytes {
		if body := w.win.held(off, int(f.Length)); body != nil && ext == 0 {
			return w.probeOne(body)
		}
	}
	want := binary.LittleEndian.Uint32(b[frameSumAt:])
	w.tableAt = FrameHeaderBytes + int(ext)
	sum, total, err := w.sumHead(off, int(head))
	if err != nil {
		return missing(err)
	}
	if sum != want {
		return ReasonChecksum, nil
	}
	w.cursor.reset(int(head))
	return f.judge(head, total)
}

// missing distinguishes bytes that do not exist from bytes that cannot be read.
func missing(err error) (string, error) {
	if err == io.ErrUnexpectedEOF {
		return ReasonMissing, nil
	}
	return "", err
}

// reasonOf returns the reason for bytes that do not begin a frame.
func reasonOf(b []byte) string {
	if allZero(b) {
		return ReasonZeros
	}
	if len(b) < FrameHeaderBytes {
		return ReasonShort
	}
	return ReasonSync
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// tableTotal summarizes the record headers of a frame.
type tableTotal struct {
	payload int64
	attrs   bool   // there are attributes
	bad     bool   // attributes are longer than their record, or a record is newer than the frame
	zero    uint16 // the OR of the fields that must be zero, over all headers
}

func (t *tableTotal) add(table []byte) {
	for ; len(table) >= RecordHeaderBytes; table = table[RecordHeaderBytes:] {
		n := binary.LittleEndian.Uint32(table[recLengthAt:])
		t.payload += int64(n)
		rest := binary.LittleEndian.Uint64(table[recDeltaAt:])
		if rest == 0 {
			continue // as in nearly every record: the frame's time and no attributes
		}
		attrs := uint16(rest >> 32)
		t.zero |= uint16(rest >> 48)
		t.attrs = t.attrs || attrs != 0
		t.bad = t.bad || uint32(attrs) > n || int32(uint32(rest)) > 0
	}
}

const (
	oneHeadBytes = FrameHeaderBytes + RecordHeaderBytes // the bytes before the payload in a frame of one record
	headSumBytes = oneHeadBytes - kindAt
)

// probeOne is probe for a frame that has one record and no extensions, and is wholly in memory. Most frames are like
// that if writers append record by record. So the input of the checksum is put together and summed in one call.
func (w *Walker) probeOne(body []byte) (reason string, err error) {
	f := &w.frame
	putFrameSeed(w.scratch[:], f.Offset, uint32(f.Length), w.sync)
	*(*[headSumBytes]byte)(w.scratch[frameSeedBytes:]) = [headSumBytes]byte(body[kindAt:])
	if crc32.Update(w.seed, castagnoli, w.scratch[:]) != binary.LittleEndian.Uint32(body[frameSumAt:]) {
		return ReasonChecksum, nil
	}
	w.tableAt = FrameHeaderBytes
	w.cursor.reset(oneHeadBytes)
	w.cursor.body = body
	var total tableTotal
	total.add(body[FrameHeaderBytes:oneHeadBytes])
	return f.judge(oneHeadBytes, total)
}

// sumHead is the checksum of the current frame's first head bytes and the total
// of its record headers. It also keeps the extensions.
func (w *Walker) sumHead(off int64, head int) (uint32, tableTotal, error) {
	var total tableTotal
	putFrameSeed(w.scratch[:], off, uint32(w.frame.Length), w.sync)
	sum := crc32.Update(w.seed, castagnoli, w.scratch[:frameSeedBytes])
	if head <= w.win.size {
		b, err := w.win.bytes(off, head)
		if err != nil {
			return 0, total, err
		}
		w.keepExtensions(b)
		total.add(b[w.tableAt:])
		return crc32.Update(sum, castagnoli, b[kindAt:]), total, nil
	}
	b, err := w.win.bytes(off, w.tableAt)
	if err != nil {
		return 0, total, err
	}
	w.keepExtensions(b)
	sum = crc32.Update(sum, castagnoli, b[kindAt:])
	chunk := w.win.size / RecordHeaderBytes * RecordHeaderBytes
	for at := w.tableAt; at < head; at += chunk {
		b, err := w.win.bytes(off+int64(at), min(chunk, head-at))
		if err != nil {
			return 0, total, err
		}
		total.add(b)
		sum = crc32.Update(sum, castagnoli, b)
	}
	return sum, total, nil
}

// keepExtensions copies the extensions, so that they stay valid when the window moves.
func (w *Walker) keepExtensions(head []byte) {
	if w.tableAt == FrameHeaderBytes {
		return
	}
	w.ext = append(w.ext[:0], head[FrameHeaderBytes:w.tableAt]...)
	w.frame.Ext = w.ext
}

// judge checks the fields of a frame whose checksum matches. Unknown values may come from a newer program, and are
// ErrVersion. No program writes values that contradict each other, so those are malformed.
func (f *Frame) judge(head int64, total tableTotal) (reason string, err error) {
	if f.Kind == 0 {
		return ReasonMalformed, nil
	}
	if f.Kind > KindRoll || f.Flags&^f.knownFlags() != 0 || total.zero != 0 {
		return "", fmt.Errorf("frame at %d, %s, flags %#x, record flags %#x: %w", f.Offset, f.Kind, f.Flags, total.zero, ErrVersion)
	}
	if len(f.Ext) > 0 {
		if reason, err = f.judgeExtensions(); reason != "" || err != nil {
			return reason, err
		}
	}
	if align(head+total.payload) != f.Length || f.Watermark < 0 || f.Watermark > f.Offset ||
		total.bad || total.attrs && f.Kind != KindData || !f.possible() {
		return ReasonMalformed, nil
	}
	return "", nil
}

// possible says whether ordinal, count and seq are those of the frame's kind.
func (f *Frame) possible() bool {
	switch f.Kind {
	case KindData, KindControl:
		return (f.Ordinal == 0) == (f.Kind == KindControl) &&
			f.Count > 0 && f.First > 0 && f.First <= math.MaxUint64-uint64(f.Count-1) &&
			(f.Kind == KindControl || !f.Placed() || f.Place > 0 && f.Place <= math.MaxUint64-uint64(f.Count))
	case KindRoll:
		return f.Ordinal == 0 && f.First == 0 && f.Count == 1
	}
	return f.Ordinal == 0 && f.First == 0 && f.Count == 0
}

// judgeExtensions checks the form of the extensions, and returns ErrVersion for a required one that is unknown.
func (f *Frame) judgeExtensions() (reason string, err error) {
	gaps := false
	for ext := f.Ext; len(ext) > 0; {
		if len(ext) < extHeaderBytes {
			return ReasonMalformed, nil
		}
		typ, n := binary.LittleEndian.Uint16(ext), int(binary.LittleEndian.Uint16(ext[2:]))
		if typ == 0 || n > len(ext)-extHeaderBytes {
			return ReasonMalformed, nil
		}
		switch {
		case typ == extGaps && !gaps:
			gaps = true
			if reason = f.judgeGaps(ext[extHeaderBytes:][:n]); reason != "" {
				return reason, nil
			}
		case typ&extOptional == 0:
			return "", fmt.Errorf("frame at %d, extension %d: %w", f.Offset, typ, ErrVersion)
		}
		ext = ext[extHeaderBytes+n:]
	}
	return "", nil
}
