package mover_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit/livestore"
)

// listAsMissing deletes the object of a pack and refuses its puts, and returns when the head lists it as missing.
func (s store) listAsMissing(t *testing.T, pack uint64) {
	s.Fill(s.Journal.Lane(1), "d", "e", "f", "g") // so that no hot file has the pack's records
	livestore.Pass(time.Hour)
	s.deleteObject(t, pack)
	s.fail(objecttest.Refuse, func(r objecttest.Request) bool { return r.Op == objecttest.Put && r.Key == s.Key(pack) })
	s.Mover.Bucket.Packs.Judge(pack, false) // as a verification does
	s.Mover.Wake()
	synctest.Wait()
	s.Create("t")
	livestore.Pass(10 * time.Minute)
	if listed := s.Mover.Bucket.Head.State().Head.Missing; !slices.Equal(listed, []uint64{pack}) {
		t.Fatalf("the head lists %v as missing", listed)
	}
}

func (s store) nextLife(t *testing.T) store {
	return store{livestore.Open(t, s.Disk, livestore.Options{Bucket: s.bucket}), s.bucket}
}

// No decision follows the upload, so no other ship corrects the head.
func TestTheNextLifeKnowsThatAMissingObjectWasPutAgain(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.listAsMissing(t, 2)
		s.bucket.SetScript(nil)
		livestore.Pass(time.Hour)
		s.Close()
		s = s.nextLife(t)
		if err := s.Mover.Look(t.Context()); err != nil || s.Mover.InBucket(1, 2) == 0 {
			t.Errorf("%v; the bucket is said to lack %v", err, s.Mover.Lacking())
		}
	})
}

// Otherwise `aof upload` could end before the head is corrected.
func TestAWaitIncludesTheShipAfterAnObjectWasPutAgain(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		s.listAsMissing(t, 2)
		s.fail(objecttest.Refuse, func(r objecttest.Request) bool { return r.Op == objecttest.Put && !putsPack(r) })
		if livestore.Pass(time.Hour); !s.has(2) || !s.waits() {
			t.Errorf("the object is back: %v; work is left: %v", s.has(2), s.waits())
		}
	})
}

// The upload finds the local file missing, and skips the pack. Then the pack is repaired from its object.
func TestAPackThatIsRepairedFromTheBucketIsNotSkippedAnyMore(t *testing.T) {
	withPacks(t, livestore.Options{}, func(t *testing.T, s store) {
		var whole []byte
		s.bucket.Tamper(s.Key(2), func(b []byte) []byte { whole = slices.Clone(b); return b })
		s.listAsMissing(t, 2)
		s.Close()
		s.Disk.DeleteFile(warm.Name(2))
		s.bucket.SetScript(nil)
		if _, err := s.bucket.Put(t.Context(), s.Key(2), object.Bytes(whole), object.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		s.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Op == objecttest.Get && r.Key == s.Key(2) {
				f.Delay = time.Second
			}
			return f
		})
		next := s.nextLife(t)
		if err := next.Mover.Look(t.Context()); err != nil {
			t.Fatal(err)
		}
		next.Journal.GetReady()
		if livestore.Pass(time.Hour); next.Mover.Lost(2) != nil || next.Mover.InBucket(1, 2) == 0 {
			t.Errorf("%v; the bucket is said to lack %v", next.Mover.Lost(2), next.Mover.Lacking())
		}
	})
}
