package send_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/test/kit"
)

func TestTwoStoresShareAStreamOfTheSameName(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		other := newNode(t, nil) // or the same till with a new disk
		till.add("a", "1 2").send(centre)
		other.add("a", "x").send(centre)
		till.add("a", "3").send(centre)
		other.add("a", "y").send(centre)
		centre.has("a", "1 2 x 3 y")
		equal(t, "senders", len(centre.senders()), 2)
	})
}

// sideOf returns the name of the stream for a history that begins with a record of stream "a".
func (n *node) sideOf(seq aof.Seq) string {
	c, err := n.stream("a").CursorAfter(n.t.Context(), seq)
	check(n.t, err)
	return fmt.Sprintf("a@%08x", c.Epoch>>32)
}

func TestAStoreThatWasPutBackGetsAStreamOfItsOwn(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").restart().add("a", "2 3 4").add("same", "s1")
		backup := till.image()
		till.add("a", "5 6").restart().add("a", "7").send(centre)

		till.on(backup)
		equal(t, "without new records", till.send(centre).Parted, nil)
		till.add("a", "x5").add("same", "s2").restart().add("a", "x6 x7 x8")
		side := till.sideOf(5)
		equal(t, "parted", till.send(centre).Parted, []aofclient.SendParting{{Stream: "a", After: 4, Into: side}})
		till.add("a", "x9").restart()
		equal(t, "told at each start", len(till.send(centre.restart()).Parted), 1)

		centre.has("a", "1 2 3 4 5 6 7")
		centre.has(side, "x5 x6 x7 x8 x9")
		centre.has("same*", "s1 s2")
		there := centre.senders()[0].Parted
		equal(t, "at the server", []any{len(there), there[0].Stream, there[0].After}, []any{1, side, 4})
		equal(t, "noted", []any{till.noted().Into, till.noted().Parted}, []any{side, 4})
	})
}

func TestCopiesOfOneImageAllSend(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		first := till.add("a", "1 2").clone()
		second := till.add("a", "3 4").clone()
		till.add("a", "5")
		first.add("a", "f3").send(centre)
		second.add("a", "s5").send(centre)
		till.send(centre) // its life has begun a second history already
		for _, n := range []*node{first, second, till} {
			n.add("a", "end").send(centre)
		}
		centre.has("a", "1 2 f3 end")
		centre.has(till.sideOf(3), "3 4 s5 end")
		centre.has(till.sideOf(5)+"-5", "5 end")
	})
}

func TestCopiesThatPartWhileBothSend(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		twin := till.add("a", "1").clone()
		till.keepSending(centre, aofclient.SendOptions{})
		twin.keepSending(centre, aofclient.SendOptions{})
		till.add("a", "2").add("b", "b1")
		synctest.Wait()
		twin.add("a", "t2 t3")
		pass(time.Minute)
		centre.has("a", "1 2")
		centre.has(twin.sideOf(2), "t2 t3")
	})
}

func TestAServerThatWasPutBackAsksForWhatItLost(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		r := till.add("a", "1").add("idle", "i1").keepSending(centre, aofclient.SendOptions{})
		backup := centre.image()
		till.add("a", "2").add("idle", "i2").add("new", "n")
		synctest.Wait()
		centre.on(backup)
		till.add("a", "3")
		pass(time.Second)
		centre.has("*", "1 i1 2 i2 n 3")

		centre.on(newNode(t, nil).image())
		pass(time.Minute) // nothing is appended
		centre.has("*", "1 i1 2 i2 n 3")
		equal(t, "gaps", r.progress().Gaps, nil)
	})
}

func TestRecordsThatNeitherEndHasAreNamed(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").add("b", "b1").send(centre)
		backup := centre.image()
		till.add("a", "2 3 4").add("b", "b2").send(centre)
		check(t, till.stream("a").TrimBefore(t.Context(), 4))
		check(t, till.stream("b").TrimBefore(t.Context(), 3))
		centre.on(backup)
		want := []aofclient.SendGap{{Stream: "a", First: 2, Last: 3}, {Stream: "b", First: 2, Last: 2}}
		equal(t, "gaps", till.send(centre).Gaps, want)
		loads := centre.loads.Load()
		equal(t, "gaps at the next start", till.send(centre).Gaps, want)
		equal(t, "loads for them", centre.loads.Load(), loads)
		till.add("b", "b3").send(centre.restart())
		centre.has("*", "1 b1 4 b3")
		var there []aofclient.SendGap
		for _, g := range centre.senders()[0].Gaps {
			there = append(there, aofclient.SendGap{Stream: g.Stream, First: g.First, Last: g.Last})
		}
		slices.SortFunc(there, func(a, b aofclient.SendGap) int { return strings.Compare(a.Stream, b.Stream) })
		equal(t, "at the server", there, want)
		equal(t, "noted", till.noted().Gaps, []aof.SentGap{{First: 2, Last: 3}})
	})
}

// harm changes the first byte of the only record with a text.
func (n *node) harm(text string) {
	file := n.store.Files()[0].Path
	at := strings.Index(string(n.disk.Read(file)), text)
	if at < 0 {
		n.t.Fatalf("no record has %q", text)
	}
	n.disk.Write(file, []byte("X"), int64(at))
	n.disk.ExpectDamage()
}

func TestADamagedRecordIsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		till, centre := newNode(t, kit.HotOnly()), newNode(t, nil)
		till.add("a", "1 harmed-2 3 harmed-4").add("b", "b")
		till.harm("harmed-2")
		till.harm("harmed-4")
		want := []aofclient.SendGap{{Stream: "a", First: 2, Last: 2}, {Stream: "a", First: 4, Last: 4}}
		equal(t, "gaps", till.send(centre).Gaps, want)
		centre.has("*", "1 3 b")
	})
}

func TestSomebodyForgottenAtTheServerIsNotSentAgain(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		const name = "customer/ann"
		till.add(name, "1 2 3").add("other", "o")
		check(t, till.stream(name).TrimBefore(t.Context(), 2))
		till.send(centre)
		check(t, centre.store.Forget(t.Context(), name, aof.ForgetOptions{}))
		equal(t, "sent again", till.send(centre.restart()).Records, 0)
		equal(t, "streams", kit.StreamNames(centre.store), []string{aof.SendersStream, "other"})
		equal(t, "the stream of the gap", centre.senders()[0].Gaps[0].Stream, "")

		c, err := till.stream(name).CursorAfter(t.Context(), 3)
		check(t, err)
		traces := regexp.MustCompile(fmt.Sprintf("customer|%d|%x|%s", c.Digest, c.Digest, sent.ID(c.Stream)))
		for _, rec := range centre.records(aof.SendersStream) {
			if traces.Match(rec.Data) {
				t.Errorf("the server keeps %s", rec.Data)
			}
		}
		for file, content := range centre.disk.Contents() {
			if strings.Contains(content, "customer") {
				t.Errorf("%s has the name", file)
			}
		}
		till.add(name, "4").send(centre)
		centre.has(name, "4")
	})
}

func TestSomebodyForgottenAtTheSenderStaysAtTheServer(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("ann", "1").send(centre)
		till.add("ann", "unsent")
		check(t, till.store.Forget(t.Context(), "ann", aof.ForgetOptions{}))
		till.send(centre)
		centre.has("*", "1")
	})
}

func TestARecordCountsAsSentInTheServersBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		till, centre := newNode(t, nil), newNode(t, o)
		till.add("a", "1").send(centre)
		equal(t, "noted", till.noted().Safe, 1)

		bucket.SetScript(kit.Away)
		r := till.keepSending(centre, aofclient.SendOptions{})
		for _, word := range []string{"2", "3"} {
			till.add("a", word)
			centre.has("a", "1 2 3"[:2*int(word[0]-'0')-1]) // the wait holds up no record
			pass(time.Minute)
		}
		p := r.progress()
		equal(t, "caught up, safe", []bool{p.CaughtUp, p.Safe}, []bool{true, false})
		kit.Expect(t, "why", p.Err, aof.ErrUnavailable)
		equal(t, "noted", till.noted(), aof.SendStreamState{Stream: "a", Sent: 3, Safe: 1, Kept: 2})

		lost := bucket.Clone()
		defer bucket.SetScript(nil)
		lost.SetScript(nil)
		disk, _ := kit.Restored(t, lost)
		centre.o = &aof.Options{Cold: lost, HotFileSize: o.HotFileSize, UploadEvery: aof.Forever}
		centre.on(disk)
		pass(time.Minute)
		centre.has("a", "1 2 3")
		p = r.progress()
		equal(t, "at last", []any{p.Safe, p.Err, till.noted().Safe}, []any{true, nil, 3})
	})
}
