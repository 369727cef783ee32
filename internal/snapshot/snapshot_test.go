package snapshot

import (
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/segment"
)

func TestASealedFileThatIsAnotherIsFound(t *testing.T) {
	good := catalog.Sealed{DataEnd: 5000, Size: 5000 + 96 + segment.FooterBytes, Checksum: 7, IndexHash: [32]byte{9}, Runs: []catalog.Run{{Ordinal: 2, First: 3, Last: 4, Newest: 5}}}
	footer := segment.Footer{DataEnd: 5000, IndexOff: 5000, IndexLen: 96, Checksum: 7, IndexHash: [32]byte{9}}
	runs := func() []segment.Run {
		return []segment.Run{{Ordinal: 2, First: 3, Last: 4, Extents: []segment.Extent{{Newest: 5}}}}
	}
	if why := difference(good, footer, runs()); why != "" {
		t.Fatal(why)
	}
	for name, change := range map[string]func(*catalog.Sealed, *segment.Footer, []segment.Run) []segment.Run{
		"end":      func(d *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run { d.DataEnd++; return r },
		"size":     func(d *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run { d.Size++; return r },
		"checksum": func(_ *catalog.Sealed, f *segment.Footer, r []segment.Run) []segment.Run { f.Checksum++; return r },
		"index":    func(_ *catalog.Sealed, f *segment.Footer, r []segment.Run) []segment.Run { f.IndexHash[0]++; return r },
		"no run":   func(*catalog.Sealed, *segment.Footer, []segment.Run) []segment.Run { return nil },
		"stream":   func(_ *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run { r[0].Ordinal++; return r },
		"first":    func(_ *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run { r[0].First--; return r },
		"last":     func(_ *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run { r[0].Last++; return r },
		"newest": func(_ *catalog.Sealed, _ *segment.Footer, r []segment.Run) []segment.Run {
			r[0].Extents[0].Newest++
			return r
		},
	} {
		d, f := good, footer
		if r := change(&d, &f, runs()); difference(d, f, r) == "" {
			t.Errorf("%s: it is taken for the same", name)
		}
	}
}
