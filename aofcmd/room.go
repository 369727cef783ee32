package aofcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/aof2/aof"
)

// taken is the room that a store takes on the disk.
func taken(s *aof.Store) int64 {
	stats := s.Stats()
	return stats.HotBytes + stats.WarmBytes
}

// reclaim waits until the room of what was removed has come back, as far as it does, and returns how much the store takes
// less than before.
func reclaim(ctx context.Context, s *aof.Store, before int64) (freed int64, err error) {
	if err = s.Reclaim(ctx); err != nil {
		err = &stoppedError{
			far: "the records are removed, but not all of their space is free yet",
			do:  "the next `aof trim` or `aof rm` frees the rest", err: err,
		}
	}
	return max(0, before-taken(s)), err
}

// freedText says what came back of the room of removed records.
func freedText(w io.Writer, freed int64, removed uint64) {
	switch {
	case freed > 0:
		fmt.Fprintf(w, "%s of disk space freed\n", sizeText(freed))
	case removed > 0:
		fmt.Fprintln(w,
			"no disk space was freed yet: the files with these records are still needed, or new files have used the space")
	}
}

// longWait is how long records wait for room before somebody is told.
const longWait = 2 * time.Second

// unlessSoon calls tell if done is not called within a while. When done returns, tell is not running.
func unlessSoon(while time.Duration, tell func()) (done func()) {
	told := make(chan struct{})
	t := time.AfterFunc(while, func() {
		defer close(told)
		tell()
	})
	return func() {
		if !t.Stop() {
			<-told
		}
	}
}

// noteWait says what records wait for where that may not end by itself.
func noteWait(note noter, s *aof.Store) {
	st := s.Stats()
	if st.WouldBlock[aof.BlockAdmission] == 0 {
		return
	}
	do := "free space on that disk, or stop this command and trim streams"
	if st.HotBudget > 0 {
		do = "stop this command, and trim streams or raise hot_budget"
	}
	note("the store is full, so appends are waiting for space: %s", do)
}
