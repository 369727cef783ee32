package inspect

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
)

// packShift is how far the number of the pack lies in the id of a segment.
const packShift = 30

// maxIndexBytes bounds an index that no footer speaks of.
const maxIndexBytes = 256 << 20

// part is one sealed file, or what is left of one, in what a file holds. Offsets in it count from its start.
type part struct {
	start, end int64
	stretches  packs.Stretches // of a pack of several slices: where it lies; start is 0 then
	nonce      uint64          // 0: nothing in it can be made out
	to         int64           // no frame ends behind it
	indexed    bool            // runs are those of the run index, and what is not there of them is lost
	runs       []Run
}

func (p *part) section(f *File) *io.SectionReader {
	if p.stretches != nil {
		return io.NewSectionReader(stretched{p.stretches, f.r}, 0, p.end)
	}
	return io.NewSectionReader(f.r, p.start, p.end-p.start)
}

// stretched is a segment that lies in stretches.
type stretched struct {
	packs.Stretches
	r io.ReaderAt
}

// ReadAt implements io.ReaderAt.
func (s stretched) ReadAt(b []byte, off int64) (int, error) {
	return s.Stretches.ReadAt(func(int) io.ReaderAt { return s.r }, b, off)
}

// where is the place of a byte of the part in what the file holds.
func (p *part) where(off int64) int64 {
	for _, s := range p.stretches {
		if off < s.Len {
			return s.Off + off
		}
		off -= s.Len
	}
	return p.start + off
}

// find finds the segments of which the file is made: from the end, by their footers, and where that leads no further,
// by all headers and footers there are.
func (f *File) find() error {
	if is, err := f.findSliced(); is || err != nil {
		return err
	}
	end := f.size
	var back []*part
	for end > 0 {
		start, h, footer, err := segment.LastSegment(f.r, end)
		if footer.ID == 0 {
			if !unverified(err) {
				return err
			}
			break
		}
		p, partErr := f.sealedPart(start, end, footer, err)
		if partErr != nil {
			return partErr
		}
		f.pack = max(h.ID, footer.ID) >> packShift
		back, end = append(back, p), start
	}
	slices.Reverse(back)
	if end > 0 {
		if f.pack == 0 {
			_, h, _, err := f.findHeader(0, end)
			if err != nil {
				return err
			}
			f.pack = h.ID >> packShift
		}
		if err := f.salvage(end); err != nil {
			return err
		}
	}
	f.parts = append(f.parts, back...)
	return f.found()
}

// found says what it means when nothing can be made out.
func (f *File) found() error {
	if !slices.ContainsFunc(f.parts, func(p *part) bool { return p.nonce != 0 }) {
		if f.packed != nil && len(f.packed.bad) == 0 {
			return fmt.Errorf("it is compressed, but its contents are not from a store: %w", ErrForeign)
		}
		return fmt.Errorf("nothing in it is recognisable: %w", segment.ErrDamaged)
	}
	return nil
}

// sealedPart is a segment with its footer.
func (f *File) sealedPart(start, end int64, footer segment.Footer, headErr error) (*part, error) {
	p := &part{start: start, end: end}
	return p, f.readIndex(p, footer, headErr)
}

// readIndex reads what a part says of itself. headErr is what is wrong with its header.
func (f *File) readIndex(p *part, footer segment.Footer, headErr error) error {
	p.nonce, p.to = footer.Nonce, footer.DataEnd
	if headErr != nil {
		f.damage = append(f.damage, Damage{Off: p.where(0), Len: segment.HeaderBytes, Problem: "the header does not verify"})
	}
	b := make([]byte, footer.IndexLen)
	if err := segment.ReadFull(p.section(f), b, footer.IndexOff); err != nil {
		return err
	}
	if sha256.Sum256(b) == footer.IndexHash {
		if runs, err := segment.DecodeIndex(b); err == nil {
			p.index(runs)
			return nil
		}
	}
	f.damage = append(f.damage, Damage{Off: p.where(footer.IndexOff), Len: footer.IndexLen, Problem: "the run index does not verify"})
	return p.count(f)
}

// index takes the runs of an index.
func (p *part) index(runs []segment.Run) {
	p.indexed = true
	for _, r := range runs {
		if r.Ordinal == 0 {
			continue
		}
		run := Run{Ordinal: r.Ordinal, First: r.First, Last: r.Last}
		for _, e := range r.Extents {
			run.Bytes += e.Len
		}
		p.runs = append(p.runs, run)
	}
}

// count makes the runs out of the frames that there are, without reading their records.
func (p *part) count(f *File) error {
	at := map[uint32]int{}
	p.runs = nil
	w := segment.NewWalker(p.section(f), p.nonce, segment.HeaderBytes, p.to, segment.WalkerOptions{})
	for w.Next() || w.Resync() {
		fr := w.Frame()
		if fr.Kind != segment.KindData {
			continue // also a place to go on from
		}
		i, ok := at[fr.Ordinal]
		if !ok {
			i = len(p.runs)
			at[fr.Ordinal] = i
			p.runs = append(p.runs, Run{Ordinal: fr.Ordinal, First: fr.First})
		}
		p.runs[i].Last = max(p.runs[i].Last, fr.Last())
		p.runs[i].Bytes += fr.Length
	}
	return walkError(w.Err())
}

// walkError is the error of a walk that is not that no frame is there.
func walkError(err error) error {
	var invalid *segment.InvalidError
	if errors.As(err, &invalid) {
		return nil
	}
	return err
}

// salvage finds what can be made out before end, where footers alone do not lead through.
func (f *File) salvage(end int64) error {
	for at := int64(0); at < end; {
		p, err := f.nextPart(at, end)
		if err != nil {
			return err
		}
		if p.start > at {
			f.parts = append(f.parts, &part{start: at, end: p.start})
		}
		f.parts = append(f.parts, p)
		at = p.end
	}
	return nil
}

// nextPart is the first segment from at on of which header or footer verify, or a part of nothing up to end.
func (f *File) nextPart(at, end int64) (*part, error) {
	foot, footer, found, err := f.findFooter(at, end)
	if err != nil {
		return nil, err
	}
	start := foot + segment.FooterBytes - footer.Size()
	head, h, begun, err := f.findHeader(at, end)
	switch {
	case err != nil:
		return nil, err
	case found && (!begun || head >= start):
		var headErr error
		if head != start {
			headErr = segment.ErrDamaged
		}
		f.pack = footer.ID >> packShift
		return f.sealedPart(start, foot+segment.FooterBytes, footer, headErr)
	case !begun:
		return &part{start: at, end: end}, nil
	}
	f.pack = h.ID >> packShift
	limit := end
	if found {
		limit = start
	}
	if next, _, ok, err := f.findHeader(head+segment.HeaderBytes, limit); err != nil {
		return nil, err
	} else if ok {
		limit = next
	}
	p := &part{start: head, end: limit, nonce: h.Nonce, to: limit - head}
	if err := p.count(f); err != nil {
		return nil, err
	}
	return p, f.end(p)
}

// findHeader finds the next header of a segment of this pack.
func (f *File) findHeader(at, end int64) (int64, segment.Header, bool, error) {
	for {
		found, h, ok, err := segment.FindHeader(f.r, at, end)
		if !ok || err != nil || f.ours(h.ID) {
			return found, h, ok, err
		}
		at = found + segment.FrameAlign
	}
}

// findFooter finds the next footer of a segment of this pack that begins at or behind at.
func (f *File) findFooter(at, end int64) (int64, segment.Footer, bool, error) {
	for from := at; ; {
		found, footer, ok, err := segment.FindFooter(f.r, from, end)
		if !ok || err != nil || f.ours(footer.ID) && found+segment.FooterBytes-footer.Size() >= at {
			return found, footer, ok, err
		}
		from = found + segment.FrameAlign
	}
}

// ours reports whether an id is that of a segment in this pack: a store may have records in which packs are stored.
func (f *File) ours(id uint64) bool { return isSegment(id) && (f.pack == 0 || id>>packShift == f.pack) }

// end looks for the run index of a part whose footer does not verify: between its last frame and its end.
func (f *File) end(p *part) error {
	last := int64(segment.HeaderBytes)
	w := segment.NewWalker(p.section(f), p.nonce, segment.HeaderBytes, p.to, segment.WalkerOptions{})
	for w.Next() || w.Resync() {
		last = max(last, w.Frame().End())
	}
	if err := walkError(w.Err()); err != nil {
		return err
	}
	index, err := f.indexAt(p.start+last, p.end-segment.FooterBytes)
	if index == nil || err != nil {
		return err
	}
	p.runs, p.to = nil, last
	p.index(index)
	f.damage = append(f.damage, Damage{Off: p.end - segment.FooterBytes, Len: segment.FooterBytes, Problem: "the footer does not verify"})
	return nil
}

// indexAt is the runs of the index that lies there. They are nil, and that is no error, where no index does that
// verifies.
func (f *File) indexAt(at, end int64) (runs []segment.Run, err error) {
	if begins, err := f.indexBegins(at, end); !begins || err != nil || end-at > maxIndexBytes {
		return nil, err
	}
	b := make([]byte, end-at)
	if err := segment.ReadFull(f.r, b, at); err != nil {
		return nil, err
	}
	if runs, err = segment.DecodeIndex(b); err != nil {
		return nil, nil //nolint:nilerr // what is there instead is found again, as damage, when it is read
	}
	return runs, nil
}

// indexBegins reports whether something lies there that begins as an index does.
func (f *File) indexBegins(at, end int64) (bool, error) {
	head := make([]byte, max(0, min(end-at, 64)))
	if err := segment.ReadFull(f.r, head, at); err != nil {
		return false, err
	}
	_, err := segment.OpenIndex(head)
	return !errors.Is(err, segment.ErrNotSegment), nil
}
