package aof_test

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
)

// scattered returns a store with records of stream "s" in every tier: in the bucket alone, in packs that are in the bucket too, in packs
// that are not, and in hot files. Another stream lies beside it everywhere.
func scattered(t *testing.T, o *aof.Options) (*aoftest.Disk, *aof.Store, *aof.Stream) {
	t.Helper()
	o.WarmBudget, o.HydrateAskedOnly = 0, true
	bucket := o.Cold.(*objecttest.Memory)
	d, s, st := active(t, o)
	other := create(t, s, "other")
	grow := func(packs int) {
		for until := s.Stats().Packs + packs; s.Stats().Packs < until; {
			fill(t, st, 5, 700)
			fill(t, other, 3, 700)
			synctest.Wait()
		}
	}
	grow(8)
	expect(t, "upload", s.Upload(ctx), nil)
	_, err := st.Evict(ctx, aof.EvictOptions{To: st.Bounds().Durable / 2})
	expect(t, "evict", err, nil)
	bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
	grow(12)
	bucket.SetScript(nil)
	return d, s, st
}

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
	expect(t, "reader", err, nil)
	defer here.Close()
	anywhere, err := st.Reader(aof.ReaderOptions{ToNewest: true})
	expect(t, "reader", err, nil)
	defer anywhere.Close()
	readAt := func(r *aof.Reader, seq aof.Seq) (aof.Record, error) {
		expect(t, "seek", r.Seek(seq), nil)
		return r.Next(ctx)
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
		o := cold(bucket)
		d, s, st := scattered(t, o)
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
		expect(t, "trim", st.TrimBefore(ctx, 7), nil)
		expectPlaces(t, s, st)

		expect(t, "close", s.Close(), nil)
		seen, err := d.Inspect(o).Places("s")
		expect(t, "places of a view", err, nil)
		s = d.Open(o)
		st = stream(t, s, "s")
		expectPlaces(t, s, st)
		if there := st.Places(); !slices.Equal(there, seen) {
			t.Errorf("the view has %+v\nand the store %+v", seen, there)
		}
		there := st.Places()
		expect(t, "close", s.Close(), nil)
		if closed := st.Places(); !slices.Equal(closed, there) {
			t.Errorf("closed, the store has %+v\nand before %+v", closed, there)
		}
		s = d.Open(o)
		st = stream(t, s, "s")
		expect(t, "delete", s.DeleteStream(ctx, "s"), nil)
		if none := st.Places(); len(none) != 0 {
			t.Errorf("deleted: %+v", none)
		}
	})
}

// What Verify has found damaged is shown as damage as long as no copy is whole, and a record whose hot file is damaged lies in its pack.
func TestPlacesShowDamageThatWasFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := scattered(t, cold(bucket))
		d.ExpectDamage()
		far := st.Places()[1]
		expect(t, "delete", bucket.Delete(ctx, far.Key), nil)
		harm := func(which func(aof.PlaceInfo) bool) aof.PlaceInfo {
			all := st.Places()
			p := all[slices.IndexFunc(all, which)]
			d.FlipBit(p.Path, 8*int64(len(d.Read(p.Path))/2))
			return p
		}
		lone := harm(func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key == "" })
		both := harm(func(p aof.PlaceInfo) bool { return p.Tier == aof.TierHot && p.Pack != 0 })
		_, err := s.Verify(ctx, aof.VerifyOptions{Cold: true})
		expect(t, "verify", err, nil)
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
		d, s, st := scattered(t, cold(bucket))
		d.ExpectDamage()
		all := st.Places()
		i := slices.IndexFunc(all, func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key != "" })
		p := all[i]
		now := func() aof.PlaceInfo {
			places := st.Places()
			return places[slices.IndexFunc(places, func(at aof.PlaceInfo) bool { return at.Last >= p.First })]
		}
		expect(t, "delete", bucket.Delete(ctx, p.Key), nil)
		_, err := s.Verify(ctx, aof.VerifyOptions{Cold: true})
		expect(t, "verify", err, nil)
		expect(t, "upload", s.Upload(ctx), nil)
		_, err = st.Evict(ctx, aof.EvictOptions{From: p.First, To: p.Last})
		expect(t, "evict", err, nil)
		if at := now(); at.Tier != aof.TierCold {
			t.Errorf("behind a new upload: %+v", at)
		}

		expect(t, "hydrate", st.Hydrate(ctx, aof.HydrateOptions{From: p.First, To: p.Last}), nil)
		d.FlipBit(p.Path, 8*int64(len(d.Read(p.Path))/2))
		_, err = s.Verify(ctx, aof.VerifyOptions{})
		expect(t, "verify", err, nil)
		if !slices.ContainsFunc(st.Places(), func(at aof.PlaceInfo) bool { return at.Pack == p.Pack && at.Tier == aof.TierCold }) {
			t.Errorf("the damaged pack is not said to be read from the bucket: %+v", now())
		}
		expect(t, "hydrate", st.Hydrate(ctx, aof.HydrateOptions{From: p.First, To: p.Last, Verify: true}), nil)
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
			st := create(t, s, "s")
			for i := range others {
				fill(t, create(t, s, fmt.Sprintf("other %d", i)), 1, 1)
			}
			fill(t, st, 1, 10) // two records could lie in two files
			expect(t, "seal", s.Seal(ctx), nil)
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
