package segment

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// NextSuccessor is a shortcut for Next and NextRecord in a stream whose records were appended one by one. It applies
// if the current frame and the next one are placed frames of one stream without extensions, with one record each and
// consecutive seqs, and if the next one is in memory and has no attributes. The fields that the two share were judged
// with the current frame, and all others are checked here. If anything differs or does not verify, NextSuccessor
// returns false and changes nothing, and Next says what is there.
func (w *Walker) NextSuccessor() bool {
	f, le, off := &w.frame, binary.LittleEndian, w.pos
	if f.Count != 1 || f.Kind != KindData || f.Flags != flagPlaced || len(f.Ext) > 0 {
		return false
	}
	b := w.win.held(off, oneHeadBytes)
	if b == nil {
		return false
	}
	head := (*[oneHeadBytes]byte)(b)
	const shape = uint32(KindData) | flagPlaced<<8 // kind, flags and the length of the extensions
	seq, rec := f.First+1, head[FrameHeaderBytes:]
	if le.Uint32(head[syncAt:]) != w.sync || le.Uint32(head[kindAt:]) != shape ||
		le.Uint32(head[ordinalAt:]) != f.Ordinal || le.Uint32(head[countAt:]) != 1 ||
		le.Uint64(head[firstAt:]) != seq || seq == 0 || le.Uint64(rec[recDeltaAt:]) != 0 {
		return false
	}
	length, n := int64(le.Uint32(head[lengthAt:])), le.Uint32(rec[recLengthAt:])
	watermark, place := int64(le.Uint32(head[placedWatermarkAt:])), le.Uint64(head[placeAt:])
	if length != align(oneHeadBytes+int64(n)) || length >= MaxFrameBytes || length > w.to-off ||
		watermark > off || place == 0 || place == math.MaxUint64 {
		return false
	}
	body := w.win.held(off, int(length))
	if body == nil {
		return false
	}
	putFrameSeed(w.scratch[:], off, uint32(length), w.sync)
	*(*[headSumBytes]byte)(w.scratch[frameSeedBytes:]) = [headSumBytes]byte(head[kindAt:])
	t, payload := int64(le.Uint64(head[timeAt:])), body[oneHeadBytes:][:n:n]
	if crc32.Update(w.seed, castagnoli, w.scratch[:]) != le.Uint32(head[frameSumAt:]) ||
		crc32.Update(w.seeds.sum(w.seed, f.Ordinal, seq, n, t, 0), castagnoli, payload) != le.Uint32(rec[recSumAt:]) {
		return false
	}
	f.Offset, f.Length, f.First, f.TimeMs = off, length, seq, t
	f.Epoch, f.Watermark, f.Place = uint64(le.Uint32(head[epochAt:])), watermark, place
	w.pos, w.places.first = off+length, place
	c := &w.cursor
	c.next, c.at, c.body, c.found, c.err = 1, oneHeadBytes+int(n), body, true, nil
	c.rec.set(seq, t, 0, payload, off+oneHeadBytes)
	c.rec.Place = place
	return true
}
