package mover_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/livestore"
)

// store is a running store with its bucket.
type store struct {
	*livestore.Store
	bucket *objecttest.Memory
}

// withPacks runs a test in a bubble, on a store that has uploaded the packs 1, 2 and 3.
func withPacks(t *testing.T, o livestore.Options, test func(t *testing.T, s store)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o.Bucket = bucket
		s := store{livestore.Open(t, memfs.New(1), o), bucket}
		s.Fill(s.Create("s"), "a", "b", "c")
		if s.waits() || !s.has(3) {
			t.Fatalf("the packs are not uploaded: %v", s.Mover.LastFailure())
		}
		test(t, s)
	})
}

// waits reports whether a pack is still to be uploaded, or an upload to be shipped.
func (s store) waits() bool {
	waiting, _ := s.Mover.Left(&mover.Goal{File: s.Catalog().LastFile()}, false)
	return waiting
}

// has reports whether the bucket has an object for a pack.
func (s store) has(pack uint64) bool { return slices.Contains(s.bucket.Keys(), s.Key(pack)) }

func (s store) evicted() (all []uint64) {
	c := s.Catalog()
	for pack := range c.PackIDs() {
		if c.Location(pack).Evicted {
			all = append(all, pack)
		}
	}
	return all
}

// fail lets all requests fail for which match is true.
func (s store) fail(kind objecttest.Kind, match func(objecttest.Request) bool) {
	s.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
		if match(r) {
			f.Kind = kind
		}
		return f
	})
}

func (s store) goAway() { s.fail(objecttest.Refuse, func(objecttest.Request) bool { return true }) }

func (s store) deleteObject(t *testing.T, pack uint64) {
	if err := s.bucket.Delete(t.Context(), s.Key(pack)); err != nil {
		t.Fatal(err)
	}
}

// damageObject changes two bytes, because hydrating would undo the change of one.
func (s store) damageObject(_ *testing.T, pack uint64) {
	s.bucket.Tamper(s.Key(pack), func(b []byte) []byte { b[40] ^= 1; b[41] ^= 1; return b })
}

// Otherwise a crash could leave an object that the catalog does not know, or a restore could find a gap.
func TestUploadsAreDecidedFirstAndKeepTheirOrder(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.goAway()
		s.Fill(s.Journal.Lane(1), "d", "e", "f")
		var order []uint64
		s.bucket.Watch(func(r objecttest.Request, at objecttest.Moment) {
			for pack := uint64(4); pack <= 6; pack++ {
				if l := s.Ledger.Location(pack); at == objecttest.Before && r.Op == objecttest.Put &&
					l.Claim != 0 && !l.Uploaded && r.Key == s.Key(pack) {
					order = append(order, pack)
				}
			}
		})
		s.bucket.SetScript(nil)
		livestore.Pass(10 * time.Minute)
		if got := slices.Compact(order); !slices.Equal(got, []uint64{4, 5, 6}) || s.waits() {
			t.Errorf("put while their uploads were decided: %v; work is left: %v", got, s.waits())
		}
	})
}

func TestAFailedUploadIsRetried(t *testing.T) {
	for name, retry := range map[string]func(store){
		"after a pause":      func(store) { livestore.Pass(5 * time.Minute) },
		"at once on request": func(s store) { s.Mover.Retry(); synctest.Wait() },
	} {
		t.Run(name, func(t *testing.T) {
			withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
				s.goAway()
				s.Fill(s.Journal.Lane(1), "d")
				livestore.Pass(time.Hour)
				if trouble, _ := s.Mover.Trouble(); !errors.Is(trouble, cold.ErrUnavailable) || !s.waits() {
					t.Errorf("the bucket is away: %v, work is left: %v", trouble, s.waits())
				}
				if s.Evict(4); len(s.evicted()) > 0 || !s.Mover.Alone() {
					t.Errorf("the bucket is away: %v are evicted, alone: %v", s.evicted(), s.Mover.Alone())
				}
				s.bucket.SetScript(nil)
				retry(s)
				if trouble, _ := s.Mover.Trouble(); trouble != nil || s.waits() || !s.has(4) {
					t.Errorf("the bucket is back: %v, work is left: %v", trouble, s.waits())
				}
			})
		})
	}
}

// A restore does not use an object until the head tells of it.
func TestAPackStaysUntilItsUploadIsShipped(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		key := cold.Key(s.Catalog().Claim(), 4)
		s.fail(objecttest.Deny, func(r objecttest.Request) bool { return r.Op == objecttest.Put && r.Key != key })
		s.Fill(s.Journal.Lane(1), "d")
		if s.Evict(4); !s.Ledger.Location(4).Uploaded || len(s.evicted()) > 0 || !s.waits() {
			t.Errorf("not shipped: %+v, work is left: %v", s.Ledger.Location(4), s.waits())
		}
		s.bucket.SetScript(nil)
		livestore.Pass(5 * time.Minute)
		if s.Evict(4); !s.Ledger.Location(4).Evicted {
			_, why := s.Mover.Verdict(4)
			t.Errorf("shipped, and it stays: %s", why)
		}
	})
}

func TestAnObjectIsConfirmedBeforeItsPackIsEvicted(t *testing.T) {
	for _, row := range []struct {
		name  string
		harm  func(t *testing.T, s store)
		want  []uint64 // the evicted packs
		bound error
	}{
		{"whole", func(*testing.T, store) {}, []uint64{1, 2}, nil},
		{"deleted, so put again", func(t *testing.T, s store) { s.deleteObject(t, 1) }, []uint64{1, 2}, nil},
		{"archived", func(_ *testing.T, s store) { s.bucket.Archive(s.Key(1)) }, []uint64{2}, object.ErrArchived},
		{"denied", func(_ *testing.T, s store) {
			key := s.Key(1)
			s.fail(objecttest.Deny, func(r objecttest.Request) bool { return r.Key == key })
		}, []uint64{2}, nil},
		{"the bucket is away", func(_ *testing.T, s store) { s.goAway() }, nil, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
				put, _ := s.bucket.Data(s.Key(1))
				livestore.Pass(2 * time.Hour) // the upload no longer counts as a confirmation
				row.harm(t, s)
				s.Evict(1, 2)
				if got := s.evicted(); !slices.Equal(got, row.want) || !errors.Is(s.Mover.Bound(), row.bound) {
					t.Errorf("%v are evicted, want %v; bound: %v", got, row.want, s.Mover.Bound())
				}
				if now, _ := s.bucket.Data(s.Key(1)); !bytes.Equal(now, put) {
					t.Errorf("the object has %d bytes, and %d were put", len(now), len(put))
				}
			})
		})
	}
}

func TestPacksLeaveTheDiskAtTheirAgeWhileTheBucketAnswers(t *testing.T) {
	withPacks(t, livestore.Options{LocalAge: 30 * time.Minute}, func(t *testing.T, s store) {
		if livestore.Pass(29 * time.Minute); len(s.evicted()) > 0 {
			t.Errorf("%v are evicted before their time", s.evicted())
		}
		s.goAway() // the objects were seen within an hour, but readers could not reach them now
		if livestore.Pass(10 * time.Minute); len(s.evicted()) > 0 {
			t.Errorf("%v are evicted while the bucket is away", s.evicted())
		}
		s.bucket.SetScript(nil)
		livestore.Pass(10 * time.Minute)
		if files := slices.Collect(s.Catalog().Files()); len(s.evicted()) != 3 || len(files) > 0 {
			t.Errorf("%v are evicted, and %d hot files are left", s.evicted(), len(files))
		}
		s.Expect("a", "b", "c")
	})
}

func TestAWishEndsWithItsPacksOrWithTheReason(t *testing.T) {
	for _, row := range []struct {
		name string
		harm func(s store, t *testing.T, pack uint64)
		want error
	}{
		{"whole", func(store, *testing.T, uint64) {}, nil},
		{"damaged", store.damageObject, packs.ErrDamaged},
		{"deleted", store.deleteObject, cold.ErrMissing},
		{"away", func(s store, _ *testing.T, _ uint64) { s.goAway() }, cold.ErrUnavailable},
		{"no room", func(s store, _ *testing.T, _ uint64) { s.Disk.SetFree(0) }, mover.ErrNoRoom},
	} {
		t.Run(row.name, func(t *testing.T) {
			withPacks(t, livestore.Options{LocalAge: time.Hour}, func(t *testing.T, s store) {
				livestore.Pass(2 * time.Hour) // only the bucket has the records
				row.harm(s, t, 2)
				key, size := mover.WishKey{Ordinal: 1, From: 2, To: 2}, s.Catalog().Weight(2).Size
				wish := s.Mover.Wish(key, map[uint64]int64{2: size}, []uint64{2}, false)
				<-wish.Done().Reached(1)
				done, total := wish.Progress()
				if came := row.want == nil; !errors.Is(wish.Err(), row.want) || total != size ||
					(done == size) != came || s.Ledger.Location(2).Evicted == came {
					t.Errorf("%v, want %v; %d of %d bytes, %v are evicted", wish.Err(), row.want, done, total, s.evicted())
				}
				if got := s.Mover.Ended(key); got == nil || *got != *wish || s.Mover.Ended(key) != nil || s.Mover.IsWanted(2) {
					t.Error("a caller that did not wait must get the outcome exactly once")
				}
			})
		})
	}
}

func TestAPackThatIsMuchReadIsHydrated(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.Evict(1, 2)
		size := s.Catalog().Weight(1).Size
		s.Mover.Bucket.Usage.Fetched(1, size, 2*size)
		s.Mover.Bucket.Usage.Fetched(2, size, size)
		if synctest.Wait(); !slices.Equal(s.evicted(), []uint64{2}) {
			t.Errorf("%v are evicted, want only the pack that was read once", s.evicted())
		}
	})
}

func TestAPackThatIsLostOnTheDiskIsRepairedFromTheBucket(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.Close()
		s.Disk.DeleteFile(warm.Name(2))
		s.Store = livestore.Open(t, s.Disk, livestore.Options{Bucket: s.bucket})
		s.Append(s.Journal.Lane(1), "d")
		if !s.Warm.Sound(2) || s.Mover.Came().At() != uint64(s.Catalog().Weight(2).Size) {
			t.Errorf("the pack is not fetched: %v", s.Mover.LastError(mover.Hydrate))
		}
	})
}

// A restore from a head that still names the pack would find its object missing.
func TestAnObjectIsErasedOnlyAfterItsDropIsShipped(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		key := s.Key(1)
		s.fail(objecttest.Deny, func(r objecttest.Request) bool { return r.Op == objecttest.Put })
		s.Trim(s.Journal.Lane(1), 2)
		livestore.Pass(time.Hour)
		if _, there := s.bucket.Data(key); !there || s.Catalog().RetiredCount() != 1 {
			t.Errorf("not shipped: the object is there: %v, %d are retired", there, s.Catalog().RetiredCount())
		}
		s.bucket.SetScript(nil)
		livestore.Pass(time.Hour)
		if _, there := s.bucket.Data(key); there || s.Catalog().RetiredCount() != 0 || !s.has(2) {
			t.Errorf("shipped: the object is there: %v, %d are retired", there, s.Catalog().RetiredCount())
		}
	})
}

func TestDecisionsAboutStreamsAreShippedWithinAMinuteOrOnRequest(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		shipped := func() bool { return s.Mover.Shipped() >= s.Catalog().Changed() }
		s.Create("t")
		if livestore.Pass(59 * time.Second); shipped() {
			t.Error("a stream is shipped by a request of its own, without waiting for others")
		}
		if livestore.Pass(2 * time.Second); !shipped() {
			t.Error("a stream is not shipped after a minute")
		}
		s.Create("u")
		s.Mover.Tell()
		if synctest.Wait(); !shipped() {
			t.Error("a stream is not shipped on request")
		}
	})
}

func TestVisitsAreSharedAndNoticeABucketThatIsAway(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		livestore.Pass(time.Hour)
		if err := s.Mover.Visit(t.Context()); err != nil {
			t.Fatal(err)
		}
		seen, requests := time.Now(), s.bucket.Requests().Total()
		s.goAway()
		livestore.Pass(time.Minute)
		if err := s.Mover.Visit(t.Context()); err != nil || s.bucket.Requests().Total() != requests {
			t.Errorf("a visit is not valid for a minute: %v", err)
		}
		livestore.Pass(2 * time.Minute)
		err := s.Mover.Visit(t.Context())
		if at, away := s.Mover.Met(); !errors.Is(err, object.ErrUnavailable) || away == nil || !at.Equal(seen) {
			t.Errorf("away: %v and %v; last seen at %v, want %v", err, away, at, seen)
		}
		s.bucket.SetScript(nil)
		livestore.Pass(2 * time.Minute)
		if err := s.Mover.Visit(t.Context()); err != nil {
			t.Errorf("back: %v", err)
		}
	})
}

func TestAStoreWhoseBucketWasTakenIsFencedUntilItAdoptsIt(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		clone := livestore.Open(t, s.Disk.Clone(), livestore.Options{Bucket: s.bucket})
		clone.Fill(clone.Journal.Lane(1), "of the clone")
		clone.Close()
		s.Fill(s.Journal.Lane(1), "d")
		if s.Evict(1); !mover.IsFenced(s.Mover.Fenced()) || len(s.evicted()) > 0 {
			t.Fatalf("fenced: %v, and %v are evicted", s.Mover.Fenced(), s.evicted())
		}
		requests := s.bucket.Requests().Total()
		s.Mover.Retry()
		if livestore.Pass(time.Hour); s.bucket.Requests().Total() != requests {
			t.Error("a fenced store makes requests")
		}
		s.Mover.Adopt()
		synctest.Wait()
		if s.Evict(1); s.Mover.Fenced() != nil || s.waits() || len(s.evicted()) != 1 {
			t.Errorf("adopted: %v, work is left: %v, %v are evicted", s.Mover.Fenced(), s.waits(), s.evicted())
		}
	})
}

// The bucket at a new address may be a copy that is not complete yet.
func TestAMovedBucketGetsMissingObjectsOrIsLeftAlone(t *testing.T) {
	for name, age := range map[string]time.Duration{"the disk has the pack": 0, "no copy is left": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withPacks(t, livestore.Options{LocalAge: age}, func(t *testing.T, s store) {
				livestore.Pass(2 * time.Hour)
				s.Close()
				s.deleteObject(t, 2)
				s.bucket.Behave(objecttest.Server{Address: "elsewhere"})
				s.Store = livestore.Open(t, s.Disk, livestore.Options{Bucket: s.bucket})
				s.Fill(s.Journal.Lane(1), "d")
				refused := errors.As(s.Mover.LastFailure(), new(*cold.MissingError))
				if local := age == 0; refused == local || s.has(2) != local || s.has(4) != local {
					t.Errorf("%v; the bucket has %v", s.Mover.LastFailure(), s.bucket.Keys())
				}
			})
		})
	}
}
