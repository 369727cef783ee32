package wire

import (
	"time"

	"github.com/aof2/aof"
)

// Place is where a range of a stream's records is, or several ranges side by side. The records of each tier and the damaged ones add up to
// all of them, so that nothing is hidden where ranges were joined.
type Place struct {
	First   aof.Seq `json:"first"`
	Last    aof.Seq `json:"last"`
	Newest  string  `json:"newest"`            // no record has a later time
	Bytes   int64   `json:"bytes"`             // before compression
	Hot     uint64  `json:"hot,omitempty"`     // records that are read from the journal
	Warm    uint64  `json:"warm,omitempty"`    // from packs on the disk
	Cold    uint64  `json:"cold,omitempty"`    // from the bucket
	Damaged uint64  `json:"damaged,omitempty"` // records that cannot be read
	Only    uint64  `json:"only_here,omitempty"`
	Ranges  int     `json:"ranges,omitempty"` // how many were joined; absent for one, which has what follows

	File   uint64 `json:"file,omitempty"` // the hot file with them
	Pack   uint64 `json:"pack,omitempty"` // the pack with them
	Path   string `json:"path,omitempty"` // the file that they are read from, below the directory of the store
	Key    string `json:"key,omitempty"`  // of the pack's object in the bucket
	Damage string `json:"damage,omitempty"`
}

// OfPlace describes one range. The bucket has the stream's readable records up to uploaded, whether in packs or in the
// journal tail.
func OfPlace(p aof.PlaceInfo, uploaded aof.Seq) Place {
	w := Place{
		First: p.First, Last: p.Last, Newest: Moment(p.Newest), Bytes: p.Bytes,
		File: p.File, Pack: p.Pack, Path: p.Path, Key: p.Key, Damage: p.Damage,
	}
	n := uint64(p.Last + 1 - p.First)
	switch p.Tier {
	case aof.TierHot:
		w.Hot = n
	case aof.TierWarm:
		w.Warm = n
	case aof.TierCold:
		w.Cold = n
	default:
		w.Damaged, uploaded = n, 0
	}
	if p.Key == "" && p.Last > uploaded {
		w.Only = min(n, uint64(p.Last-uploaded))
	}
	return w
}

// Kind is what places have in common that look the same: from where their records are read, and whether the bucket has them.
func (p *Place) Kind() [5]bool {
	return [...]bool{p.Hot > 0, p.Warm > 0, p.Cold > 0, p.Damaged > 0, p.Only > 0}
}

// Join adds the range behind this one.
func (p *Place) Join(next *Place) {
	newest := max(p.Newest, next.Newest)
	*p = Place{
		First: p.First, Last: next.Last, Newest: newest, Bytes: p.Bytes + next.Bytes,
		Hot: p.Hot + next.Hot, Warm: p.Warm + next.Warm, Cold: p.Cold + next.Cold, Damaged: p.Damaged + next.Damaged, Only: p.Only + next.Only,
		Ranges: max(1, p.Ranges) + max(1, next.Ranges),
	}
}

// File is a file of the journal.
type File struct {
	ID        uint64 `json:"id"`
	Path      string `json:"path"`
	Tier      string `json:"tier"` // hot
	State     string `json:"state"`
	Bytes     int64  `json:"bytes"`
	DataBytes int64  `json:"data_bytes"`
}

// OfFile describes a file of the journal.
func OfFile(f aof.FileInfo) File {
	return File{f.ID, f.Path, string(aof.TierHot), string(f.State), f.Bytes, f.DataBytes}
}

// Pack is a pack.
type Pack struct {
	ID        uint64 `json:"id"`
	Path      string `json:"path,omitempty"` // absent when it is in the bucket only
	Tier      string `json:"tier"`           // warm, or cold: not on the disk any more
	State     string `json:"state"`          // copy: its hot file is still there; packed, evicted, or dead: nobody can read any of it
	Key       string `json:"key,omitempty"`  // of its object, when it is in the bucket
	File      uint64 `json:"file"`           // the hot file that was cut into it
	Bytes     int64  `json:"bytes"`          // of the file
	DataBytes int64  `json:"data_bytes"`     // before they were compressed
	LiveBytes int64  `json:"live_bytes"`     // of those, what can still be asked for
}

// OfPack describes a pack; copied says whether the hot file is still there that was cut into it.
func OfPack(p aof.PackInfo, copied bool) Pack {
	w := Pack{p.ID, p.Path, string(aof.TierWarm), "packed", p.Key, p.File, p.Bytes, p.DataBytes, p.LiveBytes}
	if !p.Local {
		w.Tier, w.Path = string(aof.TierCold), ""
	}
	switch {
	case p.LiveBytes == 0:
		w.State = "dead"
	case !p.Local:
		w.State = "evicted"
	case copied:
		w.State = "copy"
	}
	return w
}

// Files is a page of them.
type Files struct {
	Files []File `json:"files"`
	Next  uint64 `json:"next,omitempty"` // the value of after for the next page
}

// Packs is a page of them.
type Packs struct {
	Packs []Pack `json:"packs"`
	Next  uint64 `json:"next,omitempty"`
}

// Places is where the records of a stream are.
type Places struct {
	Stream string  `json:"stream"`
	First  aof.Seq `json:"first"` // the oldest record
	Last   aof.Seq `json:"last"`  // the newest that can be read; below first if there is none
	Places []Place `json:"places"`
}

// Event is something that the store did or came across. Its ID grows from one to the next, also over a restart.
type Event struct {
	ID     int64  `json:"id"`
	Time   string `json:"time"`
	Event  string `json:"event"` // its kind
	File   uint64 `json:"file,omitempty"`
	Pack   uint64 `json:"pack,omitempty"`
	Detail string `json:"detail,omitempty"`
	Error  string `json:"error,omitempty"`
	Why    string `json:"why,omitempty"` // the error for people: without the names of the packages that it came through

	Stream   string `json:"stream,omitempty"` // that was created or deleted
	StreamID uint32 `json:"stream_id,omitempty"`
}

// OfEvent describes an event.
func OfEvent(id int64, e aof.Event) Event {
	w := Event{ID: id, Time: Moment(e.Time), Event: string(e.Kind), File: e.File, Pack: e.Pack, Detail: e.Detail, Stream: e.Stream, StreamID: e.StreamID}
	if e.Err != nil {
		w.Error = e.Err.Error()
	}
	return w
}

// Damage is a range of bytes that does not verify.
type Damage struct {
	File    string  `json:"file"`
	Offset  int64   `json:"offset"`
	Length  int64   `json:"length"`
	Stream  string  `json:"stream,omitempty"` // absent when it cannot be attributed
	First   aof.Seq `json:"first,omitempty"`
	Last    aof.Seq `json:"last,omitempty"`
	Problem string  `json:"problem"`
}

// Verified is what a verification found.
type Verified struct {
	Streams []string `json:"streams,omitempty"` // empty: everything
	OK      bool     `json:"ok"`
	Files   int      `json:"files"` // of the journal
	Packs   int      `json:"packs"` // that were read
	Frames  uint64   `json:"frames"`
	Records uint64   `json:"records"`
	Bytes   int64    `json:"bytes"`
	NotRead int      `json:"not_read"` // packs that are in the bucket only
	Damage  []Damage `json:"damage"`
	More    int      `json:"more_damage,omitempty"` // ranges that were left out
}

// Hydrated is what came back to the disk.
type Hydrated struct {
	Stream  string  `json:"stream"`
	Packs   int     `json:"packs"`
	Bytes   int64   `json:"bytes"`
	Seconds float64 `json:"seconds"`
}

// Evicted is what was removed from the disk, and what stayed.
type Evicted struct {
	Stream string `json:"stream"`
	Packs  int    `json:"packs"`
	Bytes  int64  `json:"bytes"`
	Kept   []Kept `json:"kept"`
	More   int    `json:"more_kept,omitempty"` // packs that were left out
}

// Kept is a pack that stayed on the disk.
type Kept struct {
	Pack  uint64 `json:"pack"`
	Bytes int64  `json:"bytes"`
	Why   string `json:"why"`
}

// Uploaded is what the bucket has of the store.
type Uploaded struct {
	Packs       int     `json:"packs"` // that came there
	Bytes       int64   `json:"bytes"` // of those
	BucketPacks int     `json:"bucket_packs"`
	BucketBytes int64   `json:"bucket_bytes"`
	Seconds     float64 `json:"seconds"`
}

// Sealed are the files that were sealed.
type Sealed struct {
	Sealed  []File  `json:"sealed"`
	Seconds float64 `json:"seconds"`
}

// Reclaimed is the room that came back.
type Reclaimed struct {
	Freed   int64   `json:"freed"`
	Seconds float64 `json:"seconds"`
}

// Expiry is a group of records that are beyond the limits of their stream.
type Expiry struct {
	Stream  string  `json:"stream"`
	First   aof.Seq `json:"first"`
	Last    aof.Seq `json:"last"`
	Records uint64  `json:"records"`
	Bytes   int64   `json:"bytes"`
	Newest  string  `json:"newest"`
	Reason  string  `json:"reason"`
	Held    bool    `json:"held"`
}

// Held says that too much became due by age at once.
type Held struct {
	Records   uint64  `json:"records"`
	Bytes     int64   `json:"bytes"`
	OfRecords uint64  `json:"of_records"`
	OfBytes   int64   `json:"of_bytes"`
	Share     float64 `json:"share"`
}

// OfHeld describes what is held; nil if nothing is.
func OfHeld(h *aof.RetentionHeld) *Held {
	if h == nil {
		return nil
	}
	return &Held{h.Records, h.Bytes, h.AgingRecords, h.AgingBytes, h.Share}
}

// Expired is what the limits of all streams ask for, or what was trimmed because of them.
type Expired struct {
	Time     string   `json:"time"`
	Expiries []Expiry `json:"expiries"`
	More     int      `json:"more_expiries,omitempty"` // groups that were left out
	Records  uint64   `json:"records"`                 // of all that are not held
	Bytes    int64    `json:"bytes"`
	Held     *Held    `json:"held,omitempty"`
}

// Moment writes a time as in all answers; the zero time is "".
func Moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}
