package damage_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// spoiled returns a store whose record 5 of 9 does not verify in the open file, and what is told of damage there.
func spoiled(t *testing.T, o *aof.Options) (*aoftest.Disk, *aof.Store, *aof.Stream, *damageSeen) {
	t.Helper()
	seen := new(damageSeen)
	o.OnEvent = seen.on
	d, s, st := kit.Active(t, o)
	kit.Fill(t, st, 5, 100)
	<-time.After(time.Minute)
	kit.Fill(t, st, 4, 100)
	d.ExpectDamage()
	spoil(t, d, s, kit.Text(5))
	return d, s, st, seen
}

// spoil changes a bit of a record in a file of the journal, and changes it back when called again.
func spoil(t *testing.T, d *aoftest.Disk, s *aof.Store, record string) {
	t.Helper()
	for _, f := range s.Files() {
		if at := strings.Index(string(d.Read(f.Path)), record[1:]); at > 0 { // the bit is in the letter before that
			d.FlipBit(f.Path, 8*int64(at-1))
			return
		}
	}
	t.Fatalf("%q is in no file", record)
}

// Whoever meets a damaged record reports it to the same list, at once, and it is told as an event once, however often it is met.
func TestDamageThatAnybodyMeetsIsKnown(t *testing.T) {
	corrupt := func(t *testing.T, err error) {
		t.Helper()
		if !errors.Is(err, aof.ErrCorrupt) {
			t.Fatalf("the record is damaged: %v", err)
		}
	}
	for who, meets := range map[string]func(t *testing.T, s *aof.Store, st *aof.Stream){
		"a reader": func(t *testing.T, _ *aof.Store, st *aof.Stream) {
			for _, err := range st.Read(kit.Ctx, aof.ReaderOptions{From: 5, ToNewest: true}) {
				corrupt(t, err)
			}
		},
		"a reader that does not wait": func(t *testing.T, _ *aof.Store, st *aof.Stream) {
			r, err := st.Reader(aof.ReaderOptions{From: 5})
			kit.Expect(t, "reader", err, nil)
			defer r.Close()
			_, err = kit.TryNext(r)
			corrupt(t, err)
		},
		"a reader of all streams": func(t *testing.T, s *aof.Store, _ *aof.Stream) {
			var last error
			for _, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
				last = err
			}
			corrupt(t, last)
		},
		"one that leaves it out": func(t *testing.T, s *aof.Store, _ *aof.Stream) {
			n := 0
			for _, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true, KeepGoing: true}) {
				kit.Expect(t, "read", err, nil)
				n++
			}
			if n != 8 {
				t.Fatalf("%d records", n)
			}
		},
		"a search by time": func(t *testing.T, _ *aof.Store, st *aof.Stream) {
			_, err := st.SeqAt(kit.Ctx, st.Info().Newest)
			kit.Expect(t, "search", err, nil)
		},
		"a backup": func(t *testing.T, s *aof.Store, _ *aof.Stream) {
			if r, err := s.Backup(kit.Ctx, t.TempDir()+"/b", nil); err != nil || len(r.Damage) != 1 {
				t.Fatalf("%+v, %v", r, err)
			}
		},
		"a verification": func(t *testing.T, s *aof.Store, _ *aof.Stream) {
			if r, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(r.Damage) != 1 {
				t.Fatalf("%+v, %v", r, err)
			}
		},
		"an upload": func(_ *testing.T, s *aof.Store, _ *aof.Stream) { _ = s.Upload(kit.Ctx) },
	} {
		t.Run(who, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, s, st, seen := spoiled(t, kit.Cold(objecttest.NewMemory()))
				for range 2 {
					meets(t, s, st)
					found := s.Damaged()
					if len(found) != 1 || found[0].Stream != "s" || found[0].First != 5 || found[0].Last != 5 || found[0].Spared {
						t.Fatalf("known is %+v", found)
					}
				}
				synctest.Wait()
				if told := slices.DeleteFunc(seen.all(), func(e aof.Event) bool {
					var c *aof.CorruptError
					return !errors.As(e.Err, &c)
				}); len(told) != 1 {
					t.Errorf("told are %+v", told)
				}
			})
		})
	}
}

// Damage to a copy of a pack is known to whoever comes across it in the background, and loses nothing while there is another copy.
func TestDamageToAPackIsKnownUntilItIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.HydrateAskedOnly = true // or it is replaced before anybody can look
		d, s, st, _ := kit.Frozen(t, o)
		d.ExpectDamage()
		places := st.Places()
		p := places[slices.IndexFunc(places, func(p aof.PlaceInfo) bool { return p.Tier == aof.TierWarm && p.Key != "" })]
		kit.HarmPack(d, p.Path)
		kit.Read(t, st, aof.ReaderOptions{From: p.First, To: p.Last})
		if found := s.Damaged(); len(found) != 1 || found[0].File != p.Path || !found[0].Spared || s.Stats().Damage != 1 {
			t.Errorf("the bucket has it too: %+v", found)
		}
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{From: p.First, To: p.Last}), nil)
		if found := s.Damaged(); len(found) != 0 || s.Stats().Damage != 0 {
			t.Errorf("it was replaced: %+v", found)
		}
	})
}

// Damage is over when nobody can ask for the records any more, and when everything was read and is whole.
func TestDamageIsForgottenWhenItIsOver(t *testing.T) {
	for how, end := range map[string]func(t *testing.T, d *aoftest.Disk, s *aof.Store, st *aof.Stream){
		"trimmed": func(t *testing.T, _ *aoftest.Disk, _ *aof.Store, st *aof.Stream) {
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 6), nil)
		},
		"deleted": func(t *testing.T, _ *aoftest.Disk, s *aof.Store, _ *aof.Stream) {
			kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "s"), nil)
			kit.Create(t, s, "s")
		},
		"whole": func(t *testing.T, d *aoftest.Disk, s *aof.Store, _ *aof.Stream) {
			spoil(t, d, s, kit.Text(5))
			_, err := s.Verify(kit.Ctx, aof.VerifyOptions{})
			kit.Expect(t, "verify", err, nil)
		},
		"whole, as somebody else says": func(t *testing.T, d *aoftest.Disk, s *aof.Store, _ *aof.Stream) {
			<-time.After(time.Second)
			spoil(t, d, s, kit.Text(5))
			s.NoteIntact(time.Now(), false)
		},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, s, st, _ := spoiled(t, kit.HotOnly())
				lost(t, st)
				if s.Stats().Damage != 1 {
					t.Fatalf("known is %+v", s.Damaged())
				}
				if end(t, d, s, st); len(s.Damaged()) != 0 || s.Stats().Damage != 0 {
					t.Errorf("it is over: %+v", s.Damaged())
				}
			})
		})
	}
}

// Whoever is told of damage may wait for a mutex that the reader holds which met it.
func TestAReaderWaitsForNobodyWhoIsToldOfDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, st, _ := spoiled(t, kit.HotOnly())
		var busy sync.Mutex
		told := 0
		defer s.OnEvent(func(e aof.Event) {
			busy.Lock()
			defer busy.Unlock()
			told++
		})()
		busy.Lock()
		lost(t, st)
		busy.Unlock()
		if synctest.Wait(); told != 1 {
			t.Errorf("told %d times", told)
		}
	})
}
