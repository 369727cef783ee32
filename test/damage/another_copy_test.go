package damage_test

import (
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestAnObjectCountsAsACopyOnlyIfItWasRead(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		away, read, cold bool
		later            time.Duration
		spared           bool
	}{
		"it was never read":       {},
		"a reader got it":         {read: true, spared: true},
		"it was verified":         {cold: true, spared: true},
		"that was long ago":       {cold: true, later: 2 * time.Hour},
		"the bucket is not there": {away: true, read: true},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Cold(bucket)
			o.HydrateAskedOnly = true // or the pack is repaired at once
			d, s, st, _ := kit.Frozen(t, o)
			d.ExpectDamage()
			places := st.Places()
			p := places[slices.IndexFunc(places, func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key != "" })]
			kit.HarmPack(d, p.Path)
			if row.away {
				bucket.SetScript(kit.Away)
			}
			if row.read {
				r := kit.Reader(t, st, aof.ReaderOptions{From: p.First, To: p.Last})
				for err := error(nil); err == nil; {
					_, err = r.Next(kit.Ctx)
				}
			} else {
				_, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: row.cold})
				kit.Expect(t, "verify", err, nil)
			}
			kit.PassTime(row.later)
			known := s.Damaged()
			wrong := func(k aof.KnownDamage) bool { return k.Spared != row.spared || k.Unverified == row.spared }
			if len(known) == 0 || slices.ContainsFunc(known, wrong) {
				t.Errorf("known damage: %+v", known)
			}
			bucket.SetScript(nil)
		})
	}
}
