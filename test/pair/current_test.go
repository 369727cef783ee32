package pair_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestAFollowerThatConfirmsHasEveryAcknowledgedRecord(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.followed()
		// Responses are slow, so the look that is under way at the call has already missed the record.
		b.line.wrap(func(_ context.Context, _ objecttest.Op, _ string, do func() error) error {
			defer func() { <-time.After(time.Second) }()
			return do()
		})
		for i := range aof.Seq(6) {
			kit.PassTime(300 * time.Millisecond)
			a.fill(1)
			kit.Expect(w, "confirm", b.store.ConfirmCurrent(kit.Ctx), nil)
			if got := kit.Stream(w, b.store, "s").Bounds().Durable; got != 11+i {
				w.Fatalf("the follower has %d records, want %d", got, 11+i)
			}
		}
		b.line.around.Store(nil)
		kit.PassTime(term)
	})
}

func TestAReplacedLeaderDoesNotConfirmWhileItsLeaseHolds(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.followed()
		kit.Expect(w, "confirm", a.store.ConfirmCurrent(kit.Ctx), nil)
		a.line.cut.Store(true)
		kit.Expect(w, "take", b.store.Take(kit.Ctx), nil)
		if turn := a.store.Turn(); !turn.Leads || turn.Lapsed {
			w.Fatalf("the former leader already knows: %+v", turn)
		}
		kit.Expect(w, "confirm without the bucket", a.store.ConfirmCurrent(kit.Ctx), aof.ErrUnavailable)
		a.line.cut.Store(false)
		kit.Expect(w, "confirm with the bucket", a.store.ConfirmCurrent(kit.Ctx), aof.ErrFenced)
		kit.Expect(w, "stale", a.store.Turn().Stale, aof.ErrFenced)
		kit.Expect(w, "confirm at the new leader", b.store.ConfirmCurrent(kit.Ctx), nil)
	})
}

func TestConcurrentConfirmationsShareTheirRequests(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, _ := w.followed()
		pass(term)
		var gets atomic.Int64
		a.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Get && key == "owner" {
				gets.Add(1)
				<-time.After(10 * time.Millisecond)
			}
			return do()
		})
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() { kit.Expect(w, "confirm", a.store.ConfirmCurrent(kit.Ctx), nil) })
		}
		if callers.Wait(); gets.Load() < 1 || gets.Load() > 2 {
			w.Errorf("50 calls took %d requests", gets.Load())
		}
	})
}

// The machine that takes over has claimed the bucket, and stalls before it says where the tail ends.
func TestAFollowerDoesNotConfirmWhileTheEndOfTheTailIsUndecided(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.followed()
		var claimed atomic.Bool
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if claimed.Load() {
				return errCut
			}
			claimed.Store(op == objecttest.Put && key == "owner")
			return do()
		})
		a.line.cut.Store(true)
		for !claimed.Load() {
			pass(time.Second)
		}
		c := w.machine("c").follow()
		kit.ExpectSays(w.T, "confirm", c.store.ConfirmCurrent(kit.Ctx), aof.ErrUnavailable, "failover is under way")
	})
}

func TestAFollowerWhoseViewHasStoppedBecomesStaleAndNamesTheCause(t *testing.T) {
	t.Parallel()
	for says, fault := range map[string]func(ctx context.Context, healed <-chan struct{}) error{
		"the line is cut":      func(context.Context, <-chan struct{}) error { return errCut },
		"is not in the bucket": func(context.Context, <-chan struct{}) error { return object.ErrNotFound },
		"damaged":              func(context.Context, <-chan struct{}) error { return object.ErrChecksum },
		"does not respond":     func(_ context.Context, healed <-chan struct{}) error { <-healed; return errCut },
	} {
		t.Run(says, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.followed()
				pass(near / 2) // between two looks
				a.fill(1)
				bad, healed := slices.Max(pieces(w.bucket)), make(chan struct{})
				b.line.wrap(func(ctx context.Context, op objecttest.Op, key string, do func() error) error {
					if key == bad && op == objecttest.Get {
						return fault(ctx, healed)
					}
					return do()
				})
				a.fill(1)
				pass(2 * term)
				kit.Expect(w, "after two leases", b.store.Turn().Stale, nil)
				pass(2*term + looks)
				if stale := b.store.Turn().Stale; stale == nil || !strings.Contains(stale.Error(), says) {
					w.Errorf("the follower says %v", stale)
				}
				ctx, cancel := context.WithTimeout(kit.Ctx, term)
				defer cancel()
				if b.store.ConfirmCurrent(ctx) == nil {
					w.Error("the follower confirms that it is current")
				}
				b.line.around.Store(nil)
				close(healed)
				pass(term + looks)
				kit.Expect(w, "healed", b.store.Turn().Stale, nil)
			})
		})
	}
}

func TestALeaderWithoutItsBucketBecomesStaleAfterThreeLeases(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0)
		a.line.cut.Store(true)
		pass(2 * term)
		kit.Expect(w, "after two leases", a.store.Turn().Stale, nil)
		pass(term)
		kit.ExpectSays(w.T, "after three", a.store.Turn().Stale, aof.ErrUnavailable, "the line is cut")
		a.line.cut.Store(false)
		pass(term)
		kit.Expect(w, "healed", a.store.Turn().Stale, nil)
	})
}

func TestTheNewLeaderTellsAHandoverFromACrash(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"closed", "crashed", "crashed, and the first failover failed"} {
		inWorld(t, func(w *world) {
			a, b := w.pair()
			var puts atomic.Int64
			b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
				if op == objecttest.Put && key == "owner" {
					puts.Add(1)
				} else if strings.HasSuffix(how, "failed") && puts.Load() == 1 && strings.HasPrefix(key, "tail/") {
					return object.ErrDenied // the machine gives back the lease that it has just taken
				}
				return do()
			})
			if how == "closed" {
				a.end()
			} else {
				a.dies()
			}
			if turn := b.leads(10 * term).store.Turn(); turn.TookOver.IsZero() || turn.HandedOver != (how == "closed") {
				w.Errorf("%s: %+v", how, turn)
			}
		})
	}
}

func TestTheLeaderKnowsOfRolledBackRecordsAndOtherTokensAtItsFollower(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.machine("a"), w.machine("b")
		a.opts.UploadEvery, b.opts.AccessDigest = aof.Forever, func() string { return "b" }
		a.start().leads(0).append(aof.AckBucket, "one")
		b.start().follows(term)
		a = a.append(aof.AckDurable, "two", "three").dies()
		b.leads(2 * term)
		var digest atomic.Value
		a.opts.AccessDigest = func() string { return digest.Load().(string) }
		digest.Store("a")
		a.follow()
		for _, now := range []string{"a", "b", ""} {
			digest.Store(now)
			pass(2 * time.Minute)
			if f := b.store.Turn().Followers; len(f) != 1 || f[0].Kept != 2 || f[0].AccessDiffers != (now == "a") {
				w.Errorf("with the digest %q: %+v", now, f)
			}
		}
	})
}

// conditionsOnly is a bucket whose policy refuses puts without a condition.
type conditionsOnly struct {
	object.Store
	refused atomic.Int64
}

func (c *conditionsOnly) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if o == (object.PutOptions{}) {
		if !strings.HasPrefix(key, "probe/") { // the probe tries one to find out
			c.refused.Add(1)
		}
		return object.Info{}, object.ErrDenied
	}
	return c.Store.Put(ctx, key, b, o)
}

func TestAPairWorksWithAPolicyThatRequiresConditionalPuts(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		policy := &conditionsOnly{Store: w.bucket}
		a, b := w.machine("a"), w.machine("b")
		a.line.Store, b.line.Store = policy, policy
		a.start().leads(0).append(aof.AckBucket, "one")
		b.start().follows(term)
		b = b.dies() // it leaves its object behind
		b.line.Store = policy
		b.start().follows(5 * time.Minute)
		if f := a.store.Turn().Followers; len(f) != 1 || f[0].Seen > 2*time.Minute {
			w.Errorf("the leader knows %+v", f)
		}
		a.end()
		b.leads(term).append(aof.AckBucket, "two")
		if err := b.store.Upload(kit.Ctx); err != nil || policy.refused.Load() > 0 {
			w.Errorf("%d puts had no condition: %v", policy.refused.Load(), err)
		}
	})
}

// deleteMarkers is a bucket that takes the keys of followers for occupied, as if their objects had been deleted.
type deleteMarkers struct{ object.Store }

func (d deleteMarkers) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if o.IfAbsent && strings.HasPrefix(key, "followers/") {
		return object.Info{}, object.ErrExists
	}
	return d.Store.Put(ctx, key, b, o)
}

func TestAFollowerAnnouncesItselfOverADeleteMarker(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.machine("a").start().leads(0), w.machine("b")
		b.line.Store = deleteMarkers{w.bucket}
		b.start().follows(term)
		if f := a.store.Turn().Followers; len(f) != 1 {
			w.Errorf("the leader knows %+v", f)
		}
	})
}

// marked returns the first byte of the name in the machine's pair.txt, or "" if there is no such file.
func (m *machine) marked() string {
	f, err := m.disk.Open("pair.txt")
	if err != nil {
		return ""
	}
	defer f.Close()
	name := make([]byte, 1)
	_, err = f.ReadAt(name, 0)
	kit.Expect(m.w, "read pair.txt", err, nil)
	return string(name)
}

func TestADirectoryIsMarkedWhileItBelongsToAPair(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		b.end()
		a.end()
		if got := a.marked() + b.marked(); got != "ab" {
			w.Errorf("the directories are marked with %q", got)
		}
		a = a.again().alone()
		a.end()
		stranger := w.on(a.disk, "a")
		stranger.line.wrap(func(context.Context, objecttest.Op, string, func() error) error { return object.ErrDenied })
		if stranger.start().returns(time.Minute); !errors.Is(stranger.err, object.ErrDenied) {
			w.Errorf("Open with a bucket that refuses: %v", stranger.err)
		}
		if got := a.marked(); got != "" {
			w.Errorf("after the pair has ended, the directory is marked with %q", got)
		}
	})
}
