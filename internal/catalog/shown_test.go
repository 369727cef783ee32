package catalog

import (
	"slices"
	"testing"
)

// placed is cut for a pack whose records have their seqs as places.
func placed(id, first, last uint64, rest ...Decision) []Decision {
	d := packed(id, id, segment(1, first, last, 0, 10))
	d.Places = Places{First: first, Last: last}
	return append([]Decision{sealed(id, run(1, first, last)), d}, rest...)
}

func TestABucketIsShownUpToTheFirstRecordsThatItLacks(t *testing.T) {
	late := packed(2, 3, segment(1, 9, 12, 0, 10))
	late.Places = Places{First: 9, Last: 12}
	uncut := []Decision{sealed(2, run(1, 5, 8)), sealed(3, run(1, 9, 12)), late}
	for name, row := range map[string]struct {
		behind []Decision // after records 1 to 4 were uploaded
		next   uint64
		hidden int
	}{
		"all is uploaded":          {slices.Concat(placed(2, 5, 8, upload(2)...), placed(3, 9, 12, upload(3)...)), 13, 0},
		"the newest pack is not":   {slices.Concat(placed(2, 5, 8, upload(2)...), placed(3, 9, 12)), 9, 0},
		"an older pack is not":     {slices.Concat(placed(2, 5, 8), placed(3, 9, 12, upload(3)...)), 5, 1},
		"an older file is not cut": {append(uncut, upload(2)...), 5, 1},
	} {
		c := fold(t, created(1, "a"), Claimed{Claim: 3})
		apply(t, c, append(placed(1, 1, 4, upload(1)...), row.behind...)...)
		before := inShort(c)
		shown, hidden, err := Shown(c)
		if err != nil {
			t.Fatal(err)
		}
		if s, _ := shown.ByOrdinal(1); s.SealedNext != row.next || shown.LastPacked() != row.next-1 || hidden != row.hidden {
			t.Errorf("%s: %s, with %d packs hidden", name, inShort(shown), hidden)
		}
		if inShort(c) != before {
			t.Errorf("%s: the catalog has become %s", name, inShort(c))
		}
	}
}

// Copies of a store that have the same records may still differ in their streams and packs.
func TestCatalogsOfCopiesDiffer(t *testing.T) {
	shown := func(name string, checksum uint64) *Catalog {
		d := packed(1, 1, segment(1, 1, 4, 0, 10))
		d.Checksum = checksum
		first := []Decision{created(1, name), Claimed{Claim: 3}, sealed(1, run(1, 1, 4)), d}
		c, _, err := Shown(fold(t, append(first, upload(1)...)...))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for want, c := range map[string]*Catalog{
		"": shown("a", 1), `stream "a" is not in it`: shown("b", 1), "pack 1 has other contents": shown("a", 2),
	} {
		if got := c.DiffersFrom(shown("a", 1), 4); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
