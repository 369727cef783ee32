package journal

import (
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/read"
)

// Queues returns how many files are to be prepared, and how many complete ones are to be sealed.
func (j *Journal) Queues() (prepare, seal metric.Waits) {
	j.mu.Lock()
	missing, prepared := j.missingLocked(), j.mu.stats.Prepared
	rolled, next := 0, uint64(0)
	for _, f := range j.mu.files {
		if f.State() != read.StateRolled {
			continue
		}
		if rolled++; rolled == 1 {
			next = f.ID
		}
	}
	j.mu.Unlock()
	return j.metrics.Prepare.Waits(missing, prepared+1), j.metrics.Seal.Waits(rolled, next)
}

// Stats are counters since Start, and sizes now.
type Stats struct {
	Appends, Records, Bytes        uint64
	Rounds, Syncs                  uint64
	Unflushed                      int64
	Poisoned                       uint64
	Prepared, Reused               uint64
	Files                          int
	FileBytes                      int64
	BlockedLapsed                  uint64
	BlockedRollover                uint64
	BlockedFlush, BlockedAdmission uint64
	Waiting                        int   // appends in the line
	Back                           int64 // the largest step back of the wall clock, in milliseconds; see ClockWentBack
}

// Stats returns the counters.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.mu.stats
	s.Unflushed, s.Syncs = j.mu.unflushed, j.leader.syncs.Load()
	s.BlockedLapsed = j.gate.Blocked(Lapsed)
	s.BlockedRollover, s.BlockedFlush, s.BlockedAdmission = j.gate.Blocked(Rollover), j.gate.Blocked(Flush), j.gate.Blocked(Admission)
	s.Files = len(j.mu.files) + len(j.mu.prepared)
	s.Waiting = j.mu.line.waiters.Len()
	for _, f := range j.mu.files {
		s.FileBytes += f.Size()
	}
	for _, f := range j.mu.prepared {
		s.FileBytes += f.Size()
	}
	return s
}

// Metrics are the distributions that a journal keeps.
type Metrics struct {
	Write, Sync metric.Histogram // nanoseconds, of those that succeeded
	RoundBytes  metric.Histogram // bytes written at once
	Pause       metric.Histogram // nanoseconds, of the pauses between rounds; see Brake

	Prepare, Seal metric.Queue // files to prepare, keyed by their order, and files to seal, keyed by id

	Rollover, Flush, Admission metric.Histogram // nanoseconds that appends spent in the line, by their last reason to wait
}

// Metrics returns the distributions since Start, which go on changing.
func (j *Journal) Metrics() *Metrics { return &j.metrics }

// Beat is the state of appends. Background work uses it to give way to them.
type Beat struct {
	Accepted uint64          // bytes so far; unchanged while there are no appends
	Rolled   int             // complete files that wait to be sealed
	Syncing  bool            // a round is under way
	Short    bool            // the last attempt to prepare a file found no room, or a caller waits for the keeper
	Urgent   bool            // sealing must not give way: Rolled is too high, or the journal is being closed
	Next     <-chan struct{} // closed when one more round has ended
}

// Beat returns where appends stand.
func (j *Journal) Beat() Beat {
	j.mu.Lock()
	b := Beat{Accepted: j.mu.stats.Bytes, Rolled: j.rolledLocked(), Syncing: j.mu.leading}
	b.Short = j.gate.LacksRoom() || j.gate.LacksLarge() > 0 || j.gate.LookAwaited()
	b.Urgent = j.mu.closing || b.Rolled > easyRolled
	j.mu.Unlock()
	b.Next = j.beat.Reached(j.beat.At() + 1)
	return b
}

// RolledBytes is how much lies in complete files that wait to be sealed.
func (j *Journal) RolledBytes() (bytes int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, f := range j.mu.files {
		if f.State() == read.StateRolled {
			bytes += f.End()
		}
	}
	return bytes
}
