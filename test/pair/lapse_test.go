package pair_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// later appends in a goroutine, and returns the channel of its result.
func (m *machine) later(text string) <-chan error {
	st, done := m.stream(), make(chan error, 1)
	go func() { _, err := st.Append(context.Background(), []byte(text)); done <- err }()
	synctest.Wait()
	return done
}

// blocked expects that the machine changes nothing, because its lease has run out.
func (m *machine) blocked(st *aof.Stream) {
	m.w.Helper()
	_, err := st.TryAppend([]byte("blocked"))
	_ = kit.Blocked(m.w, err, aof.BlockLease)
	_ = kit.Blocked(m.w, m.store.Writable(), aof.BlockLease)
	if turn := m.store.Turn(); !turn.Lapsed || !turn.Leads || turn.Left != 0 {
		m.w.Fatalf("%+v", turn)
	}
}

func TestAppendsWaitWhileTheBucketIsAway(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		st, changed := a.stream(), a.store.Turn().Changed
		w.bucket.SetScript(kit.Away)
		pass(term / 2)
		a.append(aof.AckDurable, "two")
		pass(term / 2)
		if !kit.IsClosed(changed) || len(a.told(aof.EventLapsed)) != 1 {
			w.Fatalf("the end of the lease was not told: %+v", a.told(aof.EventLapsed))
		}
		a.blocked(st)
		ctx, cancel := context.WithTimeout(w.Context(), time.Hour)
		defer cancel()
		done := a.later("three")
		if _, err := a.store.CreateStream(ctx, "other", nil); !aof.Retryable(err) || len(done) > 0 {
			w.Fatalf("without the bucket: %v, and %d appends", err, len(done))
		}
		a.has("one", "two")

		a.line.cut.Store(true) // the follower is the first to see the bucket again
		pass(time.Second)
		w.bucket.SetScript(nil)
		b.follows(3 * looks)
		a.line.cut.Store(false)
		pass(time.Second)
		if len(done) == 0 || <-done != nil || len(a.told(aof.EventRenewed)) != 1 {
			w.Fatalf("appends do not go on: %+v", a.store.Turn())
		}
		a.append(aof.AckBucket, "four") // these machines upload only when they are asked to
		b.follows(2 * term)
		a.dies()
		b.leads(waits+looks).has("one", "two", "three", "four")
	})
}

func TestAnOwnerThatWasCutOffIsFencedAndKeepsItsRecords(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.line.cut.Store(true)
		st := a.append(aof.AckDurable, "only on a").stream()
		b.leads(waits+looks).append(aof.AckBucket, "two")
		a.blocked(st)
		done, changed := a.later("never"), a.store.Turn().Changed
		a.line.cut.Store(false)
		pass(time.Second)
		if err := <-done; !errors.Is(err, aof.ErrFenced) || errors.Is(err, aof.ErrUnsettled) || !kit.IsClosed(changed) {
			w.Fatalf("the append that waited: %v", err)
		}
		kit.Expect(w, "AdoptBucket", a.store.AdoptBucket(w.Context()), aof.ErrFenced)
		turn := a.store.Turn()
		if turn.Leads || !errors.Is(turn.Lost, aof.ErrFenced) || turn.Address != "http://b" ||
			len(a.told(aof.EventFenced)) != 1 || len(a.told(aof.EventReadOnly)) > 0 {
			w.Errorf("%+v after %+v", turn, a.events)
		}
		a = a.again().start().follows(term)
		if kept, err := aof.ListKept(w.Context(), "a", a.opts); err != nil || len(kept) != 1 || kept[0].Records != 1 {
			w.Errorf("while a waits, it keeps %+v, %v", kept, err)
		}
		b.end()
		a.leads(looks).has("one", "two")
	})
}

// A sleeping machine's timers stand still with its steady clock. Only its wall clock shows the sleep.
func TestAnOwnerThatHasSleptAsksTheBucketFirst(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a")
		a.opts.Lease = time.Hour
		st := a.start().leads(0).append(aof.AckBucket, "one").stream()
		pass(time.Minute)
		if _, err := aof.Restore(w.Context(), "b", w.bucket, &aof.RestoreOptions{FS: memfs.New(9)}); err != nil {
			w.Fatal(err)
		}
		a.skew.Add(int64(24 * time.Hour))
		began := time.Now()
		_, err := st.AppendBatch(w.Context(), batch(aof.AckAccepted, "two"))
		if !errors.Is(err, aof.ErrFenced) || time.Since(began) > time.Second {
			w.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestClocksThatJumpChangeNoTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		for _, by := range []time.Duration{24 * time.Hour, -48 * time.Hour, term, -term} {
			a.skew.Add(int64(by))
			b.skew.Add(int64(-by))
			began := time.Now()
			if a.append(aof.AckDurable, "more"); time.Since(began) > time.Second {
				w.Errorf("a jump by %v holds an append up for %v", by, time.Since(began))
			}
			b.follows(2 * term)
		}
		st := a.stream()
		a.line.cut.Store(true)
		a.skew.Add(int64(-time.Hour)) // which does not make the lease longer
		b.leads(waits + looks)
		a.blocked(st)
	})
}

func TestASyncThatOutlastsTheLeaseIsNotAcknowledged(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		release := make(chan struct{})
		a.disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpSync {
				<-release
			}
			return nil
		})
		done := a.later("two")
		a.line.cut.Store(true)
		b.leads(waits + looks)
		close(release)
		if pass(term); len(done) > 0 {
			w.Fatalf("a has answered while b leads: %v", <-done)
		}
		a.line.cut.Store(false)
		if err := <-done; !errors.Is(err, aof.ErrUnsettled) || !errors.Is(err, aof.ErrFenced) {
			w.Error(err)
		}
	})
}

func TestCloseEndsTheWaitsForTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		a.line.cut.Store(true)
		a.disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpSync {
				<-time.After(term)
			}
			return nil
		})
		accepted := a.later("two")
		a.disk.SetHook(nil)
		pass(2 * term)
		refused, began := a.later("three"), time.Now()
		if err := a.store.Close(); err == nil || time.Since(began) > aof.DefaultCloseTimeout {
			w.Errorf("Close after %v: %v", time.Since(began), err)
		}
		kit.Expect(w, "the accepted append", <-accepted, aof.ErrUnsettled)
		if err := <-refused; !errors.Is(err, aof.ErrClosed) || !aof.Retryable(err) {
			w.Errorf("the refused append: %v", err)
		}
	})
}

func TestALeaseCountsFromTheBeginningOfItsPut(t *testing.T) {
	for name, answer := range map[string]error{"a late answer": nil, "a lost answer": errCut} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a := w.machine("a").start().leads(0)
				landed := make(chan time.Time, 1)
				a.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
					if op != objecttest.Put || key != "owner" {
						return do()
					}
					if len(landed) > 0 {
						return errCut
					}
					landed <- time.Now()
					err := do()
					<-time.After(term / 3)
					return errors.Join(err, answer)
				})
				pass(term)
				a.line.cut.Store(true)
				if left, want := a.store.Turn().Left, term-time.Since(<-landed); left != want {
					w.Errorf("%v are left, want %v", left, want)
				}
			})
		})
	}
}

func TestARenewalWaitsForNoOtherRequest(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		var puts atomic.Int32
		w.bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if strings.HasPrefix(r.Key, "snapshots/") || r.Op == objecttest.Put && r.Key == "owner" && puts.Add(1) == 2 {
				return objecttest.Fault{Delay: 3 * term}
			}
			return objecttest.Fault{}
		})
		for i := range 20 { // so many decisions need a snapshot
			o := &aof.StreamOptions{Metadata: make([]byte, aof.MaxMetadataBytes)}
			if _, err := a.store.CreateStream(w.Context(), kit.StreamName(i), o); err != nil {
				w.Fatal(err)
			}
		}
		began := time.Now()
		if err := a.store.Upload(w.Context()); err != nil || time.Since(began) < 3*term {
			w.Fatalf("after %v: %v", time.Since(began), err)
		}
		if e := a.told(aof.EventLapsed); len(e) > 0 {
			w.Errorf("%+v", e)
		}
		w.bucket.SetScript(nil)
		a.end()
		if names := kit.StreamNames(b.leads(looks).store); len(names) != 21 {
			w.Errorf("b has %q", names)
		}
	})
}

// narrow is a line on which a put of the head gets through only if no byte of a pack was sent for a second.
type narrow struct {
	object.Store
	busy atomic.Int64 // until when, in nanoseconds
}

func (n *narrow) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	for sent := int64(0); strings.HasPrefix(key, "packs/") && sent < b.Size; sent += b.Size/40 + 1 {
		if _, err := b.Data.ReadAt(make([]byte, 1), sent); err != nil {
			return object.Info{}, err
		}
		n.busy.Store(time.Now().Add(time.Second).UnixNano())
		<-time.After(time.Second * 4 / 10)
	}
	if key == "owner" && time.Now().UnixNano() < n.busy.Load() {
		return object.Info{}, errCut
	}
	return n.Store.Put(ctx, key, b, o)
}

func TestUploadsGiveWayToALateRenewal(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a")
		a.line.Store = &narrow{Store: w.bucket}
		a.start().leads(0).append(aof.AckDurable, "one")
		_ = a.store.Seal(w.Context()) // so that there is a pack to upload
		pass(3 * term)
		if e, uploads := a.told(aof.EventLapsed), a.told(aof.EventUploaded); len(e) > 0 || len(uploads) == 0 {
			w.Errorf("%d uploads, and %+v", len(uploads), e)
		}
	})
}

// stale is a proxy that answers each look at the head as it answered the first.
type stale struct {
	object.Store
	head []byte
	info object.Info
}

func (s *stale) Get(ctx context.Context, key string, r object.Range) (_ io.ReadCloser, _ object.Info, err error) {
	if key != "owner" {
		return s.Store.Get(ctx, key, r)
	}
	if s.head == nil {
		s.head, s.info, err = object.ReadAll(ctx, s.Store, key, 1<<20)
	}
	return io.NopCloser(bytes.NewReader(s.head)), s.info, err
}

func TestOldAnswersDeposeNoLeader(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.machine("a").start().leads(0), w.machine("b")
		b.line.Store = &stale{Store: w.bucket}
		b.start().follows(4 * term)
		a.append(aof.AckBucket, "one")
	})
}

func TestAServerThatIgnoresConditionsIsNotUsed(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0)
		a.dies()
		w.bucket.Behave(objecttest.Server{IgnoresIfMatch: true})
		b := w.machine("b").start().follows(3 * term)
		if e := b.told(aof.EventWaiting); len(e) != 2 || !errors.Is(e[0].Err, aof.ErrUnavailable) || // then: no leader
			!errors.Is(e[1].Err, aof.ErrUnavailable) {
			w.Errorf("b has said %+v", e)
		}
		w.bucket = objecttest.NewMemory()
		w.bucket.Behave(objecttest.Server{IgnoresConditions: true})
		w.machine("c").start().refuses(aof.ErrUnavailable)
	})
}

func TestAMachineThatMayNotWriteSaysSo(t *testing.T) {
	denies := func(keys string) func(context.Context, objecttest.Op, string, func() error) error {
		return func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op.Changes() && strings.HasPrefix(key, keys) {
				return &object.Error{Op: op.String(), Key: key, Kind: object.ErrDenied}
			}
			return do()
		}
	}
	inWorld(t, func(w *world) {
		a, b := w.machine("a"), w.machine("b")
		a.line.wrap(denies(""))
		a.start().refuses(object.ErrDenied)
		a = a.again().start().leads(0)
		b.line.wrap(denies("probe"))
		b.start().follows(term)
		if f := a.store.Turn().Followers; len(f) != 1 || f[0].Problem == "" {
			w.Errorf("%+v", f)
		}
		a.end()
		b.follows(term).line.wrap(denies("followers"))
		b.leads(2 * term)
	})
}
