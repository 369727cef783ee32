package sent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/statelog"
)

// Stream is the stream in which a server keeps its Table.
const Stream = aof.SendersStream

// itemType is the type of the records of Stream. Records of other types are passed over.
const itemType = "sent"

// item is a record of Stream, as JSON. It has values and no differences. So the items from any seq on add up to the
// table, provided that each fact has been written since. No item has the name of a stream, or a digest of a record.
type item struct {
	Key    string   `json:"key,omitempty"` // of the entry that the next two fields are about
	Branch *history `json:"branch,omitempty"`
	Lives  []Span   `json:"lives,omitempty"`

	Sender *row `json:"sender,omitempty"`
}

// history is a Branch with the facts that only the server needs.
type history struct {
	Branch
	Into   uint32    `json:"into"` // StreamInfo.ID of the stream that got the newest records
	Began  time.Time `json:"began,omitzero"`
	Sender ID        `json:"sender"` // the key of the row that sent last
	Via    []ID      `json:"via"`    // the sender's store, and then its Piece.Via
}

// entry is the server's knowledge of one stream of a sender.
type entry struct {
	branches []*history
	lives    map[uint32]Span
	version  aof.Seq // of the table, since which the entry is as it is
}

// mostLives is how many lives an entry keeps at least. A store knows as many of its own.
const mostLives = 10_000

// keyOf returns the key of an entry. The name is part of it, so a caller reaches only the entries of names that it has
// a right to. The key does not give the name away, because the stream's number is not stored.
func keyOf(stream ID, name string) string {
	sum := sha256.Sum256(append(binary.LittleEndian.AppendUint64(nil, uint64(stream)), name...))
	return hex.EncodeToString(sum[:16])
}

// Table is how far a store has the streams of its senders. It follows Stream, and reads it when it is first used. Any
// number of goroutines may use it.
type Table struct {
	src Source
	log *statelog.Table[*item] // its lock guards the fields below

	entries map[string]*entry
	rows    map[ID]*row
	via     map[uint32][]ID // by the id of a stream: the stores that its records came through
	inVia   map[hop]bool    // the elements of via, so that adding one takes constant time
}

// NewTable returns the table of a store.
func NewTable(src Source) *Table {
	t := &Table{src: src}
	t.log = statelog.New(statelog.Config[*item]{
		Open: t.open, Diverged: aof.ErrDiverged, Reset: t.reset, Apply: t.apply, Size: t.size, Parts: t.parts,
	})
	return t
}

func (t *Table) reset() {
	t.entries, t.rows, t.via, t.inVia = map[string]*entry{}, map[ID]*row{}, map[uint32][]ID{}, map[hop]bool{}
}

// size returns about how many items the table has.
func (t *Table) size() int {
	n := len(t.rows)
	for _, e := range t.entries {
		n += len(e.branches) + len(e.lives)/livesPerItem
	}
	return n
}

// entriesPerPart is how many entries a snapshot writes while loads wait.
const entriesPerPart = 256

// parts divides a snapshot: the rows come first, and then the entries.
func (t *Table) parts() []func() []*item {
	parts := []func() []*item{func() (items []*item) {
		for _, r := range t.rows {
			items = append(items, &item{Sender: r})
		}
		return items
	}}
	for keys := range slices.Chunk(slices.Collect(maps.Keys(t.entries)), entriesPerPart) {
		parts = append(parts, func() (items []*item) {
			for _, key := range keys {
				if e := t.entries[key]; e != nil {
					items = appendItems(items, key, e.branches, e.newestLives())
				}
			}
			return items
		})
	}
	return parts
}

// apply adds an item to the table, which keeps the item's memory.
func (t *Table) apply(it *item, version uint64) {
	if r := it.Sender; r != nil {
		if known := t.rows[r.key()]; known != nil {
			r.seen = known.seen
		}
		t.rows[r.key()] = r
	}
	if it.Key == "" {
		return
	}
	e := t.entries[it.Key]
	if e == nil {
		e = &entry{lives: map[uint32]Span{}}
		t.entries[it.Key] = e
	}
	e.version = aof.Seq(version)
	for _, s := range it.Lives {
		e.lives[s.Last.Life] = s
	}
	if len(e.lives) > mostLives+mostLives/10 {
		for _, s := range e.newestLives()[mostLives:] {
			delete(e.lives, s.Last.Life)
		}
	}
	b := it.Branch
	if b == nil {
		return
	}
	if i := slices.IndexFunc(e.branches, func(h *history) bool { return h.Suffix == b.Suffix }); i >= 0 {
		e.branches[i] = b
	} else {
		e.branches = append(e.branches, b)
	}
	for i, store := range b.Via {
		// The first store is the sender, which has a row too. Nothing else would bound the number of the others.
		if h := (hop{b.Into, store}); !t.inVia[h] && (i == 0 || len(t.via[b.Into]) < mostHops) {
			t.inVia[h], t.via[b.Into] = true, append(t.via[b.Into], store)
		}
	}
}

// hop says that records of a stream came through a store.
type hop struct {
	stream uint32
	store  ID
}

// mostHops is the number of stores for one stream beyond which the table only adds direct senders.
const mostHops = 4096

// union appends the elements of more that all lacks.
func union(all, more []ID) []ID {
	for _, id := range more {
		if !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return all
}

// newestLives returns the spans of an entry, those with the highest seqs first.
func (e *entry) newestLives() []Span {
	return slices.SortedFunc(maps.Values(e.lives), func(a, b Span) int {
		return cmp.Or(cmp.Compare(b.Last.Seq, a.Last.Seq), cmp.Compare(a.Last.Life, b.Last.Life))
	})
}

// livesPerItem keeps an item small: it is a record, and has the limit MaxRecord.
const livesPerItem = 8

// appendItems appends the items for some branches and lives of an entry.
func appendItems(items []*item, key string, branches []*history, lives []Span) []*item {
	for len(branches) > 0 || len(lives) > 0 {
		n := min(len(lives), livesPerItem)
		it := &item{Key: key, Lives: lives[:n]}
		if lives = lives[n:]; len(branches) > 0 {
			it.Branch, branches = branches[0], branches[1:]
		}
		items = append(items, it)
	}
	return items
}

// Via calls each with the stores that the records of a stream came through, for each of some StreamInfo.IDs. The
// answer covers all records that were durable before the call. The stores are valid until each returns.
func (t *Table) Via(ctx context.Context, streams []uint32, each func(i int, stores []ID)) error {
	return t.log.With(ctx, func() error {
		for i, id := range streams {
			each(i, t.via[id])
		}
		return nil
	})
}
