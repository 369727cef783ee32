package send_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestRecordsArriveOnceAndInOrder(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.add("a", "own")
		till.add("a", "a1").add("b", "b1 b2").add("a", "a2")
		p := till.send(centre)
		equal(t, "progress", []any{p.Records, p.Bytes, p.CaughtUp, p.Safe, p.Err}, []any{4, 8, true, true, nil})
		equal(t, "sent again", till.send(centre).Records, 0)
		till.restart().add("b", "b3").send(centre.restart())
		centre.has("*", "own a1 b1 b2 a2 b3")
		centre.has("a", "own a1 a2")
		equal(t, "noted", till.noted(), aof.SendStreamState{Stream: "a", Sent: 2, Safe: 2})
	})
}

func TestARecordKeepsAllButItsSeqAndTime(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		accepted := time.Now()
		e := aof.Entry{Data: []byte("x"), Type: "sold", EventTime: time.Unix(5, 7), Headers: []aof.Header{
			{Name: "by", Value: "Ann\nand Bo"}, {Name: "empty"},
		}}
		_, err := till.stream("a").AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{e, {}}})
		check(t, err)
		pass(time.Hour)
		till.send(centre)
		got := centre.records()
		equal(t, "the first", got[0].Entry(), e)
		equal(t, "the second", got[1].Entry(), aof.Entry{EventTime: accepted.Round(0).Local()})
	})
}

func TestNamesChooseAndAPrefixRenames(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("sales/1", "s").add("log", "l").add("stock", "k")
		for _, prefix := range []string{"7/", "7/", "8/"} {
			_, err := till.trySend(centre, aofclient.SendOptions{Names: []string{"sales/*", "log"}, Prefix: prefix})
			check(t, err)
		}
		equal(t, "streams", kit.StreamNames(centre.store), strings.Fields("7/log 7/sales/1 8/log 8/sales/1 _aof.sent"))
		centre.has("*", "s l s l")
	})
}

func TestSendingGoesOnWithNewRecordsAndStreams(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		r := till.keepSending(centre, aofclient.SendOptions{Name: "till 7"})
		till.add("a", "1 2").add("b", "3")
		centre.has("*", "1 2 3")
		check(t, till.store.DeleteStream(t.Context(), "a"))
		till.add("a", "4")
		centre.has("a", "1 2 4")
		last := time.Now()
		pass(time.Minute + time.Second)
		equal(t, "safe", r.progress().Safe, true)
		s := centre.senders()[0]
		equal(t, "sender", []any{s.Name, s.Caller, s.Records, s.Behind}, []any{"till 7", "everybody", 4, false})
		equal(t, "times", []time.Duration{s.Newest.Sub(last), s.Last.Sub(last)}, []time.Duration{0, 0})
		equal(t, "seen since", s.Seen.After(last), true)

		check(t, till.store.Sending().Stop(address))
		pass(time.Minute)
		kit.Expect(t, "after Stop", <-r.ended, aof.ErrNotFound)
	})
}

func TestSendEndsWithItsStoreOrItsContext(t *testing.T) {
	for _, away := range []bool{false, true} {
		between(t, func(t *testing.T, till, centre *node) {
			if away {
				centre.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) { return nil, errCut })
			}
			first, second := till.keepSending(centre, aofclient.SendOptions{}), till.keepSending(centre, aofclient.SendOptions{})
			first.stop()
			kit.Expect(t, "the context", <-first.ended, context.Canceled)
			check(t, till.store.Close())
			kit.Expect(t, "the store", <-second.ended, aof.ErrClosed)
		})
	}
}

func TestAViewIsSent(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1 2")
		synctest.Wait()
		old := till.disk.Inspect(nil)
		till.add("a", "3")
		synctest.Wait()
		for _, v := range []*aof.View{till.disk.Inspect(nil), old} { // the server is ahead of the old view
			p, err := centre.client(aofclient.Options{}).Send(t.Context(), v, nil)
			check(t, err)
			equal(t, "parted", len(p.Parted), 0)
		}
		centre.has("*", "1 2 3")
	})
}

// requests returns the words of a node's records, with a bar behind each request. A request begins with its cursors.
func (n *node) requests() string {
	var text strings.Builder
	o := aof.StoreReaderOptions{Names: []string{"*", aof.SendersStream}, ToNewest: true}
	for rec, err := range n.store.Read(kit.Ctx, o) {
		if check(n.t, err); rec.Stream != aof.SendersStream {
			text.Write(rec.Data[:2])
		} else if !strings.HasSuffix(text.String(), "|") {
			text.WriteString("|")
		}
	}
	return strings.TrimPrefix(text.String(), "|") + "|"
}

// A reader at the server finds the records of one sale as a reader at the till does, however they have travelled.
func TestTheServerShowsTheCommitsOfItsSender(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "alone")
		till.commit("a", "1", "kept", "k", "b", "2")
		till.add("b", "alone").commit("a", "1", "a", "2", "b", "3")
		till.add("a", "alone")
		_, err := till.trySend(centre, aofclient.SendOptions{Names: []string{"a", "b"}})
		check(t, err)
		var got []string
		for _, rec := range centre.records() {
			got = append(got, fmt.Sprintf("%d/%d", rec.Commit.Index, rec.Commit.Records))
		}
		equal(t, "commits", strings.Join(got, " "), "0/0 0/2 1/2 0/0 0/3 1/3 2/3 0/0")
	})
}

func TestCommitsArriveWhole(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		for i := range 12 {
			size := (8 + i) << 10
			till.commit("a", padded("a1", size), "kept", "k", "b", padded("b1", size), "a", padded("a2", size))
			till.commit("b", "b2", "kept", "k")
		}
		_, err := till.trySend(centre, aofclient.SendOptions{Names: []string{"a", "b"}})
		check(t, err)
		got := centre.requests()
		equal(t, "records", strings.ReplaceAll(got, "|", ""), strings.Repeat("a1b1a2b2", 12))
		if strings.Count(got, "|") < 4 || strings.Contains(got, "1|") {
			t.Errorf("the requests were %s", got)
		}
	})
}

func TestARequestEndsBetweenBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &aof.Options{HotFileSize: 2 << 20}
		till, centre := newNode(t, o), newNode(t, o)
		for _, word := range []string{"1.", "2.", "3."} {
			kit.Append(t, till.stream("a"), slices.Repeat([][]byte{[]byte(padded(word, 100<<10))}, 2)...)
			pass(time.Second)
		}
		till.send(centre)
		equal(t, "commits", centre.requests(), "1.1.2.2.|3.3.|")
	})
}

func TestManyStreamsCostOnlyAtTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := testsize.Pick(t, 2000, 100_000)
		o := &aof.Options{HotFileSize: int64(streams) << 9}
		till, centre := newNode(t, o), newNode(t, o)
		for i := 0; i < streams; i += 500 {
			var pairs []string
			for j := range 500 {
				pairs = append(pairs, fmt.Sprint("s/", i+j), "x")
			}
			till.commit(pairs...)
		}
		equal(t, "records", till.send(centre).Records, uint64(streams))
		r := till.restart().keepSending(centre.restart(), aofclient.SendOptions{})
		before := centre.bytes.Load()
		till.add("s/7", "y").add("new", "z")
		equal(t, "records later", r.progress().Records, 2)
		if n := centre.bytes.Load() - before; n > 1000 {
			t.Errorf("two records took %d bytes of requests", n)
		}
		equal(t, "at the server", len(centre.records()), streams+2)
	})
}

// The records that the server has are in the sender's bucket alone, which is away.
func TestSentRecordsAreNotReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		till, centre := newNode(t, o), newNode(t, nil)
		till.add("behind", "b")
		till.fill("a", 1, 50)
		_, err := till.trySend(centre, aofclient.SendOptions{Names: []string{"a"}})
		check(t, err)
		check(t, till.store.Upload(t.Context()))
		kit.Evict(t, till.store)
		check(t, till.stream("behind").Hydrate(t.Context(), aof.HydrateOptions{}))
		till.add("a", "51").add("new", "n")
		bucket.SetScript(kit.Away)
		equal(t, "records", till.send(centre).Records, 3)
		bucket.SetScript(nil)
	})
}
