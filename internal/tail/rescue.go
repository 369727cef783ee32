package tail

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// This file brings back records that were damaged on the disk after the tail had them. Their pieces stay in the chain
// until an uploaded pack has them again.

// rescue is the records that packs lack and the chain has.
type rescue struct {
	wanted  []catalog.Range     // the records that no object of a pack has
	looked  []catalog.Range     // those that the chain was searched for
	records map[uint32][]record // those that were found, by stream, in their order
}

// isLost reports whether an error of Get says that the piece is of no use, as opposed to a bucket that is away.
func isLost(err error) bool {
	return errors.Is(err, cold.ErrDamaged) || errors.Is(err, object.ErrArchived) || errors.As(err, new(*AbsentError))
}

// Rescue comes before Chain. wanted is catalog.Unsaved of the next head. Rescue fetches these records if the chain has
// them. It sends no request if nothing new is wanted.
func (w *Writer) Rescue(ctx context.Context, wanted []catalog.Range) error {
	w.mu.Lock()
	r, chain, links := w.mu.rescue, w.mu.chain, slices.Clone(w.mu.links)
	if chain.Claim == 0 || chain.End != 0 { // this life has no chain yet
		chain, links = w.mu.former.Chain, nil
		for name := chain.First; name < chain.End && w.mu.former.place != 0; name++ {
			links = append(links, link{name: name})
		}
	}
	sure := w.mu.sure.name
	w.mu.Unlock()
	links = slices.DeleteFunc(links, func(l link) bool { return chain.End == 0 && !l.holdsAny(wanted) })
	if r.wanted = wanted; len(wanted) == 0 {
		r = rescue{}
	} else if slices.ContainsFunc(wanted, func(m catalog.Range) bool { return !catalog.Within(r.looked, m) }) {
		r.records, r.looked = map[uint32][]record{}, wanted
		for _, l := range links {
			p, err := w.bucket().Get(ctx, chain.Claim, l.name)
			switch {
			case err == nil:
				err = r.add(p)
			case isLost(err) && chain.End == 0 && l.name > sure: // its put may yet succeed
				err, r.looked = nil, nil
			case isLost(err):
				err = nil
			}
			if err != nil {
				return err
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.rescue = r
	return nil
}

// add keeps the wanted records of a piece.
func (r *rescue) add(p *Piece) error {
	return p.walk(func(w *segment.Walker) error {
		fr := w.FrameRef()
		if fr.Kind != segment.KindData || !(span{fr.First, fr.Last()}).meets(fr.Ordinal, r.wanted) {
			return nil
		}
		all, err := appendRecords(r.records[fr.Ordinal], w)
		r.records[fr.Ordinal] = all
		return err
	})
}

// has reports whether one of the records was found.
func (r *rescue) has(ranges []catalog.Range) bool {
	return slices.ContainsFunc(ranges, func(m catalog.Range) bool { return len(r.within(m)) > 0 })
}

func (r *rescue) within(m catalog.Range) []record {
	all := r.records[m.Ordinal]
	from := sort.Search(len(all), func(i int) bool { return all[i].Seq >= m.First })
	return all[from:sort.Search(len(all), func(i int) bool { return all[i].Seq > m.Last })]
}

// needs reports whether a piece has wanted records, or may yet get them.
func (r *rescue) needs(l link) bool {
	return slices.ContainsFunc(r.wanted, func(m catalog.Range) bool {
		s := l.records[m.Ordinal]
		m.First, m.Last = max(m.First, s.first), min(m.Last, s.last)
		return m.First <= m.Last && (r.looked == nil || len(r.within(m)) > 0)
	})
}

func (s span) meets(ordinal uint32, ranges []catalog.Range) bool {
	return slices.ContainsFunc(ranges, func(m catalog.Range) bool {
		return m.Ordinal == ordinal && m.First <= s.last && s.first <= m.Last
	})
}

func (l link) holdsAny(ranges []catalog.Range) bool {
	return slices.ContainsFunc(ranges, func(m catalog.Range) bool {
		s := l.records[m.Ordinal]
		return m.First <= s.last && s.first <= m.Last
	})
}

// Rescued reports whether Records has one of these records. A nil Writer has none.
func (w *Writer) Rescued(ranges []catalog.Range) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.rescue.has(ranges)
}

// Records calls add, in order, for those of some records that Rescue has fetched.
func (w *Writer) Records(ordinal uint32, first, last uint64, add func(segment.Record, uint64) error) error {
	w.mu.Lock()
	found := w.mu.rescue.within(catalog.Range{Ordinal: ordinal, First: first, Last: last})
	w.mu.Unlock()
	for _, r := range found {
		if err := add(r.Record, r.epoch); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) bucket() Bucket {
	return Bucket{Objects: w.packs.Objects(), Patiently: w.packs.Patiently}
}
