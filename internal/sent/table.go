package sent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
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
	src  Source
	turn chan struct{} // full while a call uses the fields below

	life    string
	at      aof.Cursor // the last record of Stream that the table has
	safe    aof.Seq    // a record of Stream that the bucket is known to have
	entries map[string]*entry
	rows    map[ID]*row
	via     map[uint32][]ID // by the id of a stream: the stores that its records came through
	inVia   map[hop]bool    // the elements of via, so that adding one takes constant time
	tidying tidying
}

// NewTable returns the table of a store.
func NewTable(src Source) *Table {
	t := &Table{src: src, turn: make(chan struct{}, 1)}
	t.reset(0)
	return t
}

// reset empties the table, for the Stream with that number.
func (t *Table) reset(stream ID) {
	if t.at.Seq != 0 || t.life == "" {
		t.life = rand.Text()
	}
	t.at, t.safe, t.tidying = Mark{}.In(stream), 0, tidying{}
	t.entries, t.rows, t.via = map[string]*entry{}, map[ID]*row{}, map[uint32][]ID{}
	t.inVia = map[hop]bool{}
}

// with calls do while no other call uses the table, and the table has all durable records of Stream.
func (t *Table) with(ctx context.Context, do func() error) error {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	err := t.catchUp(ctx)
	if errors.Is(err, aof.ErrDiverged) { // a follower has got another history
		t.reset(0)
		err = t.catchUp(ctx)
	}
	if errors.Is(err, aof.ErrCorrupt) {
		return fmt.Errorf("the senders' cursors cannot be read: %w. Run `aof repair`, "+
			"or trim that stream past the damage with `aof trim --force`, which may cause duplicate records", err)
	}
	if err != nil {
		return err
	}
	return do()
}

// catchUp reads the records that the table lacks.
func (t *Table) catchUp(ctx context.Context) error {
	h, err := Open(ctx, t.src, Stream)
	if err != nil && !errors.Is(err, aof.ErrNotFound) {
		return err
	}
	if uint64(h.ID) != t.at.Stream {
		t.reset(h.ID)
	}
	if err != nil || t.at.Seq >= h.Bounds.Durable && t.at.Seq < h.Bounds.Next {
		return nil
	}
	r, err := h.Reader(aof.ReaderOptions{FromCursor: t.at, ToNewest: true})
	if errors.Is(err, aof.ErrTrimmed) { // the remaining records repeat all facts
		r, err = h.Reader(aof.ReaderOptions{ToNewest: true})
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // which never fails
	for {
		rec, err := r.Next(ctx)
		if errors.Is(err, io.EOF) {
			t.at = r.Cursor()
			return nil
		}
		if err != nil {
			return err
		}
		if rec.Type == itemType {
			var it item
			if err := json.Unmarshal(rec.Data, &it); err != nil {
				return &aof.CorruptError{Stream: Stream, First: rec.Seq, Last: rec.Seq, Problem: err.Error()}
			}
			t.apply(&it, rec.Seq)
		}
		t.at = r.Cursor()
	}
}

// apply adds an item to the table, which keeps the item's memory.
func (t *Table) apply(it *item, version aof.Seq) {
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
	e.version = version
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

// write accepts one commit with the items and the parts, and adds the items to the table. The items come first, so that
// a reader of all streams sees the commit's last record. ErrMismatch: Stream has a record that the table lacks.
func (t *Table) write(
	ctx context.Context, store *aof.Store, items []*item, parts []aof.Part, groups []int,
) ([]aof.PartReceipt, error) {
	own := aof.Part{Stream: Stream, Records: make([]aof.Entry, len(items))}
	for i, it := range items {
		data, err := json.Marshal(it)
		if err != nil {
			return nil, err
		}
		own.Records[i] = aof.Entry{Type: itemType, Data: data}
	}
	records := len(items)
	for _, p := range parts {
		records += len(p.Records)
	}
	own.Records[0].Headers = []aof.Header{{Name: "records", Value: strconv.Itoa(records)}} // a takeover's copy reads it
	done, err := store.Commit(ctx, &aof.Commit{
		If:     []aof.Condition{{Stream: Stream, After: t.at}},
		Append: append([]aof.Part{own}, parts...),
		Ack:    aof.AckAccepted,
		Groups: append(slices.Repeat([]int{1}, len(items)), groups...), // readers see the commits of the sender
	})
	if err != nil {
		return nil, err
	}
	for _, it := range items {
		t.apply(it, done.Parts[0].Last)
	}
	t.at = done.Parts[0].Cursor
	return done.Parts[1:], nil
}

// Via calls each with the stores that the records of a stream came through, for each of some StreamInfo.IDs. The
// answer covers all records that were durable before the call. The stores are valid until each returns.
func (t *Table) Via(ctx context.Context, streams []uint32, each func(i int, stores []ID)) error {
	return t.with(ctx, func() error {
		for i, id := range streams {
			each(i, t.via[id])
		}
		return nil
	})
}
