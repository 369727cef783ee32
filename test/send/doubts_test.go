package send_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// packed makes the node read its records from packs.
func (n *node) packed() *node {
	check(n.t, n.add("other", "o").store.Forget(n.t.Context(), "other", aof.ForgetOptions{})) // which clears the journal
	synctest.Wait()
	return n.restart()
}

func withMemory(bucket *objecttest.Memory) *aof.Options {
	o := options()
	o.Cold = bucket
	return o
}

func TestRecordsThatCannotBeReadForAWhileAreNoGap(t *testing.T) {
	for name, unreadable := range map[string]func(t *testing.T) (till *node, over func()){
		"the disk fails": func(t *testing.T) (*node, func()) {
			till := newNode(t, nil).add("a", "1 2").packed()
			till.disk.Fail(func(kind, name string) bool { return kind == "read" && strings.HasPrefix(name, "warm/") })
			return till, func() { till.disk.Fail(nil) }
		},
		"the bucket gives wrong bytes": func(t *testing.T) (*node, func()) {
			bucket, disk := objecttest.NewMemory(), aoftest.NewDisk(t)
			till := newNode(t, withMemory(bucket)).add("a", "1 2").packed()
			check(t, till.store.Upload(t.Context()))
			check(t, till.store.Close())
			disk.Restore(bucket, nil)
			till.on(disk)
			bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
				if r.Op == objecttest.Get && strings.HasPrefix(r.Key, "packs/") {
					f = objecttest.Fault{Kind: objecttest.Flip, At: 40}
				}
				return f
			})
			return till, func() { bucket.SetScript(nil) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				till, over := unreadable(t)
				centre := newNode(t, nil)
				run := till.add("a", "3").add("b", "b").keepSending(centre, aofclient.SendOptions{})
				pass(3 * time.Second)
				centre.has("*", "b")
				equal(t, "stopped streams", len(run.progress().Stopped), 1)
				equal(t, "safe", till.noted().Safe, 0)
				over()
				pass(6 * time.Minute)
				centre.has("a", "1 2 3")
				equal(t, "gaps", run.progress().Gaps, nil)
			})
		})
	}
}

func TestMissingRecordsAreAGap(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1 harmed-2 3").harm("harmed-2")
		check(t, till.store.Seal(t.Context()))
		synctest.Wait()
		check(t, till.store.GiveUp(t.Context(), till.store.Missing()))
		equal(t, "gaps", till.packed().send(centre).Gaps, []aofclient.SendGap{{Stream: "a", First: 2, Last: 2}})
		centre.has("a", "1 3")
	})
}

func TestADamagedPackStopsItsStreamUntilItIsTrimmed(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1 2").packed().add("a", "3")
		till.disk.FlipBit(till.store.Packs()[0].Path, 8*60)
		till.disk.ExpectDamage()
		run := till.keepSending(centre, aofclient.SendOptions{})
		kit.ExpectSays(t, "the stop", run.progress().Stopped[0].Err, aof.ErrCorrupt, "repair or trim")
		check(t, till.stream("a").TrimBefore(t.Context(), 3))
		pass(6 * time.Minute)
		centre.has("a", "3")
		equal(t, "gaps", run.progress().Gaps, []aofclient.SendGap{{Stream: "a", First: 1, Last: 2}})
	})
}

// The server has later records of the life in which the copy was made, and none of those that the copy has.
func TestACopyThatEndsInAGapGoesOn(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		other := till.restart().add("a", "2").restart().add("a", "3").clone()
		check(t, till.add("a", "4 5").stream("a").TrimBefore(t.Context(), 5))
		till.send(centre)
		p := other.add("a", "x").add("b", "b").send(centre)
		centre.has("*", "1 5 x b")
		equal(t, "parted after", p.Parted[0].After, 3)
		equal(t, "gaps", p.Gaps, []aofclient.SendGap{{Stream: "a", First: 2, Last: 3}})
		equal(t, "noted", other.noted().Gaps, []aof.SentGap{{First: 2, Last: 3}})
	})
}

func TestSendingToTheNewestGivesUp(t *testing.T) {
	for name, centreOf := range map[string]func(t *testing.T) *node{
		"questions are answered, and loads are cut": func(t *testing.T) *node {
			centre := newNode(t, nil)
			centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
				if isLoad(r) {
					return nil, errCut
				}
				return pass(), nil
			})
			return centre
		},
		"the bucket of the server is away": func(t *testing.T) *node {
			bucket := objecttest.NewMemory()
			centre := newNode(t, withMemory(bucket))
			bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Refuse} })
			t.Cleanup(func() { bucket.SetScript(nil) })
			return centre
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				till, client := newNode(t, nil).add("a", "1"), centreOf(t).client(aofclient.Options{MostWait: 10 * time.Second})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				_, err := client.Send(ctx, till.store, &aofclient.SendOptions{ToNewest: true})
				check(t, ctx.Err())
				kit.Expect(t, "send", err, aof.ErrUnavailable)
				equal(t, "kept", till.noted().Kept, 1)
			})
		})
	}
}

func TestAStreamThatIsMadeAgainWithAsManyRecordsIsNoted(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		till.keepSending(centre, aofclient.SendOptions{})
		check(t, till.store.DeleteStream(t.Context(), "a"))
		till.add("a", "2")
		pass(5 * time.Second)
		centre.has("a", "1 2")
		equal(t, "kept", till.noted().Kept, 0)
	})
}

func TestOneHistoryTooManyStopsOnlyItsStream(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.stream("a")
		for range sent.MostBranches {
			other := till.clone()
			other.add("a", "1").send(centre)
			check(t, other.store.Close())
		}
		_, err := till.add("a", "x").add("b", "b").trySend(centre, aofclient.SendOptions{})
		kit.ExpectSays(t, "send", err, aof.ErrInvalid, "prefix")
		centre.has("b", "b")
	})
}
