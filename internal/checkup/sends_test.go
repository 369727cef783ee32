package checkup_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
)

func TestFindingsNameTheServerThatRecordsAreKeptFor(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for _, row := range []struct {
		kept       uint64
		silent     time.Duration
		writable   error
		kind, says string
	}{
		{kept: 3, silent: time.Minute},
		{kept: 0, silent: 48 * time.Hour},
		{kept: 3, silent: 48 * time.Hour, kind: "unsent", says: "has not responded for 2 days"},
		{kept: 3, writable: &aof.FullError{Err: errors.New("no room")}, kind: "full", says: "Send to https://c first"},
	} {
		state := checkup.State{
			Stats: &aof.Stats{}, Now: now, Writable: row.writable,
			Sends: []wire.Sends{{Server: "https://c", Kept: row.kept, Reached: now.Add(-row.silent)}},
		}
		var kinds, said string
		for _, f := range state.Findings() {
			kinds, said = kinds+f.Kind, said+f.What+f.Do
		}
		wayOut := strings.Contains(said, "`aof send --stop https://c`")
		if kinds != row.kind || !strings.Contains(said, row.says) || wayOut != (row.kind != "") {
			t.Errorf("%+v: found %q: %s", row, kinds, said)
		}
	}
}

func TestAStoppedStreamIsAFindingAlthoughTheServerAnswers(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for since, want := range map[time.Duration]int{time.Minute: 0, 2 * time.Hour: 1} {
		to := wire.Sends{Server: "https://c", Unsent: 3, Kept: 3, Reached: now, Stopped: "why", StoppedSince: now.Add(-since)}
		state := checkup.State{Stats: &aof.Stats{}, Now: now, Sends: []wire.Sends{to}}
		if found := state.Findings(); len(found) != want || want > 0 && (found[0].Kind != "unsent" || found[0].Why == "") {
			t.Errorf("stopped for %s: found %+v", since, found)
		}
	}
}
