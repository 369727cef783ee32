package inspect

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/segment"
)

// looksAt is how many frames are read between two looks at the context.
const looksAt = 256

// Walk calls fn with every record that verifies of the wanted streams, nil for all, in the order in which they lie in
// the file. It returns what is damaged of them, and of what holds the file together. A record is valid until fn returns.
func (f *File) Walk(ctx context.Context, wanted map[uint32]bool, fn func(ordinal uint32, rec segment.Record) error) ([]Damage, error) {
	if f.packed != nil {
		f.packed.ctx = ctx
	}
	v := &walk{file: f, wanted: wanted, fn: fn, damage: slices.Clone(f.damage)}
	for _, p := range f.parts {
		if wanted != nil && p.indexed && !slices.ContainsFunc(p.runs, func(r Run) bool { return wanted[r.Ordinal] }) {
			continue
		}
		if err := v.part(ctx, p); err != nil {
			return v.report(), err
		}
	}
	return v.report(), nil
}

// walk is a Walk under way.
type walk struct {
	file   *File
	wanted map[uint32]bool
	fn     func(uint32, segment.Record) error
	damage []Damage // places are those in what the file holds

	// Of the part that is walked.
	at   *part
	gaps *segment.Gaps
}

func (v *walk) wants(ordinal uint32) bool { return v.wanted == nil || v.wanted[ordinal] }

func (v *walk) part(ctx context.Context, p *part) error {
	v.at, v.gaps = p, segment.NewGaps()
	if p.nonce == 0 {
		v.add(Damage{Len: p.end - p.start, Problem: notMadeOut})
		return nil
	}
	if p.indexed {
		for _, r := range p.runs {
			v.gaps.Expect(r.Ordinal, r.First)
		}
	}
	s := segment.NewScan(p.section(v.file), p.nonce, segment.HeaderBytes, p.to, segment.WalkerOptions{})
	for n := 0; s.Next(); n++ {
		if n%looksAt == 0 && ctx.Err() != nil {
			return ctxerr.Error(ctx)
		}
		if h := s.Hole(); h != nil {
			v.gaps.Hole(*h)
		} else if err := v.frame(s.Walker); err != nil {
			return err
		}
	}
	if s.Err() != nil {
		return s.Err()
	}
	v.ends()
	return nil
}

// frame takes a frame of records.
func (v *walk) frame(w *segment.Walker) error {
	fr := w.Frame()
	if fr.Kind != segment.KindData {
		return nil
	}
	again := fr.First < v.gaps.Next(fr.Ordinal) // no file of ours has a record twice
	if gap, ok := v.gaps.Frame(&fr); ok {
		v.gap(fr.Ordinal, gap)
	}
	if !v.wants(fr.Ordinal) {
		return nil
	}
	if again {
		v.add(Damage{Off: fr.Offset, Len: fr.Length, Ordinal: fr.Ordinal, First: fr.First, Last: fr.Last(), Problem: "records that were there before"})
		return nil
	}
	for {
		if w.NextRecord() {
			if err := v.fn(fr.Ordinal, w.Record()); err != nil {
				return err
			}
			continue
		}
		var bad *segment.RecordError
		switch err := w.RecordErr(); {
		case err == nil:
			return nil
		case !errors.As(err, &bad):
			return err
		}
		v.bad(fr.Ordinal, bad)
	}
}

const (
	badRecord  = "the record's checksum does not match"
	notMadeOut = "nothing there verifies"
	notFrame   = "no frame is there"
)

// bad reports a record that does not verify, together with the one before it.
func (v *walk) bad(ordinal uint32, bad *segment.RecordError) {
	if n := len(v.damage) - 1; n >= 0 {
		d := &v.damage[n]
		if d.Problem == badRecord && d.Ordinal == ordinal && d.Last+1 == bad.Seq && d.Off+d.Len == v.at.where(bad.Offset) {
			d.Last, d.Len = bad.Seq, d.Len+bad.Length
			return
		}
	}
	v.add(Damage{Off: bad.Offset, Len: bad.Length, Ordinal: ordinal, First: bad.Seq, Last: bad.Seq, Problem: badRecord})
}

// gap reports records of a stream that are missing.
func (v *walk) gap(ordinal uint32, g segment.Gap) {
	if !v.wants(ordinal) {
		return
	}
	problem := notFrame
	if g.Reason == "" {
		problem = "records are missing before this offset"
	}
	v.add(Damage{Off: g.Off, Len: g.Len, Ordinal: ordinal, First: g.First, Last: g.Last, Problem: problem})
}

// ends notes what is missing at the end of a part, and the holes of which nobody knows what was in them.
func (v *walk) ends() {
	if v.at.indexed {
		for _, r := range v.at.runs {
			if gap, ok := v.gaps.Reach(r.Ordinal, r.Last+1, v.at.to); ok {
				v.gap(r.Ordinal, gap)
			}
		}
	}
	v.gaps.Holes(func(h segment.Hole, known bool) {
		switch {
		case !known:
			v.add(Damage{Off: h.Off, Len: h.End - h.Off, Problem: notFrame})
		case v.file.kind == Hot && !v.at.indexed: // streams whose first record here lay there are not known
			v.add(Damage{Off: h.Off, Len: h.End - h.Off, Problem: notFrame + ", and records of other streams may be missing"})
		}
	})
}

// add adds damage at a place of the part, once for each stretch that it lies in.
func (v *walk) add(d Damage) {
	off, rest := d.Off, d.Len
	for _, s := range v.at.stretches {
		if off >= s.Len {
			off -= s.Len
			continue
		}
		d.Off, d.Len = s.Off+off, min(rest, s.Len-off)
		v.damage = append(v.damage, d)
		if rest -= d.Len; rest == 0 {
			return
		}
		off = 0
	}
	if v.at.stretches == nil {
		d.Off += v.at.start
		v.damage = append(v.damage, d)
	}
}

// report is the damage with its places in the file, each once, in their order.
func (v *walk) report() []Damage {
	var all []Damage
	for _, d := range v.damage {
		if d = v.file.report(d); !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	slices.SortStableFunc(all, func(a, b Damage) int { return cmp.Compare(a.Off, b.Off) })
	return all
}
