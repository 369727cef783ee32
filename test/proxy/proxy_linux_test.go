package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof/internal/drill"
)

const records = "/v1/streams/shop/records"

func eachProxy(t *testing.T, test func(t *testing.T, proxy string)) {
	t.Helper()
	if os.Getenv("AOF_PROXIES") == "" {
		t.Skip("`.ci/run proxies` runs it")
	}
	t.Parallel()
	for _, proxy := range []string{"nginx", "haproxy"} {
		t.Run(proxy, func(t *testing.T) {
			if _, err := exec.LookPath(proxy); err != nil {
				t.Skipf("%s is not installed", proxy)
			}
			t.Parallel()
			test(t, proxy)
		})
	}
}

func TestAProxySendsEachAppendToTheLeaderOnce(t *testing.T) {
	program := filepath.Join(t.TempDir(), "aof")
	build := sync.OnceValues(exec.Command("go", "build", "-o", program, "../../cmd/aof").CombinedOutput)
	eachProxy(t, func(t *testing.T, proxy string) {
		if out, err := build(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		dir, bucket := t.TempDir(), "file://"+t.TempDir()
		pair, err := drill.Start(t.Context(), drill.Options{
			Program: program, Dir: dir, Cold: [2]string{bucket, bucket}, Lease: 3 * time.Second,
		})
		must(t, err)
		t.Cleanup(pair.Close)
		var arrived atomic.Int32
		f := startProxy(t, proxy, [2]string{
			relay(t, pair.Machines[0].Address, &arrived), relay(t, pair.Machines[1].Address, &arrived),
		})
		token, err := os.ReadFile(filepath.Join(pair.Machines[0].Dir, "first.token"))
		must(t, err)
		f.token = strings.TrimSpace(string(token))

		f.servesTheLeader("before")
		f.runsACommand(program)
		f.resendsNothing(&arrived)
		for i, fault := range []drill.Fault{drill.Kill, drill.Terminate} {
			failover, err := pair.Strike(t.Context(), fault)
			must(t, err)
			f.servesTheLeader(fmt.Sprint("alone ", i))
			must(t, pair.Mend(t.Context(), failover))
			f.servesTheLeader(fmt.Sprint("with a follower ", i))
		}
	})
}

// servesTheLeader checks that every append succeeds, and reaches a live reader at once.
func (f *front) servesTheLeader(when string) {
	f.t.Helper()
	f.await("GET", "/readyz?for=append", http.StatusOK, "ready")
	f.append(strings.Repeat("x", 2<<20))
	live, err := f.open("GET", records+"?last=0&follow=true", "", "text/event-stream")
	must(f.t, err)
	defer live.Body.Close()
	lines := bufio.NewScanner(live.Body)
	for i := range 10 {
		record := fmt.Sprintf("%s: record %d", when, i)
		f.append(record)
		for !strings.Contains(lines.Text(), record) {
			if !lines.Scan() {
				f.t.Fatalf("the live reader did not get %q: %v", record, lines.Err())
			}
		}
	}
}

func (f *front) append(record string) {
	f.t.Helper()
	if status, text := f.ask("POST", records+"?create=true", record); status != http.StatusCreated {
		f.t.Fatalf("append %.40q: status %d: %s", record, status, text)
	}
}

func (f *front) runsACommand(program string) {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), program, "ls", "--server", f.url)
	cmd.Env = []string{"AOF_TOKEN=" + f.token, "SSL_CERT_FILE=" + filepath.Join(f.dir, "cert.pem")}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "shop") {
		f.t.Errorf("aof ls: %v: %s", err, out)
	}
}

// resendsNothing drops the response to an append on a new connection, and on one that has carried other appends. The
// client must get 502: curl and browsers resend a request if a reused connection is closed without a response.
func (f *front) resendsNothing(arrived *atomic.Int32) {
	f.t.Helper()
	for _, earlier := range []int{0, 3} {
		f.client.CloseIdleConnections()
		for range earlier {
			f.append("earlier")
		}
		record := fmt.Sprintf("%s after %d", lost, earlier)
		status, text := f.ask("POST", records, record)
		if n := arrived.Swap(0); status != http.StatusBadGateway || n != 1 {
			f.t.Errorf("%s: it was sent %d times, and got status %d: %s", record, n, status, text)
		}
		if _, text := f.ask("GET", records+"?last=5", ""); strings.Count(text, record) != 1 {
			f.t.Errorf("%s: the stream ends with %s", record, text)
		}
	}
}

// Stubs stand in for the machines here, because a real pair does not stay in these states.
func TestAProxyWithAHungMachineAndAFullLeaderOrNone(t *testing.T) {
	eachProxy(t, func(t *testing.T, proxy string) {
		const hangs = 0
		var health [2]atomic.Int32
		var machines [2]string
		for i := range machines {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch status := int(health[i].Load()); {
				case status == hangs:
					<-r.Context().Done()
				case r.URL.Path == "/readyz", status == http.StatusServiceUnavailable:
					w.WriteHeader(status)
				}
			}))
			t.Cleanup(s.Close)
			machines[i] = s.Listener.Addr().String()
		}
		health[1].Store(http.StatusInsufficientStorage)
		f := startProxy(t, proxy, machines)
		f.await("DELETE", "/v1/streams/s", http.StatusOK, "")

		health[0].Store(http.StatusServiceUnavailable)
		health[1].Store(http.StatusServiceUnavailable)
		f.await("POST", records, http.StatusServiceUnavailable, `"kind":"not-leader","retry":true`)
		res, err := f.open("GET", records+"?follow=true", "", "text/event-stream")
		must(t, err)
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != http.StatusOK || res.Header.Get("Content-Type") != "text/event-stream" {
			t.Errorf("an EventSource would not reconnect: %s %v %q, %v", res.Status, res.Header, body, err)
		}
	})
}
