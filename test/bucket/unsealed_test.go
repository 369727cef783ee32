package bucket_test

import (
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// unsealed is a store that keeps 200 records and whose bucket is away. The newest 150 records lie in files that are not
// sealed.
type unsealed struct {
	*aof.Store
	options *aof.Options
	bucket  *objecttest.Memory
	disk    *memfs.Mem
}

// leaveUnsealed returns such a store. The bucket has been away for the given time when the newest records come. Each
// seal of their files calls seal, and fails with its error.
func leaveUnsealed(t *testing.T, away time.Duration, seal func() error) unsealed {
	t.Helper()
	u := unsealed{disk: memfs.New(1)}
	u.bucket, u.options = kit.WithBucket()
	u.options.Retention.MaxRecords = 200
	u.Store = kit.OpenOn(t, u.disk, *u.options)
	st := kit.Create(t, u.Store, "s")
	fillNoise(t, st, 200)
	kit.Expect(t, "upload", u.Upload(kit.Ctx), nil)
	u.bucket.SetScript(kit.Away)
	fillNoise(t, st, 100)
	kit.PassTime(away)
	u.disk.SetHook(func(op *memfs.Op) error {
		if op.Kind == memfs.OpTruncate && strings.HasPrefix(op.Name, "journal/") {
			return seal()
		}
		return nil
	})
	fillNoise(t, st, 150)
	synctest.Wait()
	return u
}

// trim lets the hour pass that the limit waits for the bucket.
func (u unsealed) trim(t *testing.T) {
	t.Helper()
	kit.PassTime(2 * time.Hour)
	if b := kit.Stream(t, u.Store, "s").Bounds(); b.First < 200 {
		t.Fatalf("the stream has %+v", b)
	}
}

// expectEnough checks that a restore lacks only records of the open file, which has fewer than 40.
func (u unsealed) expectEnough(t *testing.T) {
	t.Helper()
	if got := kit.DryRestored(t, u.bucket).Streams[0]; got.Records < 160 {
		t.Errorf("the bucket gives back %+v", got)
	}
}

// The records that take the place of trimmed ones may lie in files that are not sealed yet. The bucket gets these too
// before it is told of the trim.
func TestTheBucketGetsUnsealedFilesBeforeATrim(t *testing.T) {
	kit.Run(t, "one life", func(t *testing.T) {
		seals := make(chan struct{})
		u := leaveUnsealed(t, time.Second, func() error { <-seals; return nil })
		u.trim(t)
		u.bucket.SetScript(nil)
		kit.PassTime(time.Hour)
		u.expectEnough(t)
		close(seals)
		kit.WhileUploading(t, u.Store, u.bucket, 15*time.Millisecond, func() { u.expectEnough(t) })
		kit.Expect(t, "close", u.Close(), nil)
	})
	kit.Run(t, "after a kill", func(t *testing.T) {
		seals := make(chan struct{})
		u := leaveUnsealed(t, 2*time.Hour, func() error { <-seals; return nil }) // the next life inherits a trim
		disk := u.disk.Kill(rand.New(rand.NewPCG(1, 2)))
		close(seals)
		_ = u.Close() // its disk is gone
		u.bucket.SetScript(kit.Slow(20 * time.Millisecond))
		next := kit.OpenOn(t, disk, *u.options)
		kit.WhileUploading(t, next, u.bucket, 15*time.Millisecond, func() { u.expectEnough(t) })
		kit.Expect(t, "close", next.Close(), nil)
	})
}

// A file that cannot be sealed does not keep the records of earlier files from the bucket.
func TestAFailingSealDoesNotHoldBackTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := leaveUnsealed(t, time.Second, func() error { return syscall.EIO })
		defer func() { _ = u.Close() }() // the seal still fails
		u.trim(t)
		u.bucket.SetScript(nil)
		kit.PassTime(time.Hour)
		if got := kit.DryRestored(t, u.bucket).Streams[0]; got.Last < 280 {
			t.Fatalf("the bucket gives back %+v", got)
		}
	})
}
