package wire

import (
	"errors"

	"github.com/aof2/aof"
)

// Store is how a store is.
type Store struct {
	State    string `json:"state"`         // open, full or read-only
	Why      string `json:"why,omitempty"` // unless it is open
	Streams  int    `json:"streams"`
	Files    int    `json:"files"`     // of the journal
	HotBytes int64  `json:"hot_bytes"` // of them
	Packs    int    `json:"packs"`     // on the disk or in the bucket

	Bucket      bool   `json:"bucket"` // packs are uploaded
	BucketPacks int    `json:"bucket_packs"`
	BucketBytes int64  `json:"bucket_bytes"`
	BucketHas   string `json:"bucket_has,omitempty"`   // how far it is behind, for people
	BucketSeen  string `json:"bucket_seen,omitempty"`  // when it last was there and this store's; absent if it has not answered since the store was opened
	UploadError string `json:"upload_error,omitempty"` // why nothing is uploaded at present

	HotRoom  Room `json:"hot_room"`  // for everything but packs
	WarmRoom Room `json:"warm_room"` // for packs

	OnlyRecords uint64  `json:"only_here_records"` // which would be lost with the disk
	OnlyBytes   int64   `json:"only_here_bytes"`
	OnlySeconds float64 `json:"only_here_seconds"` // the age of the oldest

	Queues    Queues   `json:"queues"`
	Waiting   int      `json:"waiting"`        // appends that wait for room
	Unflushed int64    `json:"unflushed"`      // bytes accepted and not durable yet
	Held      *Held    `json:"held,omitempty"` // by the limits of streams, until that is confirmed
	Pinned    []string `json:"pinned_by"`      // streams that keep room from being freed, eight at most
	Damage    int      `json:"damage"`         // places that somebody has met and that are still damaged
}

// Room is what files take on the disk.
type Room struct {
	Used   int64 `json:"used"`
	Needed int64 `json:"needed"`          // the part that is not freed when others need it
	Limit  int64 `json:"limit,omitempty"` // absent if there is only that of the disk
}

// Now is a store at this moment, for whoever looks again and again.
type Now struct {
	Store
	Time     string    `json:"time"`
	Findings []Finding `json:"findings"`             // what is wrong, the most urgent first
	DiskFree int64     `json:"disk_free,omitempty"`  // bytes that the store may still take there; absent if the disk does not say
	DiskSize int64     `json:"disk_bytes,omitempty"` // of the whole disk

	Pair *Pair `json:"pair,omitempty"` // absent without a lease

	Sends      []Sends `json:"sends,omitempty"`       // the servers that the store sends to
	HasSenders bool    `json:"has_senders,omitempty"` // other stores have sent to this one

	Consumers []Consumer `json:"consumers,omitempty"` // only on a leader

	DiskLacks int64 `json:"disk_lacks,omitempty"` // bytes more that have to be free there for appends to go on
	Short     bool  `json:"short,omitempty"`      // there is no room for another file of the journal: appends fail, or will when the open one is full

	// FullSeconds is when the first budget is used up, or the disk, if it goes on as in the last hour. Absent if nothing grows, or if the
	// store has been looked at for less than ten minutes.
	FullSeconds float64 `json:"full_in_seconds,omitempty"`

	Second   *Rates `json:"per_second,omitempty"` // absent if there is nothing yet to tell it from
	Started  string `json:"started"`              // when the program began to show the store
	Killed   bool   `json:"killed,omitempty"`     // the program before it did not close the store: it was killed or crashed, or the power was lost
	Watched  string `json:"watched"`              // damage that was met since is among the findings for as long as it is there
	Verified string `json:"verified,omitempty"`   // when everything on the disk was last read and found intact; absent if it never was since then

	// Since the store was opened.
	Appends uint64 `json:"appends"`
	Records uint64 `json:"records"`
	Bytes   uint64 `json:"bytes"`
	Syncs   uint64 `json:"syncs"`

	Event  int64 `json:"newest_event"`  // the id of the newest event, 0 if there is none
	Sample int64 `json:"newest_sample"` // the same in the history
}

// Rates are how much a store did in a second, over the last ten or so.
type Rates struct {
	Appends float64 `json:"appends"`
	Records float64 `json:"records"`
	Bytes   float64 `json:"bytes"`
	Syncs   float64 `json:"syncs"`
}

// Finding is something that is wrong with a store.
type Finding struct {
	Kind    string `json:"kind"`   // one word
	Urgent  bool   `json:"urgent"` // records are refused or in danger
	What    string `json:"what"`   // happens, in a sentence
	Why     string `json:"why,omitempty"`
	Do      string `json:"do"`      // first
	Runbook string `json:"runbook"` // a section of docs/runbook.md, by its heading or its anchor's words
}

// Queues is the pending work.
type Queues struct {
	Prepare Queue `json:"prepare"`
	Seal    Queue `json:"seal"`
	Cut     Queue `json:"cut"`
	Upload  Queue `json:"upload"`
	Merge   Queue `json:"merge"`
	Erase   Queue `json:"erase"`
	Hydrate Queue `json:"hydrate"`
}

// Queue is the pending work of one kind.
type Queue struct {
	Waiting int     `json:"waiting"`
	Oldest  float64 `json:"oldest_seconds,omitempty"` // since when the next one waits
}

// OfQueue describes a queue.
func OfQueue(q aof.Queue) Queue { return Queue{q.Waiting, q.Oldest.Seconds()} }

// OfStore describes a store that is open. writable is what Store.Writable says.
func OfStore(s *aof.Stats, writable error) Store {
	w := Store{
		State: "open", Streams: s.Streams, Files: s.Files, HotBytes: s.FileBytes, Packs: s.Packs,
		Bucket: s.Bucket, BucketPacks: s.ColdPacks, BucketBytes: s.ColdBytes, BucketSeen: Moment(s.BucketSeen),
		BucketHas: BucketHas(s),
		HotRoom:   Room{s.HotBytes, s.HotNeeded, s.HotBudget}, WarmRoom: Room{s.WarmBytes, s.WarmNeeded, s.WarmBudget},
		OnlyRecords: s.OnlyHere.Records, OnlyBytes: s.OnlyHere.Bytes, OnlySeconds: s.OnlyHere.Oldest.Seconds(),
		Queues: Queues{
			OfQueue(s.Queues.Prepare), OfQueue(s.Queues.Seal), OfQueue(s.Queues.Cut), OfQueue(s.Queues.Upload), OfQueue(s.Queues.Merge),
			OfQueue(s.Queues.Erase), OfQueue(s.Queues.Hydrate),
		},
		Waiting: s.Waiting, Unflushed: s.Unflushed, Held: OfHeld(s.RetentionHeld), Pinned: append([]string{}, s.Pinned...), Damage: s.Damage,
	}
	if writable != nil {
		w.Why = writable.Error()
		if w.State = "read-only"; errors.Is(writable, aof.ErrFull) {
			w.State = "full"
		}
	}
	if s.UploadErr != nil {
		w.UploadError = s.UploadErr.Error()
	}
	return w
}

// Events are the events behind one of them.
type Events struct {
	Events []Event `json:"events"`
	Next   int64   `json:"next"` // the value of after for those to come
}

// StreamEvents are the streams that were created and deleted since an answer.
type StreamEvents struct {
	Events []Event `json:"events"`
	Next   string  `json:"next"`             // the value of after for those to come
	Missed bool    `json:"missed,omitempty"` // there may have been others: list the streams
}

// History is the samples of the last hour. Where one is missing, nothing was appended and nothing has changed, except in gaps.
type History struct {
	Seconds float64  `json:"seconds"` // that a sample is about
	Since   string   `json:"since"`   // when the first could have been taken: what was before is not known
	Gaps    []Gap    `json:"gaps"`    // in which nobody took samples: what was then is not known either
	Samples []Sample `json:"samples"`
	Next    int64    `json:"next"` // the value of after for those to come
}

// Gap is a time about which nothing is known.
type Gap struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Sample is what a store did within some seconds, and how it stood at their end.
type Sample struct {
	ID        int64   `json:"id"`
	Time      string  `json:"time"` // of the end
	Appends   uint64  `json:"appends"`
	Records   uint64  `json:"records"`
	Bytes     uint64  `json:"bytes"`
	Syncs     uint64  `json:"syncs"`
	AppendP50 float64 `json:"append_p50_seconds"`
	AppendP99 float64 `json:"append_p99_seconds"`
	SyncP99   float64 `json:"sync_p99_seconds"`

	Waiting     int    `json:"waiting"`    // appends that wait for room
	Queued      int    `json:"queued"`     // files and packs that wait to be sealed, cut or uploaded
	Hot         int64  `json:"hot_used"`   // on the disk, by everything but packs
	Warm        int64  `json:"warm_used"`  // by packs
	HotNeeded   int64  `json:"hot_needed"` // the part that is not freed when others need it
	WarmNeeded  int64  `json:"warm_needed"`
	Bucket      int64  `json:"bucket_bytes"`      // of objects
	OnlyRecords uint64 `json:"only_here_records"` // which would be lost with the disk
	OnlyBytes   int64  `json:"only_here_bytes"`
}
