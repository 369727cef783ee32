package shipped

import (
	"fmt"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tail"
)

// picture is a state of the bucket with pieces of its tail, as readers are to see it.
type picture struct {
	sequel tail.Sequel
	files  []*read.Memory // the hot files of the pieces, in their order
	placed uint64         // the place up to which there are all records
	// apart says that packs are left out, so the first record in the tail has to be the very next one.
	apart bool

	anew    bool                      // the picture does not build on an earlier one
	streams map[uint32]*journal.Shown // those that readers have not seen as they are here
}

// draw makes the picture of a state with the pieces of its chain. It ends c before a piece that does not follow.
func draw(s State, c *chain) *picture {
	p := &picture{placed: max(s.Head.Reach, s.Catalog.LastPacked()), apart: s.Hidden > 0, anew: true}
	p.sequel.Catalog, p.streams = s.Catalog.Clone(), make(map[uint32]*journal.Shown, s.Catalog.Len())
	for st := range s.Catalog.Unsorted() {
		p.stream(st.Ordinal)
	}
	for i, piece := range c.pieces {
		if err := p.add(piece); err != nil {
			c.stop(i, err)
			return draw(s, c)
		}
	}
	return p
}

// with returns the picture that has further pieces, at a cost that depends only on them. If one of them does not
// follow, it returns false. Then p can only be compared and dropped.
func (p *picture) with(pieces []*tail.Piece, reach uint64) (next *picture, ok bool) {
	next = &picture{sequel: p.sequel, files: p.files, placed: max(p.placed, reach), apart: p.apart}
	next.sequel.Catalog, next.streams = p.sequel.Catalog.Clone(), map[uint32]*journal.Shown{}
	for _, piece := range pieces {
		if next.add(piece) != nil {
			return nil, false
		}
	}
	return next, true
}

// add adds the next piece.
func (p *picture) add(piece *tail.Piece) error {
	if n := len(p.files); n == 0 || p.files[n-1].ID != piece.File {
		p.files = append(p.files, read.NewMemory(piece.File, piece.Nonce, journal.FileName(piece.File)))
	}
	file := p.files[len(p.files)-1]
	if piece.Offset < file.End() || piece.Nonce != file.Nonce {
		return errOverlaps
	}
	file.Add(piece.Offset, piece.Frames)
	p.sequel.Decided = p.decided
	err := p.sequel.Add(piece, func(fr *segment.Frame, _ []byte) error {
		if p.apart && fr.Place > p.placed+1 {
			return errApart
		}
		p.apart = false
		s, next := p.stream(fr.Ordinal), fr.Last()+1
		s.Place = fr.Place + uint64(fr.Count) - 1
		n := len(s.Frames) - 1
		if n >= 0 && s.Frames[n].File == file.File && s.Frames[n].Extent.Join(fr.Extent(), read.ExtentBytes) {
			s.Frames[n].Next = next
		} else {
			s.Frames = append(s.Frames, read.Frames{File: file.File, Extent: fr.Extent(), Next: next})
		}
		return nil
	})
	if !p.apart {
		p.placed = max(p.placed, p.sequel.Place)
	}
	return err
}

// decided notes the stream that a decision of the tail has changed.
func (p *picture) decided(d catalog.Decision) {
	switch d := d.(type) {
	case catalog.Created:
		p.stream(d.Ordinal)
	case catalog.Deleted:
		p.stream(d.Ordinal)
	case catalog.Trimmed:
		p.stream(d.Ordinal)
	}
}

// stream returns the entry of a stream that readers have to see again.
func (p *picture) stream(ordinal uint32) *journal.Shown {
	s := p.streams[ordinal]
	if s == nil {
		s = &journal.Shown{}
		p.streams[ordinal] = s
	}
	return s
}

// next returns the seq after the last record of a stream.
func (p *picture) next(s *catalog.StreamState) uint64 {
	next := max(s.First, s.SealedNext)
	if run := p.sequel.Streams[s.Ordinal]; run != nil {
		next = max(next, run.Last+1)
	}
	return next
}

// changes completes the streams that readers have to see again, and hands them over with their ordinals, in order.
func (p *picture) changes() (streams map[uint32]*journal.Shown, ordinals []uint32) {
	c := p.sequel.Catalog
	for ordinal, s := range p.streams {
		st, known := c.ByOrdinal(ordinal)
		s.First, s.Next, s.Deleted = st.First, p.next(&st), !known || st.Deleted
		if n := len(st.Segments); n > 0 {
			s.Place = max(s.Place, c.PlacesIn(st.Segments[n-1].Pack).Last)
		}
		s.Frames = slices.DeleteFunc(s.Frames, func(f read.Frames) bool { return f.Next <= st.First })
	}
	streams, p.streams = p.streams, nil
	return streams, slices.Sorted(maps.Keys(streams))
}

// differsFrom says why p cannot follow from was, which j shows, or returns "".
func (p *picture) differsFrom(was *picture, j *journal.Journal) string {
	c, before := p.sequel.Catalog, was.sequel.Catalog
	if why := c.DiffersFrom(before, max(before.LastPacked(), was.sequel.Place)); why != "" {
		return why
	}
	for s := range c.Unsorted() {
		l := j.Lane(s.Ordinal)
		switch {
		case l == nil && before.Gone(s.Ordinal):
			return fmt.Sprintf("stream %q was deleted, and is there again", s.Name)
		case l == nil:
		case p.next(&s) <= l.Durable():
			return fmt.Sprintf("stream %q ends at record %d instead of %d", s.Name, p.next(&s)-1, l.Durable())
		case s.First < l.First():
			return fmt.Sprintf("stream %q begins at record %d instead of %d", s.Name, s.First, l.First())
		}
	}
	return ""
}

// drop frees the pieces for readers that still point to them.
func (p *picture) drop() {
	for _, f := range p.files {
		f.Drop()
	}
}
