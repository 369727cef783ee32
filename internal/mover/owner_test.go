package mover

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object/objecttest"
)

// Packs are merged in the bucket where this life has taken it, and it has all of them and was told so.
func TestWhenPacksMayBeMergedInTheBucket(t *testing.T) {
	c := uploadedPacks(t)
	if m := bare(nil); m.IsQuiet(c, m.st()) {
		t.Error("without a bucket")
	}
	for _, row := range []struct {
		name string
		set  func(m *Mover)
		want bool
	}{
		{"all is done", func(*Mover) {}, true},
		{"a pack waits to be uploaded", func(m *Mover) { m.st().Packs.Delete(6) }, false},
		{"the bucket was not taken in this life", func(m *Mover) { m.st().Claimed = false }, false},
		{"it is somebody else's", func(m *Mover) { m.st().Fenced = errStill }, false},
		{"it was not looked at", func(m *Mover) { m.st().Looked = false }, false},
		{"it was not told of a pack", func(m *Mover) { m.st().AddUnshipped(5, 1) }, false},
		{"it is away", func(m *Mover) { m.st().Moves[Ship] = errStill }, false},
	} {
		m := bare(&Bucket{Packs: &cold.Tier{}})
		m.st().Looked, m.st().Claimed, m.st().Packs.Edit(6).Lost = true, true, errStill
		if row.set(m); m.IsQuiet(c, m.st()) != row.want {
			t.Errorf("%s: %v", row.name, !row.want)
		}
	}
}

// The object of a pack that is being made in the bucket is not erased, and keeps no other from being.
func TestWhatIsBeingMergedIsNotErased(t *testing.T) {
	c := uploadedPacks(t)
	m := bare(&Bucket{Packs: &cold.Tier{}})
	apply := func(d catalog.Decision) {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
	}
	erased := func(what string, want uint64) {
		t.Helper()
		if got := m.owner.toErase(c, m.st()); got != want {
			t.Errorf("%s: pack %d is erased next, want %d", what, got, want)
		}
	}
	erased("nothing is retired", 0)
	apply(catalog.Merging{Pack: 7})
	m.st().Merges.InBucket = 7
	erased("one is being made", 0)
	apply(catalog.Merging{Pack: 8})
	m.owner.erased = 8
	erased("another one came to nothing", 8)
	m.st().Merges.InBucket = 0
	erased("both did", 7)
}

// An object that nobody needs is erased as soon as it does not travel any more, whatever else waits to be erased.
func TestWhatTravelledIsErased(t *testing.T) {
	c := uploadedPacks(t)
	for _, d := range []catalog.Decision{
		catalog.Claimed{Claim: 2}, catalog.Uploading{Pack: 6}, catalog.Deleted{Ordinal: 1, TimeMs: 1}, catalog.Dropped{Pack: 3}, catalog.Dropped{Pack: 6},
	} {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
	}
	m := bare(&Bucket{Packs: &cold.Tier{}, Home: notes.OpenHome(memfs.New(1), 1, time.Now)})
	m.st().Sending = 6
	if pack := m.owner.toErase(c, m.st()); pack != 0 {
		t.Errorf("pack %d is erased while 6 travels", pack)
	}
	m.st().Sending = 0
	if pack := m.owner.toErase(c, m.st()); pack != 6 {
		t.Errorf("pack %d is erased, not 6", pack)
	}
}

// An upload may begin and use the head just after the owner has seen that none is running.
func TestAnAdoptionDoesNotReleaseTheHeadUnderAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bare(&Bucket{Head: cold.NewBucket(objecttest.NewMemory(), func() uint64 { return 1 })})
		m.owner.Yield, m.st().Adopt = func(string) {}, true
		began := make(chan bool, 1)
		_ = m.owner.holdingHead(func() error {
			go func() { began <- m.owner.beginAdopting() }()
			synctest.Wait()
			m.st().Sending = 1
			return nil
		})
		if <-began || !m.st().Adopt {
			t.Error("the adoption has begun during the upload")
		}
		if m.st().Sending = 0; !m.owner.beginAdopting() || m.st().Adoptions != 1 {
			t.Error("the adoption does not begin after the upload")
		}
	})
}

// bare is a mover of a store in which nothing was done, with six packs on the disk.
func bare(b *Bucket) *Mover {
	var here []packs.Known
	for id := range uint64(6) {
		here = append(here, packs.Known{ID: id + 1})
	}
	tier, _, err := warm.Open(warm.Config{FS: memfs.New(1), Packs: here, Next: 7})
	if err != nil {
		panic(err)
	}
	return New(Config{Bucket: b, Warm: tier, Sched: sched.New(ledger.New(catalog.New())), Now: time.Now})
}

var errStill = errors.New("stopped")
