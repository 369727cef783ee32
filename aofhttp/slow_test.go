package aofhttp_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/pipes"
)

// inBubble serves a store with a stream "n" in virtual time, and calls use with what connects to it.
func inBubble(t *testing.T, o aofhttp.Options, use func(t *testing.T, h *aofhttp.Handler, dial func() net.Conn)) {
	inBubbleBy(t, o, &http.Server{ReadHeaderTimeout: time.Second}, use)
}

// inBubbleBy is inBubble with a server of the caller's.
func inBubbleBy(t *testing.T, o aofhttp.Options, server *http.Server, use func(t *testing.T, h *aofhttp.Handler, dial func() net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, nil)
		st, err := store.CreateStream(t.Context(), "n", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := st.Append(t.Context(), []byte(strings.Repeat("x", 1<<20))); err != nil {
			t.Fatal(err)
		}
		if o.Allow == nil {
			o.Allow = aofhttp.Everybody
		}
		h, err := aofhttp.New(store, o)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the event of the new stream is delivered in the background
		server.Handler = h
		served := pipes.Serve(server)
		use(t, h, served.Dial)
		h.Drain()
		served.Close(t)
	})
}

func TestAClientThatTakesNothingIsDropped(t *testing.T) {
	inBubble(t, aofhttp.Options{}, func(t *testing.T, h *aofhttp.Handler, dial func() net.Conn) {
		c := dial()
		defer c.Close()
		if _, err := io.WriteString(c, "GET /v1/streams/n/records?follow=true HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		for h.Live() > 0 {
			<-time.After(time.Second) // of virtual time
		}
		if took := time.Since(begin); took < 29*time.Second || took > 32*time.Second {
			t.Errorf("it was dropped after %s", took)
		}
	})
}

func TestAClientThatSendsNothingIsDropped(t *testing.T) {
	inBubble(t, aofhttp.Options{}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
		c := dial()
		defer c.Close()
		if _, err := io.WriteString(c, "POST /v1/streams/n/records HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf"); err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		answer, err := io.ReadAll(c)
		if took := time.Since(begin); err != nil || !strings.Contains(string(answer), "408") || took < 29*time.Second || took > 32*time.Second {
			t.Errorf("after %s: %v, %s", took, err, answer)
		}
	})
}

// Who sends a command keeps the request open until it is answered.
func TestACommandIsRefusedAtOnceWhileTheStoreIsOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := pipes.Serve(&http.Server{Handler: aofhttp.Starting, ReadHeaderTimeout: time.Second})
		c := served.Dial()
		defer served.Close(t)
		defer c.Close()
		began := time.Now()
		if _, err := io.WriteString(c, "POST /v1/command HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nc\r\n"); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 12)
		if _, err := io.ReadFull(c, answer); err != nil || string(answer) != "HTTP/1.1 503" || time.Since(began) != 0 {
			t.Errorf("after %s: %v, %s", time.Since(began), err, answer)
		}
	})
}

func TestALiveAnswerIsNeverSilentForLong(t *testing.T) {
	inBubble(t, aofhttp.Options{}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
		c := dial()
		defer c.Close()
		if _, err := io.WriteString(c, "GET /v1/streams/n/records?last=0 HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 4096)
		last := time.Now()
		for beats := 0; beats < 4; {
			n, err := c.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			if time.Since(last) > 16*time.Second {
				t.Errorf("it was silent for %s", time.Since(last))
			}
			last = time.Now()
			if strings.Contains(string(b[:n]), ":\n") {
				beats++
			}
		}
	})
}

// Thousands may wait, so each must cost little.
func TestAFollowerThatWaitsCostsLittle(t *testing.T) {
	const many, most = 500, 64 << 10
	s := serve(t, aofhttp.Options{})
	s.ask("PUT", "/v1/streams/n", "").gives(201)
	memory := func() int64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapInuse + m.StackInuse)
	}
	before := memory()
	conns := make([]net.Conn, many)
	for i := range conns {
		c, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := fmt.Fprint(c, "GET /v1/streams/n/records?follow=true HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		conns[i] = c
	}
	for s.h.Live() < many {
		runtime.Gosched()
	}
	each := (memory() - before) / many
	t.Logf("%d bytes each", each)
	if each > most {
		t.Errorf("each of them takes %d bytes, more than %d", each, most)
	}
}

// The memory of all requests together is limited, whatever clients send. But one that is alone is never refused for ever.
func TestNoMoreIsHeldThanMay(t *testing.T) {
	s := serve(t, aofhttp.Options{MaxMemory: 1 << 20})
	s.ask("PUT", "/v1/streams/n", "").gives(201)
	large := strings.Repeat("x", 2<<20)
	s.ask("POST", "/v1/streams/n/records", large).gives(201)
	s.ask("GET", "/v1/streams/n/records", "").gives(200)
	s.ask("GET", "/v1/streams/n/records/1", "").gives(200)

	begin := func() (w *io.PipeWriter, slow chan error) { // somebody who sends slowly
		r, w := io.Pipe()
		slow = make(chan error, 1)
		go func() {
			res, err := http.Post(s.url+"/v1/streams/n/records", "", r) //nolint:noctx // it ends with the pipe
			if err == nil {
				err = res.Body.Close()
			}
			slow <- err
		}()
		_, _ = w.Write(make([]byte, 100<<10)) // it fails if that is refused
		return w, slow
	}
	w, slow := begin()
	for refused, tries := 0, 1; refused < 3; tries++ { // until the first part of that is held, and not only a request that has just been answered
		if tries%10 == 0 { // it was refused, because another request was held just then, and does not hear of that before it has sent more
			_ = w.CloseWithError(io.ErrUnexpectedEOF)
			if err := <-slow; err == nil {
				t.Fatal("a request that was broken off is answered")
			}
			w, slow = begin()
		}
		if refused++; s.ask("POST", "/v1/streams/n/records", large).StatusCode != http.StatusServiceUnavailable {
			refused = 0
		}
	}
	s.ask("POST", "/v1/streams/n/records?split=lines", strings.Repeat("x\n", 100_000)).refused(503, "busy") // short records take many times their bytes
	s.ask("GET", "/v1/streams/n/records/1", "").gives(200)
	s.ask("GET", "/v1/streams/n/records", "").gives(200)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-slow; err != nil {
		t.Fatal(err)
	}
	s.ask("POST", "/v1/streams/n/records", large).gives(201) // what was held is given back
}

// exchange sends a request with a body, and returns the status of the answer, which it reads to its end.
func exchange(t *testing.T, c net.Conn, method, path, body string) int {
	t.Helper()
	if _, err := fmt.Fprintf(c, "%s /v1/streams/n/%s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		t.Fatal(err)
	}
	return res.StatusCode
}

// What a client takes slowly is held all that time, so it counts, as the bytes that are sent. Appends have memory that no answer takes.
func TestAnswersOnTheirWayCount(t *testing.T) {
	for _, query := range []string{"?follow=true&from=2&to=2", "?from=2", "/2"} {
		inBubble(t, aofhttp.Options{MaxMemory: 2 << 20}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			slow, other := dial(), dial()
			defer slow.Close()
			defer other.Close()
			if status := exchange(t, other, "POST", "records", strings.Repeat("\x01", 1<<20)); status != http.StatusCreated { // six bytes of JSON for each
				t.Fatal(status)
			}
			if _, err := io.WriteString(slow, "GET /v1/streams/n/records"+query+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(slow, make([]byte, 16<<10)); err != nil {
				t.Fatal(err)
			}
			if status := exchange(t, other, "GET", "records/1", ""); status != http.StatusServiceUnavailable {
				t.Errorf("%s: another answer was sent with status %d, as if this one took no memory", query, status)
			}
			if status := exchange(t, other, "POST", "records", strings.Repeat("y", 1<<20)); status != http.StatusCreated {
				t.Errorf("%s: an append was answered with %d", query, status)
			}
			if err := slow.Close(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait() // until the server has seen that
			if status := exchange(t, other, "GET", "records/1", ""); status != http.StatusOK {
				t.Errorf("%s: the memory was not given back: %d", query, status)
			}
		})
	}
}

// How long a client may take nothing does not depend on how much it has asked for, and one that takes something gets all of it.
func TestALargeAnswerIsForThoseWhoTakeIt(t *testing.T) {
	for _, path := range []string{"records", "records/1", "records?limit=all"} {
		for _, pause := range []time.Duration{20 * time.Second, 35 * time.Second} {
			inBubble(t, aofhttp.Options{}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
				c := dial()
				defer c.Close()
				if _, err := io.WriteString(c, "GET /v1/streams/n/"+path+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
					t.Fatal(err)
				}
				got := 0
				for piece := make([]byte, 32<<10); got < 1<<20; {
					n, err := io.ReadFull(c, piece)
					got += n
					if err != nil {
						break
					}
					<-time.After(pause) // of virtual time
				}
				if whole := got >= 1<<20; whole != (pause < 30*time.Second) {
					t.Errorf("%s: whoever takes something every %s got %d bytes", path, pause, got)
				}
			})
		}
	}
}

// A client that is still sending when it is refused must see why: so its body is read to the end, and the connection goes on.
func TestARefusedBodyIsReadToItsEnd(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	c, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	in := bufio.NewReader(c)
	for range 2 {
		if _, err := fmt.Fprintf(c, "POST /v1/streams/n/records?misspelt=1 HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 1<<20, strings.Repeat("x", 1<<20)); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode != http.StatusBadRequest || res.Close {
			t.Fatalf("%s, closed: %v, %v", res.Status, res.Close, err)
		}
		if err := res.Body.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
