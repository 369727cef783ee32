package mover_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/livestore"
)

// slowDown makes each request take a second.
func (s store) slowDown() {
	s.bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Delay: time.Second} })
}

// One caller waits for all decisions to be shipped, and another asks for fewer.
func TestTellTakesNothingBackFromTellAll(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.Evict(1) // a decision that is not owed
		livestore.Pass(time.Hour)
		s.slowDown()
		visited := make(chan error, 1)
		go func() { visited <- s.Mover.Visit(t.Context()) }() // it keeps the owner busy
		synctest.Wait()
		s.Mover.TellAll()
		goal := mover.Goal{File: s.Catalog().LastFile()}
		s.Mover.Left(&goal, false)
		s.Mover.Tell()
		livestore.Pass(time.Minute)
		if waiting, _ := s.Mover.Left(&goal, false); waiting || <-visited != nil {
			t.Errorf("%d of %d decisions are shipped", s.Mover.Shipped(), s.Catalog().LastSeq())
		}
	})
}

// The bucket says that the object of an evicted pack is missing. By then the pack was cut again.
func TestAPackThatComesBackDuringAConfirmIsUploadedAgain(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.Evict(3)
		livestore.Pass(2 * time.Hour)
		s.deleteObject(t, 3)
		s.slowDown()
		s.Mover.AskAhead(func(*catalog.Catalog, *sched.State) uint64 { return 3 }) // as before its hot file is recycled
		synctest.Wait()
		s.Mover.Bucket.Packs.Judge(3, false) // as a read does
		s.Journal.FilesMayBeFree()
		if livestore.Pass(time.Minute); !s.has(3) {
			t.Errorf("the bucket lacks the pack: %v", s.Mover.Lost(3))
		}
	})
}

// Nothing else happens in the store, so only the mover's own timer can bring the second question.
func TestAMissingObjectIsAskedForAgainWhenTheBucketHasNotAnswered(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		livestore.Pass(time.Hour)
		s.deleteObject(t, 3)
		s.goAway()
		s.Mover.Bucket.Packs.Judge(3, false) // as a verification does
		s.Mover.Wake()
		livestore.Pass(10 * time.Minute)
		s.bucket.SetScript(nil)
		if livestore.Pass(10 * time.Minute); !s.has(3) {
			t.Errorf("the bucket lacks the pack: %v", s.Mover.Lost(3))
		}
	})
}

// A ship tells of the catalog as it was when the ship began. An upload that is decided later still has to be shipped.
func TestAnUploadThatIsDecidedDuringAShipIsNotShippedByIt(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		pack, head := make(chan struct{}), make(chan struct{})
		s.bucket.Watch(func(r objecttest.Request, _ objecttest.Moment) {
			if r.Op == objecttest.Put && strings.HasPrefix(r.Key, "packs/") {
				<-pack
			} else if r.Op == objecttest.Put {
				<-head
			}
		})
		s.Fill(s.Create("t"), "d")
		s.Mover.TellAll()
		synctest.Wait()
		close(pack)
		synctest.Wait()
		before := s.Mover.Shipped()
		s.goAway() // only for requests that begin from here on
		close(head)
		synctest.Wait()
		at := s.Ledger.Location(4)
		if v, why := s.Mover.Verdict(4); !at.Uploaded || s.Mover.Shipped() == before || v == mover.Spare {
			t.Errorf("%+v: shipped %d, then %d; %s", at, before, s.Mover.Shipped(), why)
		}
	})
}

// Flushes take turns, so one may fail while the next, which succeeds, has already begun.
func TestASuccessfulFlushClearsAFailureFromMeanwhile(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		_ = s.Mover.Flush(t.Context()) // it asks for a journal tail, which begins with the next checkpoint
		s.Fill(s.Journal.Lane(1), "d")
		s.Mover.TellAll()
		livestore.Pass(time.Minute)
		s.Append(s.Journal.Lane(1), "e")
		s.slowDown()
		flushed := make(chan error, 1)
		go func() { flushed <- s.Mover.Flush(t.Context()) }()
		synctest.Wait()
		s.Mover.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Flush.Err = object.ErrUnavailable })
		if err := <-flushed; err != nil || s.Mover.Sched.Status().Flush.Err != nil {
			t.Errorf("the flush returns %v, and the status says %v", err, s.Mover.Sched.Status().Flush.Err)
		}
	})
}
