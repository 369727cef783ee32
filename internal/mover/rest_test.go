package mover_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/livestore"
)

// rests is withPacks, and fails if the owner is in a busy loop.
func rests(t *testing.T, test func(t *testing.T, s store)) {
	const most = 5000 // far more turns than the work of any test here takes
	var turns atomic.Int64
	count := func(who string) {
		if who == mover.ByMover && turns.Add(1) > most {
			<-time.After(time.Minute) // virtual time stands still during a busy loop
		}
	}
	withPacks(t, livestore.Options{Yield: count}, test)
	if turns.Load() > most {
		t.Errorf("the owner has looked for work more than %d times", most)
	}
}

func putsPack(r objecttest.Request) bool {
	return r.Op == objecttest.Put && strings.HasPrefix(r.Key, "packs/")
}

// retireUnanswered retires an object of which a put may still arrive. The owner waits for cold.LandsWithin to erase it.
func (s store) retireUnanswered(t *testing.T) {
	var lost atomic.Bool
	s.fail(objecttest.Lose, func(r objecttest.Request) bool { return putsPack(r) && !lost.Swap(true) })
	for _, record := range []string{"d", "e"} {
		s.Fill(s.Journal.Lane(1), record)
		livestore.Pass(5 * time.Second)
	}
	s.Trim(s.Journal.Lane(1), 5)
	s.Mover.TellAll()
	if livestore.Pass(5 * time.Second); s.Catalog().RetiredCount() == 0 {
		t.Fatal("no object waits to be erased")
	}
}

// A store that takes no more appends ships and erases nothing, although there is a new decision and a time has come.
func TestTheOwnerOfAFailedStoreRests(t *testing.T) {
	rests(t, func(t *testing.T, s store) {
		s.retireUnanswered(t)
		s.Break()
		create := func(c *catalog.Catalog) (catalog.Decision, error) {
			return catalog.Created{Ordinal: c.NextOrdinal(), Name: "t", TimeMs: 1}, nil
		}
		_, _ = s.Ledger.Decide(create, ledger.Hooks{}) // the journal fails during the call or after it
		if livestore.Pass(time.Hour); s.Journal.Err() == nil {
			t.Error("the journal goes on")
		}
	})
}

func TestTheOwnerRestsWhileAnAdoptionWaitsForAnUpload(t *testing.T) {
	for name, meanwhile := range map[string]func(store){
		"the time for an erasure comes": func(store) { livestore.Pass(cold.LandsWithin) },
		"a stream is created":           func(s store) { s.Create("t") },
	} {
		t.Run(name, func(t *testing.T) {
			rests(t, func(t *testing.T, s store) {
				s.retireUnanswered(t)
				pack, head := make(chan struct{}), make(chan struct{})
				defer close(pack)
				s.bucket.Watch(func(r objecttest.Request, _ objecttest.Moment) {
					if putsPack(r) {
						<-pack
					} else if r.Op == objecttest.Put {
						<-head
					}
				})
				s.Fill(s.Journal.Lane(1), "f")
				s.Mover.TellAll()
				synctest.Wait()
				s.Mover.Adopt()
				close(head) // the ship ends after the request for the adoption
				synctest.Wait()
				meanwhile(s)
			})
		})
	}
}

// A store that owes the bucket something takes it unasked. Lead may come after that.
func TestTheOwnerRestsIfItLeadsAlready(t *testing.T) {
	rests(t, func(t *testing.T, s store) {
		s.Mover.TellAll()
		if synctest.Wait(); !s.Mover.Leads() {
			t.Fatal("the bucket is not taken")
		}
		s.Mover.TellAll()
		synctest.Wait()
	})
}

func TestACheckpointIsWrittenIfItIsRequestedDuringTheClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, head := objecttest.NewMemory(), make(chan struct{})
		bucket.Watch(func(r objecttest.Request, _ objecttest.Moment) {
			if r.Op == objecttest.Put && r.Key == "owner" {
				<-head
			}
		})
		s := livestore.Open(t, memfs.New(1), livestore.Options{Bucket: bucket})
		s.Create("s")
		s.Mover.TellAll()
		synctest.Wait() // the claim is decided, and on its way to the bucket
		s.Mover.TellAll()
		var goal mover.Goal
		before, _ := s.Mover.Left(&goal, false)
		close(head)
		synctest.Wait()
		if after, _ := s.Mover.Left(&goal, false); !before || after {
			t.Errorf("work is left: %v during the claim and %v after it, want true and false", before, after)
		}
	})
}

// Began does not wake the owner. If it were owed, a caller would wait for a ship that nobody begins.
func TestALateRequestForAClaimDoesNotCoverTheNextDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := livestore.Open(t, memfs.New(1), livestore.Options{Bucket: objecttest.NewMemory()})
		s.Create("s")
		s.Mover.TellAll()
		synctest.Wait()
		s.Mover.TellAll()
		synctest.Wait()
		end, first := s.Journal.FirstPlaces()
		s.Decide(catalog.Began{End: end, Place: first, Life: 1})
		if waiting, _ := s.Mover.Left(&mover.Goal{}, false); waiting {
			t.Error("work is left, and the owner rests")
		}
	})
}
