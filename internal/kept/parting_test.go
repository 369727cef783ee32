package kept

import (
	"slices"
	"testing"

	"github.com/aof2/aof/internal/catalog"
)

// history has one stream, and a pack for each of its records. The record with seq n has the place places[n-1].
func history(t *testing.T, life uint32, places []uint64, uploaded ...uint64) *catalog.Catalog {
	all := []catalog.Decision{catalog.Created{Ordinal: 1, Name: "a", TimeMs: 1}, catalog.Claimed{Claim: 1}}
	if life != 0 {
		all = append(all, catalog.Began{Life: life, End: 1, Place: 1})
	}
	for i, place := range places {
		n := uint64(i + 1)
		all = append(all,
			catalog.Sealed{File: n, DataEnd: 8192, Size: 12288, Runs: []catalog.Run{{Ordinal: 1, First: n, Last: n}}},
			catalog.Packed{
				Pack: n, File: n, Size: 100, Places: catalog.Places{First: place, Last: place},
				Segments: []catalog.Segment{{Ordinal: 1, First: n, Last: n, Len: 10}},
			})
	}
	for _, pack := range uploaded {
		all = append(all, catalog.Uploading{Pack: pack}, catalog.Uploaded{Pack: pack})
	}
	c := catalog.New()
	for _, d := range all {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestRecordsInPacksThatTheWinnerLacksAreKept(t *testing.T) {
	for _, tt := range []struct {
		name     string
		life     uint32
		places   []uint64
		uploaded []uint64
		start    uint64
		want     []Range
	}{
		{"the last ones", 7, []uint64{1, 2, 3, 4}, []uint64{1, 2}, 3, []Range{{3, 4}}},
		{"uploaded out of order", 7, []uint64{1, 2, 3, 4}, []uint64{1, 3}, 2, []Range{{2, 2}, {4, 4}}},
		{"without lives", 0, []uint64{1, 2, 3}, []uint64{1, 2}, 3, []Range{{3, 3}}},
		{"without places", 0, []uint64{0, 0, 0}, []uint64{1}, 2, []Range{{2, 3}}},
		{"none", 7, []uint64{1, 2}, []uint64{1, 2}, 3, nil},
	} {
		ours := history(t, tt.life, tt.places, tt.uploaded...)
		theirs, err := catalog.Restored(ours, 2)
		if err != nil {
			t.Fatal(err)
		}
		theirs.EndAt(0)
		p := Part(ours, theirs, 0)
		for i, place := range tt.places {
			p.See(1, uint64(i+1), place)
		}
		var got []Range
		if streams, _ := p.Streams(); len(streams) > 0 {
			got = streams[0].Seqs
		}
		if !slices.Equal(got, tt.want) || p.Start(1) != tt.start {
			t.Errorf("%s: from %d on, %v", tt.name, p.Start(1), got)
		}
	}
}
