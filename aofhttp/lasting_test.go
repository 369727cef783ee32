package aofhttp_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/aofhttp"
)

// door lets everybody in until it is shut.
type door struct{ shut atomic.Bool }

func (d *door) allow(r *http.Request) (aofhttp.Caller, error) {
	if d.shut.Load() {
		return aofhttp.Caller{}, errors.New("the server does not know this token")
	}
	return aofhttp.Everybody(r)
}

// asks sends a request, and returns the answer once that has begun.
func asks(t *testing.T, c net.Conn, method, target, accept string) *http.Response {
	t.Helper()
	if _, err := fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: x\r\nAccept: %s\r\n\r\n", method, target, accept); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// Whoever may no longer read is cut off within seconds, also if no record comes, behind a whole record and with the reason.
func TestAFollowerWhoMayNoLongerReadIsCutOff(t *testing.T) {
	for accept, last := range map[string]string{
		"application/x-ndjson":        `{"problem":{`,
		"text/event-stream":           "event: problem\ndata: {",
		"application/vnd.aof.items":   "p\x00",
		"application/vnd.aof.records": "",
	} {
		var d door
		inBubbleBy(t, aofhttp.Options{Allow: d.allow}, &http.Server{}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			c := dial()
			defer c.Close()
			res := asks(t, c, "GET", "/v1/streams/n/records?follow=true", accept)
			defer res.Body.Close()
			if _, err := io.CopyN(io.Discard, res.Body, 1<<20); err != nil {
				t.Fatal(err)
			}
			<-time.After(20 * time.Second)
			d.shut.Store(true)
			begin := time.Now()
			rest, err := io.ReadAll(res.Body)
			if took := time.Since(begin); took > 6*time.Second {
				t.Errorf("%s: it went on for %s", accept, took)
			}
			if last == "" { // nothing but records fits between records
				if err == nil {
					t.Errorf("%s: the end looks as if it was complete", accept)
				}
				return
			}
			if at := strings.LastIndex(string(rest), last); err != nil || at < 0 || !strings.Contains(string(rest[at:]), `"kind":"token"`) {
				t.Errorf("%s: it ends with %q, %v", accept, rest[max(0, len(rest)-300):], err)
			}
		})
	}
}

// Whoever may no longer read waits no longer either: the answer comes within seconds, and not when the wait is over.
func TestWhoMayNoLongerReadIsToldWhileWaiting(t *testing.T) {
	for _, target := range []string{"/v1/streams/n/records?last=0&wait=50s", "/v1/records?last=0&wait=50s", "/v1/events/streams?wait=50s&after="} {
		var d door
		inBubbleBy(t, aofhttp.Options{Allow: d.allow}, &http.Server{}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			c := dial()
			defer c.Close()
			if strings.HasSuffix(target, "after=") {
				var events struct{ Next string }
				if err := json.NewDecoder(asks(t, c, "GET", "/v1/events/streams", "*/*").Body).Decode(&events); err != nil {
					t.Fatal(err)
				}
				target += events.Next
			}
			begin := time.Now()
			time.AfterFunc(12*time.Second, func() { d.shut.Store(true) })
			res := asks(t, c, "GET", target, "*/*")
			if took := time.Since(begin); res.StatusCode != http.StatusUnauthorized || took < 12*time.Second || took > 18*time.Second {
				t.Errorf("%s: %s after %s", target, res.Status, took)
			}
		})
	}
}

// A record that comes while somebody waits for it is not for those who may no longer read.
func TestWhoMayNoLongerReadWaitsInVain(t *testing.T) {
	var d door
	inBubbleBy(t, aofhttp.Options{Allow: func(r *http.Request) (aofhttp.Caller, error) {
		if r.Method == http.MethodPost {
			return aofhttp.Everybody(r)
		}
		return d.allow(r)
	}}, &http.Server{}, func(t *testing.T, h *aofhttp.Handler, dial func() net.Conn) {
		reader, writer := dial(), dial()
		defer reader.Close()
		defer writer.Close()
		status := make(chan int)
		go func() {
			res := asks(t, reader, "GET", "/v1/streams/n/records?last=0&wait=50s", "*/*")
			status <- res.StatusCode
		}()
		for h.Live() == 0 {
			synctest.Wait()
		}
		<-time.After(20 * time.Second)
		d.shut.Store(true)
		if res := asks(t, writer, "POST", "/v1/streams/n/records", "*/*"); res.StatusCode != http.StatusCreated {
			t.Fatal(res.Status)
		}
		if got := <-status; got != http.StatusUnauthorized {
			t.Errorf("status %d", got)
		}
	})
}

// frame is a frame of a command in a chunk of a body.
func frame(kind byte, data string) string {
	head := binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(data)))
	return fmt.Sprintf("%x\r\n%s%s\r\n", len(head)+len(data), head, data)
}

// A verb that runs for somebody ends soon after that one has lost a right that it needed, or is let in no more.
func TestACommandEndsWithItsRights(t *testing.T) {
	for _, row := range []struct {
		what string
		shut func(d *door, rights *atomic.Bool)
		kind string
	}{
		{"the token", func(d *door, _ *atomic.Bool) { d.shut.Store(true) }, "token"},
		{"a right", func(_ *door, less *atomic.Bool) { less.Store(true) }, "forbidden"},
	} {
		var d door
		var less atomic.Bool
		var cause chan error // made where time is virtual
		o := aofhttp.Options{
			Allow: func(r *http.Request) (aofhttp.Caller, error) {
				caller, err := d.allow(r)
				now := !less.Load()
				caller.May = func(right aofhttp.Right, stream string) bool { return now && stream == "n" }
				return caller, err
			},
			Command: func(ctx context.Context, c *aofhttp.Command) int {
				if !c.Caller.May(aofhttp.Read, "n") {
					t.Error("the caller may not read")
				}
				<-ctx.Done()
				cause <- context.Cause(ctx)
				return 4
			},
		}
		inBubbleBy(t, o, &http.Server{WriteTimeout: 10 * time.Second, ReadTimeout: 10 * time.Second}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
			cause = make(chan error, 1)
			c := dial()
			defer c.Close()
			if _, err := io.WriteString(c, "POST /v1/command HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"+frame('c', `{"args":["cat"]}`)); err != nil {
				t.Fatal(err)
			}
			res, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(c, frame('g', "")+frame('l', "")); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Hour) // no deadline of the server ends it
			begin := time.Now()
			row.shut(&d, &less)
			var p *aofhttp.Problem
			if err := <-cause; !errors.As(err, &p) || p.Kind != row.kind || time.Since(begin) > 6*time.Second {
				t.Errorf("without %s it ended after %s: %v", row.what, time.Since(begin), err)
			}
			if b := make([]byte, 6); res.StatusCode != http.StatusOK {
				t.Error(res.Status)
			} else if _, err := io.ReadFull(res.Body, b); err != nil || string(b) != "x\x00\x00\x00\x01\x04" {
				t.Errorf("%q, %v", b, err)
			}
		})
	}
}

// Answers that last longer than a server's timeouts come to their own end.
func TestTheTimeoutsOfAServerEndNoAnswer(t *testing.T) {
	server := &http.Server{ReadTimeout: 2 * time.Second, WriteTimeout: 2 * time.Second}
	inBubbleBy(t, aofhttp.Options{}, server, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
		for target, status := range map[string]int{
			"/v1/streams/n/records?last=0&wait=50s":      http.StatusNoContent,
			"/v1/events?after=9000000000000000&wait=50s": http.StatusOK,
			"/v1/streams/n/records?last=0&follow=true":   http.StatusOK,
		} {
			c := dial()
			res := asks(t, c, "GET", target, "*/*")
			if res.StatusCode != status {
				t.Errorf("%s: %s", target, res.Status)
			}
			if strings.Contains(target, "follow") {
				if beats, err := io.ReadAll(io.LimitReader(res.Body, 5)); err != nil || string(beats) != "\n\n\n\n\n" {
					t.Errorf("%s: %q, %v", target, beats, err)
				}
			}
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// plainWriter hides all but the three methods of a ResponseWriter, as a type of somebody who only counts bytes does.
type plainWriter struct{ http.ResponseWriter }

type openWriter struct{ plainWriter }

func (w openWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestAWrappedResponseWriter(t *testing.T) {
	s := serve(t, aofhttp.Options{Command: func(context.Context, *aofhttp.Command) int { return 7 }})
	s.ask("POST", "/v1/streams/n/records?create=true", "one").gives(201)
	through := func(wrap func(http.ResponseWriter) http.ResponseWriter) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.h.ServeHTTP(wrap(w), r) }))
		t.Cleanup(server.Close)
		s.url = server.URL
	}
	through(func(w http.ResponseWriter) http.ResponseWriter { return plainWriter{w} })
	for _, accept := range []string{"*/*", "application/vnd.aof.items"} {
		s.ask("GET", "/v1/streams/n/records?limit=all", "", "Accept", accept).gives(200) // it has an end, and can be sent then
		p := s.ask("GET", "/v1/streams/n/records?follow=true&to=2", "", "Accept", accept).refused(500, "internal")
		if !strings.Contains(p.Detail, "plainWriter") || !strings.Contains(p.Detail, "Unwrap") {
			t.Errorf("it does not say why: %s", p.Detail)
		}
	}
	if p := s.ask("POST", "/v1/command", "").refused(500, "internal"); !strings.Contains(p.Detail, "Unwrap") {
		t.Errorf("a command: %s", p.Detail)
	}
	through(func(w http.ResponseWriter) http.ResponseWriter { return openWriter{plainWriter{w}} })
	if got := s.ask("GET", "/v1/streams/n/records?follow=true&to=1", "").gives(200).texts(); len(got) != 1 {
		t.Errorf("%q", got)
	}
	u, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	if code, err := aofhttp.RunAt(t.Context(), u, "", &aofhttp.Command{Out: io.Discard, Err: io.Discard}); code != 7 || err != nil {
		t.Errorf("a command: %d, %v", code, err)
	}
}

// Any http.Server carries a command, also one that speaks HTTP/1.1 alone: what it prints comes while it still reads.
func TestACommandOverHTTP1(t *testing.T) {
	left := make(chan error, 1)
	s := serve(t, aofhttp.Options{Command: func(ctx context.Context, c *aofhttp.Command) int {
		for {
			in, err := c.Input()
			if err != nil {
				break
			}
			if _, err := io.Copy(c.Out, in); err != nil {
				t.Error(err)
			}
		}
		if len(c.Args) > 0 {
			<-ctx.Done()
			left <- context.Cause(ctx)
		}
		return 7
	}})
	u, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	typed, types := io.Pipe()
	prints, printed := io.Pipe()
	ended := make(chan error, 1)
	inputs := []io.Reader{typed}
	run := func(ctx context.Context, args ...string) {
		code, err := aofhttp.RunAt(ctx, u, "", &aofhttp.Command{Args: args, Out: printed, Err: io.Discard, Input: func() (io.Reader, error) {
			if len(inputs) == 0 {
				return nil, io.EOF
			}
			in := inputs[0]
			inputs = nil
			return in, nil
		}})
		if err == nil && code != 7 {
			err = fmt.Errorf("exit code %d", code)
		}
		ended <- err
	}
	go run(t.Context())
	answers := bufio.NewReader(prints)
	for i := range 5 {
		line := fmt.Sprintln("line", i)
		if _, err := io.WriteString(types, line); err != nil {
			t.Fatal(err)
		}
		if got, err := answers.ReadString('\n'); got != line || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
	}
	if err := errors.Join(types.Close(), <-ended); err != nil {
		t.Error(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	go run(ctx, "for ever")
	interrupt()
	if err := <-ended; err == nil {
		if why := <-left; !errors.Is(why, aofhttp.ErrInterrupted) {
			t.Error(why)
		}
	} else if !errors.Is(err, context.Canceled) { // before it had begun
		t.Error(err)
	}
}
