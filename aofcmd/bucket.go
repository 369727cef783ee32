package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
)

// withBucket opens the bucket that a URL names, runs use and closes it behind
// whatever use has opened over it. Without a URL there is none.
func withBucket(ctx context.Context, url string, use func(object.Store) error) error {
	if url == "" {
		return withoutBucket(use(nil))
	}
	bucket, err := location.Open(ctx, url)
	if err != nil {
		return notOpened(err)
	}
	return errors.Join(use(bucket), bucket.Close())
}

// withoutBucket gives advice where a bucket would have been needed and no setting names
// one.
func withoutBucket(err error) error {
	if !errors.Is(err, aof.ErrUnavailable) && !errors.Is(err, aof.ErrNotLocal) {
		return err
	}
	return &failure{code: exitUnavailable, what: plain(err), do: nameBucket, err: err}
}

// nameBucket is what to do where no setting names the bucket.
const nameBucket = "name the bucket with --cold URL, AOF_COLD or cold in aof.toml: " +
	"file:///directory or s3://bucket/prefix"

// notOpened is the failure of a bucket before the first request to it.
func notOpened(err error) error {
	return bucketFailure("the bucket cannot be opened", err, "correct that problem, then run the same command again")
}

// bucketFailure is the failure of a request to a bucket, or before the first one; do is
// what to do where the error itself does not tell.
func bucketFailure(what string, err error, do string) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	return &failure{code: exitUnavailable, what: what + ": " + plain(err), do: cmp.Or(object.Advice(err), do), err: err}
}

// storeWatch hears what happens to a store and its bucket while it is open, and has to be told at the end.
type storeWatch struct {
	told     func(aof.Event)
	upgraded atomic.Bool
	commits  atomic.Bool // the store got its first commit, which may be in a store that this version made
	fenced   atomic.Pointer[aof.Event]
	moved    atomic.Pointer[aof.Event]
}

func (w *storeWatch) event(e aof.Event) {
	switch e.Kind {
	case aof.EventUpgraded:
		if strings.Contains(e.Detail, "first commit") {
			w.commits.Store(true)
		} else {
			w.upgraded.Store(true)
		}
	case aof.EventFenced:
		w.fenced.Store(&e)
	case aof.EventMoved:
		w.moved.Store(&e)
	}
	if w.told != nil {
		w.told(e)
	}
}

// noteUpgrade says that earlier versions refuse the store from now on.
func noteUpgrade(note noter, w *storeWatch) {
	if w.upgraded.Load() {
		note("this store was upgraded to a newer format, which earlier versions of aof cannot open. To downgrade, " +
			"use a backup from before the upgrade")
	} else if w.commits.Load() {
		note("this is the store's first commit, so versions of aof without commits cannot open it any more")
	}
}

// noteBucket says that nothing was uploaded because the bucket is another's, where a
// verb that changes the store did not fail for it; and that the store was elsewhere before.
func (a *app) noteBucket(w *storeWatch, failed error) {
	if e := w.moved.Load(); e != nil && !a.adopt {
		a.note("%s. If no other copy is in use, confirm that with `aof upload --adopt`", e.Detail)
	}
	adopted := a.adopt && failed == nil // the store may have met the other owner before it took the bucket
	if e := w.fenced.Load(); e != nil && a.writes && !adopted && !errors.Is(failed, aof.ErrFenced) {
		a.note("uploads are failing: %s", plain(e.Err))
	}
}

// noBucket refuses what needs the bucket of the settings.
func noBucket(what string) error {
	return usagef(nameBucket, "%s, because no bucket is configured", what)
}

// bucketSum is what of a store is in its bucket.
type bucketSum struct {
	packs int
	bytes int64
}

func inBucket(packs []aof.PackInfo) (sum bucketSum) {
	for _, p := range packs {
		if p.Key != "" {
			sum.packs++
			sum.bytes += p.Bytes
		}
	}
	return sum
}

// unasked stands for the bucket where only its being there matters: it is not opened, and nothing is asked of it.
type unasked struct{}

var errUnasked = errors.New("aofcmd: this command does not use the bucket")

func (unasked) Put(context.Context, string, object.Body, object.PutOptions) (object.Info, error) {
	return object.Info{}, errUnasked
}

func (unasked) Get(context.Context, string, object.Range) (io.ReadCloser, object.Info, error) {
	return nil, object.Info{}, errUnasked
}

func (unasked) Head(context.Context, string) (object.Info, error) { return object.Info{}, errUnasked }
func (unasked) Delete(context.Context, string) error              { return errUnasked }

func (unasked) List(context.Context, string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) { yield(object.Info{}, errUnasked) }
}

func (unasked) Address() string { return "" }
func (unasked) Close() error    { return nil }
