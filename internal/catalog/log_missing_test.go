package catalog

import (
	"slices"
	"strconv"
	"testing"
)

// givenUpEverywhere returns a catalog with one pack of that many streams. Each lacks records 2 and 3, and 3 is given up.
func givenUpEverywhere(t *testing.T, streams uint32) *Catalog {
	var all []Decision
	var runs []Run
	var segments []Segment
	var missing, givenUp []Range
	for o := uint32(1); o <= streams; o++ {
		all = append(all, Created{Ordinal: o, Name: strconv.Itoa(int(o))})
		runs, segments = append(runs, run(o, 1, 4)), append(segments, segment(o, 1, 4, int64(o-1)*40, 40))
		missing, givenUp = append(missing, Range{o, 2, 3}), append(givenUp, Range{o, 3, 3})
	}
	p := packed(1, 1, segments...)
	p.Missing = missing
	return fold(t, append(all, sealed(1, runs...), p, GivenUp{Records: givenUp})...)
}

// A listing asks for each stream, so a cost that grows with the other streams keeps a server from starting.
func TestWhatOneStreamLacksCostsTheSameBesideManyOthers(t *testing.T) {
	cost := func(streams uint32) float64 {
		c := givenUpEverywhere(t, streams)
		return testing.AllocsPerRun(100, func() {
			open, givenUp := c.MissingOf(2)
			if !slices.Equal(open, []Range{{2, 2, 2}}) || !slices.Equal(givenUp, []Range{{2, 3, 3}}) {
				t.Fatalf("%v are missing, and %v given up", open, givenUp)
			}
		})
	}
	if few, many := cost(3), cost(1000); many > few {
		t.Errorf("%v allocations among 1,000 streams, %v among 3", many, few)
	}
}
