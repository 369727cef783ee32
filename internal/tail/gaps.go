package tail

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/warm"
)

// Gaps collects the records that only the tail has although later records are in packs. The owner leaves such a gap if
// its disk fails to read a hot file or a pack. Hot files must follow all packs, so a restore makes packs of them.
type Gaps struct {
	packed uint64                         // the last place in a pack
	files  map[uint64]map[uint32][]record // by hot file and stream
}

// record is a record with bytes of its own.
type record struct {
	segment.Record
	epoch uint64
}

// appendRecords appends the records of the walker's frame.
func appendRecords(to []record, w *segment.Walker) ([]record, error) {
	for w.NextRecord() {
		r := record{*w.RecordRef(), w.FrameRef().Epoch}
		r.Attrs, r.Payload = slices.Clone(r.Attrs), slices.Clone(r.Payload)
		to = append(to, r)
	}
	return to, w.RecordErr()
}

// NewGaps returns the Gaps for a catalog from catalog.Restored.
func NewGaps(c *catalog.Catalog) *Gaps {
	return &Gaps{packed: c.LastPacked(), files: map[uint64]map[uint32][]record{}}
}

// takes keeps the records of the walker's frame if they lie in a gap.
func (g *Gaps) takes(c *catalog.Catalog, file uint64, w *segment.Walker) (taken bool, err error) {
	fr := w.FrameRef()
	if g == nil || fr.Place > g.packed {
		return false, nil
	}
	s, known := c.ByOrdinal(fr.Ordinal)
	_, packed := slices.BinarySearchFunc(s.Segments, fr.Last(), func(r catalog.PackRun, seq uint64) int {
		return cmp.Compare(min(max(seq, r.First), r.Last), seq)
	})
	if !known || packed || fr.Last() <= c.Removed(fr.Ordinal) {
		return false, nil
	}
	if g.files[file] == nil {
		g.files[file] = map[uint32][]record{}
	}
	g.files[file][fr.Ordinal], err = appendRecords(g.files[file][fr.Ordinal], w)
	return true, err
}

// Fill writes one pack for each hot file of the owner, and adds it to the catalog as not uploaded. If fsy is nil, it
// changes only the catalog. It returns the number of records.
func (g *Gaps) Fill(c *catalog.Catalog, store [16]byte, fsy fsys.FS) (records uint64, err error) {
	var tier *warm.Tier
	if fsy != nil && len(g.files) > 0 {
		if tier, _, err = warm.Open(warm.Config{FS: fsy, Next: c.NextPack()}); err != nil {
			return 0, err
		}
		defer func(c io.Closer) { err = errors.Join(err, c.Close()) }(tier)
	}
	for _, file := range slices.Sorted(maps.Keys(g.files)) {
		runs, d := g.files[file], catalog.Packed{Pack: c.NextPack(), File: file}
		maps.DeleteFunc(runs, func(ordinal uint32, r []record) bool { return r[len(r)-1].Seq <= c.Removed(ordinal) })
		if len(runs) == 0 {
			continue
		}
		build := func(add func([]byte) error) error { return buildPack(&d, store, runs, add) }
		var w warm.Written
		if tier == nil {
			err = build(func([]byte) error { return nil })
		} else {
			w, err = tier.Write(d.Pack, func(int) error { return nil }, nil, build)
		}
		if err != nil {
			return 0, err
		}
		d.Size, d.Checksum, d.Hash = w.Size, w.Checksum, w.Hash
		c.Fill(d)
		for _, s := range d.Segments {
			records += s.Last - max(s.First-1, c.Removed(s.Ordinal))
		}
	}
	return records, nil
}

// buildPack adds a segment for each run, and notes it in d.
func buildPack(d *catalog.Packed, store [16]byte, runs map[uint32][]record, add func([]byte) error) error {
	var b segment.Builder
	var off int64
	for _, ordinal := range slices.Sorted(maps.Keys(runs)) {
		run := runs[ordinal]
		first := run[0].Seq
		head := segment.Header{
			Store: store, ID: packs.SegmentID(d.Pack, off), Nonce: segment.SegmentNonce(store, d.Pack, ordinal),
		}
		err := b.Reset(head, segment.Start{Ordinal: ordinal, First: first, Restarted: first > 1}, add)
		if err == nil {
			err = b.Skip(first) // the digest of the earlier records is not known
		}
		for i := 0; i < len(run) && err == nil; i++ {
			err = b.Add(run[i].Record, run[i].epoch)
		}
		if err != nil {
			return err
		}
		built, err := b.Finish(nil)
		if err != nil {
			return err
		}
		d.Segments = append(d.Segments, catalog.Segment{
			Ordinal: ordinal, First: first, Last: built.Last, Off: off, Len: built.Size, Newest: built.Newest,
		})
		d.Places.First = min(cmp.Or(d.Places.First, built.FirstPlace), built.FirstPlace)
		d.Places.Last, off = max(d.Places.Last, built.LastPlace), off+built.Size
	}
	return nil
}
