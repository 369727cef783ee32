package aof

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/read"
)

// anchor is for a reader that was placed after the newest record. Its cursor may be saved before it reads any record,
// and still has to notice a store that went back. So anchor reads that record, unless this needs a request.
// For a reader with InBucket, any record may be the newest.
func (r *Reader) anchor() {
	seq, durable := uint64(r.at.Seq), r.lane.Durable()
	if r.at.Epoch != 0 || seq < r.lane.First() || seq > durable || seq < durable && r.gate == nil {
		return
	}
	c := r.j.Records.Cursor(&r.lane.Stream, seq)
	defer c.Release()
	c.CountIn(r.account)
	c.Want(read.Wanted{End: seq})
	if c.FillLocal() == nil {
		if rec, err := c.Next(); err == nil {
			r.at.Epoch, r.at.Digest = r.epochs.of(rec.Place, c.Epoch()), rec.Fingerprint()
			return
		}
	}
	// A store that has the last record of the pack has all earlier records too.
	if epoch := r.epochs.of(r.endOfPackWith(seq), 0); epoch != 0 {
		r.at.Epoch, r.at.Digest = epoch, passedDigest
	}
}

// endOfPackWith returns the last place in the pack that holds record seq, or 0 if that is not known.
func (r *Reader) endOfPackWith(seq uint64) (place uint64) {
	r.epochs.ledger.Read(func(c *catalog.Catalog) {
		s, _ := c.ByOrdinal(r.lane.Ordinal)
		for _, g := range slices.Backward(s.Segments) {
			if g.First <= seq && seq <= g.Last {
				place = c.PlacesIn(g.Pack).Last
				return
			}
		}
	})
	return place
}
