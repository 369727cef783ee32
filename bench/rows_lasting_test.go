package main

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Both sides of P15 append, and what they append is packed.
func TestTheRowAboutAppendsWithoutEnd(t *testing.T) {
	budget, run, first := lastingBudget, lastingRun, firstBytes
	t.Cleanup(func() { lastingBudget, lastingRun, firstBytes = budget, run, first })
	lastingBudget, lastingRun, firstBytes = 16<<20, 300*time.Millisecond, 4<<20
	for _, c := range lasting() {
		for name, open := range map[string]contestant{"ours": c.ours, "the other": c.other} {
			s, err := open(t.TempDir(), c.work)
			if err != nil {
				t.Fatalf("%s, %s: %v", c.name, name, err)
			}
			for range 2 { // the second one begins where the first one has ended
				got, err := s.run(0)
				if err != nil || got.records <= 0 {
					t.Errorf("%s, %s: %d records, %v", c.name, name, got.records, err)
				}
				if err := s.rest(); err != nil {
					t.Errorf("%s, %s: %v", c.name, name, err)
				}
			}
			if err := s.close(); err != nil {
				t.Errorf("%s, %s: %v", c.name, name, err)
			}
		}
	}
}

// The reference writes to no file that has not been packed: appends wait for that.
func TestAFileOfTheReferenceIsPackedBeforeItIsWrittenAgain(t *testing.T) {
	budget := lastingBudget
	t.Cleanup(func() { lastingBudget = budget })
	lastingBudget = 16 << 20
	synctest.Test(t, func(t *testing.T) {
		s, err := newPackedLoop(t.TempDir(), lasting()[0].work)
		if err != nil {
			t.Fatal(err)
		}
		l := s.(*packedLoop)
		<-l.free[1] // as if it were being packed
		var turned atomic.Bool
		go func() {
			l.ring.turn(0, 0, 1)
			turned.Store(true)
		}()
		if synctest.Wait(); turned.Load() {
			t.Error("a file that is being packed is written to")
		}
		l.free[1] <- struct{}{}
		if synctest.Wait(); !turned.Load() {
			t.Error("nothing is written though the next file has been packed")
		}
		if err := l.close(); err != nil {
			t.Error(err)
		}
	})
}
