package sim_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/aof2/aof"
)

// This file says which contents a store may have, given the calls that the machines have made.

type deedKind uint8

const (
	appends deedKind = iota
	creates
	trims
	deletes
)

// deed is one call that changes a store. A client has one at a time under way, so their order is that of the journal.
type deed struct {
	id      int
	kind    deedKind
	by      *stint
	stream  *deed   // the call that created the stream
	name    string  // of the stream
	seq     aof.Seq // of the first record, or the oldest that a trim leaves
	count   int     // of the records
	forgets bool    // Forget follows the deletion

	synced   moment // when a sync of its bytes returned
	promised moment // since when every restore has to have it
	durable  bool   // it was acknowledged as durable
}

// moment orders the events of a fleet. 0 is never.
type moment int

func (m moment) by(other moment) bool { return m != 0 && m <= other }

func (d *deed) String() string {
	kind := [...]string{"append to", "creation of", "trim of", "deletion of"}[d.kind]
	return fmt.Sprintf("call %d (%s %s at %d, by %v)", d.id, kind, d.name, d.seq, d.by)
}

// record returns one of the records of an append.
func (d *deed) record(nth int) []byte {
	b := fmt.Appendf(nil, "<call %d>", d.id)
	rng := rand.New(rand.NewPCG(uint64(d.id), uint64(nth)))
	for range []int{0, 3, 20, 250}[rng.IntN(4)] {
		b = strconv.AppendUint(b, rng.Uint64(), 36)
	}
	return b
}

var deedMark = regexp.MustCompile(`<call (\d+)>`)

// deedsIn returns the ids of the calls that have records or metadata in b.
func deedsIn(b []byte) (ids []int) {
	for _, m := range deedMark.FindAllSubmatch(b, -1) {
		id, _ := strconv.Atoi(string(m[1]))
		ids = append(ids, id)
	}
	return ids
}

// contents is what a store has.
type contents struct {
	first   map[*deed]aof.Seq // of each stream
	records []held            // in the store's order
}

type held struct {
	of  *deed
	seq aof.Seq
}

func (c *contents) String() string {
	var parts []string
	for stream, first := range c.first {
		parts = append(parts, fmt.Sprintf("%s(%d) from %d;", stream.name, stream.id, first))
	}
	slices.Sort(parts)
	for _, r := range c.records {
		parts = append(parts, fmt.Sprintf("%s%d(%d)", r.of.name, r.seq, r.of.id))
	}
	return strings.Join(parts, " ")
}

// contentsOf reads a store, and compares the bytes of its records. find returns the call that a text names, or nil.
func contentsOf(ctx context.Context, s *aof.Store, find func([]byte) *deed) (*contents, error) {
	c := &contents{first: map[*deed]aof.Seq{}}
	for name, info := range s.Streams() {
		d := find(info.Metadata)
		if d == nil || d.name != name {
			return nil, fmt.Errorf("%w: stream %s with metadata %q", errInvented, name, info.Metadata)
		}
		c.first[d] = info.Bounds.First
	}
	for rec, err := range s.Read(ctx, aof.StoreReaderOptions{ToNewest: true}) {
		if err != nil {
			return nil, err
		}
		d := find(rec.Data)
		if d == nil || d.name != rec.Stream || !bytes.Equal(rec.Data, d.record(int(rec.Seq-d.seq))) {
			return nil, fmt.Errorf("%w: record %d of %s is %.40q", errInvented, rec.Seq, rec.Stream, rec.Data)
		}
		c.records = append(c.records, held{d, rec.Seq})
	}
	return c, nil
}

// history is the calls that have made a store, in their order.
type history []*deed

// decide applies a call to the streams.
func decide(first map[*deed]aof.Seq, d *deed) {
	switch d.kind {
	case creates:
		first[d] = 1
	case trims:
		first[d.stream] = max(first[d.stream], d.seq)
	case deletes:
		delete(first, d.stream)
	}
}

// streams returns the streams after all calls.
func (h history) streams() map[*deed]aof.Seq {
	first := map[*deed]aof.Seq{}
	for _, d := range h {
		decide(first, d)
	}
	return first
}

// left returns the records of a call that are neither trimmed nor deleted.
func (d *deed) left(first map[*deed]aof.Seq) (records []held) {
	from, exists := first[d.stream]
	for seq := max(from, d.seq); exists && seq < d.seq+aof.Seq(d.count); seq++ {
		records = append(records, held{d, seq})
	}
	return records
}

// explains returns the calls that c has, if c is the records of a prefix of h, under the decisions of that prefix or of
// a longer one. Records that those decisions remove count as present.
func (h history) explains(c *contents) (has history, ok bool) {
	records := 0
	if n := len(c.records); n > 0 {
		if records = slices.Index(h, c.records[n-1].of) + 1; records == 0 {
			return nil, false
		}
	}
	first, decisions := h[:records].streams(), -1
	for n := records; n <= len(h); n++ {
		if maps.Equal(first, c.first) {
			decisions = n
		}
		if n < len(h) {
			decide(first, h[n])
		}
	}
	if decisions < 0 {
		return nil, false
	}
	var want []held
	for i, d := range h[:decisions] {
		if left := d.left(c.first); i < records || len(left) == 0 {
			has, want = append(has, d), append(want, left...)
		}
	}
	return has, slices.Equal(want, c.records)
}
