package bucket_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// checker is a store or a view.
type checker interface {
	MissingObjects(context.Context) ([]aof.MissingObject, error)
	Verify(context.Context, aof.VerifyOptions) (*aof.Report, error)
}

// expectNamed fails unless a check of the bucket names exactly one object.
func expectNamed(t *testing.T, c checker, how, key string) {
	t.Helper()
	if how == "list" {
		if got, err := c.MissingObjects(kit.Ctx); err != nil || len(got) != 1 || got[0].Key != key {
			t.Fatalf("missing: %v, %v, want %s", got, err, key)
		}
	} else if r, err := c.Verify(kit.Ctx, aof.VerifyOptions{Cold: true}); err != nil ||
		len(r.Damage) != 1 || r.Damage[0].File != key {
		t.Fatalf("verify: %+v, %v, want %s", r, err, key)
	}
}

func TestTheOwnerReplacesATailThatHasLostAnObject(t *testing.T) {
	deleted, cut := func([]byte) []byte { return nil }, func(b []byte) []byte { return b[:len(b)-9] }
	for name, c := range map[string]struct {
		at   int
		harm func([]byte) []byte // nil archives the object
		hows string
	}{
		"deleted": {1, deleted, "list read check view restarted"}, "newest": {2, deleted, "list read check"},
		"cut": {1, cut, "list read check"}, "archived": {0, nil, "list read check view restarted"},
		"flipped": {1, kit.Flipped, "read told"},
	} {
		for how := range strings.FieldsSeq(c.hows) {
			kit.Run(t, name+"/"+how, func(t *testing.T) {
				bucket, o := kit.WithBucket()
				d, s, st := tailed(t, o, 3)
				v, err := aof.InspectBucket(kit.Ctx, bucket, nil)
				kit.Expect(t, "view", err, nil)
				defer v.Close()
				key := tailOf(bucket)[c.at]
				if kit.PassTime(time.Hour); c.harm == nil {
					bucket.Archive(key)
				} else {
					bucket.Tamper(key, c.harm)
				}
				bucket.SetScript(kit.Fails(objecttest.Put, "packs/", refused))
				switch how {
				case "check":
					kit.Expect(t, "check", s.CheckBucket(kit.Ctx), nil)
				case "view":
					expectNamed(t, v, "list", key)
					expectNamed(t, v, "read", key)
					return
				case "told":
					beside := d.Inspect(o)
					expectNamed(t, beside, "read", key)
					s.NoteDamage(beside.Damaged())
				case "restarted":
					s, st = kit.Reopen(t, d, s, o)
					expectNamed(t, s, "list", key)
				default:
					expectNamed(t, s, how, key)
				}
				if in, err := st.InBucket(kit.Ctx); in != aof.Seq(c.at+1) || err != nil {
					t.Errorf("in the bucket: %d, %v, want %d", in, err, c.at+1)
				}
				bucket.SetScript(nil)
				if kit.PassTime(10 * time.Minute); restorable(t, bucket) != 4 || len(s.Damaged()) > 0 {
					t.Errorf("a restore has %d records; damage: %v", restorable(t, bucket), s.Damaged())
				}
				if _, err := appendAcked(kit.Ctx, st); err != nil || len(tailOf(bucket)) != 1 {
					t.Errorf("the tail goes on with %v, %v", tailOf(bucket), err)
				}
			})
		}
	}
}

// Where deleted objects keep their keys, an empty object may not keep a late put out.
func TestForgetClearsTheTailWhereDeletedObjectsKeepTheirKeys(t *testing.T) {
	kit.Run(t, "", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		bucket.Behave(objecttest.Server{MarksCount: true})
		_, s, st := tailed(t, o, 1)
		secret, person := kit.Noise(7, 3000), kit.Create(t, s, "person")
		bucket.SetScript(kit.Fails(objecttest.Put, "tail/", objecttest.Fault{Kind: objecttest.Lose}))
		_, err := person.AppendBatch(kit.Ctx, kit.Batch(aof.AckBucket, secret))
		if bucket.SetScript(nil); err != nil || len(holds(bucket, secret)) == 0 {
			t.Fatalf("append: %v", err)
		}
		kit.Expect(t, "forget", s.Forget(within(t, time.Hour), "person", aof.ForgetOptions{}), nil)
		expectNone(t, "objects with the secret", holds(bucket, secret))
		if seq, err := appendAcked(kit.Ctx, st); err != nil || restorable(t, bucket) != seq {
			t.Errorf("record %d, %v; a restore has %d", seq, err, restorable(t, bucket))
		}
	})
}

// A restore by a person cannot know that no head has told of an unknown pack.
func TestForgetNamesAPackThatARestoreDoesNotKnow(t *testing.T) {
	kit.Run(t, "", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, _ := tailed(t, o, 0)
		secret := kit.Noise(7, 3000)
		kit.Append(t, kit.Create(t, s, "person"), secret)
		bucket.Watch(func(r objecttest.Request, m objecttest.Moment) {
			if isPack(r.Key) && m == objecttest.After {
				bucket.Watch(nil)
				bucket.SetScript(kit.Away)
			}
		})
		_ = s.Upload(kit.Ctx)
		kit.Expect(t, "close", s.Close(), nil)
		bucket.SetScript(nil)
		d, _ := kit.Restored(t, bucket)
		s, _ = kit.Open(t, d, o)
		var left *aof.RemainsError
		err, want := s.Forget(kit.Ctx, "person", aof.ForgetOptions{}), holds(bucket, secret)
		if !errors.As(err, &left) || len(want) != 1 || !slices.Equal(left.Objects, want) {
			t.Fatalf("forget: %v; the secret is in %v", err, want)
		}
		kit.Expect(t, "delete", bucket.Delete(kit.Ctx, want[0]), nil)
		kit.Expect(t, "forget", s.Forget(kit.Ctx, "person", aof.ForgetOptions{}), aof.ErrNotFound)
	})
}

// cache repeats its first answer to a head, or to a get, until the object is deleted.
type cache struct {
	object.Store
	op    objecttest.Op
	first sync.Map
}

func (c *cache) Head(ctx context.Context, key string) (object.Info, error) {
	info, err := c.Store.Head(ctx, key)
	if err == nil && c.op == objecttest.Head {
		old, _ := c.first.LoadOrStore(key, info)
		info = old.(object.Info)
	}
	return info, err
}

func (c *cache) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if c.op != objecttest.Get {
		return c.Store.Get(ctx, key, r)
	}
	old, _ := c.first.LoadOrStore(key, c.Store.(*objecttest.Memory).Clone())
	return old.(object.Store).Get(ctx, key, r)
}

func (c *cache) Delete(ctx context.Context, key string) error {
	c.first.Delete(key)
	return c.Store.Delete(ctx, key)
}

func TestNothingReliesOnABucketThatGivesOldAnswers(t *testing.T) {
	for name, op := range map[string]objecttest.Op{"head": objecttest.Head, "get": objecttest.Get} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			o.Cold = &cache{Store: bucket, op: op}
			if p, err := object.ProbeStore(kit.Ctx, o.Cold, "probe"); err != nil || !p.Stale || p.Step != "fresh" {
				t.Errorf("probe: %+v, %v", p, err)
			}
			_, s, st := kit.Active(t, o)
			kit.Fill(t, st, 1, 100)
			kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), aof.ErrUnavailable, "cache")
			expectKeys(t, bucket, nil)
		})
	}
}

// Emptied objects stay for two minutes, and pile up if one takeover follows another.
func TestForgetAsksNothingAboutPiecesThatAreEmptyAlready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := tailed(t, o, 4)
		d, _ = kit.BothNow(d, bucket, 1)
		kit.Expect(t, "close", s.Close(), nil)
		s, _ = kit.Open(t, d, o)
		forget := func() {
			kit.Create(t, s, "person")
			kit.Expect(t, "forget", s.Forget(within(t, time.Minute), "person", aof.ForgetOptions{}), nil)
		}
		pieces := keysOf(bucket, "tail/")
		if forget(); len(pieces) < 4 || !slices.Contains(bucket.Keys(), pieces[0]) {
			t.Fatalf("of %v, the bucket has %v", pieces, bucket.Keys())
		}
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if slices.Contains(pieces, r.Key) {
				t.Errorf("a request for %s", r.Key)
			}
			return objecttest.Fault{}
		})
		forget()
		bucket.SetScript(nil)
	})
}
