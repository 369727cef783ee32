package aofhttp_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

const (
	typedRecords = "/v1/streams/n/records"
	recordsJSON  = "application/vnd.aof.records+json"
)

// appendTypes appends a record for each letter, which is its type and its data.
func (s *site) appendTypes(letters string) {
	for _, c := range letters {
		s.ask("POST", typedRecords+"?create&type="+string(c), string(c)).gives(201)
	}
}

func TestATypeAndHeadersComeBackInEveryForm(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.ask("POST", typedRecords+"?create&split=lines&type=a+b&header=z=x=%0D%0Aid:+1&header=a=", "1\n2").gives(201)
	const labels = `"type":"a b","headers":{"z":"x=\r\nid: 1","a":""}`
	s.ask("POST", typedRecords, `{"records":[{`+labels+`,"data":"3"}]}`, "Content-Type", recordsJSON).gives(201)
	for _, accept := range []string{"application/x-ndjson", "text/event-stream"} {
		if body := s.ask("GET", typedRecords+"?to=3", "", "Accept", accept).body; strings.Count(body, labels) != 3 {
			t.Errorf("%s: %s", accept, body)
		}
	}
	one := s.ask("GET", typedRecords+"/3", "").gives(200).Header
	equal(t, []string{one.Get("Aof-Type"), one.Get("Aof-Headers")}, []string{"a%20b", "z=x%3D%0D%0Aid%3A%201&a="})

	s.ask("POST", typedRecords+"?header=a="+strings.Repeat("%01", 30_000), "4").gives(201)
	one = s.ask("GET", typedRecords+"/4", "").gives(200).Header
	equal(t, []string{one.Get("Aof-Headers"), one.Get("Aof-Headers-Omitted")}, []string{"", "1"})
	for _, query := range []string{"?from=3", "?from=3&limit=all"} {
		equal(t, len(s.ask("GET", typedRecords+query, "").lines()[1].Headers["a"]), 30_000)
	}
}

func TestBadTypesAndHeadersAreRefused(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.appendTypes("a")
	for query, status := range map[string]int{
		"type=a%0Ab": 400, "type=a&type=b": 400, "header=a": 400, "header==b": 400, "header=%FF=b": 400, "header=a=%FF": 400,
		"header=a=1&header=a=2": 400, strings.Repeat("header=a=&", 1000): 413, "header=a=" + strings.Repeat("x", 64<<10): 413,
	} {
		s.ask("POST", typedRecords+"?"+query, "x").gives(status)
	}
	item := func(kind byte, content string) string { return string(wire.AppendItem(nil, kind, []byte(content))) }
	for items, status := range map[string]int{
		item('y', ""): 400, item('y', "a") + item('y', "b"): 400, item('y', "\x1b"): 400, item('h', ""): 400,
		item('h', "\x02a"): 400, item('h', "\x00a"): 400, item('m', strings.Repeat("\x00", 23)+"\x02"): 400,
		strings.Repeat(item('h', "\x01a"), 1000): 413, item('h', "\x01a"+strings.Repeat("x", 1<<20)): 413,
	} {
		s.ask("POST", typedRecords, items+item('d', "x"), "Content-Type", wire.TypeItems).gives(status)
	}
	s.ask("POST", typedRecords, item('d', "x")+item('y', "a"), "Content-Type", wire.TypeItems).gives(400)
	long := `{"records":[{"data":"","headers":{"a":"` + strings.Repeat("x", 64<<10) + `"}}]}`
	s.ask("POST", typedRecords, long, "Content-Type", recordsJSON).refused(413, "too-large")
	s.ask("POST", typedRecords+"?type=a", `{"records":[{"data":"","type":"b"}]}`, "Content-Type", recordsJSON).gives(400)
	s.ask("GET", typedRecords+"?type=%0A", "").refused(400, "invalid")
	equal(t, s.ask("GET", typedRecords, "").texts(), []string{"a"})
}

// A short body can become a large batch.
func TestTheMemoryOfHeadersIsCounted(t *testing.T) {
	before := debug.SetMemoryLimit(8 << 20) // a single request may take a quarter of that
	s := serve(t, aofhttp.Options{MaxMemory: 2 << 20, MaxBody: 1 << 20})
	debug.SetMemoryLimit(before)
	query := typedRecords + "?create&split=lines&header=a=" + strings.Repeat("x", 30_000)
	for lines, says := range map[int]string{1000: "bytes of memory", 2000: "a batch can have at most"} {
		p := s.ask("POST", query, strings.Repeat("x\n", lines)).refused(413, "too-large")
		if !strings.Contains(p.Detail, says) {
			t.Errorf("%d lines: %s", lines, p.Detail)
		}
	}
	e := aof.Entry{}
	for i := range aof.MaxHeaders {
		e.Headers = append(e.Headers, aof.Header{Name: fmt.Sprint(i)})
	}
	body := strings.Repeat(string(wire.AppendItemEntry(nil, &e)), 450)
	p := s.ask("POST", typedRecords+"?create", body, "Content-Type", wire.TypeItems).refused(413, "too-large")
	if !strings.Contains(p.Detail, "bytes of memory") {
		t.Errorf("short headers: %s", p.Detail)
	}
}

func TestARepeatedAppendHasTheSameTypeAndHeaders(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	const again = typedRecords + "?create&expect_next=1&repeat"
	s.ask("POST", again+"&type=a&header=b=c", "x").gives(201)
	s.ask("POST", again+"&type=a&header=b=c", "x").gives(200)
	for _, other := range []string{"", "&type=A&header=b=c", "&type=a&header=b=d"} {
		s.ask("POST", again+other, "x").refused(412, "mismatch")
	}
}

func TestTheCursorOfSomeTypesIsBehindTheOthers(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.appendTypes("abcabb")
	for _, path := range []string{typedRecords, "/v1/records"} {
		end := s.ask("GET", path, "").Header.Get("Aof-Cursor")
		for query, want := range map[string]string{
			"type=a": "aa", "type=c&type=a": "aca", "type=A": "", "type=a&last=4": "a", "type=a&limit=all": "aa",
			"type=a&until=2999-01-01": "aa", "type=a&limit=all&until=2999-01-01": "aa", "type=a&type=c&contains=c": "c",
		} {
			a := s.ask("GET", path+"?"+query, "").gives(200)
			equal(t, query+" "+strings.Join(a.texts(), "")+" "+a.Header.Get("Aof-Cursor")+a.Trailer.Get("Aof-Cursor"),
				query+" "+want+" "+end)
		}
		equal(t, s.ask("GET", path+"?type=b&limit=2", "").texts(), []string{"b", "b"})
	}
	end := s.ask("GET", typedRecords, "").Header.Get("Aof-Cursor")
	events := s.ask("GET", typedRecords+"?type=c&to=6", "", "Accept", "text/event-stream").body
	if !strings.HasSuffix(events, "id: "+end+"\nevent: passed\ndata:\n\n") {
		t.Errorf("the events are %s", events)
	}
}

// begun serves a request in another goroutine, and returns once that waits. The channel is closed with its end.
func begun(ctx context.Context, h http.Handler, target, accept string) (*httptest.ResponseRecorder, <-chan struct{}) {
	w, ended := httptest.NewRecorder(), make(chan struct{})
	r := httptest.NewRequestWithContext(ctx, "GET", target, nil)
	r.Header.Set("Accept", accept)
	go func() { defer close(ended); h.ServeHTTP(w, r) }()
	synctest.Wait()
	return w, ended
}

func handlerOf(t *testing.T, store *aof.Store) *aofhttp.Handler {
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	kit.Expect(t, "handler", err, nil)
	t.Cleanup(h.Drain)
	return h
}

func TestAnAnswerThatWaitsForItsTypeIsNotEndedByOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, nil)
		st, h := kit.Create(t, store, "n"), handlerOf(t, store)
		add := func(typ string, n int) {
			for range n {
				_, err := st.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{{Type: typ}}})
				kit.Expect(t, "append", err, nil)
				kit.PassTime(10 * time.Millisecond)
			}
		}
		ctx, leave := context.WithCancel(t.Context())
		until := url.QueryEscape(time.Now().Add(time.Second).Format(time.RFC3339))
		brief, _ := begun(ctx, h, typedRecords+"?type=a&wait=3s", "")
		page, _ := begun(ctx, h, typedRecords+"?type=a&wait=30s&last=1", "")
		pageOfAll, _ := begun(ctx, h, "/v1/records?type=a&wait=30s&last=0", "")
		_, timedEnded := begun(ctx, h, typedRecords+"?type=a&follow&until="+until, "")
		items, itemsEnded := begun(ctx, h, typedRecords+"?type=a&follow", wire.TypeItems)
		add("b", 200)
		kit.PassTime(4 * time.Second)
		if at, err := aof.ParseCursor(brief.Header().Get("Aof-Cursor")); brief.Code != 204 || at.Seq != 200 {
			t.Errorf("a wait that is over: %d at %v, %v", brief.Code, at, err)
		}
		if !kit.IsClosed(timedEnded) {
			t.Error("a record of another type after until has not ended the answer")
		}
		add("a", 1)
		for _, w := range []*httptest.ResponseRecorder{page, pageOfAll} {
			if w.Code != 200 || !strings.Contains(w.Body.String(), `"seq":201`) {
				t.Errorf("a wait for the type: %d %s", w.Code, w.Body)
			}
		}
		leave()
		if <-itemsEnded; items.Body.Len() > 200 {
			t.Errorf("200 records of another type and one of this have taken %d bytes", items.Body.Len())
		}
	})
}

// One pack in the middle comes slowly. The first page ends before it, and the second one does not end without it.
func TestAPageThatLooksForATypeEndsInTimeAndMovesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, _ := kit.WithBucket()
		_, store, _, last := kit.EvictedAll(t, kit.Cold(bucket))
		slow := store.Packs()[2].Key
		bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Key == slow {
				f.Delay = 8 * time.Second // for each of several requests
			}
			return f
		})
		h, pages := handlerOf(t, store), 0
		for at := (aof.Cursor{}); at.Seq < last; pages++ {
			target, began := "/v1/streams/s/records?type=a", time.Now()
			if at.Seq > 0 {
				target += "&after=" + at.String()
			}
			w, ended := begun(t.Context(), h, target, "")
			<-ended
			next, err := aof.ParseCursor(w.Header().Get("Aof-Cursor"))
			if err != nil || next.Seq <= at.Seq || pages == 0 && time.Since(began) > 11*time.Second {
				t.Fatalf("a page from %v to %v took %v: %v %s", at, next, time.Since(began), err, w.Body)
			}
			at = next
		}
		if pages < 2 {
			t.Errorf("there were %d pages", pages)
		}
		bucket.SetScript(nil)
	})
}

func TestTheHeadOfARecordHasItsKeyAndItsNullMark(t *testing.T) {
	t.Parallel()
	s := serve(t, aofhttp.Options{})
	body := `{"records":[{"key":"a\r\nb","data":null,"null":true},{"key":"","data":""},{"data":""},` +
		`{"key":"` + strings.Repeat("k", 513) + `","data":""}]}`
	s.ask("POST", creating, body, "Content-Type", "application/vnd.aof.records+json").gives(201)
	for i, want := range []string{`["a%0D%0Ab"] ["true"] []`, `[""] [] []`, `[] [] []`, `[] [] ["513"]`} {
		h := s.ask("GET", fmt.Sprint(records, "/", i+1), "").gives(200).Header
		equal(t, fmt.Sprintf("%q %q %q", h["Aof-Key"], h["Aof-Null"], h["Aof-Key-Omitted"]), want)
	}
}
