package aof

import (
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/read"
)

// OnlyHere describes the upload backlog: the records that are not yet in the bucket, and would be lost with the disk.
// Without a bucket, these are all records. A record counts until a restore would recover it. The store's own records
// for idempotency keys, numbered requests and consumers count in Bytes and Oldest, but not in Records.
type OnlyHere struct {
	Records uint64 // durable records that have not been trimmed or deleted
	// Bytes is the size of their frames before compression; in a pack, 4 KiB more for each stream. Trimmed records
	// count as long as the file or pack has later records of their stream. If the journal tail in the bucket has some
	// records of a file, the size of the others is an estimate.
	Bytes int64
	// Oldest is the age of the oldest record. If records before it have been trimmed, or the store has been closed
	// meanwhile, it can be off by the time that passed while one journal file was filled. In a merged pack, it can be
	// off by that time for each pack that was merged into it.
	Oldest time.Duration
}

// backlog returns how many records are only on this disk, including those of the state streams.
func (s *writer) backlog() uint64 {
	var st Stats
	s.ledger.Read(func(c *catalog.Catalog) { s.onlyHere(c, &st) })
	return st.OnlyHere.Records
}

// stateBacklog returns the share of the state streams in the backlog.
func (s *writer) stateBacklog() (records uint64) {
	for _, t := range []*stateTable{s.dedup.keys, s.dedup.clients, s.consumers.table} {
		stream := t.find()
		if stream == nil {
			continue
		}
		safe := stream.lane.First() - 1
		if m := s.coordinator.Mover(); m != nil {
			safe = max(safe, m.NewestInBucket(stream.lane.Ordinal))
		}
		records += max(stream.lane.Durable(), safe) - safe
	}
	return records
}

// onlyHere adds up the files and packs with records that are in no object, and the space that they take. Its cost does
// not depend on the number of streams.
func (s *writer) onlyHere(c *catalog.Catalog, st *Stats) {
	o, oldest := &st.OnlyHere, int64(0)
	add := func(records uint64, bytes, sinceMs int64) {
		sinceMs = s.coordinator.DatedBy(sinceMs)
		if o.Records == 0 || sinceMs < oldest {
			oldest = sinceMs
		}
		o.Records, o.Bytes = o.Records+records, o.Bytes+bytes
	}
	begun := map[uint64]int64{} // when each hot file got its first record
	for _, f := range s.journal.DataFiles() {
		records, bytes, since := f.Live()
		begun[f.ID] = since
		inCatalog, sealed := c.File(f.ID)
		recycled := !sealed && f.State() == read.StateSealed // that is decided, and the file is about to be removed
		if records > 0 && !recycled && inCatalog.Pack == 0 {
			add(records, bytes, since)
			st.HotNeeded += f.Size()
		}
	}
	addPack := func(w catalog.Weight) {
		since := begun[w.File]
		if since == 0 || !w.Hot {
			since = c.NewestInPack(w.Pack)
		}
		add(w.LiveRecords, w.Live, since)
	}
	var lacking map[uint64]bool
	if m := s.coordinator.Mover(); m != nil {
		lacking = m.Lacking()
		for _, id := range m.Unnamed(c) {
			addPack(c.Weight(id))
		}
	}
	for id := range lacking {
		if f, known := c.PackFile(id); !known || !f.Needed {
			continue
		}
		w := c.Weight(id)
		st.WarmNeeded += w.Size
		addPack(w)
	}
	for id := range c.PacksToUpload() {
		w := c.Weight(id)
		st.WarmNeeded += w.Size
		if w.Copied && !slices.ContainsFunc(c.Former(id), func(o catalog.Object) bool { return lacking[o.Pack] }) {
			continue // its records are in the objects of the packs that it replaced
		}
		addPack(w)
	}
	if len(lacking) == 0 {
		oldest = max(oldest, s.uploads.behindTail(o))
	}
	if o.Records > 0 {
		o.Oldest = max(0, s.opts.Now().Sub(time.UnixMilli(oldest)))
	}
}

// behindTail limits o to the records that follow the tail. It returns a time in milliseconds that none of them
// precedes, 0 if there is no tail.
func (u *uploads) behindTail(o *OnlyHere) (sinceMs int64) {
	if u == nil {
		return 0
	}
	place, _ := u.mover.Tail.Reach()
	later := u.store.journal.Order.Placed() - place
	if place == 0 || later >= o.Records {
		return 0
	}
	o.Records, o.Bytes = later, int64(float64(o.Bytes)*float64(later)/float64(o.Records))
	return u.whole.Load()
}
