package catalog

import (
	"fmt"
	"math"
)

// Shown returns the catalog from which a bucket is read while its owner goes on. c is the last catalog that the bucket
// knows. The result is that of Restored, but it ends before the first records that the owner has yet to upload. Packs
// are not always uploaded in the order of their records, and a reader must not take such a gap for damage, or pass it.
// hidden counts the uploaded packs that lie after the gap.
func Shown(c *Catalog) (shown *Catalog, hidden int, err error) {
	c = c.Clone()
	lacking, uncut := c.FirstLacking(), uint64(math.MaxUint64)
	for f := range c.Files() {
		if f.Pack == 0 && f.LiveRuns > 0 {
			uncut = min(uncut, f.File)
		}
	}
	for _, id := range c.packOrder {
		p, _ := c.byID.get(id)
		if h := p.head(); h.Places.First > lacking || p.oldest(h.File) > uncut {
			if p.stage == uploaded {
				hidden++
			}
			p = c.Log.packs.edit(id)
			p.stage, p.merged = noObject, nil
		}
	}
	shown, err = Restored(c, c.Claim()+1)
	return shown, hidden, err
}

// LastPacked returns the last place of a record in a pack, 0 if no pack has places.
func (l *Log) LastPacked() uint64 { return l.packs.LastPlace() }

// DiffersFrom says why c cannot follow from was by appends, trims, deletions and merges, or returns "". Both catalogs
// are from Shown, and of the same store. place is that of the newest record under was. The caller compares the ends of
// the streams.
func (c *Catalog) DiffersFrom(was *Catalog, place uint64) (why string) {
	then, _ := was.LifeAt(place)
	if now, _ := c.LifeAt(place); now != then && !(now.Number == 0 && c.MayForget()) {
		return "other records have taken the places of the newest ones"
	}
	for s := range was.Unsorted() {
		switch now, _ := c.ByOrdinal(s.Ordinal); {
		case c.Gone(s.Ordinal):
		case now.Name != s.Name || now.CreatedMs != s.CreatedMs:
			return fmt.Sprintf("stream %q is not in it", s.Name)
		}
	}
	for p := range was.Stored() { // readers cache offsets by the id of their pack
		if now, known := c.PackFile(p.Pack); known && now.Checksum != p.Checksum {
			return fmt.Sprintf("pack %d has other contents", p.Pack)
		}
	}
	return ""
}
