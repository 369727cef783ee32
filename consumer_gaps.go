package aof

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/aof2/aof/internal/catalog"
)

// This file relates trims and deletions, which count in seqs, to consumers, which count in global positions. A trim
// records the position of its last record in the catalog. A loss is derived from that, so it survives exactly as the
// trim does, even if a restore has the trim and an older position of the consumer.

// recordID identifies a record.
type recordID struct {
	ordinal uint32
	seq     uint64
}

// placeWait limits a read of one record on behalf of retention.
const placeWait = 10 * time.Second

// placeBounds is what the catalog and the journal know about the global position of a record.
type placeBounds struct {
	stream          catalog.StreamState
	least, most     uint64
	packed, evicted bool
}

// bounds returns bounds for the position of a record. Records of format 1, which have none, count as position 1.
func (cs *consumers) bounds(c *catalog.Catalog, r recordID) placeBounds {
	b := placeBounds{most: math.MaxUint64}
	b.stream, _ = c.ByOrdinal(r.ordinal)
	segments := b.stream.Segments
	i := sort.Search(len(segments), func(i int) bool { return segments[i].Last >= r.seq })
	if i < len(segments) && segments[i].First <= r.seq {
		p := c.PlacesIn(segments[i].Pack)
		b.least, b.most, b.packed, b.evicted = p.First, max(p.Last, 1), true, c.Location(segments[i].Pack).Evicted
	} else if l := cs.journal.Lane(r.ordinal); l != nil && r.seq <= l.Durable() {
		b.most = max(cs.journal.Order.Placed(), 1)
	}
	return b
}

// placeFor returns an upper bound for the position of a record. It reads the record, unless the bounds of its pack show
// for each consumer of its stream whether that has handled it. With an error, the bound is still valid.
func (cs *consumers) placeFor(ctx context.Context, r recordID) (placeBounds, error) {
	var b placeBounds
	cs.ledger.Read(func(c *catalog.Catalog) { b = cs.bounds(c, r) })
	unclear := func(c consumer) bool {
		at := c.Position.Place
		return (!b.packed || b.least <= at+1 && at < b.most) && c.selects(b.stream.Name)
	}
	err := cs.table.load(ctx)
	if err != nil || r.seq < b.stream.First || !slices.ContainsFunc(cs.all(), unclear) {
		return b, err
	}
	place, err := cs.exactPlace(ctx, r, &b.stream)
	if err == nil {
		b.most = place
	}
	return b, err
}

// exactPlace reads the position of a record. It caches the result, because retention asks again while a hold lasts.
func (cs *consumers) exactPlace(ctx context.Context, id recordID, s *catalog.StreamState) (uint64, error) {
	const mostCached = 1 << 16
	cs.mu.Lock()
	place, known := cs.places[id]
	cs.mu.Unlock()
	if known {
		return place, nil
	}
	_, place, err := cs.readOne(ctx, id, s)
	if err != nil {
		return 0, err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.places) >= mostCached {
		clear(cs.places)
	}
	cs.places[id] = max(place, 1)
	return cs.places[id], nil
}

// readOne returns the time and the global position of a record of the stream s.
func (l *readState) readOne(ctx context.Context, id recordID, s *catalog.StreamState) (time.Time, uint64, error) {
	lane := l.journal.Lane(id.ordinal)
	if lane == nil {
		return time.Time{}, 0, ErrNotFound
	} else if id.seq >= uint64(bounds(l.journal, lane).Next) {
		return time.Time{}, 0, ErrInvalid // Next would wait for an append
	}
	o := ReaderOptions{From: Seq(id.seq), To: Seq(id.seq)}
	r, err := newReader(ctx, l.journal, l.ledger, lane, s.Name, s.CreatedMs, o, l.fetches, nil)
	if err != nil {
		return time.Time{}, 0, err
	}
	defer func() { _ = r.Close() }() // which never fails
	rec, err := r.Next(ctx)
	return rec.Time, r.place, err
}

// trimPlace prepares the trim of a stream's records up to last. Its result gives catalog.Trimmed.Place within the
// decision. If the record cannot be read, a bound takes its place, which may stop a consumer that has lost nothing.
func (cs *consumers) trimPlace(ctx context.Context, ordinal uint32, last uint64) func(*catalog.Catalog) uint64 {
	r, place := recordID{ordinal, last}, uint64(math.MaxUint64)
	if cs.table.find() != nil {
		b, _ := cs.placeFor(ctx, r)
		place = b.most
	}
	return func(c *catalog.Catalog) uint64 {
		if _, used := c.ByName(catalog.ConsumersStream); !used {
			return 0 // earlier versions can still read the trim
		}
		if place := min(place, cs.bounds(c, r).most); place != math.MaxUint64 {
			return place
		}
		return cs.journal.Order.Placed() + 1 // the record is not durable, so no consumer has handled it
	}
}

// noteUploaded moves each hold to the position that the bucket has. Without uploads, that is the consumer's own.
func (cs *consumers) noteUploaded() {
	safe := uint64(math.MaxUint64)
	if s := cs.table.find(); s != nil && cs.store != nil {
		safe = cs.store.safeToTrimAfter(s.lane.Ordinal)
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, e := range cs.byName {
		for ; len(e.moves) > 0 && e.moves[0].seq <= safe; e.moves = e.moves[1:] {
			e.uploaded = e.moves[0].place
		}
	}
}

// holds reports whether a consumer holds the record of a stream at a position, or may do so.
func (cs *consumers) holds(stream string, place uint64) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, e := range cs.byName {
		if e.definition != nil && e.Hold && e.uploaded < place && e.selects(stream) {
			return true
		}
	}
	return cs.unsure > 0
}

// background returns the context for a read on behalf of retention.
func (cs *consumers) background() (context.Context, context.CancelFunc) {
	if cs.store == nil {
		return context.WithTimeout(context.Background(), placeWait)
	}
	return context.WithTimeout(cs.store.keeper.ctx, placeWait)
}

// Holds implements retention.Consumers. Records also stay while the table, or a record whose position decides whether
// a consumer loses it, is out of reach.
func (cs *consumers) Holds(full bool) func(ordinal uint32, last uint64) bool {
	if cs.table.find() == nil {
		return nil
	}
	away := false // one failed request is enough for a plan
	var noted sync.Once
	return func(ordinal uint32, last uint64) bool {
		ctx, cancel := cs.background()
		defer cancel()
		if away {
			cancel()
		}
		b, err := cs.placeFor(ctx, recordID{ordinal, last})
		away = away || ctx.Err() != nil || errors.Is(err, ErrUnavailable)
		noted.Do(cs.noteUploaded) // after the table has been loaded
		switch {
		case cs.store != nil && cs.store.leading != nil && !cs.ordered.Load() && cs.table.loaded.Load():
			return true // the files of senders' holds are about to be written
		case full && !b.evicted:
			return false
		case !cs.table.loaded.Load(), err != nil && away:
			return true
		}
		return cs.holds(b.stream.Name, b.most)
	}
}

// Trimming implements retention.Consumers.
func (cs *consumers) Trimming(ordinal uint32, last uint64, full bool) func(*catalog.Catalog) (uint64, bool) {
	ctx, cancel := cs.background()
	defer cancel()
	placeIn := cs.trimPlace(ctx, ordinal, last)
	return func(c *catalog.Catalog) (place uint64, held bool) {
		place, b := placeIn(c), cs.bounds(c, recordID{ordinal, last})
		return place, place != 0 && (!full || b.evicted) && cs.holds(b.stream.Name, place)
	}
}

// trimmed returns ErrTrimmed if a trim has removed records that a consumer had not handled.
func (cs *consumers) trimmed(c consumer) (err error) {
	cs.ledger.Read(func(cat *catalog.Catalog) {
		for s := range cat.TrimmedAfter(c.Position.Place, c.Since) {
			if c.selects(s.Name) {
				err = fmt.Errorf("%w, and consumer %q had not handled all earlier records, so it stops "+
					"until it is reset", &TrimmedError{Stream: s.Name, First: Seq(s.First)}, c.name)
				return
			}
		}
	})
	return err
}

// losing prepares the deletion or erasure of a stream's records up to last. Once that is accepted, its result reports
// the consumers that had not handled them all.
func (cs *consumers) losing(ctx context.Context, ordinal uint32, last uint64) (report func()) {
	l := cs.journal.Lane(ordinal)
	if cs.table.find() == nil || ordinal == 0 || l == nil || cs.table.load(ctx) != nil {
		return func() {}
	}
	var b placeBounds
	if min(last, l.Durable()) >= l.First() {
		b, _ = cs.placeFor(ctx, recordID{ordinal, min(last, l.Durable())})
	}
	stopped := map[string]bool{} // by a trim, whose mark goes with the stream
	for _, c := range cs.all() {
		cs.ledger.Read(func(cat *catalog.Catalog) {
			for s := range cat.TrimmedAfter(c.Position.Place, c.Since) {
				stopped[c.name] = stopped[c.name] || last == math.MaxUint64 && s.Ordinal == ordinal && c.selects(s.Name)
			}
		})
	}
	return func() {
		for _, c := range cs.all() {
			if stopped[c.name] || c.Position.Place < b.most && c.selects(b.stream.Name) {
				// If the store is full, only the event reports the gap.
				_, _ = cs.noteGap(c.name, false, fmt.Errorf("records of stream %d were deleted or erased", ordinal))
			}
		}
	}
}

// noteGap reports that a consumer misses records, and tries to count that durably. With accepts, the trims so far are
// no longer a loss for it.
func (cs *consumers) noteGap(name string, accepts bool, why error) (seq uint64, err error) {
	seq, err = cs.tryChange(func() (*consumerItem, error) {
		c := cs.get(name)
		if c.definition == nil {
			return nil, errNoConsumer(name)
		}
		if c.Gaps, c.NewGaps = c.Gaps+1, c.NewGaps+1; accepts {
			c.Since = cs.restart(c.Position, 0).Since
		}
		return &consumerItem{Name: name, Progress: &c.progress}, nil
	})
	if err == nil || !accepts {
		cs.events.aside(Event{Kind: EventSkipped, Detail: name, Err: fmt.Errorf("consumer %q misses records: %w", name, why)})
	}
	return seq, err
}
