package checkup_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
)

func TestFindingsOfAPair(t *testing.T) {
	runbook, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	good, denied := aof.Follower{Name: "b", Seen: time.Minute}, aof.Follower{Name: "c", Problem: "access is denied"}
	leads := func(f ...aof.Follower) aof.Turn { return aof.Turn{Leads: true, Leader: "a", Followers: f} }
	took := func(ago time.Duration) aof.Turn {
		t := leads(good)
		t.TookOver, t.From = noon.Add(-ago), "b"
		return t
	}
	handedOver := took(time.Minute)
	handedOver.HandedOver = true
	for name, row := range map[string]struct {
		turn          aof.Turn
		oldest, every time.Duration
		kept          uint64
		kind, says    string
	}{
		"well":               {turn: leads(good), oldest: 30 * time.Second},
		"a follower":         {turn: aof.Turn{Leader: "b", Behind: 2 * time.Second}},
		"one of two can":     {turn: leads(denied, good)},
		"none":               {turn: leads(), kind: "no-follower", says: "failover is not possible"},
		"one that is gone":   {turn: leads(aof.Follower{Name: "b", Seen: 3 * time.Minute}), kind: "no-follower"},
		"one that may not":   {turn: leads(denied), kind: "follower-stuck", says: "the leader failed.access"},
		"one that is behind": {turn: leads(aof.Follower{Behind: time.Minute}), kind: "follower-stuck", says: "for 1 min"},
		"this one may not":   {turn: aof.Turn{Problem: errors.New("no way")}, kind: "follower-stuck", says: "no way"},
		"the same name":      {turn: aof.Turn{Leader: "a"}, kind: "same-name", says: "both called a"},
		"a takeover":         {turn: took(time.Minute), kind: "takeover", says: "from b at 2026-01-02 11:59 UTC"},
		"a crash":            {turn: took(time.Minute), kind: "takeover", says: "without a handover"},
		"a handover":         {turn: handedOver, kind: "takeover", says: "Nothing was rolled back"},
		"its records":        {turn: leads(aof.Follower{Name: "b", Kept: 2}), kind: "follower-kept", says: "b holds 2 rec"},
		"its tokens":         {turn: leads(aof.Follower{AccessDiffers: true}), kind: "tokens-differ", says: "tokens"},
		"rare uploads":       {turn: leads(good), every: 5 * time.Minute, kind: "upload-interval", says: "last 5m"},
		"no uploads":         {turn: leads(good), every: aof.Forever, kind: "upload-interval", says: "not in a pack"},
		"stale": {
			turn: aof.Turn{Leads: true, Stale: errors.New("no memory"), Followers: []aof.Follower{good}},
			kind: "stale", says: "no memory",
		},
		"lapsed for its disk": {
			turn: aof.Turn{Leads: true, Lapsed: true, Problem: errors.New("disk hangs"), Followers: []aof.Follower{good}},
			kind: "lapsed", says: "disk hangs",
		},
		"no leader and no room": {
			turn: aof.Turn{Problem: errors.New("the disk has no space for the store")}, kind: "follower-stuck",
			says: "No leader is known.the disk has no space for the storeFree disk space",
		},
		"an old takeover": {turn: took(time.Hour)},
		"behind":          {turn: leads(good), oldest: 40 * time.Second, kind: "behind", says: "roll back 7 records"},
		"kept":            {turn: aof.Turn{Leader: "b"}, kept: 1, kind: "kept", says: "1 record"},
		"lapsed": {
			turn: aof.Turn{Leads: true, Lapsed: true, Followers: []aof.Follower{good}}, kind: "lapsed", says: "in 15s",
		},
	} {
		s := checkup.State{
			Now: noon, Pair: wire.OfTurn(&row.turn, "a", 15*time.Second), UploadEvery: time.Second,
			Stats: &aof.Stats{Bucket: true, OnlyHere: aof.OnlyHere{Records: 7, Oldest: row.oldest}},
		}
		if s.Pair.UploadSeconds = row.every.Seconds(); row.kept > 0 {
			s.Kept = []aof.Kept{{Records: row.kept}}
		}
		found := s.Findings()
		if row.kind == "" && len(found) == 0 {
			continue
		}
		if len(found) != 1 || found[0].Kind != row.kind || !slices.Contains(checkup.Kinds, row.kind) ||
			!strings.Contains(found[0].What+found[0].Why+found[0].Do, row.says) ||
			!hasSection(runbook, found[0].Runbook) {
			t.Errorf("%s: found %+v", name, found)
		}
	}
}
