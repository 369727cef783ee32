package tiers_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// expectPlaces compares the places of a stream with what reading it gives without the bucket, and with what the files and packs are said
// to hold. It returns how many records each tier has; "" are those that are damaged.
func expectPlaces(t *testing.T, s *aof.Store, st *aof.Stream) (in map[aof.Tier]int) {
	t.Helper()
	in = map[aof.Tier]int{}
	b := st.Bounds()
	next := b.First
	places := st.Places()
	for _, p := range places {
		if p.First != next || p.Last < p.First || (p.Tier == "") != (p.Damage != "") || p.Bytes <= 0 {
			t.Errorf("behind record %d stands %+v", next-1, p)
		}
		next = p.Last + 1
		in[p.Tier] += int(next - p.First)
		expectHeld(t, s, p)
	}
	if next != b.Durable+1 {
		t.Errorf("the places end before record %d, and the newest is %d", next, b.Durable)
	}
	here, err := st.Reader(aof.ReaderOptions{LocalOnly: true, ToNewest: true})
	kit.Expect(t, "reader", err, nil)
	defer here.Close()
	anywhere, err := st.Reader(aof.ReaderOptions{ToNewest: true})
	kit.Expect(t, "reader", err, nil)
	defer anywhere.Close()
	readAt := func(r *aof.Reader, seq aof.Seq) (aof.Record, error) {
		kit.Expect(t, "seek", r.Seek(seq), nil)
		return r.Next(kit.Ctx)
	}
	for _, p := range places {
		for seq := p.First; seq <= p.Last; seq++ {
			rec, err := readAt(here, seq)
			reads := aof.TierHot // or warm: that is for expectHeld
			if errors.Is(err, aof.ErrNotLocal) {
				reads = aof.TierCold
				rec, err = readAt(anywhere, seq)
			}
			switch {
			case errors.Is(err, aof.ErrCorrupt):
				reads = ""
			case err != nil:
				t.Fatal(err)
			case rec.Seq != seq || rec.Time.After(p.Newest):
				t.Errorf("record %d is of %s: %+v", rec.Seq, rec.Time, p)
			}
			if reads != p.Tier && (reads != aof.TierHot || p.Tier != aof.TierWarm) {
				t.Errorf("record %d: %v; %+v", seq, err, p)
			}
		}
	}
	return in
}

// expectHeld compares a place with the files and packs that the store lists.
func expectHeld(t *testing.T, s *aof.Store, p aof.PlaceInfo) {
	t.Helper()
	holds := func(runs []aof.RunInfo) bool {
		return slices.ContainsFunc(runs, func(r aof.RunInfo) bool { return r.Stream == "s" && r.First <= p.First && p.Last <= r.Last })
	}
	files, packs, path, key := uint64(0), uint64(0), "", ""
	for _, k := range s.Packs() {
		if holds(k.Runs) {
			packs, key = k.ID, k.Key
			if p.Tier == aof.TierWarm && k.Local {
				path = k.Path
			}
		}
	}
	for _, f := range s.Files() {
		if holds(f.Runs) {
			files = f.ID
			if p.Tier == aof.TierHot {
				path = f.Path
			}
		}
	}
	if p.File != files || p.Pack != packs || p.Path != path || p.Key != key {
		t.Errorf("the store lists these records in file %d, pack %d, %q, %q: %+v", files, packs, path, key, p)
	}
}

// Places lists every record once, where a reader finds it: in each tier, behind a trim, in the next life, in a view, and with
// damage that was found meanwhile.
func TestPlacesAreWhereReadersFindRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		d, s, st := kit.Scattered(t, o)
		in := expectPlaces(t, s, st)
		only := 0
		for _, p := range st.Places() {
			if p.Tier == aof.TierWarm && p.Key == "" {
				only++
			}
		}
		if in[aof.TierHot] == 0 || in[aof.TierWarm] == 0 || in[aof.TierCold] == 0 || in[""] != 0 || only == 0 {
			t.Fatalf("records by tier: %v; %d packs are only here", in, only)
		}
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 7), nil)
		expectPlaces(t, s, st)

		kit.Expect(t, "close", s.Close(), nil)
		seen, err := d.Inspect(o).Places("s")
		kit.Expect(t, "places of a view", err, nil)
		s = d.Open(o)
		st = kit.Stream(t, s, "s")
		expectPlaces(t, s, st)
		if there := st.Places(); !slices.Equal(there, seen) {
			t.Errorf("the view has %+v\nand the store %+v", seen, there)
		}
		there := st.Places()
		kit.Expect(t, "close", s.Close(), nil)
		if closed := st.Places(); !slices.Equal(closed, there) {
			t.Errorf("closed, the store has %+v\nand before %+v", closed, there)
		}
		s = d.Open(o)
		st = kit.Stream(t, s, "s")
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "s"), nil)
		if none := st.Places(); len(none) != 0 {
			t.Errorf("deleted: %+v", none)
		}
	})
}

// What Verify has found damaged is shown as damage as long as no copy is whole, and a record whose hot file is damaged lies in its pack.
func TestPlacesShowDamageThatWasFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Scattered(t, kit.Cold(bucket))
		d.ExpectDamage()
		far := st.Places()[1]
		kit.Expect(t, "delete", bucket.Delete(kit.Ctx, far.Key), nil)
		harm := func(which func(aof.PlaceInfo) bool) aof.PlaceInfo {
			all := st.Places()
			p := all[slices.IndexFunc(all, which)]
			kit.HarmPack(d, p.Path)
			return p
		}
		lone := harm(func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key == "" })
		both := harm(func(p aof.PlaceInfo) bool { return p.Tier == aof.TierHot && p.Pack != 0 })
		_, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
		kit.Expect(t, "verify", err, nil)
		in := expectPlaces(t, s, st)
		at := func(p aof.PlaceInfo) (tiers []aof.Tier) {
			for _, now := range st.Places() {
				if now.First <= p.Last && p.First <= now.Last {
					tiers = append(tiers, now.Tier)
				}
			}
			return tiers
		}
		if !slices.Equal(at(far), []aof.Tier{""}) || !slices.Contains(at(lone), "") || !slices.Contains(at(both), aof.TierWarm) || slices.Contains(at(both), "") {
			t.Errorf("of %v, the object that is gone has %v, the damaged pack %v, and the damaged file %v", in, at(far), at(lone), at(both))
		}
	})
}

// Damage is forgotten when the file or the object of the pack is a new one.
func TestPlacesForgetDamageThatWasMended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Scattered(t, kit.Cold(bucket))
		d.ExpectDamage()
		all := st.Places()
		i := slices.IndexFunc(all, func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key != "" })
		p := all[i]
		now := func() aof.PlaceInfo {
			places := st.Places()
			return places[slices.IndexFunc(places, func(at aof.PlaceInfo) bool { return at.Last >= p.First })]
		}
		kit.Expect(t, "delete", bucket.Delete(kit.Ctx, p.Key), nil)
		_, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
		kit.Expect(t, "verify", err, nil)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		_, err = st.Evict(kit.Ctx, aof.EvictOptions{From: p.First, To: p.Last})
		kit.Expect(t, "evict", err, nil)
		if at := now(); at.Tier != aof.TierCold {
			t.Errorf("behind a new upload: %+v", at)
		}

		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{From: p.First, To: p.Last}), nil)
		kit.HarmPack(d, p.Path)
		_, err = s.Verify(kit.Ctx, aof.VerifyOptions{})
		kit.Expect(t, "verify", err, nil)
		if !slices.ContainsFunc(st.Places(), func(at aof.PlaceInfo) bool { return at.Pack == p.Pack && at.Tier == aof.TierCold }) {
			t.Errorf("the damaged pack is not said to be read from the bucket: %+v", now())
		}
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{From: p.First, To: p.Last, Verify: true}), nil)
		if at := now(); at.Tier != aof.TierWarm || at.Last != p.Last {
			t.Errorf("hydrated again: %+v", at)
		}
	})
}

// What else is in the same files and packs does not matter to who asks for the places of one stream.
func TestPlacesOfOneStreamCostNothingForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bytes := func(others int) uint64 {
			d := aoftest.NewDisk(t)
			s := d.Open(aoftest.Small())
			st := kit.Create(t, s, "s")
			for i := range others {
				kit.Fill(t, kit.Create(t, s, fmt.Sprintf("other %d", i)), 1, 1)
			}
			kit.Fill(t, st, 1, 10) // two records could lie in two files
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			synctest.Wait()
			if n := len(st.Places()); n != 1 { // and its run index is known from now on
				t.Fatalf("%d places", n)
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range 100 {
				st.Places()
			}
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if few, many := bytes(1), bytes(1000); many > 2*few {
			t.Errorf("%d bytes beside one other stream, and %d beside a thousand", few, many)
		}
	})
}
