package pair_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestAFollowerTakesOverWhenTheLeaderHasClosed(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		if e := b.told(aof.EventWaiting); len(e) != 1 ||
			!strings.Contains(e[0].Detail, "a is the leader") || e[0].Err != nil {
			w.Errorf("b has said %+v", e)
		}
		changed := a.append(aof.AckDurable, "two").append(aof.AckAccepted, "three").store.Turn().Changed
		if err := a.store.Close(); err != nil || !kit.IsClosed(changed) {
			w.Fatalf("Close: %v; Changed is closed: %v", err, kit.IsClosed(changed))
		}
		turn := b.leads(looks).has("one", "two", "three").store.Turn()
		if !turn.Leads || turn.Leader != "b" || turn.From != "a" || turn.TookOver.IsZero() || turn.Left <= 0 {
			w.Errorf("%+v", turn)
		}
		if took, moved := b.told(aof.EventTookOver), b.told(aof.EventMoved); len(took) != 1 || len(moved) > 0 {
			w.Errorf("a takeover is no copy, and the events are %+v and %+v", took, moved)
		}
	})
}

func TestAFollowerTakesOverALeaseAfterTheLeaderHasDied(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0)
		b := w.machine("b")
		b.opts.Lease = time.Second // the leader's counts
		b.start().follows(time.Minute)
		left := a.append(aof.AckBucket, "one").store.Turn().Left
		a.dies()
		b.follows(left + term/10 - time.Millisecond).leads(looks + time.Millisecond).has("one")
	})
}

func TestMachinesTakeTurnsInRealDirectories(t *testing.T) {
	root := t.TempDir()
	inWorld(t, func(w *world) {
		start := func(name string) *machine {
			m := w.machine(name)
			m.dir = filepath.Join(root, name)
			return m.start()
		}
		a := start("a").leads(0).append(aof.AckBucket, "one")
		b := start("b").follows(looks)
		start("b").refuses(aof.ErrLocked)
		a.append(aof.AckDurable, "two").end()
		b.leads(looks).append(aof.AckDurable, "three")
		a = start("a").follows(looks)
		b.end()
		a.leads(looks).line.cut.Store(true)
		a.append(aof.AckDurable, "four").end()
		start("a").leads(0).has("one", "two", "three", "four")
	})
}

func TestAnEmptyStoreIsTakenOver(t *testing.T) {
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).dies()
		w.machine("b").start().follows(term).leads(waits-term).append(aof.AckBucket, "one")
	})
}

func TestALeaderThatStartsAgainGoesOnAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a = a.append(aof.AckDurable, "two").dies().start().leads(0).has("one", "two")
		if turn := a.store.Turn(); !turn.TookOver.IsZero() {
			w.Errorf("%+v", turn)
		}
		b.follows(2 * term)
	})
}

func TestALeaseIsNotGivenBackWhileTheBucketLacksRecords(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		w.bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if r.Op == objecttest.Put && r.Key != "owner" {
				return objecttest.Fault{Kind: objecttest.Deny}
			}
			return objecttest.Fault{}
		})
		if err := a.append(aof.AckDurable, "two").store.Close(); err != nil {
			w.Fatal(err)
		}
		w.bucket.SetScript(nil)
		says := func(e aof.Event) bool { return strings.Contains(e.Err.Error(), "not released") }
		if !slices.ContainsFunc(a.told(aof.EventFailed), says) {
			w.Errorf("a has said %+v", a.told(aof.EventFailed))
		}
		b.follows(term / 2)
		a.again().start().leads(0).has("one", "two")
	})
}

func TestALeaseIsGivenBackIfOnlyTheTailGetsThrough(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		w.bucket.SetScript(kit.Fails(objecttest.Put, "packs/", objecttest.Fault{Delay: time.Hour}))
		if err := a.append(aof.AckAccepted, "two").store.Close(); err != nil {
			w.Fatal(err)
		}
		b.leads(looks).has("one", "two")
	})
}

func TestCloseUnderLoadLeavesNothingBehind(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		w.bucket.SetScript(kit.Slow(30 * time.Millisecond))
		st, acked := a.stream(), make(chan aof.Seq)
		go func() {
			for last := aof.Seq(0); ; <-time.After(7 * time.Millisecond) {
				seq, err := st.Append(w.Context(), []byte("more"))
				if err != nil {
					acked <- last
					return
				}
				last = seq
			}
		}()
		pass(100 * time.Millisecond)
		if err := a.store.Close(); err != nil {
			w.Fatal(err)
		}
		if last, has := <-acked, len(b.leads(2*looks+time.Second).records()); has != int(last) {
			w.Errorf("%d records were acknowledged, and %d have arrived", last, has)
		}
	})
}

func TestAnOwnerWithoutALeaseIsNotTakenOver(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		b.end()
		a = a.again()
		a.opts.Lease = 0 // which clears the lease that was given back
		a.start().leads(0).append(aof.AckBucket, "two")
		if turn := a.store.Turn(); !turn.Leads || turn.Lease != 0 {
			w.Errorf("%+v", turn)
		}
		b = b.again().start().follows(10 * term)
		if e := b.told(aof.EventWaiting); len(e) != 1 || !errors.Is(e[0].Err, aof.ErrFenced) {
			w.Errorf("b has said %+v", e)
		}
		a.again().start().leads(0).end()
		b.leads(looks).has("one", "two")
	})
}

func TestARestoredStoreLeadsAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.dies()
		c := w.machine("c")
		if _, err := aof.Restore(w.Context(), "c", w.bucket, &aof.RestoreOptions{FS: c.disk}); err != nil {
			w.Fatal(err)
		}
		b.follows(2 * term)
		c.start().leads(0).has("one")
	})
}

func TestTheLeaderKnowsItsFollowers(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		odd := w.machine("../Zürich 1/" + strings.Repeat("é", 100)).start()
		pass(2 * time.Minute)
		got := a.store.Turn().Followers
		if len(got) != 2 || got[0].Name != odd.opts.Name || got[1].Address != "http://b" || got[1].Seen > 2*time.Minute {
			w.Fatalf("%+v", got)
		}
		odd.dies()
		b.end()
		pass(5 * time.Minute)
		if got = a.store.Turn().Followers; len(got) != 1 || got[0].Seen < 3*time.Minute {
			w.Errorf("%+v", got)
		}
	})
}

func TestAnIdleHourCostsAPutEachThirdOfTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		pass(2 * time.Minute)
		before := w.bucket.Requests()
		pass(time.Hour)
		after := w.bucket.Requests()
		if puts := after[objecttest.Put] - before[objecttest.Put]; puts != 720 || after.Total()-before.Total() > 720+60 {
			w.Errorf("the requests were %v, and are %v", before, after)
		}
	})
}

func TestOptionsOfALeaseAreChecked(t *testing.T) {
	for says, change := range map[string]func(*aof.Options){
		"15*time.Second": func(o *aof.Options) { o.Lease = 15 },
		"999ms is out":   func(o *aof.Options) { o.Lease = 999 * time.Millisecond },
		"8760h0m0s is":   func(o *aof.Options) { o.Lease = 365 * 24 * time.Hour },
		"negative":       func(o *aof.Options) { o.Lease = -time.Second },
		"set Cold":       func(o *aof.Options) { o.Cold = nil },
		"HotOnly":        func(o *aof.Options) { o.HotOnly = true },
		"Name":           func(o *aof.Options) { o.Name = "two\nlines" },
		"Address":        func(o *aof.Options) { o.Address = strings.Repeat("x", 256) },
	} {
		o := &aof.Options{Cold: objecttest.NewMemory(), Lease: term}
		change(o)
		_, err := aoftest.NewDisk(t).TryOpen(o)
		kit.ExpectSays(t, "Open", err, aof.ErrInvalid, says)
	}
	o, err := (&aof.Options{Cold: objecttest.NewMemory(), Lease: term}).Effective()
	if err != nil || o.UploadEvery != time.Second || o.Name == "" {
		t.Errorf("%+v, %v", o, err)
	}
}
