package backup_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// A restore brings back as much of each stream as its limit keeps, unless it was never uploaded: in random lives, most of which are killed, with a
// bucket that refuses requests and loses answers, and from which the store is restored now and then.
func TestARestoreBringsBackWhatLimitsKeep(t *testing.T) {
	for seed := range testsize.Pick(t, 1, 20) {
		synctest.Test(t, func(t *testing.T) { restoresInRandomLives(t, rand.New(rand.NewPCG(uint64(seed), 5))) })
		if t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}

func restoresInRandomLives(t *testing.T, rng *rand.Rand) {
	const record = 500
	seed := rng.Uint64()
	weather := func(r objecttest.Request) objecttest.Fault {
		rng := rand.New(rand.NewPCG(seed, uint64(r.N))) // requests run in other goroutines
		kinds := []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Late}
		f := objecttest.Fault{Delay: time.Duration(rng.IntN(300)) * time.Millisecond, Later: rng.IntN(20)}
		if i := rng.IntN(30); i < len(kinds) {
			f.Kind = kinds[i]
		}
		return f
	}
	d, bucket, least := aoftest.NewDisk(t), objecttest.NewMemory(), map[string]int64{}
	trimmed := 0
	look := func(what string) {
		t.Helper()
		r, err := aof.Restore(kit.Ctx, "", bucket.Clone(), &aof.RestoreOptions{FS: aoftest.NewDisk(t).Options(nil).FS, DryRun: true})
		if errors.Is(err, aof.ErrNotFound) {
			return // nothing was uploaded yet
		}
		kit.Expect(t, "restore", err, nil)
		for _, s := range r.Streams {
			if s.First == 1 {
				continue
			}
			trimmed++
			if bytes := int64(s.Last+1-s.First) * (record + 100); bytes < least[s.Name] { // with what the store adds to each, at most
				t.Errorf("%s: %s comes back with records %d to %d, and the limit is %d bytes", what, s.Name, s.First, s.Last, least[s.Name])
			}
		}
	}
	for life := range 15 {
		bucket.SetScript(weather)
		s := d.Open(&aof.Options{HotFileSize: 128 << 10, Cold: bucket, LocalAge: 1500 * time.Millisecond})
		for i := range 3 {
			name, limit := fmt.Sprint(i), 50_000+rng.Int64N(200_000)
			st, err := s.OpenStream(kit.Ctx, name, nil)
			kit.Expect(t, "open", err, nil)
			if known, is := least[name]; !is || rng.IntN(5) == 0 {
				kit.Expect(t, "limit", st.SetRetention(kit.Ctx, &aof.Retention{MaxBytes: limit}), nil)
				if least[name] = limit; is {
					least[name] = min(known, limit)
				}
			}
		}
		for n := range rng.IntN(150) {
			kit.Fill(t, kit.Stream(t, s, fmt.Sprint(rng.IntN(3))), 1+rng.IntN(20), record)
			<-time.After(time.Duration(rng.IntN(60)) * time.Millisecond)
			if n%50 == 49 {
				<-time.After(time.Duration(rng.IntN(60)) * time.Second)
				look(fmt.Sprintf("in life %d", life))
			}
		}
		image, then := d.Kill(uint64(life)), bucket.Clone()
		kit.Expect(t, "close", s.Close(), nil)
		if rng.IntN(3) > 0 {
			d, bucket = image, then
		}
		if look(fmt.Sprintf("behind life %d", life)); rng.IntN(6) == 0 {
			again := aoftest.NewDisk(t)
			if _, err := aof.Restore(kit.Ctx, again.Path(), bucket, &aof.RestoreOptions{FS: again.Options(nil).FS}); err == nil {
				d = again
			}
		}
	}
	if trimmed == 0 {
		t.Error("nothing was trimmed")
	}
}

// A life that is opened without the bucket trims by what is on the disk. The bucket hears of that only when it has what takes the place of it.
func TestTrimsOfALifeWithoutItsBucketAreToldLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 50_000
		bucket, o := objecttest.NewMemory(), aoftest.Small()
		o.Retention, o.Cold = aof.Retention{MaxBytes: limit}, bucket
		d, s, st := kit.Active(t, o)
		kit.Fill(t, st, 200, 500)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)
		had := kit.RestoredFrom(t, bucket)

		o.Cold = nil
		s = d.Open(o)
		kit.Fill(t, kit.Stream(t, s, "s"), 600, 500)
		synctest.Wait()
		if first := kit.Stream(t, s, "s").Bounds().First; first <= 200 {
			t.Fatalf("it begins with %d", first)
		}
		kit.Expect(t, "close", s.Close(), nil)

		o.Cold = bucket
		bucket.SetScript(kit.Refusing(objecttest.Put, func(key string, _ int) bool { return strings.HasPrefix(key, "packs/") }))
		s = d.Open(o)
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 500)
		<-time.After(10 * time.Minute)
		if first := kit.RestoredFrom(t, bucket); first != had {
			t.Errorf("a restore begins with record %d, and did with %d", first, had)
		}
		bucket.SetScript(nil)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		if first := kit.RestoredFrom(t, bucket); first <= 200 {
			t.Errorf("in the end a restore begins with %d", first)
		}
	})
}

// If the disk has no room for the packs that take the place of it, the bucket hears of such trims at once: only then may others go.
func TestTrimsOfALifeWithoutItsBucketKeepNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := kit.Cold(objecttest.NewMemory())
		d, s, st := kit.Active(t, o)
		kit.Expect(t, "limit", kit.Create(t, s, "limited").SetRetention(kit.Ctx, &aof.Retention{MaxRecords: 20}), nil)
		kit.Fill(t, kit.Stream(t, s, "limited"), 20, 800)
		kit.Fill(t, st, 20, 800)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)

		bucket := o.Cold
		o.Cold = nil
		s = d.Open(o)
		for n, err := uint64(0), error(nil); err == nil; n++ { // until there is no room for packs, and then none for journal files
			soon, cancel := context.WithTimeout(kit.Ctx, time.Minute)
			_, err = kit.Stream(t, s, []string{"s", "limited"}[n%2]).Append(soon, kit.Noise(n, 800))
			cancel()
		}
		if first := kit.Stream(t, s, "limited").Bounds().First; first == 1 {
			t.Error("nothing was trimmed")
		}
		kit.Expect(t, "close", s.Close(), nil)

		o.Cold = bucket
		s = d.Open(o)
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 500)
		soon, cancel := context.WithTimeout(kit.Ctx, time.Hour)
		defer cancel()
		kit.Expect(t, "upload", s.Upload(soon), nil)
	})
}
