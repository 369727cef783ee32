package send_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/test/kit"
)

func stops(p aofclient.SendProgress) string {
	var all []string
	for _, s := range p.Stopped {
		all = append(all, fmt.Sprint(s.Stream, s.Next))
	}
	return strings.Join(all, " ")
}

func TestWhatIsTooLargeStopsOnlyItsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := options()
		small.MaxBatch, small.MaxRecord = 32<<10, 20<<10
		till, centre := newNode(t, nil), newNode(t, small)
		till.add("a", "a1")
		kit.Append(t, till.stream("a"), []byte(padded("a2", 21<<10)))
		till.add("b", "b1").commit("b", padded("b2", 16<<10), "c", padded("c1", 16<<10)) // as large as MaxBatch
		till.add("a", "a3").add("c", "c2").add("d", "d1").commit("d", "d2", "a", "a4")
		till.add("free", "f")
		p, err := till.trySend(centre, aofclient.SendOptions{})
		kit.ExpectSays(t, "the record", err, aof.ErrTooLarge, `"a" is not sent from record 2 on`)
		kit.ExpectSays(t, "the limit", err, aof.ErrTooLarge, "MaxRecord is 20480")
		kit.ExpectSays(t, "the commit", err, aof.ErrTooLarge, `in one commit with stream "a"`)
		equal(t, "stopped", stops(p), "a2 b2 c1 d2")
		centre.has("*", "a1 b1 d1 f")

		r := till.keepSending(centre, aofclient.SendOptions{})
		till.add("free", "g")
		centre.has("free", "f g")
		centre.o = options()
		centre.restart()
		pass(6 * time.Minute)
		centre.has("*", "a1 b1 d1 f g a2 b2 c1 a3 c2 d2 a4")
		equal(t, "stopped at last", stops(r.progress()), "")
	})
}

func TestAProxyWithALimitGetsSmallerRequests(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			if r.ContentLength > 10<<10 {
				return answer(http.StatusRequestEntityTooLarge, "text/html", "nginx"), nil
			}
			return pass(), nil
		})
		want := till.fill("a", 1, 60)
		till.send(centre)
		centre.has("a", want)
	})
}

func TestASenderNeedsRights(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.add("there", "own").grant("append:there", "append:missing", "append:mine/*", "create:mine/*")
		long := strings.Repeat("n", aof.MaxStreamName)
		till.add("there", "t").add("missing", "x").add("theirs", "x").add("mine/1", "m")
		p, err := till.trySend(centre, aofclient.SendOptions{})
		var refusal *aofclient.AnswerError
		equal(t, "forbidden", errors.As(err, &refusal) && refusal.Kind == "forbidden", true)
		equal(t, "stopped", stops(p), "missing1 theirs1")
		p, _ = till.add(long, "x").trySend(centre, aofclient.SendOptions{Names: []string{long}, Prefix: "mine/"})
		equal(t, "stopped by its name", stops(p), long+"1")

		r := till.keepSending(centre, aofclient.SendOptions{Names: []string{"later", "mine/*"}})
		till.add("later", "x").add("mine/2", "n")
		pass(time.Minute)
		equal(t, "stopped later", stops(r.progress()), "later1")
		centre.has("*", "own t m n")
	})
}

func TestTheSenderNotesSinceWhenAStreamIsStopped(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		state := func() aof.SendState {
			servers, err := till.store.Sending().Servers()
			check(t, err)
			return servers[0]
		}
		centre.grant("append:a", "create:a")
		till.commit("a", "1", "b", "2")
		_, _ = till.trySend(centre, aofclient.SendOptions{})
		first := state()
		equal(t, first.Stopped, strings.HasPrefix(first.Stopped, `stream "b" is not sent from record 1 on`), true)
		pass(time.Minute)
		centre.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) { return nil, errCut })
		till.keepSending(centre, aofclient.SendOptions{})
		pass(time.Minute)
		centre.setLine(func(_ *http.Request, pass func() *http.Response) (*http.Response, error) { return pass(), nil })
		pass(11 * time.Minute)
		equal(t, "since, after an outage and more attempts", state().StoppedSince, first.StoppedSince)
		centre.grant("append:*", "create:*")
		pass(6 * time.Minute)
		centre.has("*", "1 2")
		equal(t, "stopped at last", state().Stopped, "")
	})
}

// post sends a request as a sender of another make would.
func (n *node) post(path, body string) (status int, text string) {
	r, err := http.NewRequestWithContext(n.t.Context(), http.MethodPost, address+path, strings.NewReader(body))
	check(n.t, err)
	res, err := n.RoundTrip(r)
	check(n.t, err)
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	check(n.t, err)
	return res.StatusCode, string(b)
}

func (n *node) ask(stream sent.ID, name string) (a sent.Standing) {
	_, text := n.post("/v1/sent/cursors", fmt.Sprintf(`{"streams":[{"stream":"%s","name":%q}]}`, stream, name))
	check(n.t, json.Unmarshal([]byte(text), &a))
	return a
}

// oneRecord is the items of a record.
const oneRecord = "d\x00\x00\x00\x01r"

func loadOf(life string, stream sent.ID, name string) *sent.Load {
	piece := sent.Piece{Stream: stream, Name: name, Spans: []sent.Span{{First: 1, Last: sent.Mark{Life: 1, Seq: 1}}}}
	return &sent.Load{Greeting: sent.Greeting{Life: life}, Streams: []sent.Piece{piece}, Parts: []int{0, 1}}
}

func TestCursorsBelongToTheNamesThatACallerMayWrite(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		id := sent.ID(till.stream("a").Begin().Stream)
		centre.grant("append:b", "create:b")
		equal(t, "under its name", centre.ask(id, "a").Streams[0].Branches, nil)
		a := centre.ask(id, "b")
		equal(t, "under another", a.Streams[0].Branches, nil)
		for name, want := range map[string]int{"a": http.StatusForbidden, "b": http.StatusOK} {
			status, _ := centre.post("/v1/sent/records", string(loadOf(a.Life, id, name).Head())+oneRecord)
			equal(t, "a load for "+name, status, want)
		}
		_, err := centre.client(aofclient.Options{}).Senders(t.Context())
		equal(t, "listing is refused", err != nil, true)
		centre.grant("all")
		till.add("a", "2").send(centre)
		centre.has("a", "1 2")
	})
}

func TestABadLoadChangesNothing(t *testing.T) {
	between(t, func(t *testing.T, _, centre *node) {
		life := centre.ask(1, "a").Life
		for name, change := range map[string]func(*sent.Load, *sent.Piece){
			"no streams": func(l *sent.Load, _ *sent.Piece) { l.Streams = nil },
			"a stream twice": func(l *sent.Load, _ *sent.Piece) {
				l.Streams = append(l.Streams, sent.Piece{Stream: 1, Name: "a", Lacks: 1})
			},
			"half a part":        func(l *sent.Load, _ *sent.Piece) { l.Parts = []int{0} },
			"no parts":           func(l *sent.Load, _ *sent.Piece) { l.Parts = nil },
			"no such stream":     func(l *sent.Load, _ *sent.Piece) { l.Parts[0] = -1 },
			"too many records":   func(l *sent.Load, _ *sent.Piece) { l.Parts[1] = 1 << 62 },
			"a name with a bell": func(l *sent.Load, _ *sent.Piece) { l.Name = "\a" },
			"no spans":           func(_ *sent.Load, p *sent.Piece) { p.Spans, p.Fork = nil, true },
			"a long span":        func(_ *sent.Load, p *sent.Piece) { p.Spans[0].Last.Seq = 2 },
			"seqs that fall":     func(_ *sent.Load, p *sent.Piece) { p.After.Seq = 1 },
			"a gap in a span":    func(_ *sent.Load, p *sent.Piece) { p.Lacks = 1 },
			"no name":            func(_ *sent.Load, p *sent.Piece) { p.Name = "" },
		} {
			l := loadOf(life, 1, "a")
			change(l, &l.Streams[0])
			status, _ := centre.post("/v1/sent/records", string(l.Head())+oneRecord)
			equal(t, name, status, http.StatusBadRequest)
		}
		good := string(loadOf(life, 1, "a").Head()) + oneRecord
		for n := range len(good) {
			status, _ := centre.post("/v1/sent/records", good[:n])
			equal(t, "cut off", status, http.StatusBadRequest)
		}
		equal(t, "streams", kit.StreamNames(centre.store), nil)
	})
}

func TestTheCursorsAreOutOfTheWay(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		centre.grant("list:*", "read:*", "append:*", "create:*", "trim:*", "delete:*")
		c := centre.client(aofclient.Options{})
		st := c.Stream(aof.SendersStream)
		_, appending := st.Append(t.Context(), []byte("x"))
		for _, err := range []error{appending, st.TrimBefore(t.Context(), 2), c.DeleteStream(t.Context(), st.Name())} {
			equal(t, "refused", err != nil && strings.Contains(err.Error(), "cursors of its senders"), true)
		}
		centre.grant("all")
		limiting := st.SetRetention(t.Context(), &aof.Retention{MaxRecords: 1})
		for _, err := range []error{limiting, st.TrimBefore(t.Context(), 2), c.DeleteStream(t.Context(), st.Name())} {
			kit.ExpectSays(t, "an admin", err, aof.ErrInvalid, "cursors of its senders")
		}
		for rec, err := range c.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
			check(t, err)
			equal(t, "read", rec.Stream, "a")
		}
		centre.add(aof.SendersStream, "foreign")
		till.add("a", "2").send(centre)
		till.add("a", "3").send(centre.restart())
		centre.has("*", "1 2 3")
	})
}

func TestDamagedCursorsStopTheSendersAndSayWhatToDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		till, centre := newNode(t, nil), newNode(t, kit.HotOnly())
		till.add("a", "1").send(centre)
		till.add("a", "2").send(centre)
		centre.harm(`{"key"`)
		centre.serve(aofhttp.Options{})
		_, err := till.add("a", "3").trySend(centre, aofclient.SendOptions{})
		kit.ExpectSays(t, "send", err, aof.ErrCorrupt, "trim that stream past the damage")
		check(t, centre.stream(aof.SendersStream).TrimBefore(t.Context(), 3))
		till.send(centre)
		centre.has("a", "1 2 3")
	})
}

func TestAStoreIsNotSentToItself(t *testing.T) {
	between(t, func(t *testing.T, till, _ *node) {
		for _, to := range []*node{till.add("a", "1"), till.clone()} {
			err := <-till.keepSending(to, aofclient.SendOptions{Prefix: "again/"}).ended
			kit.ExpectSays(t, "send", err, aof.ErrInvalid, "this very store")
			to.has("*", "1")
			servers, _ := till.store.Sending().Servers()
			equal(t, "records are kept for", len(servers), 0)
		}
	})
}

func TestRecordsDoNotGoRoundInACircle(t *testing.T) {
	for _, prefix := range []string{"", "p/"} {
		for _, length := range []int{2, 3} {
			synctest.Test(t, func(t *testing.T) {
				var ring []*node
				for range length {
					ring = append(ring, newNode(t, nil))
				}
				ring[1].stream(prefix + "a") // its making does not tell where its records are from
				var last *running
				for i, n := range ring {
					last = n.keepSending(ring[(i+1)%length], aofclient.SendOptions{Prefix: prefix})
				}
				ring[0].add("a", "1 2")
				pass(time.Minute)
				ring[length-1].add("own", "o")
				pass(10 * time.Minute)
				for _, n := range ring {
					n.has("*", "1 2 o")
				}
				kit.ExpectSays(t, "stopped", last.progress().Stopped[0].Err, aof.ErrInvalid, "create a loop")
			})
		}
	}
}

func TestAServerThatIsTooOldOrWantsATokenEndsTheCall(t *testing.T) {
	for kind, says := range map[string]string{"no-route": "too old", "token": "requires a token"} {
		between(t, func(t *testing.T, till, centre *node) {
			centre.setLine(func(r *http.Request, _ func() *http.Response) (*http.Response, error) {
				res := answer(http.StatusNotFound, "application/problem+json", `{"kind":"`+kind+`"}`)
				res.Request = r
				return res, nil
			})
			if err := <-till.keepSending(centre, aofclient.SendOptions{}).ended; !strings.Contains(err.Error(), says) {
				t.Errorf("%s: got %v", kind, err)
			}
		})
	}
}

func TestToNewestGivesUpAsOtherCallsDo(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.setLine(func(*http.Request, func() *http.Response) (*http.Response, error) { return nil, errCut })
		_, err := centre.client(aofclient.Options{}).Send(context.Background(), till.add("a", "1").store,
			&aofclient.SendOptions{ToNewest: true})
		kit.Expect(t, "send", err, aof.ErrUnavailable)
		equal(t, "kept all the same", till.noted().Kept, 1)
	})
}

func TestTheMemoryOfALoadIsCounted(t *testing.T) {
	between(t, func(t *testing.T, _, centre *node) {
		centre.serve(aofhttp.Options{MaxMemory: 1 << 20})
		hold := centre.disk.HoldSyncs()
		l := loadOf(centre.ask(1, "a").Life, 1, "a")
		l.Streams[0].Spans[0].Last.Seq, l.Parts[1] = 1500, 1500 // 9 KB of items, whose entries take 130 KB
		statuses := make(chan int, 12)
		for range 12 {
			go func() {
				status, _ := centre.post("/v1/sent/records", string(l.Head())+strings.Repeat(oneRecord, 1500))
				statuses <- status
			}()
		}
		pass(time.Minute)
		select {
		case status := <-statuses:
			equal(t, "while the others wait", status, http.StatusServiceUnavailable)
		default:
			t.Error("all loads were let in")
		}
		hold.Release()
		synctest.Wait()
	})
}
