package pair_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// This file has the other users of a pair's bucket: Forget, backups, restores, and a move to another bucket.

// keysWith returns the keys of the objects that have some bytes.
func (w *world) keysWith(part []byte) []string {
	return slices.DeleteFunc(w.bucket.Keys(), func(key string) bool {
		b, _ := w.bucket.Data(key)
		return !bytes.Contains(b, part)
	})
}

// The leader dies after the put of a pack, before the head tells of it. The put has landed, or lands later.
func TestNoByteIsLeftOfAPersonWhoIsForgottenAfterATakeover(t *testing.T) {
	for _, how := range []string{"landed", "late", "late, and nobody forgets", "deleted before"} {
		t.Run(how, func(t *testing.T) { inWorld(t, func(w *world) { forgetAfterTakeover(w, how) }) })
	}
}

func forgetAfterTakeover(w *world, how string) {
	const name = "person-4711"
	a, b := w.pair()
	secret, person := kit.Noise(7, 3000), kit.Create(w, a.store, name)
	_, err := person.AppendBatch(w.Context(), kit.Batch(aof.AckBucket, secret))
	if kit.Expect(w, "append", err, nil); how == "deleted before" {
		kit.Expect(w, "upload", a.store.Upload(w.Context()), nil)
		kit.Expect(w, "delete", person.Delete(w.Context()), nil)
		a.append(aof.AckBucket, "two")
	} else {
		w.bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if strings.HasPrefix(r.Key, "packs/") && !a.line.cut.Swap(true) && how != "landed" {
				f = objecttest.Fault{Kind: objecttest.Late, Later: 1 << 30}
			}
			return f
		})
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		_ = a.store.Upload(ctx)
	}
	a.dies()
	w.bucket.SetScript(nil)
	b.leads(waits + 2*looks)
	time.AfterFunc(time.Minute, w.bucket.Settle)
	if how == "late, and nobody forgets" {
		pass(3 * time.Minute)
		if r := kit.DryRestored(w.T, w.bucket); r.Unknown > 0 {
			w.Errorf("%d objects are unknown", r.Unknown)
		}
		return
	}
	want := map[string]error{"deleted before": aof.ErrNotFound}[how]
	kit.Expect(w, "forget", b.store.Forget(w.Context(), name, aof.ForgetOptions{}), want)
	w.bucket.Settle()
	if left := append(w.keysWith(secret[100:116]), w.keysWith([]byte(name))...); len(left) > 0 {
		w.Errorf("left: %v", left)
	}
}

// alone opens a machine's disk without a lease.
func (m *machine) alone() *machine {
	m.opts.Lease = 0
	return m.start().leads(0)
}

// backUp returns a machine with a backup of m, not started.
func (m *machine) backUp(name string) *machine {
	m.w.Helper()
	d, o := kit.BackupInto(m.w.T, nil)
	_, err := m.store.Backup(m.w.Context(), name, o)
	kit.Expect(m.w, "backup", err, nil)
	copied := m.w.machine(name)
	copied.opts.FS = d.Options(nil).FS
	return copied
}

func TestABackupTakesNoTurnAndKeepsItsRecords(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.pair()
		backup := a.append(aof.AckBucket, "two").backUp("c")
		backup.start().refuses(aof.ErrFenced)
		backup.alone().has("one", "two")
		pass(2 * term)
		a.append(aof.AckBucket, "three").has("one", "two", "three")
	})
}

// A person takes the bucket from a living leader. The follower leaves it to the new owner, which has no lease.
func TestAPersonTakesTheBucketFromAPair(t *testing.T) {
	for _, how := range []string{"restore", "adopt"} {
		t.Run(how, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a, b := w.pair()
				c := a.append(aof.AckBucket, "two").backUp("c")
				if how == "restore" {
					c = w.machine("c")
					_, err := aof.Restore(w.Context(), "c", w.bucket, &aof.RestoreOptions{FS: c.disk})
					kit.Expect(w, "restore", err, nil)
					c.alone()
				} else {
					kit.Expect(w, "adopt", c.alone().store.AdoptBucket(w.Context()), nil)
				}
				_, err := a.stream().AppendBatch(w.Context(), batch(aof.AckBucket, "not acknowledged"))
				kit.Expect(w, "the former leader", err, aof.ErrFenced)
				b.follows(3 * term)
				_, err = a.store.CreateStream(w.Context(), "more", nil)
				kit.Expect(w, "the former leader, later", err, aof.ErrFenced)
				c.append(aof.AckBucket, "three").has("one", "two", "three")
				c.end()
				c.opts.Lease = term
				c.start().leads(0).end() // it gives the lease back
				b.leads(3*looks).has("one", "two", "three")
			})
		})
	}
}

// moveTo returns a stopped leader whose bucket is another one.
func (m *machine) moveTo(bucket *objecttest.Memory) *machine {
	bucket.Behave(objecttest.Server{Address: "elsewhere"})
	m.line.Store = bucket
	return m
}

// The copy of the bucket lacks objects of the tail, or the new bucket is empty.
func TestALeaderMovesToAnotherBucket(t *testing.T) {
	for _, lacks := range []string{"the first", "the last", "everything"} {
		t.Run(lacks, func(t *testing.T) {
			inWorld(t, func(w *world) {
				a := w.machine("a").start().leads(0).append(aof.AckBucket, "one", "two", "three", "four").dies()
				copied := w.bucket.Clone()
				tail := w.keysWith([]byte("AOF2TAIL"))
				key := map[string]string{"the first": tail[0], "the last": tail[len(tail)-1]}[lacks]
				if copied.Tamper(key, func([]byte) []byte { return nil }); key == "" {
					copied, a.opts.NewBucket = objecttest.NewMemory(), true
				}
				a.moveTo(copied).start().leads(0).append(aof.AckBucket, "five")
				b := w.machine("b").moveTo(copied).start().follows(term)
				a.dies()
				b.leads(waits+2*looks).has("one", "two", "three", "four", "five")
			})
		})
	}
}

// A machine with an empty disk cannot make up for an object that the copy of the bucket lacks.
func TestNoMachineTakesOverAnIncompleteCopyOfTheTail(t *testing.T) {
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).append(aof.AckBucket, "one", "two", "three", "four").dies()
		copied := w.bucket.Clone()
		key := w.keysWith([]byte("AOF2TAIL"))[0]
		lost, _ := copied.Data(key)
		copied.Tamper(key, func([]byte) []byte { return nil })
		b := w.machine("b").moveTo(copied).start().follows(2 * term)
		if told := b.told(aof.EventWaiting); !errors.Is(told[len(told)-1].Err, aof.ErrCorrupt) {
			w.Errorf("events: %v", told)
		}
		copied.Place(key, lost)
		b.leads(term).has("one", "two", "three", "four")
	})
}
