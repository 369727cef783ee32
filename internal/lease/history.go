package lease

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/object"
)

const (
	historyKey      = "failovers"
	maxHistoryBytes = 64 << 10
	historyWithin   = 5 * time.Second // for reading and writing it
)

// History is the state that the machines of a pair keep across failovers. Its object is one line of JSON, and one line
// with the CRC64-NVME of the first. No record depends on it, so a missing or damaged object counts as empty.
type History struct {
	// Claim is that of the leader that wrote Replaced. Only a successor of that leader may rely on Replaced.
	Claim uint64 `json:"claim,omitempty"`
	// Replaced are the claims of leaders that lost the bucket in a failover: see notes.Untold.
	Replaced [][2]uint64 `json:"replaced,omitempty"`
	// Handovers has the last time that each machine gave up leadership because its disk was full, by its own clock.
	Handovers map[string]time.Time `json:"handovers,omitempty"`
}

// NoteHandover records a handover, and forgets those that are older than keep.
func (h *History) NoteHandover(name string, now time.Time, keep time.Duration) {
	all := map[string]time.Time{}
	for other, at := range h.Handovers {
		if now.Sub(at) < keep {
			all[other] = at
		}
	}
	all[name], h.Handovers = now, all
}

// Amend reads the history and calls change. If that returns true, Amend writes the history back with a conditional put.
func Amend(ctx context.Context, objects object.Store, change func(*History) bool) error {
	ctx, cancel := context.WithTimeout(ctx, historyWithin)
	defer cancel()
	raw, info, err := object.ReadAll(ctx, objects, historyKey, maxHistoryBytes)
	if errors.Is(err, object.ErrChecksum) || errors.Is(err, object.ErrRange) {
		info, err = objects.Head(ctx, historyKey)
	}
	if err != nil && !errors.Is(err, object.ErrNotFound) {
		return fmt.Errorf("read the history of failovers: %w", err)
	}
	var h History
	if line, _, _ := bytes.Cut(raw, []byte("\n")); !bytes.Equal(raw, sealed(line)) || json.Unmarshal(line, &h) != nil {
		h = History{}
	}
	if !change(&h) {
		return nil
	}
	line, err := json.Marshal(h)
	if err == nil {
		condition := object.PutOptions{IfAbsent: info.Version == "", IfMatch: info.Version}
		_, err = objects.Put(ctx, historyKey, object.Bytes(sealed(line)), condition)
	}
	if err != nil {
		return fmt.Errorf("write the history of failovers: %w", err)
	}
	return nil
}

func sealed(line []byte) []byte { return fmt.Appendf(nil, "%s\n%016x\n", line, object.Checksum(line)) }
