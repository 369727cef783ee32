package sched

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
)

var errUnreadable = errors.New("unreadable")

func TestAStatusEndsWithItsPack(t *testing.T) {
	for _, d := range []catalog.Decision{catalog.Dropped{Pack: 1}, catalog.Merged{Pack: 3, From: []uint64{1}}} {
		var st State
		st.Packs.Edit(1).Lost, st.Packs.Edit(2).Lost = errUnreadable, errUnreadable
		if st.follow(d, nil); st.Packs.Of(1).Lost != nil || st.Packs.Of(2).Lost == nil {
			t.Errorf("after %T: %+v and %+v", d, st.Packs.Of(1), st.Packs.Of(2))
		}
	}
}

// The table is scanned under the ledger's lock, so hydrating many packs must not make it grow.
func TestOnlyPacksWithProblemsOrAnUploadHaveAnEntry(t *testing.T) {
	s := New(ledger.New(catalog.New()))
	s.Update(func(_ *catalog.Catalog, st *State) {
		st.Packs.Edit(1).Lost = errUnreadable
		st.Packs.Edit(2).Recut = true
		st.Packs.Edit(3).SkipUntil = time.Now().Add(-time.Second)
		st.Packs.Edit(4).SkipUntil = time.Now().Add(time.Hour)
		st.Sending = 5
		for pack := range uint64(100) {
			st.PackReplaced(pack)
		}
	})
	s.Update(func(_ *catalog.Catalog, st *State) {
		p := &st.Packs
		if len(p.entries) != 3 || !p.Of(2).Recut || p.Of(4).SkipUntil.IsZero() || p.Of(5).Generation != 1 {
			t.Errorf("the entries are those of %v, want 2, 4 and 5", slices.Sorted(maps.Keys(p.entries)))
		}
	})
}
