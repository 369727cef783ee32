package aof

import (
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/mover"
)

// Stats returns the counters since Open and the current sizes.
func (s *Store) Stats() Stats { return s.instance().role.stats() }

func (s *writer) stats() Stats {
	j := s.journal.Stats()
	st := Stats{
		Files: j.Files, FileBytes: j.FileBytes, Appends: j.Appends, Records: j.Records, Bytes: j.Bytes,
		Rounds: j.Rounds, Syncs: j.Syncs, Prepared: j.Prepared, Reused: j.Reused, Unflushed: j.Unflushed, Poisoned: j.Poisoned,
		HotBytes: s.room.Used(), HotBudget: s.room.Limit(), HotSpare: s.journal.Room.LeastFree(), Pinned: s.pinned(),
		WarmBytes: s.warmRoom.Used(), WarmBudget: s.warmRoom.Limit(),
		Cut: s.events.count(EventCut), Merged: s.events.count(EventMerged), Dropped: s.events.count(EventDropped),
		Uploaded: s.events.count(EventUploaded), Evicted: s.events.count(EventEvicted), Erased: s.events.count(EventErased), Hydrated: s.events.count(EventHydrated),
		Sealed: s.events.count(EventSealed), Recycled: s.events.count(EventRecycled), Snapshots: s.coordinator.Snapshots(),
		WouldBlock: map[BlockKind]uint64{
			BlockAdmission: j.BlockedAdmission, BlockRollover: j.BlockedRollover, BlockFlush: j.BlockedFlush,
			BlockHydration: s.fetches.started.Load(), BlockTail: s.fetches.tails.Load(), BlockLease: j.BlockedLapsed,
		},
		Waiting: j.Waiting, AppendTime: histogram(&s.appendTime), Events: s.events.all(),
		Queues: queues(s.coordinator.Queues()), Turns: s.coordinator.Turns(), MoverTurns: s.coordinator.Mover().Turns(),
	}
	m := s.journal.Metrics()
	st.WriteTime, st.SyncTime, st.RoundBytes = histogram(&m.Write), histogram(&m.Sync), histogram(&m.RoundBytes)
	st.AdmissionTime, st.RolloverTime, st.FlushTime = histogram(&m.Admission), histogram(&m.Rollover), histogram(&m.Flush)
	st.PauseTime = histogram(&m.Pause)
	for kind, h := range map[coordinator.ActionKind]*Histogram{
		coordinator.Prepare: &st.PrepareTime, coordinator.Seal: &st.SealTime,
		coordinator.Snapshot: &st.SnapshotTime, coordinator.Recycle: &st.RecycleTime, coordinator.Cut: &st.CutTime, coordinator.Merge: &st.MergeTime,
	} {
		*h = histogram(s.coordinator.Took(kind))
	}
	if m := s.coordinator.Mover(); m != nil {
		st.UploadTime, st.HydrateTime = histogram(m.Took(mover.Upload)), histogram(m.Took(mover.Hydrate))
		st.UploadErr, st.Bucket = s.uploadErr(), true
		st.BucketSeen, _ = m.Met()
		read, list := m.Bucket.Packs.Failures()
		_, erase := m.Trouble()
		st.ReadErr, st.ListErr, st.EraseErr = translate(read), translate(list), translate(erase)
	}
	s.ledger.Read(func(c *catalog.Catalog) {
		st.Streams, st.Packs = c.Len()-c.StateStreams(), c.PackCount()
		st.ColdPacks, st.ColdBytes = c.Uploaded()
		st.Backup = s.coordinator.Retention().Unconfirmed(c)
		s.onlyHere(c, &st)
	})
	st.OnlyHere.Records -= min(st.OnlyHere.Records, s.stateBacklog())
	retained(s, &st)
	st.Keys, st.MaxKeys = int64(s.dedup.usedKeys()), s.opts.MaxKeys
	for _, d := range s.damaged() {
		if !d.Write {
			st.Damage++
		}
	}
	return st
}

// DiskSpace returns how many bytes are available to the store on the file system of its directory, and the total size
// of that file system. As for df, space that is reserved for root is excluded from both.
func (s *Store) DiskSpace() (free, total int64, err error) {
	usage := s.fs.Usage
	if wr := s.instance().writer; wr != nil {
		usage = wr.room.Usage
	}
	u, err := usage()
	return u.Free, u.Total - u.Reserved, err
}

// Histogram is the distribution of one kind of value since Open. Each bucket's bound is a quarter of an octave above
// the previous one.
type Histogram struct {
	Count, Sum uint64
	Buckets    []Bucket // the buckets that are not empty, in order
}

// Bucket counts the values that are at most Upper and above the previous bucket's bound.
type Bucket struct{ Upper, Count uint64 }

// Quantile returns a value that a fraction q (0 to 1) of the values do not exceed, or 0 if there are none. It is at
// most a quarter above the exact quantile.
func (h Histogram) Quantile(q float64) uint64 {
	rank := max(1, min(h.Count, uint64(q*float64(h.Count)+0.999999)))
	for _, b := range h.Buckets {
		if b.Count >= rank {
			return b.Upper
		}
		rank -= b.Count
	}
	return 0
}

// Mean returns the arithmetic mean, or 0 if there are no values.
func (h Histogram) Mean() float64 {
	if h.Count == 0 {
		return 0
	}
	return float64(h.Sum) / float64(h.Count)
}

// histogram converts an internal histogram to its public form.
func histogram(m *metric.Histogram) Histogram {
	h := Histogram{Sum: m.Sum()}
	for upper, count := range m.Buckets() {
		h.Count += count
		h.Buckets = append(h.Buckets, Bucket{upper, count})
	}
	return h
}

// Queue is the pending background work of one kind, including the items in progress.
type Queue struct {
	Waiting int
	// Oldest is how long the next item has been waiting; time before Open does not count. For a View it is the age of
	// the newest record in that item, if known.
	Oldest time.Duration
	// Time is how long finished items took since Open, in nanoseconds from when each was due until it was done. A View
	// has none.
	Time Histogram
}

// Queues are the queues of background work, in the order in which records pass through them.
type Queues struct {
	Prepare Queue // journal files to be made ready for appends
	Seal    Queue // complete journal files to be sealed
	Cut     Queue // sealed journal files to be compressed into packs; none with HotOnly
	Upload  Queue // packs that are not in the bucket yet; none without a bucket
	Merge   Queue // packs to be merged, counted from when they were chosen
	Erase   Queue // objects that are no longer needed
	Hydrate Queue // packs to be downloaded to the local disk
}

// queues converts the queues of an open store to their public form.
func queues(q coordinator.Queues) Queues {
	public := func(w metric.Waits) Queue {
		if w.Took == nil {
			return Queue{} // nothing is hydrated without a bucket
		}
		return Queue{Waiting: w.Waiting, Oldest: w.Oldest, Time: histogram(w.Took)}
	}
	return Queues{
		Prepare: public(q.Prepare), Seal: public(q.Seal), Cut: public(q.Cut), Upload: public(q.Upload),
		Merge: public(q.Merge), Erase: public(q.Erase), Hydrate: public(q.Hydrate),
	}
}

// Queues reports the pending work, as far as the files show it. Only the program that has the store open knows which
// files it will prepare and which packs it will merge or hydrate.
func (v *View) Queues() (q Queues) {
	_, seal := v.journal.Queues()
	q.Seal.Waiting = seal.Waiting
	age := func(newestMs int64) time.Duration { return max(0, v.opts.Now().Sub(time.UnixMilli(newestMs))) }
	v.ledger.Read(func(c *catalog.Catalog) {
		b := coordinator.BacklogOf(c, v.opts.HotOnly, v.cold != nil || c.Claim() != 0)
		q.Cut.Waiting, q.Upload.Waiting, q.Erase.Waiting = b.Cut, b.Upload, b.Erase
		if b.Cut > 0 {
			q.Cut.Oldest = age(c.NewestInFile(b.NextCut))
		}
		if b.Upload > 0 {
			q.Upload.Oldest = age(c.NewestInPack(b.NextUpload))
		}
	})
	return q
}
