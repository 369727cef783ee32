package bucket_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A harm is done to an object behind the back of its store.
type harm func(bucket *objecttest.Memory, key string)

func deleted(b *objecttest.Memory, key string)  { b.Tamper(key, kit.Harms["deleted"]) }
func cutShort(b *objecttest.Memory, key string) { b.Tamper(key, kit.Harms["cut short"]) }
func garbled(b *objecttest.Memory, key string)  { b.Tamper(key, kit.Garbled) }
func archived(b *objecttest.Memory, key string) { b.Archive(key) }

// An eviction is a way in which packs leave the disk. It goes on until some have, so one pack that stays must keep no
// other.
type eviction struct {
	name       string
	warmBudget int64
	localAge   time.Duration
	run        func(*testing.T, *aof.Store, *aof.Stream)
}

var evictions = []eviction{
	{"asked for", 0, 0, func(t *testing.T, s *aof.Store, _ *aof.Stream) { kit.Evict(t, s) }},
	{"for a cut", kit.LeastWarmBudget, 0, func(t *testing.T, s *aof.Store, st *aof.Stream) {
		kit.FillUntil(t, st, func() bool { return s.Stats().Evicted >= 8 })
	}},
	{"at their age", 0, kit.LocalAge, func(*testing.T, *aof.Store, *aof.Stream) {
		kit.PassTime(kit.LocalAge + time.Hour)
	}},
}

// lastCopies returns a closed store whose packs were all uploaded, its oldest pack on the disk, and its last record.
func lastCopies(t *testing.T, o *aof.Options) (*aoftest.Disk, aof.PackInfo, aof.Seq) {
	t.Helper()
	d, s, st := kit.Active(t, o)
	kit.FillUntil(t, st, func() bool { return s.Stats().Packs >= 6 && s.Stats().Recycled > 0 })
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	p, last := oldestLocal(t, s), st.Bounds().Durable
	kit.Expect(t, "close", s.Close(), nil)
	return d, p, last
}

// Harm to an object while the store was closed costs no record: the bucket is asked before a pack leaves the disk. An
// object that is gone or changed is put again. An archived one may be unreadable, so its pack stays until it is back.
func TestTheLastCopyStays(t *testing.T) {
	for _, c := range []struct {
		name   string
		harm   harm
		told   aof.EventKind
		ways   []eviction
		marked bool // deleted objects keep their keys, and the life appends nothing
	}{
		{"deleted", deleted, aof.EventDamage, evictions, false},
		{"cut short", cutShort, aof.EventDamage, evictions, false},
		{"archived", archived, aof.EventLifecycle, evictions, false},
		{"deleted where it keeps its key", deleted, aof.EventDamage, evictions[:1], true},
	} {
		for _, way := range c.ways {
			kit.Run(t, c.name+", "+way.name, func(t *testing.T) {
				bucket := objecttest.NewMemory()
				bucket.Behave(objecttest.Server{MarksCount: c.marked})
				o := kit.Cold(bucket)
				o.WarmBudget, o.LocalAge = way.warmBudget, way.localAge
				d, p, last := lastCopies(t, o)
				whole, _ := bucket.Data(p.Key)
				c.harm(bucket, p.Key)

				events := kit.Events(o, c.told)
				s, st := kit.Open(t, d, o)
				if !c.marked {
					kit.Fill(t, st, 1, 10)
				}
				way.run(t, s, st)
				kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{To: last}), 1, last)
				told := events()
				if len(told) == 0 || len(told) > 1 && c.told == aof.EventDamage || told[0].Pack != p.ID || told[0].Detail == "" {
					t.Fatalf("events %+v", told)
				}
				if c.told == aof.EventLifecycle {
					if oldestLocal(t, s).ID != p.ID || !strings.Contains(object.Advice(told[0].Err), "exempt the prefix") {
						t.Errorf("pack %d is to stay, with advice: %+v, %+v", p.ID, s.Packs(), told)
					}
					kit.Expect(t, "what keeps packs here", s.Stats().UploadErr, aof.ErrUnavailable)
					bucket.Unarchive(p.Key)
				}

				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
				expectObject(t, bucket, p.Key, whole)
				expectAllEvicted(t, s)
				if now := s.Stats(); kit.Local(s) > 0 || now.UploadErr != nil {
					t.Errorf("with the object whole again %d packs are here: %+v", kit.Local(s), now)
				}
				kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{To: last}), 1, last)
			})
		}
	}
}

func expectObject(t *testing.T, bucket *objecttest.Memory, key string, want []byte) {
	t.Helper()
	if b, _ := bucket.Data(key); len(want) == 0 || !bytes.Equal(b, want) {
		t.Errorf("%s: %d bytes lie where the pack of %d bytes should", key, len(b), len(want))
	}
}

// A hot file whose pack was evicted has the last copy if the object is harmed. It stays when its room is needed.
func TestAHotFileWithTheLastCopyStays(t *testing.T) {
	for name, c := range map[string]struct {
		harm     harm
		hydrates bool // only a read shows the harm: the bucket says that it has the object
	}{
		"deleted":                     {deleted, false},
		"archived":                    {archived, false},
		"seen damaged by a hydration": {garbled, true},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Cold(bucket)
			o.HotBudget *= 2
			d, s, _ := kit.Several(t, o)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			if kit.Evict(t, s); kit.Local(s) > 0 {
				t.Fatalf("%d packs are here", kit.Local(s))
			}
			p := s.Packs()[1]
			kit.Expect(t, "close", s.Close(), nil)
			c.harm(bucket, p.Key)

			s, st := kit.Open(t, d, o)
			if first := p.Runs[0].First; c.hydrates {
				kit.Fill(t, st, 1, 10)
				// The pack may have been cut again from its hot file before the hydration ends.
				if err := st.Hydrate(kit.Ctx, aof.HydrateOptions{From: first, To: first}); err != nil || !s.Packs()[1].Local {
					kit.Expect(t, "hydrate", err, aof.ErrCorrupt)
				}
			}
			kit.FillUntil(t, st, func() bool { return s.Stats().Recycled >= 10 })
			kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
		})
	}
}

// To ask the bucket costs one request for each pack that goes, and none within an hour of its upload. Nothing is asked
// for in a store in which nothing goes.
func TestWhatAnEvictionCosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, _ := kit.Active(t, kit.Roomy(bucket))
		for _, wait := range []time.Duration{0, 2 * time.Hour} {
			upload(t, s, 100, 800)
			before := bucket.Requests()
			kit.PassTime(wait)
			expectRequests(t, bucket, before)
			rep, err := s.Evict(kit.Ctx)
			kit.Expect(t, "evict", err, nil)
			want := before
			if wait > 0 {
				want[objecttest.Head] += rep.Packs
			}
			if rep.Packs < 3 || bucket.Requests() != want {
				t.Errorf("%s after the upload %d packs went: %v, then %v", wait, rep.Packs, before, bucket.Requests())
			}
		}
	})
}

// While the bucket cannot be asked nothing goes for which it would have to vouch, and Evict says why.
func TestNothingGoesThatTheBucketCannotBeAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.WarmBudget = 0
		d, _, last := lastCopies(t, o)
		s, st := kit.Open(t, d, o)
		kit.Fill(t, st, 1, 10)
		synctest.Wait()
		here := kit.Local(s)
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if strings.HasPrefix(r.Key, "packs/") {
				return objecttest.Fault{Kind: objecttest.Refuse}
			}
			return objecttest.Fault{}
		})
		_, err := s.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, aof.ErrUnavailable)
		if kit.Local(s) != here {
			t.Errorf("of %d packs %d are here", here, kit.Local(s))
		}
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{LocalOnly: true, From: last}), last, last+1)
		bucket.SetScript(nil)
		<-time.After(time.Hour)
		if rep, err := s.Evict(kit.Ctx); err != nil || rep.Packs != here {
			t.Errorf("evict when it is back: %+v, %v", rep, err)
		}
	})
}

// A pack that was hydrated while its archived object could be read for some days is no less the last copy.
func TestAnObjectThatWasBroughtBackForAWhileIsNoOtherCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.WarmBudget = 0
		_, s, st := kit.Several(t, o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Evict(t, s)
		<-time.After(2 * time.Hour) // what the bucket was seen to have by then does not count any more
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
		for _, p := range s.Packs() {
			bucket.Archive(p.Key)
		}
		here := kit.Local(s)
		if rep, err := s.Evict(kit.Ctx); err != nil || here == 0 || len(rep.Kept) != here || kit.Local(s) != here {
			t.Errorf("of %d packs %d stay: %+v, %v", here, kit.Local(s), rep, err)
		}
	})
}

// A pack whose object is known to be damaged is the last copy, although the server answers as if the object were whole.
// The pack stays until the object was put again.
func TestAPackStaysWhoseObjectIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := kit.Several(t, kit.Cold(bucket))
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		p := s.Packs()[1]
		if !p.Local || !bucket.Tamper(p.Key, func(b []byte) []byte { b[len(b)/3] ^= 1; return b }) {
			t.Fatalf("%+v", p)
		}
		puts := 0
		bucket.SetScript(kit.Refusing(objecttest.Put, func(key string, _ int) bool {
			if key == p.Key {
				puts++
			}
			return key == p.Key && puts < 4
		}))
		if found := damagedObjects(t, s); len(found) != 1 {
			t.Errorf("verify found %q", found)
		}
		kit.FillUntil(t, st, func() bool { return s.Stats().Evicted >= 5 })
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		if expectAllEvicted(t, s); puts != 4 {
			t.Errorf("it was put %d times", puts)
		}
		expectNone(t, "still damaged", damagedObjects(t, s))
		kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
	})
}

// An object that a check finds missing is put again, as long as its pack lies on the disk.
func TestAnObjectThatIsGoneIsPutAgain(t *testing.T) {
	for name, c := range map[string]struct {
		options func(*objecttest.Memory) *aof.Options
		gone    int
		check   func(*testing.T, *aof.Store) []string
		uploads bool
	}{
		"found by Verify":         {kit.Cold, 1, damagedObjects, false},
		"found by MissingObjects": {kit.Roomy, 2, absentObjects, true},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			_, s, st := kit.Several(t, c.options(bucket))
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			whole := map[string][]byte{}
			for _, p := range s.Packs()[1 : 1+c.gone] {
				whole[p.Key], _ = bucket.Data(p.Key)
				deleted(bucket, p.Key)
			}
			if got, want := c.check(t, s), slices.Sorted(maps.Keys(whole)); !slices.Equal(got, want) {
				t.Errorf("found %q, want %q", got, want)
			}
			if c.uploads {
				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			} else {
				synctest.Wait()
			}
			for key, b := range whole {
				expectObject(t, bucket, key, b)
			}
			expectNone(t, "still missing", c.check(t, s))
			expectAllEvicted(t, s)
			kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
		})
	}
}

// damagedObjects verifies the bucket, and has a key for each damaged range.
func damagedObjects(t *testing.T, s *aof.Store) (keys []string) {
	t.Helper()
	for _, d := range verify(t, s, aof.VerifyOptions{Cold: true}).Damage {
		keys = append(keys, d.File)
	}
	return keys
}

// absentObjects lists the bucket, and expects that no object has a wrong size.
func absentObjects(t *testing.T, s *aof.Store) (keys []string) {
	t.Helper()
	missing, err := s.MissingObjects(kit.Ctx)
	kit.Expect(t, "list", err, nil)
	for _, o := range missing {
		if keys = append(keys, o.Key); o.Has != -1 || o.Want <= 0 {
			t.Errorf("missing: %+v", o)
		}
	}
	return keys
}

// A hot file whose pack is known to be damaged stays until it has been cut again.
func TestAHotFileStaysWhosePackIsInDoubt(t *testing.T) {
	for name, uploads := range map[string]bool{"seen by Verify": false, "seen by an upload": true} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			if bucket.SetScript(kit.Away); !uploads {
				o.Cold = nil
			}
			d, s, st := kit.Several(t, o)
			p := s.Packs()[1]
			kit.HarmPack(d, p.Path)
			if bucket.SetScript(nil); uploads {
				_ = s.Upload(kit.Ctx) // the error depends on whether the pack was cut again by then
			} else {
				verify(t, s, aof.VerifyOptions{})
			}
			kit.FillUntil(t, st, func() bool { return s.Stats().Recycled >= 20 })
			kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
		})
	}
}

// oldPacks is a store whose packs have no room left and were uploaded long ago, and the oldest that lies here.
func oldPacks(t *testing.T, bucket *objecttest.Memory) (*aof.Store, *aof.Stream, aof.PackInfo) {
	t.Helper()
	o := kit.Cold(bucket)
	o.WarmBudget = 3 * kit.LeastWarmBudget
	_, s, st := kit.Active(t, o)
	evictMore(t, s, st, 1)
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	<-time.After(2 * vouchHolds)
	return s, st, oldestLocal(t, s)
}

// vouchHolds is longer than it counts that a pack was uploaded.
const vouchHolds = time.Hour

// evictMore appends until n more packs have gone for others.
func evictMore(t *testing.T, s *aof.Store, st *aof.Stream, n uint64) {
	t.Helper()
	for end := s.Stats().Evicted + n; s.Stats().Evicted < end; {
		if _, err := st.Append(kit.Ctx, kit.Noise(uint64(st.Bounds().Next), 800)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	}
}

// An object that nobody may look at keeps its pack here, and no other one.
func TestAPackThatCannotBeAskedForKeepsNoOtherHere(t *testing.T) {
	for _, kind := range []objecttest.Kind{objecttest.Deny, objecttest.Refuse} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			s, st, p := oldPacks(t, bucket)
			bucket.SetScript(kit.Fails(objecttest.Head, p.Key, objecttest.Fault{Kind: kind}))
			evictMore(t, s, st, 10)
			rep, err := s.Evict(kit.Ctx)
			if err != nil || rep.Packs == 0 || len(rep.Kept) != 1 || rep.Kept[0].ID != p.ID ||
				rep.Kept[0].Why != "the bucket did not confirm that it has the pack" {
				t.Errorf("%s: evict: %+v, %v", kind, rep, err)
			}
			bucket.SetScript(nil)
			if rep, err := s.Evict(kit.Ctx); err != nil || rep.Packs != 1 || len(rep.Kept) > 0 {
				t.Errorf("%s: evict when it may be looked at: %+v, %v", kind, rep, err)
			}
		})
	}
}

// That the bucket did not answer is forgotten when it does, even if nobody needs to know any more what it was asked for
// then.
func TestABucketThatIsBackLetsPacksGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		s, st, _ := oldPacks(t, bucket)
		check := func(want int) {
			if found := damagedObjects(t, s); len(found) != want {
				t.Errorf("verify found %q, want %d", found, want)
			}
			<-time.After(10 * time.Minute)
		}
		whole := map[string][]byte{}
		for _, p := range s.Packs()[4:8] {
			whole[p.Key], _ = bucket.Data(p.Key)
			bucket.Tamper(p.Key, func(b []byte) []byte { b[len(b)/3] ^= 1; return b })
		}
		bucket.SetScript(kit.Fails(objecttest.Head, "packs/", objecttest.Fault{Kind: objecttest.Refuse}))
		check(len(whole))
		for key, b := range whole {
			bucket.Place(key, b)
		}
		check(0)
		bucket.SetScript(nil)
		<-time.After(10 * time.Minute)
		evictMore(t, s, st, 10)
	})
}

// What the bucket has goes whatever it takes to bring another pack there.
func TestASlowUploadKeepsNoPackHere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		s, st, _ := oldPacks(t, bucket)
		before := s.Stats().Uploaded
		bucket.SetScript(kit.Fails(objecttest.Put, "packs/", objecttest.Fault{Delay: 10 * time.Second}))
		evictMore(t, s, st, 10)
		if n := s.Stats().Uploaded - before; n > 1 {
			t.Errorf("10 packs went only when %d others were there", n)
		}
		bucket.SetScript(nil)
	})
}

// What the bucket was seen to have does not count any more once it was seen to be gone: the copy on the disk may be the
// last.
func TestNothingGoesAfterTheBucketWasSeenToBeGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, last := kit.Uploaded(t, kit.Roomy(bucket))
		<-time.After(10 * time.Minute)
		for _, key := range bucket.Keys() {
			deleted(bucket, key)
		}
		kit.Expect(t, "check", checked(t, s), aof.ErrUnavailable)
		if rep, err := s.Evict(kit.Ctx); err == nil && rep.Packs > 0 {
			t.Errorf("%d packs went that the bucket had before", rep.Packs)
		}
		expectLocal(t, st, 1, last)
	})
}

// What the bucket is not known to have stays, with the reason, and nothing is evicted
// for a pack that is to be hydrated then.
func TestWhatIsNotUploadedStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		bucket.SetScript(kit.Fails(objecttest.Put, "", objecttest.Fault{Kind: objecttest.Refuse}))
		before := len(s.Packs())
		kit.Fill(t, st, 200, 800)
		synctest.Wait()
		rep, err := s.Evict(kit.Ctx)
		if err != nil || rep.Packs != 0 || len(rep.Kept) != len(s.Packs())-before || len(rep.Kept) == 0 ||
			rep.Kept[0].Why != "it is not uploaded yet" {
			t.Errorf("%+v, %v", rep, err)
		}
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{To: last}), nil)
		expectLocal(t, st, 1, last+200)
	})
}
