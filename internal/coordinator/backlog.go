package coordinator

import (
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// MostUncut is how many bytes of complete hot files may wait to be cut. If four hot files are larger, their size is the
// limit. Below the limit, appends run at the speed of the disk. At the limit, they run at the speed of cutting.
const MostUncut = 2 << 30

// mostUncut returns the limit of MostUncut that applies to this store.
func (co *core) mostUncut() int64 {
	if co.cfg.MostUncut != 0 {
		return co.cfg.MostUncut
	}
	return max(MostUncut, 4*co.cfg.Journal.FileSize())
}

// countBacklog finds out how much waits to be cut.
func (co *core) countBacklog() int64 {
	bytes := co.cfg.Journal.RolledBytes()
	co.cfg.Ledger.Read(func(cat *catalog.Catalog) { bytes += cat.UncutBytes() })
	co.backlog.Store(bytes)
	return bytes
}

// heldBack refuses appends another file while too much waits to be cut. The error includes that of the last cut.
func (kp *keeper) heldBack() error {
	if kp.cfg.HotOnly {
		return nil
	}
	bytes := kp.countBacklog()
	if bytes < kp.mostUncut() {
		return nil
	}
	err := fmt.Errorf("%d MiB of journal files are waiting to be compressed into packs, which is the limit", bytes>>20)
	if why := kp.LastError(Cut); why != nil {
		err = fmt.Errorf("%w: %w", err, why)
	}
	return &journal.HeldError{Bytes: bytes, Err: err}
}

// makeReady prepares a file, unless too much waits to be cut.
func (kp *keeper) makeReady() error {
	if !kp.cfg.HotOnly {
		kp.cfg.Journal.Room.LeaveForPacks(kp.spare(0))
	}
	return kp.cfg.Journal.Supply.Prepare(func() error {
		if err := kp.snapshots.Reserve(); err != nil {
			return err
		}
		if !kp.cfg.HotOnly && kp.countBacklog() > 0 {
			kp.cfg.Journal.Room.YieldToPacks()
		}
		return kp.heldBack()
	})
}

// brake tells the journal how much room appends have left until the next cut ends. relieved means that running or
// pending work may free room.
func (kp *keeper) brake(relieved bool) {
	j := kp.cfg.Journal
	if kp.cfg.HotOnly || !relieved || kp.countBacklog() == 0 {
		kp.further.Store(kp.mostUncut())
		j.Brake(journal.Headroom{})
		return
	}
	copies := 0
	kp.cfg.Ledger.Read(func(cat *catalog.Catalog) { copies = cat.PackedCount() })
	further := min(j.Room.FurtherRoom(copies), max(0, kp.mostUncut()-kp.backlog.Load()-j.FileSize()))
	kp.further.Store(further)
	j.Brake(journal.Headroom{Further: further, Speed: float64(kp.speed.Load()), Of: kp.timed.Load()})
}

// slowestCut is the lowest speed assumed for a cut, in bytes per second. A slower cut must have waited for something.
const slowestCut = 16 << 20

// stopwatch measures how long the cutter takes for a file, from its first attempt on. Time given to appends does not
// count.
type stopwatch struct {
	file    uint64
	begun   time.Time
	gaveWay time.Duration // turns.gaveWay when the watch was started
}

// startWatch notes that an attempt to cut a file begins.
func (ct *cutter) startWatch(file uint64) {
	if ct.watch.file != file {
		ct.watch = stopwatch{file, time.Now(), ct.cutting.gaveWay}
	}
}

// stopWatch notes that a file of this size was cut. A file much smaller than the last timed one is a poor sample, and
// does not count.
func (ct *cutter) stopWatch(bytes int64) {
	if took := time.Since(ct.watch.begun) - (ct.cutting.gaveWay - ct.watch.gaveWay); took > 0 && bytes >= ct.timed.Load()/4 {
		ct.timed.Store(bytes)
		ct.speed.Store(max(slowestCut, int64(float64(bytes)/took.Seconds())))
	}
}
