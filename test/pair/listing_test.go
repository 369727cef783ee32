package pair_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/test/kit"
)

// lagging is a bucket that lists a new object only after lag, although it can be read at once.
type lagging struct {
	object.Store
	lag time.Duration
	put sync.Map // when each key was first put
}

func (l *lagging) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	l.put.LoadOrStore(key, time.Now())
	return l.Store.Put(ctx, key, b, o)
}

func (l *lagging) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		for info, err := range l.Store.List(ctx, prefix) {
			at, known := l.put.Load(info.Key)
			if (!known || time.Since(at.(time.Time)) >= l.lag) && !yield(info, err) {
				return
			}
		}
	}
}

// over makes the machine reach the bucket through s.
func (m *machine) over(s object.Store) *machine {
	m.line.Store = s
	return m
}

func numbered(n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprint("paid ", i))
	}
	return texts
}

// laggingLeader returns a leader whose records are in a pack and in the tail. Listings show the first listed of them.
func (w *world) laggingLeader(texts []string, listed int) (*machine, *lagging) {
	bucket := &lagging{Store: w.bucket, lag: time.Hour}
	a := w.machine("a").over(bucket).start().leads(time.Minute).append(aof.AckBucket, texts[:listed]...)
	pass(bucket.lag)
	return a.append(aof.AckBucket, texts[listed:]...), bucket
}

func TestNoAcknowledgedRecordIsLostWhileListingsLag(t *testing.T) {
	t.Parallel()
	texts := numbered(40) // more than one batch of lookups
	for name, test := range map[string]func(w *world, a *machine, bucket *lagging){
		"failover": func(w *world, a *machine, bucket *lagging) {
			a.end()
			w.machine("b").over(bucket).start().leads(time.Minute).has(texts...)
		},
		"follower": func(w *world, _ *machine, bucket *lagging) {
			w.machine("b").over(bucket).follow().has(texts...)
		},
		"restore": func(w *world, a *machine, bucket *lagging) {
			a.dies()
			pass(time.Minute)
			b := w.machine("b").over(bucket)
			_, err := aof.Restore(w.Context(), "b", bucket, &aof.RestoreOptions{FS: b.disk})
			kit.Expect(w, "restore", err, nil)
			b.alone().has(texts...)
		},
		"restart, and then a failover": func(w *world, a *machine, bucket *lagging) {
			a = a.dies().over(bucket)
			a.opts.UploadEvery = aof.Forever
			a.start().leads(time.Minute).dies()
			w.machine("b").over(bucket).start().leads(2 * time.Minute).has(texts...)
		},
	} {
		for _, listed := range []int{0, 3} {
			t.Run(fmt.Sprint(name, " ", listed), func(t *testing.T) {
				inWorld(t, func(w *world) {
					a, bucket := w.laggingLeader(texts, listed)
					test(w, a, bucket)
				})
			})
		}
	}
}

func TestAnUnlistedObjectIsNotReportedAsMissing(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, _ := w.laggingLeader(numbered(5), 0)
		kit.Expect(w, "check", a.store.CheckBucket(w.Context()), nil)
		report, err := a.store.Verify(w.Context(), aof.VerifyOptions{Cold: true})
		if err != nil || len(report.Damage) > 0 {
			w.Errorf("verify: %v, %+v", err, report)
		}
	})
}

func TestForgetRemovesTailObjectsThatAreNotListedYet(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		inWorld(t, func(w *world) {
			a, bucket := w.laggingLeader(numbered(3), 3)
			secret, person := kit.Noise(7, 3000), kit.Create(w, a.store, "person")
			for range 20 {
				_, err := person.AppendBatch(w.Context(), kit.Batch(aof.AckBucket, secret))
				kit.Expect(w, "append", err, nil)
			}
			if restart {
				a = a.again().over(bucket).start().leads(time.Minute)
			}
			kit.Expect(w, "forget", a.store.Forget(w.Context(), "person", aof.ForgetOptions{}), nil)
			left := slices.DeleteFunc(w.bucket.Keys(), func(key string) bool {
				b, _ := w.bucket.Data(key)
				return len(b) < len(secret)
			})
			if len(left) > 0 {
				w.Errorf("after a restart: %t; left: %v", restart, left)
			}
		})
	}
}
