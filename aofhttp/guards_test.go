package aofhttp_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// A few bytes can be millions of records. They are refused while they are cut, whatever form they have, and take little memory.
func TestARequestHasOnlySoManyRecords(t *testing.T) {
	const most = 1 << 16
	s := serveStored(t, aoftest.Memory(t, &aof.Options{MaxBatch: 16 * most}), aofhttp.Options{MaxBody: 16 << 20})
	s.ask("PUT", "/v1/streams/n", "").gives(201)
	lines := strings.Repeat("a\n", most+1)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(strings.Repeat("a\n", 4<<20))); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct{ path, body, header, value string }{
		"lines":    {"records?split=lines", lines, "", ""},
		"packed":   {"records?split=lines", packed.String(), "Content-Encoding", "gzip"},
		"array":    {"records?split=array", "[" + strings.Repeat("1,", most) + "1]", "", ""},
		"prefixed": {"records", strings.Repeat("\x00\x00\x00\x00", most+1), "Content-Type", "application/vnd.aof.records"},
		"JSON":     {"records", `{"records":[` + strings.Repeat(`{"data":""},`, most) + `{"data":""}]}`, "Content-Type", "application/vnd.aof.records+json"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var header []string
		if row.header != "" {
			header = []string{row.header, row.value}
		}
		p := s.ask("POST", "/v1/streams/n/"+row.path, row.body, header...).refused(413, "too-large")
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; p.Limit != most || took > 150<<20 {
			t.Errorf("%s: %+v, and %d bytes were taken", name, p, took)
		}
	}
	s.ask("POST", "/v1/streams/n/records?split=lines", strings.Repeat("a\n", 1000)+strings.Repeat("\n", 2*most)).gives(201) // empty lines are none
}

// A token that was revoked while its request was sent, however slowly, changes nothing.
func TestARightIsAskedForAgainBehindALongBody(t *testing.T) {
	for line, right := range map[string]aofhttp.Right{
		"POST /v1/streams/n/records": aofhttp.Append, "PUT /v1/streams/n/retention": aofhttp.Trim, "DELETE /v1/streams/n": aofhttp.Delete,
		"POST /v1/store/seal": aofhttp.Admin, "POST /v1/streams/new/records?create=true": aofhttp.Create, "PUT /v1/streams/new": aofhttp.Create,
	} {
		var revoked atomic.Bool
		allow := func(*http.Request) (aofhttp.Caller, error) {
			lost := revoked.Load()
			return aofhttp.Caller{Name: "x", May: func(asked aofhttp.Right, _ string) bool { return !lost || asked != right }}, nil
		}
		inBubble(t, aofhttp.Options{Allow: allow}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			c := dial()
			defer c.Close()
			if _, err := fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{", line); err != nil {
				t.Fatal(err)
			}
			<-time.After(10 * time.Second)
			revoked.Store(true)
			if _, err := io.WriteString(c, "}"); err != nil {
				t.Fatal(err)
			}
			res, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				t.Fatal(err)
			}
			if res.StatusCode != http.StatusForbidden {
				t.Errorf("%s is answered with %d", line, res.StatusCode)
			}
		})
	}
}

// A client that has announced its body with Expect may send all of it before it reads, invited or not.
func TestWhoExpectsToGoOnHearsWhyNot(t *testing.T) {
	const size = 1 << 20
	for _, rest := range []string{
		fmt.Sprintf("Content-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)),
		fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", size, strings.Repeat("x", size)),
	} {
		inBubble(t, aofhttp.Options{MaxBody: 1000}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			c := dial()
			defer c.Close()
			answer := make(chan []byte)
			go func() { b, _ := io.ReadAll(c); answer <- b }() // a pipe has no room for it
			_, err := io.WriteString(c, "POST /v1/streams/n/records HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"+rest)
			if b := <-answer; err != nil || !bytes.Contains(b, []byte("HTTP/1.1 413")) {
				t.Errorf("%.20s: %v, %s", rest, err, b)
			}
		})
	}
}

func TestEachCodingOfAFileHasItsOwnTag(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	zipped := s.ask("GET", "/", "", "Accept-Encoding", "gzip").gives(200).Header.Get("ETag")
	s.ask("GET", "/", "", "Accept-Encoding", "gzip", "If-None-Match", zipped).gives(304)
	s.ask("GET", "/", "", "Accept-Encoding", "identity", "If-None-Match", zipped).gives(200)
}

// Generators make 32 bits of an integer without a format, and nothing of a body without a schema.
func TestTheDescriptionIsEnoughForGenerators(t *testing.T) {
	var look func(at string, v any)
	look = func(at string, v any) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				look(at, item)
			}
		case map[string]any:
			if v["type"] == "integer" && v["format"] != "int64" || path.Base(path.Dir(at)) == "content" && v["schema"] == nil {
				t.Errorf("%s: %v", at, v)
			}
			for name, inner := range v {
				look(at+"/"+url.PathEscape(name), inner)
			}
		}
	}
	look("", decode[any](t, serve(t, aofhttp.Options{}).ask("GET", "/v1/openapi.json", "").gives(200).body))
}
