package mover

import (
	"context"
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/sched"
)

// running is a journal that takes decisions, and its ledger, which begins with a catalog.
func running(t *testing.T, c *catalog.Catalog) (mem *memfs.Mem, j *journal.Journal, l *ledger.Ledger) {
	t.Helper()
	mem, l = memfs.New(1), ledger.New(c)
	rec, err := journal.Recover(t.Context(), journal.Config{FS: mem, FileSize: 16 << 10, MaxUnflushed: 1 << 20, Random: mem.Uint64, Now: time.Now}, journal.Start{}, false, l)
	if err != nil {
		t.Fatal(err)
	}
	j = rec.Attach(nil, nil)
	l.Bind(j)
	j.Start()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		mem.Stop()
		_ = j.Close(ctx)
	})
	if err := j.Supply.Activate(nil); err != nil {
		t.Fatal(err)
	}
	return mem, j, l
}

// st returns the scheduling state, for tests in which no goroutine of the mover runs.
func (m *Mover) st() (state *sched.State) {
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { state = st })
	return state
}

// Lost is why a pack cannot be read for its upload, nil if no reason is known.
func (m *Mover) Lost(pack uint64) (err error) {
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { err = st.Packs.Of(pack).Lost })
	return err
}

// Verdict returns the verdict on a pack of a running store, and its text.
func (m *Mover) Verdict(pack uint64) (v Verdict, why string) {
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		v, why = m.Judge(st, c.Location(pack), pack), m.Why(st, c.Location(pack), pack)
	})
	return v, why
}

// IsWanted reports whether a wish includes the pack.
func (m *Mover) IsWanted(pack uint64) (is bool) {
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { is = st.IsWished(pack) })
	return is
}
