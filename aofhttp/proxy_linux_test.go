package aofhttp_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
)

// nginx puts one before a server, with a location block for it.
func (s *site) nginx(location string) {
	s.t.Helper()
	if _, err := exec.LookPath("nginx"); err != nil {
		s.t.Skip("nginx is not installed")
	}
	dir, err := os.MkdirTemp("", "nginx") // a socket's path is short
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	conf := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf("user root; daemon off; pid %[1]s/pid; error_log stderr notice; events {}\n"+
		"http { access_log off; client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/f; uwsgi_temp_path %[1]s/u; scgi_temp_path %[1]s/s;\n"+
		"server { listen unix:%[1]s/sock;\n%[2]s\n} }\n", dir, strings.ReplaceAll(location, "http://127.0.0.1:4637", s.url))
	if os.Getuid() != 0 {
		text = strings.TrimPrefix(text, "user root; ")
	}
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	cmd := exec.Command("nginx", "-p", dir, "-c", conf)
	says, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	lines, said := bufio.NewScanner(says), ""
	for lines.Scan() && !strings.Contains(lines.Text(), "start worker process ") {
		said += lines.Text() + "\n"
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for lines.Scan() { // or it could not write any more
		}
		_ = cmd.Wait()
	}()
	s.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
	})
	if !strings.Contains(lines.Text(), "start worker process ") {
		s.t.Fatalf("nginx does not start:\n%s", said)
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", filepath.Join(dir, "sock"))
	}}
	s.t.Cleanup(transport.CloseIdleConnections)
	s.client, s.url = &http.Client{Transport: transport}, "http://proxy"
}

func TestEveryNameReachesItsStreamThroughNginx(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.nginx("location / { proxy_pass http://127.0.0.1:4637; }")
	for _, name := range oddNames {
		s.ask("POST", "/v1/streams/"+aofhttp.PathName(name)+"/records?create=true", name).gives(201)
		info := decode[wire.Stream](t, s.ask("GET", "/v1/streams/"+aofhttp.PathName(name), "").gives(200).body)
		if info.Name != name || info.Records != 1 {
			t.Errorf("%q: %+v", name, info)
		}
	}
}

// documentedLocation is the location block that docs/server/proxy.md gives for nginx.
func documentedLocation(t *testing.T) string {
	t.Helper()
	_, location, found := strings.Cut(page(t, "server/proxy.md"), "\nlocation / {")
	location, _, closed := strings.Cut(location, "\n}")
	if !found || !closed {
		t.Fatal("docs/server/proxy.md has no settings for nginx")
	}
	return "location / {" + location + "\n}"
}

// What docs/server/proxy.md gives for nginx lets large bodies through, and a follower's records as they come.
func TestTheSettingsForNginxServeAll(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.nginx(documentedLocation(t))
	s.ask("POST", "/v1/streams/s/records?create=true", strings.Repeat("x", 2<<20)).gives(201)
	for _, accept := range []string{"application/x-ndjson", "text/event-stream"} {
		ctx, leave := context.WithCancel(t.Context())
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+"/v1/streams/s/records?last=0&follow=true", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept", accept)
		res, err := s.client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		s.ask("POST", "/v1/streams/s/records", "comes at once").gives(201)
		lines := bufio.NewScanner(res.Body)
		for lines.Scan() && !strings.Contains(lines.Text(), "comes at once") {
		}
		if lines.Err() != nil || !strings.Contains(lines.Text(), "comes at once") {
			t.Errorf("%s: the record does not come: %v", accept, lines.Err())
		}
		leave()
		_ = res.Body.Close()
	}
}

// An answer whose server dies has no length that could show it. Whoever reads it through nginx still has to see that its end is missing.
func TestAnAnswerCutOffBehindNginxDoesNotLookComplete(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.ask("POST", "/v1/streams/s/records?create=true", "first").gives(201)
	dies := httptest.NewServer(s.h)
	defer dies.Close()
	s.url = dies.URL
	s.nginx(documentedLocation(t))
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/v1/streams/s/records?follow=true", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body := bufio.NewReader(res.Body)
	if line, err := body.ReadString('\n'); err != nil || !strings.Contains(line, "first") {
		t.Fatalf("%q, %v", line, err)
	}
	dies.CloseClientConnections()
	if rest, err := io.ReadAll(body); err == nil {
		t.Errorf("the answer looks complete, and ends with %q", rest)
	}
}
