package coordinator

import (
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/retention"
)

// Files that were recycled while the clock was a year ahead are cleared at their age, counted from when it was put right.
func TestFilesThatWereRecycledWhileTheClockWasAheadAreCleared(t *testing.T) {
	const day = 24 * time.Hour
	now := time.UnixMilli(0).Add(400 * day)
	cfg := Config{FS: memfs.New(1), DeletedAge: 30 * day, Retain: retention.Config{Now: func() time.Time { return now }}}
	cfg.Ledger = ledger.New(catalog.New())
	kp := &keeper{core: newCore(cfg), clearing: clearing{recycled: retention.Never}}
	kp.retention = retention.New(cfg.Retain, retention.Store{})
	cat := catalog.New()
	for _, d := range []catalog.Decision{catalog.Created{Ordinal: 1, Name: "s"}, catalog.Deleted{Ordinal: 1, TimeMs: now.UnixMilli()}} {
		if err := cat.Apply(cat.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
	}
	kp.recycles(false)
	for _, step := range []struct {
		passes  time.Duration
		cleared bool
	}{{-365 * day, false}, {29 * day, false}, {day, true}} {
		now = now.Add(step.passes)
		if kp.clearFiles(cat); kp.release.Load() != step.cleared {
			t.Errorf("on day %d they are cleared: %v", now.UnixMilli()/day.Milliseconds(), !step.cleared)
		}
	}
}
