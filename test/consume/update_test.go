package consume_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// count appends the number of records that a stream has.
func count(tx *aof.Tx, stream string) error {
	n := 0
	for _, err := range tx.Read(stream) {
		if err != nil {
			return err
		}
		n++
	}
	tx.Append(stream, entries(strconv.Itoa(n))...)
	return nil
}

func (s *site) update(o aof.UpdateOptions, fn func(*aof.Tx) error) (aof.Receipt, error) {
	return aof.Update(s.t.Context(), s.Log, o, fn)
}

func TestConcurrentUpdatesEachSeeTheOthers(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error { return count(tx, "a") })
				kit.Expect(t, "update", err, nil)
			})
		}
		all.Wait()
		s.has("a", "0 1 2 3 4 5 6 7")
	})
}

func TestAnUpdateWaitsForAcceptedRecordsInsteadOfSpinning(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("a", "0")
		hold := s.disk.HoldSyncs()
		kit.Expect(t, "append", second(kit.Stream(t, s.store, "a").TryAppend([]byte("1"))), nil)
		time.AfterFunc(time.Second, hold.Release)
		runs := 0
		_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error { runs++; return count(tx, "a") })
		equal(t, "runs", fmt.Sprint(runs, err), "1 <nil>")
		s.has("a", "0 1 2")
	})
}

func second[T any](_ T, err error) error { return err }

func TestAReadThatStopsEarlyOrFindsNoStreamIsACondition(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("long", "1", "2")
		changes := []string{"long", "missing", "unread"}
		runs := 0
		_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error {
			for _, name := range changes[:2] {
				for range tx.Read(name) {
					break
				}
			}
			s.add(changes[runs], "x")
			runs++
			tx.Append("out", entries(strconv.Itoa(runs))...)
			return nil
		})
		kit.Expect(t, "update", err, nil)
		s.has("out", "3")
	})
}

func TestAnUpdateNoticesAnotherRecordAtTheSameSeq(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, withBucket(), true)
		s.add("a", "1")
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		s.add("a", "rolled-back")
		_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error {
			last, _, err := tx.Last("a")
			if string(last.Data) == "rolled-back" {
				s.restore()
				s.add("a", "other")
			}
			tx.Append("out", last.Entry())
			return err
		})
		kit.Expect(t, "update", err, nil)
		s.has("out", "other")
	})
}

func TestATxReadsTheLastRecordsAndFromACursor(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("a", append([]string{"gone:1", "2", "kept:3", "kept:4"}, strings.Fields(strings.Repeat("x ", 30))...)...)
		s.add("a", "y", "z")
		after := s.records("a")[33].Cursor()
		s.trim("a", 3)
		var got []string
		_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error {
			for _, ask := range [][]string{{"a"}, {"a", "kept"}, {"missing"}} {
				rec, found, err := tx.Last(ask[0], ask[1:]...)
				got = append(got, fmt.Sprintf("%s/%v/%v", rec.Data, found, err))
			}
			for rec, err := range tx.ReadAfter("a", after) {
				got = append(got, fmt.Sprintf("%s/%v", rec.Data, err))
			}
			return nil
		})
		equal(t, "read", fmt.Sprint(got, err), "[z/true/<nil> kept:4/true/<nil> /false/<nil> y/<nil> z/<nil>] <nil>")
		for want, read := range map[error]func(*aof.Tx){
			aof.ErrTrimmed:                   func(tx *aof.Tx) { _ = count(tx, "a") },
			fmt.Errorf("%w", aof.ErrTrimmed): func(tx *aof.Tx) { _, _, _ = tx.Last("a", "gone") },
			aof.ErrDiverged: func(tx *aof.Tx) {
				tx.ReadAfter("b", after)(func(aof.Record, error) bool { return true })
			},
		} {
			_, err = s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error {
				read(tx)
				tx.Append("out", aof.Entry{})
				return nil
			})
			if !errors.Is(err, want) && !errors.Is(err, errors.Unwrap(want)) || err == nil {
				t.Errorf("an ignored error gives %v, want %v", err, want)
			}
		}
		equal(t, "appended", len(s.records("out")), 0)
	})
}

func TestAnUpdateLooksItsKeyUpBeforeTheFunctionAndAfterAFailure(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		errFunds := errors.New("no funds")
		o := aof.UpdateOptions{IdempotencyKey: "k", Request: []byte("r")}
		_, err := s.update(o, func(*aof.Tx) error { return errFunds })
		kit.Expect(t, "a failure is not stored", err, errFunds)
		var first aof.Receipt
		got, err := s.update(o, func(*aof.Tx) error {
			first, _ = s.update(o, func(tx *aof.Tx) error { return count(tx, "a") }) // a concurrent repeat
			return errFunds
		})
		equal(t, "after a failure", fmt.Sprint(got, err), fmt.Sprint(aof.Receipt{Parts: first.Parts, Repeated: true}, nil))
		never := func(*aof.Tx) error { t.Error("the function is called"); return nil }
		got, err = s.update(o, never)
		equal(t, "before", fmt.Sprint(got, err), fmt.Sprint(aof.Receipt{Parts: first.Parts, Repeated: true}, nil))
		o.Request = []byte("other")
		kit.Expect(t, "another request", second(s.update(o, never)), aof.ErrKeyReused)
		s.has("a", "0")
	})
}

func inPair() *aof.Options {
	o := withBucket()
	o.Lease, o.Name, o.UploadEvery = 15*time.Second, "one", time.Hour
	return o
}

func TestInAPairAnUpdateWaitsForTheBucketByDefault(t *testing.T) {
	both(t, inPair, func(t *testing.T, s *site) {
		s.add("a", "0")
		kit.PassTime(time.Minute)
		for inBucket, want := range map[*bool]bool{nil: true, new(false): false} {
			r, err := s.update(aof.UpdateOptions{InBucket: inBucket}, func(tx *aof.Tx) error { return count(tx, "a") })
			kit.Expect(t, "update", err, nil)
			newest, err := kit.Stream(t, s.store, "a").InBucket(t.Context())
			equal(t, "in the bucket", fmt.Sprint(newest >= r.Parts[0].Last, err), fmt.Sprint(want, nil))
		}
	})
}

func TestARefusalNeverRestsOnStreamsFromDifferentMoments(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		runs := 0
		_, err := s.update(aof.UpdateOptions{}, func(tx *aof.Tx) error {
			_, inX, _ := tx.Last("x")
			if runs++; runs == 1 {
				s.add("x", "1")
				s.add("y", "1")
			}
			if _, inY, _ := tx.Last("y"); inY && !inX {
				return errors.New("y is ahead of x, which it never was")
			}
			return nil
		})
		equal(t, "error and runs", fmt.Sprint(err, runs), "<nil> 2")
	})
}
