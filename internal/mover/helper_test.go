package mover

import (
	"context"
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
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
