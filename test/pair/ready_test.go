package pair_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// keys returns the keys of the bucket that begin with prefix.
func (w *world) keys(prefix string) []string {
	return slices.DeleteFunc(w.bucket.Keys(), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (w *world) delete(keys ...string) {
	w.Helper()
	for _, key := range keys {
		kit.Expect(w, "delete "+key, w.bucket.Delete(w.Context(), key), nil)
	}
}

// appendNoise appends n records of that size that do not compress, each with an upload of its own.
func (m *machine) appendNoise(n, size int) {
	m.w.Helper()
	for i := range n {
		_, err := m.stream().AppendBatch(m.w.Context(), kit.Batch(aof.AckBucket, kit.Noise(uint64(i), size)))
		kit.Expect(m.w, "append", err, nil)
	}
}

// refusePuts makes the machine's puts below the prefixes fail.
func (m *machine) refusePuts(prefixes ...string) {
	m.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
		if op == objecttest.Put && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) }) {
			return errCut
		}
		return do()
	})
}

// slowToOpen is a disk on which opening a store takes seconds.
type slowToOpen struct{ *memfs.Mem }

func (d slowToOpen) Open(name string) (fsys.File, error) {
	if name == "journal/current" {
		<-time.After(3 * time.Second)
	}
	return d.Mem.Open(name)
}

func TestTheLeaseIsRenewedUntilTheNewLeaderServes(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		var mu sync.Mutex
		var writers []string // of the manifest, without repetitions in a row
		var all []*machine
		for _, name := range []string{"a", "b", "c"} {
			m := w.machine(name)
			m.opts.Lease, m.opts.FS = 2*time.Second, slowToOpen{m.disk}
			m.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
				if op != objecttest.Put && key != "owner" { // each step of a failover outlasts the lease
					<-time.After(3 * time.Second)
				}
				err := do()
				if op == objecttest.Put && key == "owner" && err == nil {
					mu.Lock()
					defer mu.Unlock()
					writers = slices.Compact(append(writers, name))
				}
				return err
			})
			all = append(all, m)
		}
		a := all[0].start().leads(time.Minute).append(aof.AckBucket, "one", "two", "three")
		b, c := all[1].start(), all[2].start().follows(2*time.Minute)
		a.end()
		if pass(2 * time.Minute); b.returns(0) == c.returns(0) {
			w.Fatalf("b leads: %t, c leads: %t", b.returns(0), c.returns(0))
		}
		mu.Lock()
		defer mu.Unlock()
		if len(writers) != 2 {
			w.Errorf("the lease was held by %v", writers)
		}
	})
}

func TestAFollowerWithSmallerBudgetsAcceptsAppendsAfterAFailover(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.machine("a"), w.machine("b")
		a.opts.HotFileSize = 16 << 20
		b.opts.HotBudget, b.opts.WarmBudget = kit.LeastBudget, kit.LeastWarmBudget
		a.start().leads(0).append(aof.AckBucket, "one")
		b.follow()
		const size = 20 << 10
		n := int(2 * (kit.LeastBudget + kit.LeastWarmBudget) / size)
		a.appendNoise(n, size)
		pass(term + looks)
		kit.Expect(w, "the follower's problem", b.store.Turn().Problem, nil)
		a.dies()
		b.takesOver(waits + 2*looks)
		b.appendNoise(n, size)
		if got := len(b.records()); got != 1+2*n {
			w.Errorf("%d records of %d", got, 1+2*n)
		}
		if pass(time.Minute); b.disk.Used() > kit.LeastBudget+kit.LeastWarmBudget {
			w.Errorf("the store still takes %d bytes", b.disk.Used())
		}
	})
}

func TestAFollowerSaysBeforehandThatItCannotTakeOver(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before func(a, b *machine)
		want   error
	}{
		"an upload exceeds its budget": {func(a, b *machine) {
			b.opts.WarmBudget = kit.LeastWarmBudget
			a.appendNoise(1, int(kit.LeastWarmBudget))
		}, aof.ErrFull},
		"the tail exceeds its disk": {func(a, b *machine) {
			b.disk.SetFree(2<<20 + 128<<10) // enough for a store without this tail
			a.appendNoise(1, 160<<10)       // more could end the journal file, whose pack is refused
		}, aof.ErrFull},
		"only the reserve of its disk is free": {func(_, b *machine) {
			b.disk.SetFree(2<<20 + 16<<10) // enough for a store, but not for the reserve of 2 % as well
		}, aof.ErrFull},
		"an object of the tail is lost": {func(a, _ *machine) {
			a.append(aof.AckBucket, "two", "three", "four")
			a.w.delete(a.w.keys("tail/")[1])
		}, aof.ErrCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.machine("a"), w.machine("b")
				a.opts.HotFileSize = 16 << 20
				a.start().leads(0).append(aof.AckBucket, "one").refusePuts("packs/") // so that the tail stays
				c.before(a, b)
				b.follow()
				pass(2 * looks)
				kit.Expect(w, "the follower's problem", b.store.Turn().Problem, c.want)
				a = a.dies()
				if pass(2 * term); b.store.Turn().Leads {
					w.Error("the follower has taken over")
				}
				a.opts.HotFileSize = 16 << 20
				a.start().leads(0).append(aof.AckBucket, "last")
			})
		})
	}
}

func TestAFollowerThatHasLostItsLockFileIsNotReady(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		b := w.machine("b").follow()
		kit.Expect(w, "remove the lock file", b.disk.Remove("LOCK"), nil)
		pass(2 * looks)
		kit.Expect(w, "the follower's problem", b.store.Turn().Problem, aof.ErrReadOnly)
	})
}

func TestAFollowerTakesOverWithTheTailThatItHasRead(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one", "two", "three", "four")
		b := w.machine("b").follow()
		pass(looks)
		w.delete(w.keys("tail/")...)
		a.dies()
		b.takesOver(waits + 2*looks)
		b.append(aof.AckBucket, "five").has("one", "two", "three", "four", "five")
	})
}

func TestAMissingPackIsANamedGapAfterAFailover(t *testing.T) {
	t.Parallel()
	for _, taker := range []string{"the follower", "the machine that has the last copy"} {
		t.Run(taker, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.pair()
				for _, text := range []string{"two", "three"} {
					kit.Expect(w, "upload", a.append(aof.AckBucket, text).store.Upload(w.Context()), nil)
				}
				gone := w.keys("packs/")[0]
				if taker == "the follower" {
					w.delete(gone)
					a = a.dies()
					b.leads(waits + 2*looks)
					a.start().follows(term)
				} else {
					a.end()
					b.leads(2 * looks).end()
					w.delete(gone)
					a = a.again().start().leads(2 * looks)
					b = a
				}
				missing := b.append(aof.AckBucket, "four").store.Missing()
				if len(missing) != 1 || missing[0].First != 1 || missing[0].GivenUp {
					w.Fatalf("missing: %+v", missing)
				}
				kit.Expect(w, "wait", b.stream().WaitInBucket(w.Context(), 4), nil)
				kept, err := aof.ListKept(w.Context(), "a", a.opts)
				if err != nil || len(kept) != 1 || kept[0].Records != uint64(missing[0].Last) {
					w.Errorf("the former leader has kept %+v, %v; missing: %+v", kept, err, missing)
				}
			})
		})
	}
}

func TestALeaderThatStopsUploadsAMissingPackAgain(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		kit.Expect(w, "upload", a.append(aof.AckBucket, "two").store.Upload(w.Context()), nil)
		w.delete(w.keys("packs/")...)
		a.end()
		b.leads(2*looks).has("one", "two")
	})
}

func TestALeaderThatStopsRetriesItsUpload(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.line.cut.Store(true)
		a.append(aof.AckDurable, "two")
		time.AfterFunc(5*time.Second, func() { a.line.cut.Store(false) })
		a.end()
		b.leads(2*looks).has("one", "two")
	})
}

func TestALeaderRepairsTheTailThatAFollowerReports(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one", "two", "three", "four")
		w.delete(w.keys("tail/")[1])
		b := w.machine("b").follow()
		pass(2 * term)
		kit.Expect(w, "the follower's problem", b.store.Turn().Problem, nil)
		a.dies()
		b.takesOver(waits + 2*looks)
		b.has("one", "two", "three", "four")
	})
}

func TestAFollowerIsNotReadyWithoutTheRightToPut(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		b := w.machine("b")
		var denied atomic.Bool
		b.line.wrap(func(_ context.Context, op objecttest.Op, _ string, do func() error) error {
			if op == objecttest.Put && denied.Load() {
				return object.ErrDenied
			} else if op == objecttest.Put {
				<-time.After(time.Second)
			}
			return do()
		})
		kit.Expect(w, "the problem during the probe", b.follow().store.Turn().Problem, aof.ErrUnavailable)
		pass(2 * time.Minute)
		kit.Expect(w, "the problem after the probe", b.store.Turn().Problem, nil)
		denied.Store(true)
		pass(time.Minute + 2*looks)
		kit.Expect(w, "the problem without the right", b.store.Turn().Problem, object.ErrDenied)
		a.dies()
		if pass(2 * term); b.store.Turn().Leader != "" {
			w.Errorf("the follower says that %s leads", b.store.Turn().Leader)
		}
	})
}

func TestAFormerFollowerStartsNoLogInAnEmptyBucket(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		_, b := w.pair()
		b = b.again().over(objecttest.NewMemory()).start().follows(2 * term)
		if told := b.told(aof.EventWaiting); len(told) != 1 || !strings.Contains(told[0].Err.Error(), "remove pair.txt") {
			w.Fatalf("events: %+v", told)
		}
		kit.Expect(w, "remove", b.disk.Remove("pair.txt"), nil)
		if b.leads(2 * looks); b.marked() != "b" {
			w.Error("the directory is not marked again")
		}
	})
}

func TestALeaderWhoseManifestWasRewrittenGoesOn(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		bucket := &reversioned{Store: w.bucket}
		a := w.machine("a").over(bucket).start().leads(0).append(aof.AckBucket, "one")
		b := w.machine("b").over(bucket).start().follows(term)
		bucket.rewrites.Add(1)
		b.follows(3 * term)
		if a.append(aof.AckBucket, "two"); len(a.told(aof.EventLapsed)) > 0 {
			w.Errorf("the lease ran out: %+v", a.told(aof.EventLapsed))
		}
	})
}

// reversioned is a bucket whose objects get other versions with each rewrite, as when they are encrypted again.
type reversioned struct {
	object.Store
	rewrites atomic.Int32
}

func (r *reversioned) mark() string { return strings.Repeat("+", int(r.rewrites.Load())) }

func (r *reversioned) marked(info object.Info, err error) (object.Info, error) {
	if err == nil {
		info.Version += r.mark()
	}
	return info, err
}

func (r *reversioned) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if version, current := strings.CutSuffix(o.IfMatch, r.mark()); current {
		o.IfMatch = version
	} else if o.IfMatch != "" {
		o.IfMatch = "outdated"
	}
	return r.marked(r.Store.Put(ctx, key, b, o))
}

func (r *reversioned) Head(ctx context.Context, key string) (object.Info, error) {
	return r.marked(r.Store.Head(ctx, key))
}

func (r *reversioned) Get(ctx context.Context, key string, at object.Range) (io.ReadCloser, object.Info, error) {
	body, info, err := r.Store.Get(ctx, key, at)
	info, err = r.marked(info, err)
	return body, info, err
}

func TestErrorsThatCanPassAreRetriedAtStartUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		op   objecttest.Op
		fail *object.Error
	}{
		"an expired token":      {objecttest.Get, &object.Error{Kind: object.ErrDenied, Code: "ExpiredToken"}},
		"a clock that is unset": {objecttest.Put, &object.Error{Kind: object.ErrDenied, Code: "RequestTimeTooSkewed"}},
		"a spurious conflict":   {objecttest.Put, &object.Error{Kind: object.ErrChanged}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a := w.machine("a").start().leads(0).append(aof.AckBucket, "one").again()
				passes := time.Now().Add(time.Minute)
				a.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
					if op == c.op && key == "owner" && time.Now().Before(passes) {
						return c.fail
					}
					return do()
				})
				a.start().follows(time.Minute/2).leads(time.Minute).append(aof.AckBucket, "two")
			})
		})
	}
}

func TestALastingRefusalIsReportedWithTheReasonOfTheBucket(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		refusal := &object.Error{Kind: object.ErrDenied, Code: "TooManyVersions"}
		a.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Put && key == "owner" {
				return refusal
			}
			return do()
		})
		if pass(2 * term); !errors.Is(a.store.Turn().Problem, refusal) {
			w.Errorf("the problem is %v", a.store.Turn().Problem)
		}
		a.line.around.Store(nil)
		a.append(aof.AckBucket, "two")
	})
}

// matchingAbsent is a server that carries out a put with IfMatch although there is no such object.
type matchingAbsent struct{ object.Store }

func (s matchingAbsent) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if _, err := s.Head(ctx, key); o.IfMatch != "" && errors.Is(err, object.ErrNotFound) {
		o = object.PutOptions{}
	}
	return s.Store.Put(ctx, key, b, o)
}

func TestNothingCountsAsUploadedOnceTheBucketWasEmptied(t *testing.T) {
	t.Parallel()
	for name, server := range map[string]func(object.Store) object.Store{
		"a correct server":             func(s object.Store) object.Store { return s },
		"IfMatch passes if it is gone": func(s object.Store) object.Store { return matchingAbsent{s} },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a := w.machine("a").over(server(w.bucket)).start().leads(0).append(aof.AckBucket, "one", "two")
				b := w.machine("b").follow()
				streams := map[string]*aof.Stream{"leader": a.stream(), "follower": b.stream()}
				w.delete(w.bucket.Keys()...)
				pass(term/3 + looks)
				for role, st := range streams {
					ctx, cancel := context.WithTimeout(w.Context(), term)
					defer cancel()
					if newest, _ := st.InBucket(ctx); newest != 0 || st.WaitInBucket(ctx, 2) == nil {
						w.Errorf("the %s confirms a record; InBucket is %d", role, newest)
					}
				}
				if _, there := w.bucket.Data("owner"); there {
					w.Error("the manifest was created again, without the objects that it names")
				}
			})
		})
	}
}

func TestForgetRemovesALatePackAfterSeveralFailovers(t *testing.T) {
	t.Parallel()
	for _, restarts := range []int{0, 2} {
		inWorld(t, func(w *world) {
			a, b := w.pair()
			secret := kit.Noise(7, 3000)
			_, err := kit.Create(w, a.store, "person").AppendBatch(w.Context(), kit.Batch(aof.AckBucket, secret))
			kit.Expect(w, "append", err, nil)
			a.diesInAnUpload()
			b.leads(waits+2*looks).append(aof.AckBucket, "two")
			for range restarts {
				b = b.again().start().leads(0)
			}
			b.end()
			w.machine("c").start().leads(2 * looks).end()
			d := w.machine("d").start().leads(2 * looks)
			pass(term)
			if w.bucket.Settle(); kit.DryRestored(w.T, w.bucket).Unknown == 0 {
				w.Fatal("the late pack has not arrived")
			}
			kit.Expect(w, "forget", d.store.Forget(w.Context(), "person", aof.ForgetOptions{}), nil)
			if left := w.keysWith(secret[100:116]); len(left) > 0 {
				w.Errorf("after %d restarts, left: %v", restarts, left)
			}
		})
	}
}

// The record of replaced leaders ends at a restore, which may have left last copies unknown.
func TestNoUnknownPackFromBeforeARestoreIsDeleted(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.append(aof.AckBucket, "two").diesInAnUpload()
		b.leads(waits+2*looks).append(aof.AckBucket, "three").end()
		c := w.machine("c")
		_, err := aof.Restore(w.Context(), "c", w.bucket, &aof.RestoreOptions{FS: c.disk})
		kit.Expect(w, "restore", err, nil)
		c.start().leads(0).end()
		w.machine("d").start().leads(2 * looks)
		w.bucket.Settle()
		if pass(10 * time.Minute); kit.DryRestored(w.T, w.bucket).Unknown != 1 {
			w.Errorf("the unknown pack is gone: %v", w.bucket.Keys())
		}
	})
}

// diesInAnUpload kills the machine while it puts a pack. The pack arrives when the bucket settles.
func (m *machine) diesInAnUpload() {
	m.w.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
		if strings.HasPrefix(r.Key, "packs/") && !m.line.cut.Swap(true) {
			f = objecttest.Fault{Kind: objecttest.Late, Later: 1 << 30}
		}
		return f
	})
	ctx, cancel := context.WithTimeout(m.w.Context(), time.Second)
	defer cancel()
	_ = m.store.Upload(ctx) // it cannot end
	m.dies()
	m.w.bucket.SetScript(nil)
}
