package send_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"slices"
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

// It is not parallel, because it sets the memory limit of the process.
func TestShortJSONForManyStreamsCountsAgainstTheMemoryLimit(t *testing.T) {
	between(t, func(t *testing.T, _, centre *node) {
		limit := debug.SetMemoryLimit(64 << 20)
		centre.serve(aofhttp.Options{})
		debug.SetMemoryLimit(limit)
		many := func(key, element string) string {
			return `{"` + key + `":[` + strings.Repeat(element, 40_000) + element[:len(element)-1] + "]"
		}
		load := func(text string) string { return string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text }
		for text, want := range map[string]int{
			many("streams", "{},") + "}":              http.StatusRequestEntityTooLarge,
			many("streams", "null,") + "}":            http.StatusRequestEntityTooLarge,
			many("streams", "{},") + `,"STREAMS":[]}`: http.StatusRequestEntityTooLarge,
			many("streams", "0,") + "}":               http.StatusBadRequest,
		} {
			asked, _ := centre.post("/v1/sent/cursors", text)
			loaded, _ := centre.post("/v1/sent/records", load(text))
			equal(t, text[:20], []int{asked, loaded}, []int{want, want})
		}
		status, _ := centre.post("/v1/sent/records", load(many("parts", "0,1,")+"}"))
		equal(t, "many parts", status, http.StatusRequestEntityTooLarge)
	})
}

func TestStreamsWithoutNamesAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, _, centre *node) {
		status, body := centre.post("/v1/sent/cursors", `{"streams":[`+strings.Repeat("{},", 100)+"{}]}")
		if status != http.StatusBadRequest || !strings.Contains(string(body), "streams without a name") {
			t.Errorf("status %d: %s", status, body)
		}
	})
}

func TestAResponseCoversAtMostAThousandStreams(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, _, centre *node) {
		status, text := centre.post("/v1/sent/cursors", `{"streams":[`+strings.Repeat(`{"name":"_aof.sent"},`, 1500)+"{}]}")
		equal(t, "status and streams", []int{status, strings.Count(text, `"refused"`)}, []int{http.StatusOK, 1000})
	})
}

func TestAForkCannotWriteToSomebodyElsesStream(t *testing.T) {
	t.Parallel()
	for name, words := range map[string]string{"with records": "own", "empty": ""} {
		t.Run(name, func(t *testing.T) {
			between(t, func(t *testing.T, _, centre *node) {
				const taken = "a@deadbeef"
				centre.stream(taken)
				centre.add(taken, words).grant("append:a", "create:a")
				post := func(life uint32) int {
					l := loadOf(centre.ask(1, "a").Life, 1, "a")
					l.Streams[0].Fork, l.Streams[0].Spans[0].Last.Life = life != 1, life
					status, _ := centre.post("/v1/sent/records", string(l.Head())+oneRecord)
					return status
				}
				equal(t, "the first history", post(1), http.StatusOK)
				equal(t, "into the other stream", post(0xdeadbeef), http.StatusForbidden)
				centre.has(taken, words)
				equal(t, "into a new stream", post(2), http.StatusOK)
				centre.has("a@00000002", "r")

				check(t, centre.stream("a@00000002").Delete(t.Context()))
				centre.add("a@00000002", "own")
				equal(t, "a replaced stream is refused", centre.ask(1, "a").Streams[0].Refused != "", true)
			})
		})
	}
}

// Earlier versions did not mark the streams of later histories.
func TestAForkContinuesInAnUnmarkedStreamThatItHasWrittenTo(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		twin := till.add("a", "1").clone()
		till.add("a", "2").send(centre)
		side := twin.add("a", "t2").sideOf(2)
		centre.stream(side)
		twin.send(centre)
		centre.grant("append:a")
		twin.add("a", "t3").send(centre)
		centre.has(side, "t2 t3")
	})
}

func TestEachStreamThatASenderCreatesHasOneAuditLine(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		var log bytes.Buffer
		centre.serve(aofhttp.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		centre.add("there", "own").grant("append:*", "create:*")
		twin := till.add("there", "1").add("new\nline", "1").clone()
		till.add("there", "2").send(centre)
		till.add("new\nline", "2").send(centre)
		twin.add("there", "t2").send(centre)
		lines := slices.Collect(strings.Lines(log.String()))
		if len(lines) != 2 {
			t.Fatalf("the log has %q", lines)
		}
		for i, stream := range []string{`"new\nline"`, "there@"} {
			for _, want := range []string{"audit", "caller=till", "stream=" + stream, "result=done"} {
				equal(t, lines[i]+" has "+want, strings.Contains(lines[i], want), true)
			}
		}
	})
}

func TestLostCursorsStopAStreamInsteadOfDoublingIt(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*testing.T, *aof.Stream) error{
		"deleted": func(t *testing.T, st *aof.Stream) error { return st.Delete(t.Context()) },
		"trimmed": func(t *testing.T, st *aof.Stream) error { return st.TrimBefore(t.Context(), st.Bounds().Next) },
	} {
		t.Run(name, func(t *testing.T) {
			between(t, func(t *testing.T, till, centre *node) {
				till.add("a", "1 2").send(centre)
				check(t, centre.stream("a").TrimBefore(t.Context(), 2))
				check(t, lose(t, centre.stream(aof.SendersStream)))
				newNode(t, nil).add("a", "other").send(centre.restart())
				till.restart().add("new", "n")
				for range 2 {
					p, err := till.trySend(centre, aofclient.SendOptions{})
					equal(t, "the error", errors.Is(err, sent.ErrCursorLost), true)
					equal(t, "stopped", stops(p), "a1")
				}
				centre.has("*", "2 other n")

				_, err := till.trySend(centre, aofclient.SendOptions{Names: []string{"a"}, Prefix: "again/"})
				check(t, err)
				centre.has("again/a", "1 2")
			})
		})
	}
}

func TestStoppingASenderLetsItSendAgainAfterLostCursors(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		r := till.add("a", "1").keepSending(centre, aofclient.SendOptions{})
		check(t, centre.stream(aof.SendersStream).Delete(t.Context()))
		pass(2 * time.Minute)
		equal(t, "a running sender", stops(r.progress()), "a1")
		r.stop()
		centre.has("a", "1")
		check(t, till.store.Sending().Stop(address))
		till.send(centre)
		centre.has("a", "1 1")
	})
}

func TestAServerRestoredToBeforeTheFirstLoadGetsEverything(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		backup := centre.add("a", "own").image()
		till.add("a", "1").send(centre)
		till.send(centre.on(backup).add("a", "more most"))
		centre.has("a", "own more most 1")
	})
}

func TestRetentionNeverTrimsAReservedStream(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := options()
		o.Retention = aof.Retention{MaxRecords: 1}
		n := newNode(t, o)
		for _, name := range []string{aof.SendersStream, "_aof.other"} {
			n.fill(name, 1, 200)
		}
		check(t, n.store.Seal(t.Context()))
		_, err := n.store.RunRetention(t.Context(), aof.RetentionRun{Confirmed: true})
		check(t, err)
		equal(t, "the first reserved record", n.stream(aof.SendersStream).Bounds().First, 1)
		equal(t, "another stream is trimmed", n.stream("_aof.other").Bounds().First > 1, true)
	})
}

func TestASenderCannotWriteToAReservedStream(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		_, err := till.add("sent", "x").trySend(centre, aofclient.SendOptions{Prefix: "_aof."})
		equal(t, "refused", err != nil && strings.Contains(err.Error(), "is reserved"), true)
		equal(t, "streams", kit.StreamNames(centre.store), nil)
	})
}
