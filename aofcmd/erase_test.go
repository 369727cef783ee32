package aofcmd

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// What was given up has left the bucket when an upload ends.
func TestUploadWaitsUntilTheBucketIsCleared(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	objects := func() int {
		names, err := filepath.Glob(filepath.Join(bucket, "packs", "*.zst"))
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	before := objects()
	c.ok("rm", "trickle") // the smaller one first: packs that are mostly dead would be merged in the bucket, and rm breaks that off when it ends
	c.ok("rm", "orders")
	if c.ok("upload"); objects() != 0 || before < 5 {
		t.Errorf("%d objects were there, and %d are left", before, objects())
	}
}

// keeper is a bucket in which nothing may be deleted.
type keeper struct{ object.Store }

func (keeper) Delete(context.Context, string) error { return object.ErrDenied }

// silent is a bucket that does not answer who deletes something.
type silent struct{ object.Store }

func (silent) Delete(ctx context.Context, _ string) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// Nobody waits for what cannot be deleted, nor for long for what is deleted later: all that was to be uploaded is there.
func TestWhatIsNotErasedIsTold(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		like func(object.Store) object.Store
		why  error
	}{
		{"refused", func(b object.Store) object.Store { return keeper{b} }, object.ErrDenied},
		{"later", func(b object.Store) object.Store { return silent{b} }, errEraseLater},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				gone := newErasing()
				o := coldOptions(row.like(objecttest.NewMemory()))
				o.OnEvent = gone.event
				s := aoftest.Memory(t, o)
				st, err := s.CreateStream(t.Context(), "s", nil)
				for n := 0; n < 100 && err == nil; n++ {
					_, err = st.Append(t.Context(), make([]byte, 1000))
				}
				if err != nil {
					t.Fatal(err)
				}
				for _, do := range []func() error{
					func() error { return s.Upload(t.Context()) },
					func() error { return s.DeleteStream(t.Context(), "s") },
					func() error { return s.Reclaim(t.Context()) }, // as aof rm does
				} {
					if err := do(); err != nil {
						t.Fatal(err)
					}
				}
				if left, why := gone.wait(t.Context(), s, func(int) {}); left == 0 || !errors.Is(why, row.why) {
					t.Errorf("%d objects are left, because of %v", left, why)
				}
			})
		})
	}
}
