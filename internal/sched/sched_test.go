package sched_test

import (
	"errors"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/sched"
)

// Readers use a status without the lock, so no later update may reach it.
func TestAPublishedStatusNeverChanges(t *testing.T) {
	s := sched.New(ledger.New(catalog.New()))
	s.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.AddLacking(1, 2)
		st.AddUnshipped(3, 10)
		st.AddUnshipped(4, 20)
	})
	before := s.Status()
	s.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.DropLacking(func(pack uint64) bool { return pack == 1 })
		st.AddLacking(5, 6)
		st.SetShipped(10, 1)
		st.Fenced = errors.New("fenced")
	})
	if len(before.Lacking) != 2 || !before.Lacking[1] || len(before.Unshipped) != 2 || before.CutOff() {
		t.Errorf("the earlier status lacks %v, has %v unshipped, and %v", before.Lacking, before.Unshipped, before.Fenced)
	}
	now := s.Status()
	if len(now.Lacking) != 3 || now.Lacking[1] || len(now.Unshipped) != 1 || now.Unshipped[4] != 20 || !now.CutOff() {
		t.Errorf("the present status lacks %v, has %v unshipped, and %v", now.Lacking, now.Unshipped, now.Fenced)
	}
}

func TestTheStatusIsReadableWhileTheLockIsHeld(t *testing.T) {
	l := ledger.New(catalog.New())
	s := sched.New(l)
	decide := s.Deciding(func(_ *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		st.AddUnshipped(1, 1)
		return catalog.Uploaded{Pack: 1}, nil
	})
	l.Read(func(c *catalog.Catalog) {
		if _, err := decide(c); err != nil || s.Status().Unshipped[1] != 1 {
			t.Errorf("%v, and the unshipped uploads are %v", err, s.Status().Unshipped)
		}
	})
}
