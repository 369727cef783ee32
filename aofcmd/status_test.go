package aofcmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

func TestStatusWithAndWithoutAServer(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.fails(exitNotFound, []string{"there is no store"}, "status")
	c.fails(exitNotFound, []string{"there is no store"}, "status", "--json")
	c.okPipe("1\n", "append", "orders")
	idle := []string{"no program is serving the store", "aof serve"}
	if r := c.fails(exitUnavailable, idle, "status"); r.stdout != c.ok("info") {
		t.Errorf("without a server it prints:\n%s", r.stdout)
	}
	if r := c.fails(exitUnavailable, idle, "status", "--json"); r.stdout != "" {
		t.Errorf("without a server it prints as JSON:\n%s", r.stdout)
	}
	s := c.serve()
	away := s.away()
	for _, at := range []*cli{c, away} {
		c.wantText(at.ok("status"), "append p99", "orders ")
		c.wantText(at.ok("status", "--json"), `"findings":[]`)
	}
	(&cli{t: t, server: s.URL}).fails(exitUnavailable, []string{"token"}, "status")
	s.stop()
	away.fails(exitUnavailable, []string{s.URL}, "status")
}

func TestStatusFailsOnlyIfAHealthCheckIsUrgent(t *testing.T) {
	t.Parallel()
	for urgent, code := range map[bool]int{false: exitDone, true: exitDamage} {
		now := wire.Now{Findings: []wire.Finding{{What: "Slow."}, {Urgent: urgent, What: "Full.", Do: "Trim."}}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var response any = struct{}{}
			if r.URL.Path == "/v1/store" {
				response = &now
			}
			if err := json.NewEncoder(w).Encode(response); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(server.Close)
		c := &cli{t: t, server: server.URL}
		r := c.run("status")
		if r.code != code || strings.Contains(r.stdout, "URGENT: Full.") != urgent || (r.stderr != "") != urgent {
			t.Errorf("urgent %v: %+v", urgent, r)
		}
		if r = c.run("status", "--json"); r.code != code || len(decode[wire.Now](t, r.stdout).Findings) != 2 {
			t.Errorf("urgent %v, as JSON: %+v", urgent, r)
		}
	}
}

func TestStatusOfAStoppedFollowerIsUnavailable(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.must(os.MkdirAll(c.dir, 0o700))
	c.must(os.WriteFile(filepath.Join(c.dir, "pair.txt"), []byte("logs-2\n"), 0o600))
	c.fails(exitUnavailable, []string{"no program is serving the store"}, "status")
}

func TestStatusBlamesAnOutageNotTheToken(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"kind":"not-leader","detail":"no machine of the pair leads"}`))
	}))
	t.Cleanup(proxy.Close)
	c := &cli{t: t, server: proxy.URL}
	c.fails(exitUnavailable, []string{"no machine of the pair leads", "on each machine"}, "status")
}
