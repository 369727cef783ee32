package aof

import (
	"context"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/sched"
)

const (
	stateSlack  = 4096            // a state stream may have this many superfluous records before it is shortened
	tidyEvery   = time.Minute     // while keys or clients may expire, or after a table could not be read
	ordersEvery = 2 * time.Second // how often a leader checks for changes by `aof send`
)

// stateKeeper is the worker that keeps the state streams short. In a pair, it also stores the holds of senders.
type stateKeeper struct {
	store   *writer
	ctx     context.Context // ends with the store
	cancel  context.CancelFunc
	worker  sync.WaitGroup
	written mark.Mark   // advances when a table needs attention
	ticking atomic.Bool // the worker will wake without a change

	tidied, failed time.Time // when expired keys were last trimmed, and when a table last could not be read
}

func newStateKeeper(s *writer) *stateKeeper {
	k := &stateKeeper{store: s}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	return k
}

func (k *stateKeeper) start() { k.worker.Go(func() { sched.Work(k.ctx.Done(), func() {}, k.plan) }) }

func (k *stateKeeper) stop() {
	k.cancel()
	k.worker.Wait()
}

// wrote is called after the records first to last of a table were accepted. Most calls wake nothing.
func (k *stateKeeper) wrote(t *stateTable, first, last uint64) {
	const every = stateSlack / 8
	if first == 1 || (first-1)/every != last/every || t.name != catalog.ConsumersStream && !k.ticking.Load() {
		k.written.Advance(k.written.At() + 1)
	}
}

// plan does the work that is due, and returns when to check again.
func (k *stateKeeper) plan() (next sched.Next) {
	s := k.store
	next.After(&k.written, k.written.At())
	changed, used := s.journal.Changed().At(), false
	if s.leading != nil {
		s.consumers.storeOrders(k.ctx)
		next.At = time.Now().Add(ordersEvery)
	}
	if s.ledger.Read(func(c *catalog.Catalog) { used = c.StateStreams() > 0 }); !used {
		return next
	}
	next.After(s.journal.Changed(), changed) // a file is sealed, or more is in the bucket
	if !s.journal.Supply.Wants().Active {    // opening a store must not change it
		return next
	}
	k.ticking.Store(false)
	if expires := k.tidy(); expires || time.Since(k.failed) < tidyEvery {
		k.ticking.Store(true)
		next.At = pace.Earliest(next.At, time.Now().Add(tidyEvery))
	}
	return next
}

// tidy shortens the streams, and reports whether any entry is still to expire. Failures are ignored: they only leave a
// stream longer, and the calls that need a table report why it cannot be read.
func (k *stateKeeper) tidy() (expires bool) {
	s := k.store
	if r := s.dedup; k.loaded(r.keys) {
		var expired uint64
		_ = r.keys.locked(func() error { expired, expires = r.byKey.Expire(), r.byKey.Used() > 0; return nil })
		lane := r.keys.find().lane
		if first := lane.First(); expired >= first+stateSlack || expired >= first && time.Since(k.tidied) >= tidyEvery {
			k.tidied = time.Now()
			_ = s.trim(k.ctx, lane, expired+1, nil)
		}
		expires = expires || expired >= lane.First()
	}
	if r := s.dedup; k.loaded(r.clients) {
		_ = r.clients.locked(func() error { r.byClient.Expire(); expires = expires || r.byClient.Used() > 0; return nil })
		k.compact(r.clients)
	}
	if k.loaded(s.consumers.table) {
		k.compact(s.consumers.table)
	}
	if t := s.kafkaTable(s.opts); k.loaded(t.stateTable) {
		_ = t.locked(func() error { t.sweep(); expires = expires || t.size() > 0; return nil })
		k.compact(t.stateTable)
	}
	return expires
}

// loaded reports whether a table exists and has been read.
func (k *stateKeeper) loaded(t *stateTable) bool {
	if t.find() != nil && time.Since(k.failed) >= tidyEvery && t.load(k.ctx) != nil {
		k.failed = time.Now()
	}
	return t.find() != nil && t.loaded.Load()
}

// compact writes a snapshot of a table if that is due, and trims the earlier records once the snapshot is safe.
func (k *stateKeeper) compact(t *stateTable) {
	s, lane := k.store, t.find().lane
	slack, sealed := k.slack(t)
	t.Snapshot(k.ctx, slack, context.WithCancel, func(_ context.Context, records []stateRecord) error {
		for len(records) > 0 {
			n, bytes := 1, int64(len(records[0].data))
			for ; n < len(records) && bytes < s.opts.MaxBatch/8; n++ {
				bytes += int64(len(records[n].data))
			}
			if _, err := t.tryChange(s, records[:n]...); err != nil {
				return err
			}
			records = records[n:]
		}
		t.freeUpTo = sealed
		return nil
	})
	var instance string
	var last uint64
	_ = t.locked(func() error { instance, last = t.Position().Instance, t.SnapshotEnd(); return nil })
	if last == 0 || s.journal.WaitDurable(k.ctx, lane, last) != nil {
		return
	}
	last = min(last, s.safeToTrimAfter(lane.Ordinal))
	t.NoteSafe(k.ctx, instance, last, func(before uint64) error { return s.trim(k.ctx, lane, before, nil) })
}

// safeToTrimAfter returns the last record of a stream on which a trim may rely. A bucket can learn of a trim before it
// has earlier records, so with a bucket this is the newest that it is known to have.
func (s *writer) safeToTrimAfter(ordinal uint32) uint64 {
	uploads := false
	s.ledger.Read(func(c *catalog.Catalog) { uploads = c.Claim() != 0 && !c.Parted() })
	switch {
	case s.opts.HotOnly:
	case s.mover != nil:
		return s.mover.NewestInBucket(ordinal)
	case uploads: // the store was opened without its bucket
		return 0
	}
	return math.MaxUint64
}

// slack returns the slack for a snapshot of a table. A single record keeps a whole pack, and without packs a whole
// journal file. The table is written again at once if its records keep much more space than a snapshot takes, because
// they could otherwise fill a small store, which could then not write the snapshot. sealed is the last sealed file.
//
// A table is also written again once some of its records are only in the bucket, because a restart during an outage
// could not read it. It must fit into a journal file for that, or each snapshot could cause the next eviction.
func (k *stateKeeper) slack(t *stateTable) (slack int, sealed uint64) {
	const recordBytes, packBytes, fewPacks = 400, 8 << 10, 4 // generous estimates
	s, kept, size, evicted := k.store, int64(0), 0, false
	s.ledger.Read(func(c *catalog.Catalog) {
		st, _ := c.ByName(t.name)
		switch sealed = c.LastFile(); {
		case !s.opts.HotOnly:
			dead := sort.Search(len(st.Segments), func(i int) bool { return st.Segments[i].Last >= st.First })
			kept = int64(len(st.Segments)-dead-fewPacks) * packBytes
			evicted = slices.ContainsFunc(st.Segments[dead:], func(g catalog.PackRun) bool {
				return c.Location(g.Pack).Evicted
			})
		case st.SealedNext > st.First:
			kept = int64(sealed-min(sealed, t.freeUpTo)) * s.opts.HotFileSize
		default:
			t.freeUpTo = sealed
		}
	})
	_ = t.locked(func() error { size = t.size(); return nil })
	if twice := 2 * int64(size) * recordBytes; kept > twice || evicted && twice <= s.opts.HotFileSize {
		return -1, sealed
	}
	return stateSlack, sealed
}
