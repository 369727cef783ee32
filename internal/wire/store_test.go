package wire_test

import (
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

func TestJoinedRangesHideNoRecord(t *testing.T) {
	newest := time.Unix(60, 0)
	got := wire.OfPlace(aof.PlaceInfo{First: 1, Last: 1, Bytes: 1, Tier: aof.TierCold, Key: "k", Pack: 1}, 0)
	for _, p := range []aof.PlaceInfo{
		{First: 2, Last: 3, Bytes: 1, Tier: aof.TierWarm, Key: "k", Newest: newest},
		{First: 4, Last: 6, Bytes: 1, Damage: "a checksum"},
		{First: 7, Last: 10, Bytes: 1, Tier: aof.TierHot, Newest: newest.Add(-time.Second)},
	} {
		next := wire.OfPlace(p, 0)
		got.Join(&next)
	}
	want := wire.Place{
		First: 1, Last: 10, Newest: "1970-01-01T00:01:00Z", Bytes: 4, Ranges: 4,
		Cold: 1, Warm: 2, Damaged: 3, Hot: 4, Only: 7,
	}
	if got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestTheStateOfAPack(t *testing.T) {
	for _, row := range []struct {
		local, copied     bool
		live              int64
		tier, state, path string
	}{
		{true, true, 1, "warm", "copy", "p"},
		{true, false, 1, "warm", "packed", "p"},
		{false, true, 1, "cold", "evicted", ""},
		{false, false, 0, "cold", "dead", ""},
	} {
		got := wire.OfPack(aof.PackInfo{Path: "p", Local: row.local, LiveBytes: row.live}, row.copied)
		if got.Tier != row.tier || got.State != row.state || got.Path != row.path {
			t.Errorf("%+v, want %+v", got, row)
		}
	}
}

func TestAReportCountsWhatItLeavesOut(t *testing.T) {
	for most, left := range map[int]int{0: 3, 2: 1, 3: 0, 4: 0} {
		v := wire.OfReport(&aof.Report{Damage: make([]aof.Damage, 3)}, nil, most)
		if v.OK || v.Damage == nil || len(v.Damage) != 3-left || v.More != left {
			t.Errorf("at most %d ranges of damage: %+v", most, v)
		}
		e := wire.OfEviction("s", &aof.EvictReport{Kept: make([]aof.KeptPack, 3)}, most)
		if e.Kept == nil || len(e.Kept) != 3-left || e.More != left {
			t.Errorf("at most %d packs: %+v", most, e)
		}
	}
}
