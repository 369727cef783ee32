package aofprom

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// state is what one collection tells of.
type state struct {
	aof.Stats
	writable error      // why the store takes no appends, nil if it does
	pair     *wire.Pair // nil without a lease
}

// number is a counter or a gauge, with a value for each value of its label if it has one.
type number struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(s *state, put func(value float64, labels ...string))
}

// distribution is a histogram.
type distribution struct {
	desc *prometheus.Desc
	unit unit
	read func(s *state, put func(h aof.Histogram, labels ...string))
}

type (
	put          = func(value float64, labels ...string)
	putHistogram = func(h aof.Histogram, labels ...string)
)

func counter(name, help string, read func(*state) uint64) number {
	return number{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, func(s *state, put put) { put(float64(read(s))) }}
}

func gauge(name, help string, read func(*state) float64) number {
	return number{prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, func(s *state, put put) { put(read(s)) }}
}

// by is a number for each value of a label.
func by(label, name, help string, kind prometheus.ValueType, read func(*state, put)) number {
	return number{prometheus.NewDesc(name, help, []string{label}, nil), kind, read}
}

// withBucket is a gauge that a store without a bucket does not have.
func withBucket(name, help string, read func(*state) float64) number {
	g := gauge(name, help, read)
	always := g.read
	g.read = func(s *state, put put) {
		if s.Bucket {
			always(s, put)
		}
	}
	return g
}

// inPair is a gauge that only a store with a lease has.
func inPair(name, help string, read func(*wire.Pair) float64) number {
	desc := prometheus.NewDesc(name, help+" Absent without a lease.", nil, nil)
	return number{desc, prometheus.GaugeValue, func(s *state, put put) {
		if s.pair != nil {
			put(read(s.pair))
		}
	}}
}

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

var numbers = []number{
	counter("aof_appends_total", "Batches accepted.", func(s *state) uint64 { return s.Appends }),
	counter("aof_appended_records_total", "Records accepted.", func(s *state) uint64 { return s.Records }),
	counter("aof_appended_bytes_total", "Size of the frames accepted.", func(s *state) uint64 { return s.Bytes }),
	counter("aof_rounds_total", "Group commits written.", func(s *state) uint64 { return s.Rounds }),
	counter("aof_syncs_total", "Fsyncs of journal files.", func(s *state) uint64 { return s.Syncs }),
	counter("aof_write_failures_total", "Journal files abandoned after a failed write or fsync.",
		func(s *state) uint64 { return s.Poisoned }),
	counter("aof_expired_records_total", "Records trimmed because of the limits of their streams.", func(s *state) uint64 { return s.Expired }),
	counter("aof_expired_bytes_total", "Bytes trimmed by retention.",
		func(s *state) uint64 { return uint64(s.ExpiredBytes) }),
	by("kind", "aof_would_block_total", "Calls that met backpressure or had to wait, by cause.", prometheus.CounterValue,
		func(s *state, put put) {
			for kind, n := range s.WouldBlock {
				put(float64(n), kind.String())
			}
		}),
	by("step", "aof_file_steps_total", "Background operations completed.", prometheus.CounterValue,
		func(s *state, put put) {
			put(float64(s.Prepared), "prepare")
			put(float64(s.Sealed), "seal")
			put(float64(s.Cut), "cut")
			put(float64(s.Recycled), "recycle")
			put(float64(s.Merged), "merge")
			put(float64(s.Dropped), "drop")
			put(float64(s.Uploaded), "upload")
			put(float64(s.Evicted), "evict")
			put(float64(s.Hydrated), "hydrate")
			put(float64(s.Erased), "erase")
		}),
	by("event", "aof_events_total", "Events of the store, by their kind.", prometheus.CounterValue, func(s *state, put put) {
		for _, kind := range events {
			put(float64(s.Events[kind]), string(kind))
		}
	}),

	gauge("aof_streams", "Streams.", func(s *state) float64 { return float64(s.Streams) }),
	gauge("aof_unflushed_bytes", "Size of the frames that are accepted and not durable yet.", func(s *state) float64 { return float64(s.Unflushed) }),
	gauge("aof_appends_waiting", "Appends waiting for space.", func(s *state) float64 { return float64(s.Waiting) }),
	gauge("aof_read_only", "1 if the store accepts no appends until it is opened again.", func(s *state) float64 { return truth(errors.Is(s.writable, aof.ErrReadOnly)) }),
	gauge("aof_full", "1 if the store is full and cannot free space automatically.",
		func(s *state) float64 { return truth(errors.Is(s.writable, aof.ErrFull)) }),
	gauge("aof_idempotency_keys", "Idempotency keys that are remembered.",
		func(s *state) float64 { return float64(s.Keys) }),
	gauge("aof_idempotency_keys_limit", "Idempotency keys that can be remembered; 0 on a follower.",
		func(s *state) float64 { return float64(s.MaxKeys) }),
	gauge("aof_damage", "Record ranges, files and objects known to be damaged.",
		func(s *state) float64 { return float64(s.Damage) }),
	gauge("aof_retention_held", "1 if an unusually large expiry by age awaits confirmation.",
		func(s *state) float64 { return truth(s.RetentionHeld != nil) }),
	gauge("aof_only_here_records", "Records that would be lost with the disk: all, or those that the bucket lacks.", func(s *state) float64 { return float64(s.OnlyHere.Records) }),
	gauge("aof_only_here_bytes", "Uncompressed size of the upload backlog.",
		func(s *state) float64 { return float64(s.OnlyHere.Bytes) }),
	gauge("aof_only_here_seconds", "Age of the oldest record not yet uploaded.",
		func(s *state) float64 { return s.OnlyHere.Oldest.Seconds() }),
	withBucket("aof_bucket_bytes", "Size of the packs in the bucket. Absent without one.", func(s *state) float64 { return float64(s.ColdBytes) }),
	withBucket("aof_upload_blocked", "1 if uploads or evictions are blocked. Absent without a bucket.",
		func(s *state) float64 { return truth(s.UploadErr != nil) }),
	inPair("aof_pair_leads", "1 if this machine is the leader and its lease is valid.",
		func(p *wire.Pair) float64 { return truth(p.Role == wire.RoleLeads) }),
	inPair("aof_pair_lease_left_seconds", "Time until the lease expires; 0 on a follower.",
		func(p *wire.Pair) float64 { return p.LeftSeconds }),
	inPair("aof_pair_followers", "Followers that are ready to take over; 0 on a follower.",
		func(p *wire.Pair) (n float64) {
			for _, f := range p.Followers {
				n += truth(f.Trouble() == "")
			}
			return n
		}),
	inPair("aof_pair_behind_seconds", "Replication lag behind the bucket; 0 on the leader.",
		func(p *wire.Pair) float64 { return p.BehindSeconds }),
	by("tier", "aof_disk_bytes", "Disk space taken by packs (warm), and by everything else (hot).", prometheus.GaugeValue, func(s *state, put put) {
		put(float64(s.HotBytes), "hot")
		put(float64(s.WarmBytes), "warm")
	}),
	by("tier", "aof_disk_needed_bytes", "Disk space that holds the only copy of records, and so cannot be freed.",
		prometheus.GaugeValue, func(s *state, put put) {
			put(float64(s.HotNeeded), "hot")
			put(float64(s.WarmNeeded), "warm")
		}),
	by("tier", "aof_disk_budget_bytes", "Disk space that may be taken. Absent without a budget.", prometheus.GaugeValue, func(s *state, put put) {
		if s.HotBudget > 0 {
			put(float64(s.HotBudget), "hot")
		}
		if s.WarmBudget > 0 {
			put(float64(s.WarmBudget), "warm")
		}
	}),
	by("queue", "aof_queue_length", "Files, packs and objects that wait for background work.", prometheus.GaugeValue, func(s *state, put put) {
		eachQueue(&s.Queues, func(name string, q *aof.Queue) { put(float64(q.Waiting), name) })
	}),
	by("queue", "aof_queue_oldest_seconds", "How long the next job in the queue has waited.", prometheus.GaugeValue,
		func(s *state, put put) {
			eachQueue(&s.Queues, func(name string, q *aof.Queue) { put(q.Oldest.Seconds(), name) })
		}),
}

var distributions = []distribution{
	{prometheus.NewDesc("aof_append_seconds", "Durable appends and waits for durability, from call to return.", nil, nil), seconds, func(s *state, put putHistogram) { put(s.AppendTime) }},
	{
		prometheus.NewDesc("aof_write_seconds", "Write latency of a group commit.", nil, nil),
		seconds, func(s *state, put putHistogram) { put(s.WriteTime) },
	},
	{
		prometheus.NewDesc("aof_sync_seconds", "Fsync latency of a group commit.", nil, nil),
		seconds, func(s *state, put putHistogram) { put(s.SyncTime) },
	},
	{prometheus.NewDesc("aof_round_bytes", "Size of the groups of frames.", nil, nil), bytes, func(s *state, put putHistogram) { put(s.RoundBytes) }},
	{prometheus.NewDesc("aof_wait_seconds", "Time that appends waited for space, by last cause.", []string{"kind"},
		nil), seconds, func(s *state, put putHistogram) {
		put(s.AdmissionTime, aof.BlockAdmission.String())
		put(s.RolloverTime, aof.BlockRollover.String())
		put(s.FlushTime, aof.BlockFlush.String())
	}},
	{
		prometheus.NewDesc("aof_pause_seconds", "Pauses imposed on appends as backpressure.", nil, nil),
		seconds, func(s *state, put putHistogram) { put(s.PauseTime) },
	},
	{prometheus.NewDesc("aof_step_seconds", "How long the work on one file, pack or snapshot took.", []string{"step"}, nil), seconds, func(s *state, put putHistogram) {
		put(s.PrepareTime, "prepare")
		put(s.SealTime, "seal")
		put(s.SnapshotTime, "snapshot")
		put(s.CutTime, "cut")
		put(s.RecycleTime, "recycle")
		put(s.MergeTime, "merge")
		put(s.UploadTime, "upload")
		put(s.HydrateTime, "hydrate")
	}},
	{prometheus.NewDesc("aof_queue_seconds", "Time from queueing a job to completing it.", []string{"queue"},
		nil), seconds, func(s *state, put putHistogram) {
		eachQueue(&s.Queues, func(name string, q *aof.Queue) { put(q.Time, name) })
	}},
}

func eachQueue(q *aof.Queues, do func(name string, q *aof.Queue)) {
	do("prepare", &q.Prepare)
	do("seal", &q.Seal)
	do("cut", &q.Cut)
	do("upload", &q.Upload)
	do("merge", &q.Merge)
	do("erase", &q.Erase)
	do("hydrate", &q.Hydrate)
}

// events are all kinds of them. Each is published from the start, so that its first occurrence is an increase.
var events = []aof.EventKind{
	aof.EventRecovered, aof.EventPrepared, aof.EventRolled, aof.EventSealed, aof.EventRecycled, aof.EventCut, aof.EventMerged, aof.EventDropped,
	aof.EventProbed, aof.EventTaken, aof.EventMoved, aof.EventUploaded, aof.EventEvicted, aof.EventHydrated, aof.EventErased, aof.EventFenced,
	aof.EventWaiting, aof.EventTookOver, aof.EventLapsed, aof.EventRenewed,
	aof.EventKept,
	aof.EventSnapshot, aof.EventPoisoned, aof.EventReadOnly, aof.EventFailed, aof.EventDamage, aof.EventLifecycle, aof.EventUpgraded,
	aof.EventClock, aof.EventExpired, aof.EventHeld, aof.EventSkipped, aof.EventCreated, aof.EventDeleted,
}
