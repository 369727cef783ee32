package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"
)

// restored is what a store has that was made anew from a bucket.
type restored struct {
	streams []regained
	records int
}

// regained is one of its streams.
type regained struct {
	recovered
	back []Record // those that were trimmed or deleted, as far as the bucket does not know
	gaps []Range  // records that were not uploaded, with some behind them that were
}

// owed is the record up to which a stream has to be in the bucket, 0 for none.
func (s *stream) owed() uint64 {
	if s.deleting || s.uploaded < s.first || slices.ContainsFunc(s.trims, func(t uint64) bool { return t > s.uploaded }) {
		return 0
	}
	return s.uploaded
}

// nothingUploaded judges a bucket that has nothing.
func (o *Oracle) nothingUploaded() *Violation {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, all := range o.names {
		for _, s := range all {
			if s.owed() > 0 {
				return violation("restore-short", "stream %q was uploaded up to record %d, and nothing is there", name, s.uploaded)
			}
		}
	}
	return nil
}

// Restored compares a store that was made anew from a bucket with what was sent. Of each
// stream it has what the bucket was told of: nothing that was not sent, all that lies in
// the bucket only, all that was acknowledged as uploaded, and it ends with that.
func (o *Oracle) Restored(ctx context.Context, st Store, must []Range) (*restored, *Violation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	got := &restored{}
	c := &check{Oracle: o, ctx: ctx, store: st, found: st.Found()}
	if len(c.found.Damage) > 0 || c.found.ReadOnly {
		return nil, violation("false-alarm", "a restored store: %q, read-only: %q", c.found.Damage, c.found.Why)
	}
	for _, state := range st.Streams() {
		g, v := c.regain(state)
		if v != nil {
			return nil, v
		}
		if v := c.asShipped(g); v != nil {
			return nil, v
		}
		got.streams = append(got.streams, *g)
		got.records += int(state.Durable + 1 - state.First)
	}
	var streams []recovered
	for _, g := range got.streams {
		streams = append(streams, g.recovered)
	}
	if v := o.whole(streams); v != nil {
		return nil, v
	}
	for _, r := range must {
		if !got.has(r) {
			return nil, violation("restore-short", "records %d to %d of %q lay in the bucket only, and are not restored", r.First, r.Last, r.Stream)
		}
	}
	for name, all := range o.names {
		for _, s := range all {
			n, first := s.owed(), got.first(s)
			if n > 0 && s.created && first <= n && !got.has(Range{name, first, n}) {
				have := "nothing of it"
				for _, g := range got.streams {
					if g.stream == s {
						have = fmt.Sprintf("records %d to %d, without %v", g.state.First, g.state.Durable, g.gaps)
					}
				}
				return nil, violation("restore-short", "stream %q was uploaded up to record %d, and what is restored has %s", name, n, have)
			}
		}
	}
	return got, nil
}

// has reports whether records are there.
func (r *restored) has(want Range) bool {
	for _, g := range r.streams {
		if g.stream.name == want.Stream {
			return g.state.First <= want.First && want.Last <= g.state.Durable &&
				!slices.ContainsFunc(g.gaps, func(gap Range) bool { return gap.First <= want.Last && want.First <= gap.Last })
		}
	}
	return false
}

// torn reports whether records are missing with some behind them that are there.
func (r *restored) torn() bool {
	return slices.ContainsFunc(r.streams, func(g regained) bool { return len(g.gaps) > 0 })
}

// regain reads and compares one stream.
func (c *check) regain(state StreamState) (*regained, *Violation) {
	s := c.once(state)
	if s == nil {
		return nil, violation("stream-stranger", "%q (%x) should not be there", state.Name, state.Meta)
	}
	g := &regained{recovered: recovered{stream: s, state: state, placed: make(map[*batch]uint64)}}
	var runs []Range
	top := state.First - 1
	for _, p := range c.store.(Tiered).Packs() {
		for _, r := range p.Live {
			if r.Stream == state.Name {
				runs = append(runs, r)
				top = max(top, r.Last)
			}
		}
	}
	if state.Durable != top || state.Next != top+1 {
		return nil, violation("restored-end", "stream %q: its packs end with record %d, and it with %d, with %d next", s.name, top, state.Durable, state.Next)
	}
	h, err := c.store.Stream(c.ctx, s.name)
	if err != nil {
		return nil, violation("unreadable", "stream %q is listed: %v", s.name, err)
	}
	next := state.First
	for next <= state.Durable {
		var broken *Violation
		err := h.Read(c.ctx, next, state.Durable, func(r Record) error {
			if r.Seq != next {
				broken = violation("order", "stream %q: record %d where %d is due", s.name, r.Seq, next)
			} else {
				broken = c.back(g, r)
			}
			if next++; broken != nil {
				return broken
			}
			return nil
		})
		var gap *DamageError
		switch {
		case broken != nil:
			return nil, broken
		case errors.As(err, &gap) && gap.First <= next && next <= gap.Last:
			last := min(gap.Last, state.Durable)
			if slices.ContainsFunc(runs, func(r Range) bool { return r.First <= last && next <= r.Last }) {
				return nil, violation("unreadable", "stream %q, record %d of a restored store: %v", s.name, next, err)
			}
			g.gaps = append(g.gaps, Range{s.name, next, last})
			next = last + 1
		case err != nil:
			return nil, violation("unreadable", "stream %q, record %d of a restored store: %v", s.name, next, err)
		case next <= state.Durable:
			return nil, violation("short", "stream %q ends before record %d of %d", s.name, next, state.Durable)
		}
	}
	return g, nil
}

// once finds the incarnation of a stream among all that ever were.
func (c *check) once(state StreamState) *stream {
	if len(state.Meta) != 8 {
		return nil
	}
	id := binary.LittleEndian.Uint64(state.Meta)
	for _, s := range c.ever {
		if s.id == id && s.name == state.Name {
			return s
		}
	}
	return nil
}

// back compares one record. Of those that were trimmed only what they say of themselves is
// known.
func (c *check) back(g *regained, r Record) *Violation {
	s := g.stream
	b := s.at(r.Seq)
	if b == nil {
		for f, first := range g.placed {
			if first <= r.Seq && r.Seq < first+uint64(len(f.recs)) {
				b = f
			}
		}
	}
	if b == nil {
		if f, index := s.match(r, nil); f != nil {
			b = f
			g.placed[f] = r.Seq - index
		}
	}
	if b == nil && (r.Seq >= s.first && slices.Contains(c.names[s.name], s) || !sent(r)) {
		return c.stranger(s, r)
	}
	if b == nil {
		r.Data = bytes.Clone(r.Data)
		g.back = append(g.back, r)
		return nil
	}
	at := *b
	if first, ok := g.placed[b]; ok {
		at.first = first
	}
	return c.same(s, &at, r)
}

// AdoptRestored makes what a restored store has the truth, now that the disk is lost: what
// it does not have will never be.
func (o *Oracle) AdoptRestored(got *restored) {
	o.mu.Lock()
	defer o.mu.Unlock()
	const why = "it was not in the bucket when the disk was lost"
	present := make(map[*stream]bool)
	for i := range got.streams {
		g := &got.streams[i]
		s := g.stream
		present[s] = true
		for b, first := range g.placed {
			o.breach(s.place(b, first))
		}
		for _, b := range s.flying {
			o.gone[b.id], b.lost = why, true
		}
		s.placed = slices.DeleteFunc(s.placed, func(b *batch) bool {
			if b.end()-1 <= g.state.Durable && !slices.ContainsFunc(g.gaps, func(r Range) bool { return r.First <= b.first && b.first <= r.Last }) {
				b.round, b.givenUp = max(b.round, 1), false
				return false
			}
			o.gone[b.id], b.lost = why, true
			return true
		})
		if g.limits != nil {
			o.settle(s, *g.limits)
		}
		s.shipped = shipped{first: g.state.First, made: true}
		s.startAt(g.state.First)
		for _, r := range g.back {
			o.breach(s.place(known(r), r.Seq))
		}
		s.created, s.deleting, s.flying, s.trims = true, false, nil, nil
		s.durable, s.highest = g.state.Durable, g.state.Durable
		s.uploaded = min(s.uploaded, s.durable)
		o.names[s.name] = []*stream{s}
	}
	for _, all := range o.names {
		for _, s := range slices.Clone(all) {
			if !present[s] {
				o.drop(s)
			}
		}
	}
	o.commits = nil // trimmed parts are not marked as lost, and other records may get their seqs
	for _, k := range o.kept {
		if k.seq > k.stream.durable {
			k.batch.lost = true
		}
		k.unsure = k.unsure || k.seq < k.stream.first && k.seq > k.stream.uploaded
	}
}

// known is the batch of a record of which no more is known than that it is there.
func known(r Record) *batch {
	b := &batch{recs: [][]byte{r.Data}, times: []int64{r.TimeMs}, since: r.TimeMs, round: 1}
	if !r.Event.IsZero() {
		b.events = []time.Time{r.Event}
	}
	return b
}
