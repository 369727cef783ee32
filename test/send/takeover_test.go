package send_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object/objecttest"
)

// `aof kept append` knows the records of senders by the cursors in their commits, and leaves them out.
func TestATakeoverKeepsSentRecordsWithTheirCursors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := func(name string, bucket *objecttest.Memory) *aof.Options {
			o := withMemory(bucket)
			o.Name, o.Lease, o.UploadEvery = name, 10*time.Second, 0
			return o
		}
		bucket := objecttest.NewMemory()
		till, old := newNode(t, nil), newNode(t, machine("old", bucket))
		till.add("a", "1").send(old)
		synctest.Wait()
		later := bucket.Clone()
		bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
		till.add("a", "2").keepSending(old, aofclient.SendOptions{}).stop()
		old.has("a", "1 2")
		disk := old.disk.Kill(1)
		bucket.SetScript(nil)
		check(t, old.store.Close())

		leader := newNode(t, machine("new", later))
		till.send(leader)
		leader.has("a", "1 2")
		o := disk.Options(machine("old", later))
		follower, err := aof.OpenOrFollow(t.Context(), disk.Path(), o)
		check(t, err)
		pass(time.Minute)
		check(t, follower.Close())
		all, err := aof.ListKept(t.Context(), disk.Path(), o)
		check(t, err)
		equal(t, "kept streams", all[0].Streams, []aof.KeptStream{{Name: "a", Records: 1, First: 2, Last: 2}})
		equal(t, "kept records", all[0].Records, 1)

		v, err := aof.Inspect(t.Context(), all[0].Dir, &aof.Options{FS: fsys.Sub(o.FS, all[0].Dir)})
		check(t, err)
		defer func() { check(t, v.Close()) }()
		r, err := v.StoreReader(t.Context(), aof.StoreReaderOptions{Names: []string{"*", aof.SendersStream}})
		check(t, err)
		defer func() { check(t, r.Close()) }()
		var streams []string
		for rec, err := range r.All(t.Context()) {
			check(t, err)
			equal(t, "commit", rec.Commit.Index, len(streams))
			streams = append(streams, rec.Stream)
		}
		equal(t, "parts", slices.Compact(streams), []string{aof.SendersStream, "a"})
	})
}
