package locator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Verify holds a pack against every checksum there is: that of its bytes, those of
// its frames, and those of the segments in it that anybody can still read. What does
// not verify is the verifier's to report. Objects are read when remote says so; of a
// pack that lies in its object alone nothing is read otherwise, and wasRead is false. ahead is what Check has returned, nil if it was not asked.
func (l *Locator) Verify(ctx context.Context, v *read.Verifier, j *journal.Journal, pack uint64, ahead *Checked, remote bool, progress func(int64)) (wasRead bool, err error) {
	c, known := l.check(v, j, pack)
	c.ahead = ahead
	if known && !c.state.Evicted {
		there, err := c.local(ctx, progress)
		for err == nil && !there && l.isHere(pack) { // another file has replaced it, and is whole
			if c, known = l.check(v, j, pack); !known {
				return true, nil // merged since
			}
			there, err = c.local(ctx, progress)
		}
		if err != nil {
			return true, err
		}
		if !there { // dropped or evicted since it was looked up: the catalog knows which; or it is just coming
			c, known = l.check(v, j, pack)
			c.state.Evicted = true
		}
	}
	if !known {
		return true, nil // dropped meanwhile
	}
	c.ahead = nil
	if remote && c.state.Uploaded && l.Cold != nil {
		if err = c.object(ctx, progress); errors.Is(err, read.ErrElsewhere) {
			err = nil // another pack has the records by now, and is verified in its turn
		}
		return true, err
	}
	if c.state.Evicted {
		c.skip()
	}
	return !c.state.Evicted, nil
}

// isHere reports whether a pack lies on the local disk.
func (l *Locator) isHere(pack uint64) bool {
	_, err := l.Warm.Pack(pack)
	return err == nil
}

// check looks up where a pack is and who needs it.
func (l *Locator) check(v *read.Verifier, j *journal.Journal, pack uint64) (c *packCheck, known bool) {
	c = &packCheck{locator: l, verifier: v, journal: j, live: map[uint32]bool{}}
	l.Ledger.Read(func(cat *catalog.Catalog) {
		if c.state, known = cat.Pack(pack); !known {
			return
		}
		for _, s := range c.state.Segments {
			// The catalog knows of trims and deletions before they are durable, and readers do not: they still need all of it.
			if l := j.Lane(s.Ordinal); l != nil && s.Last >= l.First() {
				c.live[s.Ordinal] = true
			}
		}
	})
	return c, known
}

// Checked is what was found in a pack on the local disk before its turn. Damage and errors are kept for the turn,
// because the store may have repaired the pack by then.
type Checked struct {
	damage   []*packs.DamageError
	err      error
	segments map[uint32]*read.Checked // only of a pack that is whole
}

// Check verifies the copy of a pack on the local disk before its turn, as read.Verifier.Check does. It returns nil if
// the pack has to be read in its turn.
func (l *Locator) Check(ctx context.Context, v *read.Verifier, j *journal.Journal, pack uint64, give func()) *Checked {
	c, known := l.check(v, j, pack)
	if !known || c.state.Evicted {
		return nil
	}
	if damage, err := l.Warm.Verify(ctx, pack, give); err != nil || len(damage) > 0 {
		return &Checked{damage: damage, err: err}
	}
	whole := &Checked{segments: map[uint32]*read.Checked{}}
	for _, s := range c.state.Segments {
		lane := j.Lane(s.Ordinal)
		if lane == nil || !c.live[s.Ordinal] {
			continue
		}
		if whole.segments[s.Ordinal] = v.Check(ctx, l.OnDisk(s.Ordinal, c.state.Run(s)), &lane.Stream, s.First, s.Last, give); whole.segments[s.Ordinal] == nil {
			return nil
		}
	}
	return whole
}

// packCheck is a pack while it is verified.
type packCheck struct {
	ahead    *Checked // nil if the pack was not read before its turn
	locator  *Locator
	verifier *read.Verifier
	journal  *journal.Journal
	state    catalog.PackState
	live     map[uint32]bool // streams that have a segment in it which can be read
	damage   []*packs.DamageError
	told     []bool // damage that has been attributed
}

// local verifies the copy on the local disk. there is false when it went meanwhile.
func (c *packCheck) local(ctx context.Context, progress func(int64)) (there bool, err error) {
	var damage []*packs.DamageError
	if c.ahead != nil {
		damage, err = c.ahead.damage, c.ahead.err
	} else {
		damage, err = c.locator.Warm.Verify(ctx, c.state.Pack, c.verifier.Give)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(c.live) == 0:
		return true, nil // nobody needs it: a running program has dropped it, as a view will hear of later
	case errors.Is(err, fs.ErrNotExist) && c.locator.Beside && c.found():
		return true, fmt.Errorf("%s: %w", warm.Name(c.state.Pack), read.ErrStale)
	case errors.Is(err, fs.ErrNotExist):
		damage = c.gone(warm.Name(c.state.Pack), "the pack is missing")
	case errors.Is(err, warm.ErrUnknown):
		if len(damage) == 0 || !c.found() { // otherwise the damage was met, and repaired at once
			return false, nil
		}
	case err != nil:
		return true, err
	}
	return c.segments(ctx, damage, progress, c.locator.OnDisk)
}

// found reports whether the pack was there when the view was made: then the program beside it has merged it with others,
// or evicted it.
func (c *packCheck) found() bool {
	_, err := c.locator.Warm.Pack(c.state.Pack)
	return err == nil
}

// object verifies the object. Where the pack lies here as well, its segments are as
// they are there, and no record is lost with it.
func (c *packCheck) object(ctx context.Context, progress func(int64)) error {
	p, err := c.locator.Cold.Pack(c.state.Pack)
	if err == nil {
		defer p.Quietly()() // to verify a pack is no reason to bring it here
	}
	damage, err := c.locator.Cold.Verify(ctx, c.state.Pack, c.verifier.Give)
	if p != nil && (len(damage) > 0 || errors.Is(err, cold.ErrMissing)) {
		if instead := c.locator.givenUp(p); instead != nil {
			return instead
		}
	}
	switch {
	case errors.Is(err, cold.ErrMissing) && !c.needed():
		return nil // a new bucket never gets it; or it went while it was read
	case errors.Is(err, cold.ErrMissing):
		damage = c.gone(cold.Key(c.state.Claim, c.state.Pack), "the object is missing")
	case errors.Is(err, cold.ErrUnknown):
		return nil
	case err != nil:
		return err
	}
	if !c.state.Evicted {
		c.damage, c.told = damage, make([]bool, len(damage))
		c.reportUnattributed()
		return nil
	}
	at := catalog.Location{Claim: c.state.Claim, Uploaded: true, Evicted: true}
	_, err = c.segments(ctx, damage, progress, func(ordinal uint32, r catalog.PackRun) *read.File {
		return c.locator.inBucket(ordinal, r, at, read.Wanted{End: math.MaxUint64})
	})
	return err // an object goes when nobody needs it any more
}

// needed reports whether the bucket still has to have the object, because somebody can read a record in it.
func (c *packCheck) needed() bool {
	var now catalog.PackFile
	c.locator.Ledger.Read(func(cat *catalog.Catalog) { now, _ = cat.PackFile(c.state.Pack) })
	return now.Needed && now.Uploaded && now.Claim == c.state.Claim
}

// gone is the damage of a copy that is not there.
func (c *packCheck) gone(name, problem string) []*packs.DamageError {
	return []*packs.DamageError{{Pack: name, StoredLen: c.state.Size, Len: packs.MaxBytes, Err: errors.New(problem)}}
}

// segments verifies what can be read of a copy. there is false when the copy went
// meanwhile.
func (c *packCheck) segments(ctx context.Context, damage []*packs.DamageError, progress func(int64), in func(uint32, catalog.PackRun) *read.File) (there bool, err error) {
	c.damage, c.told = damage, make([]bool, len(damage))
	for _, s := range c.state.Segments {
		if ctx.Err() != nil {
			return true, ctxerr.Error(ctx)
		}
		if !c.live[s.Ordinal] {
			continue
		}
		f := in(s.Ordinal, c.state.Run(s))
		if there, err := c.segment(ctx, f, s, progress); err != nil || !there {
			return there, err
		}
	}
	c.reportUnattributed()
	return true, nil
}

// skip leaves the segments out that are not read.
func (c *packCheck) skip() {
	for _, s := range c.state.Segments {
		if l := c.journal.Lane(s.Ordinal); l != nil && c.live[s.Ordinal] {
			c.verifier.Passed(&l.Stream, s.Last)
		}
	}
}

// segment verifies one segment, or says which of its records are lost.
func (c *packCheck) segment(ctx context.Context, f *read.File, s catalog.Segment, progress func(int64)) (there bool, err error) {
	l := c.journal.Lane(s.Ordinal)
	if l == nil {
		return true, nil
	}
	if c.ahead != nil && c.verifier.Take(c.ahead.segments[s.Ordinal]) {
		progress(s.Len)
		return true, nil
	}
	whole := true
	for i, d := range c.damage {
		from, to := f.Within(d.Off, d.Len)
		if to == 0 {
			continue
		}
		whole, c.told[i] = false, true
		if first, last := c.records(f, s, from, to); last >= l.First() {
			c.verifier.Report(read.Damage{
				File: d.Pack, Offset: d.StoredOff, Length: d.StoredLen, Ordinal: s.Ordinal, First: max(first, l.First()), Last: last, Problem: d.Err.Error(),
			})
		}
	}
	if whole {
		return c.verifier.Segment(ctx, f, &l.Stream, s.Last, progress)
	}
	c.verifier.Passed(&l.Stream, s.Last)
	return true, nil
}

// records are those of a segment that lie between two of its offsets; all of them
// where its index cannot be read, or was hit itself.
func (c *packCheck) records(f *read.File, s catalog.Segment, from, to int64) (first, last uint64) {
	r, err := c.journal.Records.RunOf(f, s.Ordinal)
	if err != nil {
		return s.First, s.Last
	}
	for i, e := range r.Extents {
		if e.Off+e.Len <= from || e.Off >= to {
			continue
		}
		if first == 0 {
			first = e.First
		}
		if last = s.Last; i+1 < len(r.Extents) {
			last = r.Extents[i+1].First - 1
		}
	}
	return first, last
}

// reportUnattributed reports damage that hits no record anybody can read.
func (c *packCheck) reportUnattributed() {
	for i, d := range c.damage {
		if !c.told[i] {
			c.verifier.Report(read.Damage{File: d.Pack, Offset: d.StoredOff, Length: d.StoredLen, Problem: d.Err.Error()})
		}
	}
}
