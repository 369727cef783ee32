package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/snapshot"
)

// keeper does only short actions, so that appends never wait for the long actions of other workers. It prepares files,
// writes snapshots, and removes copies that are not needed.
type keeper struct {
	*core
	snapshots    *snapshot.Set
	rested       time.Time // until then, a sealed file alone causes no snapshot
	clearing     clearing
	nextUnread   <-chan struct{} // closed when the oldest replaced pack can be removed, as of the last plan
	awaitsMerger bool            // the merger has yet to check whether a merge frees room
}

// restsFor is the pause after a snapshot, as a multiple of the time that the snapshot took. During the pause, a sealed
// file alone causes no new snapshot.
const restsFor = 50

// snapshot writes the catalog, and sets room aside for the next time.
func (kp *keeper) snapshot() error {
	begin := time.Now()
	if err := kp.save(context.Background()); err != nil {
		return err
	}
	kp.rested = time.Now().Add(restsFor * time.Since(begin))
	if seq := kp.rewrites.Load(); kp.snapshots.Kept().Since < seq {
		if err := kp.snapshots.Blank(seq); err != nil {
			return err
		}
	}
	if err := kp.snapshots.Reserve(); !errors.Is(err, fsys.ErrNoSpace) {
		return err
	}
	return nil // the snapshot is written; room for the next is set aside before another file is prepared
}

// AdmitStreams refuses a new stream, and more that come with it, if snapshots have no room for their catalog entries:
// see journal.Room.AdmitStream.
func (kp *keeper) AdmitStreams(cat *catalog.Catalog, more []catalog.Created) error {
	bytes := cat.SnapshotBound()
	for _, d := range more {
		bytes += d.SnapshotBound()
	}
	return kp.cfg.Journal.Room.AdmitStream(kp.snapshots.Lacks(bytes))
}

func (kp *keeper) save(ctx context.Context) error {
	wrote, err := kp.snapshots.Write(ctx)
	if wrote != "" {
		kp.event(Event{Action: Action{Kind: Snapshot}, Detail: wrote})
	}
	return err
}

// ReplaceSnapshot has a new snapshot written and a damaged one removed.
func (c *Coordinator) ReplaceSnapshot(name string) {
	c.snapshots.Replace(name)
	c.cfg.Journal.FilesMayBeFree()
}

// ReplacesSnapshot reports whether a damaged snapshot is still to be replaced, and nothing has failed that this needs.
func (c *Coordinator) ReplacesSnapshot() bool {
	return c.snapshots.Kept().Damaged && c.LastError(Snapshot) == nil && c.LastError(Activate) == nil
}

// LastSnapshot writes a snapshot if the next life would otherwise fold many decisions one by one, or if a sealed file
// holds the only copy of some decisions. It is called while the store closes, after the workers have ended. The wait
// for decisions to become durable ends with ctx. An error is reported as an event and does not fail the close, because
// the journal has all decisions.
func (c *Coordinator) LastSnapshot(ctx context.Context) {
	s := c.state(workers[0].does, 0)
	if !c.cfg.Journal.Supply.Wants().Active || s.Folded <= mostToFold(s.Streams) && !s.Unsaved {
		return
	}
	begin := time.Now()
	err := c.save(ctx)
	if err == nil {
		c.took[Snapshot].Since(begin)
		return
	}
	c.event(Event{Action: Action{Kind: Snapshot}, Err: err})
}
