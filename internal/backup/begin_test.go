package backup

import (
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
)

// What a store begins with stands in two snapshots: either may be damaged.
func TestABeginningIsThereTwice(t *testing.T) {
	disk := memfs.New(1)
	c := catalog.New()
	if err := c.Apply(1, catalog.Created{Ordinal: 1, Name: "s"}); err != nil {
		t.Fatal(err)
	}
	if err := Finish(disk, Beginning{Catalog: c, Journal: journal.Beginning{Store: [16]byte{1}, Epoch: 7, Next: 9}}); err != nil {
		t.Fatal(err)
	}
	all, problems, err := snapshot.Load(disk)
	if err != nil || len(problems) > 0 || len(all) != 2 {
		t.Fatalf("%d snapshots, %v, %v", len(all), problems, err)
	}
	for _, s := range all {
		hit := disk.Clone()
		hit.FlipBit(s.Name, 400)
		left, problems, err := snapshot.Load(hit)
		if err != nil || len(problems) != 1 || len(left) != 1 || left[0].Catalog.LastSeq() != 1 || left[0].Position.Epoch != 7 {
			t.Errorf("without %s: %+v, %v, %v", s.Name, left, problems, err)
		}
	}
}
