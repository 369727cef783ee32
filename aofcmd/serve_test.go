package aofcmd

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/wire"
)

// served is a run of `aof serve`.
type served struct {
	c      *cli
	cmd    *exec.Cmd
	stderr bytes.Buffer
	serveReport
	client *http.Client
	header http.Header
}

// serve starts the server and returns when the store can be used.
func (c *cli) serve(args ...string) *served {
	c.t.Helper()
	return c.serveBy(c.command(append([]string{"serve", "--json", "--listen", "127.0.0.1:0"}, args...)...))
}

// serveBy is serve with a command of the test's own.
func (c *cli) serveBy(cmd *exec.Cmd) *served {
	c.t.Helper()
	s := &served{c: c, cmd: cmd, client: &http.Client{Transport: &http.Transport{}}, header: http.Header{}}
	s.cmd.Stderr = &s.stderr
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := s.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { s.client.CloseIdleConnections(); s.kill() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		_ = s.cmd.Wait()
		c.t.Fatalf("it does not serve: %v\n%s", err, s.stderr.String())
	}
	s.serveReport = decode[serveReport](c.t, line)
	if secret, err := os.ReadFile(filepath.Join(c.dir, "first.token")); err == nil {
		s.header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	}
	return s
}

// away is the program on another machine, where it reaches the store with the first token.
func (s *served) away() *cli {
	return &cli{t: s.c.t, dir: s.c.dir, server: s.URL, token: strings.TrimPrefix(s.header.Get("Authorization"), "Bearer ")}
}

// kill ends it as a crash does.
func (s *served) kill() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}

// stop ends it as an operator does, and returns the exit code.
func (s *served) stop() int {
	s.c.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		s.c.t.Fatal(err)
	}
	_ = s.cmd.Wait()
	return s.cmd.ProcessState.ExitCode()
}

// ask sends a request and returns status and body.
func (s *served) ask(method, path, body string) (status int, answer string, err error) {
	r, err := http.NewRequestWithContext(s.c.t.Context(), method, s.URL+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	r.Header = s.header.Clone()
	res, err := s.client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return res.StatusCode, string(b), err
}

// gives sends a request and wants a status.
func (s *served) gives(want int, method, path, body string) string {
	s.c.t.Helper()
	status, answer, err := s.ask(method, path, body)
	if err != nil || status != want {
		s.c.t.Fatalf("%s %s: %d, %v instead of %d: %s", method, path, status, err, want, answer)
	}
	return answer
}

// load appends from some clients until the server is gone, and returns what was answered with 201.
func (s *served) load(clients int, enough func()) (acknowledged func() []string) {
	var mu sync.Mutex
	var all []string
	var count atomic.Int64
	var wait sync.WaitGroup
	for client := range clients {
		wait.Go(func() {
			for i := 0; ; i++ {
				text := fmt.Sprintf("%d-%d", client, i)
				status, _, err := s.ask("POST", "/v1/streams/orders/records?create=true", text)
				if err != nil || status == http.StatusServiceUnavailable {
					return
				}
				if status != http.StatusCreated {
					s.c.t.Errorf("an append was answered with %d", status)
					return
				}
				mu.Lock()
				all = append(all, text)
				mu.Unlock()
				if count.Add(1) == 200 {
					enough()
				}
			}
		})
	}
	return func() []string { wait.Wait(); return all }
}

// holds checks that records are there, each once.
func (c *cli) holds(want []string) {
	c.t.Helper()
	there := map[string]int{}
	for line := range strings.Lines(c.run("cat", "orders").stdout) {
		there[strings.TrimSpace(line)]++
	}
	for _, text := range want {
		if there[text] != 1 {
			c.t.Errorf("%s is there %d times", text, there[text])
		}
	}
}

func TestAKilledServerLosesNothingThatItAnswered(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	enough := make(chan struct{})
	acknowledged := s.load(8, func() { close(enough) })
	<-enough
	s.kill()
	c.holds(acknowledged())
}

func TestAServerEndsWellUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	s.gives(201, "PUT", "/v1/streams/quiet", "")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/v1/streams/quiet/records", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header = s.header.Clone()
	r.Header.Set("Accept", "text/event-stream")
	follower, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Body.Close()
	enough := make(chan struct{})
	acknowledged := s.load(8, func() { close(enough) })
	<-enough
	if code := s.stop(); code != exitDone {
		t.Errorf("exit code %d\n%s", code, s.stderr.String())
	}
	if rest, err := io.ReadAll(follower.Body); err != nil || !strings.HasSuffix(string(rest), "retry: 1000\n\n") {
		t.Errorf("the follower was left with %q, %v", rest, err)
	}
	c.holds(acknowledged())
	if _, err := os.Lstat(s.Socket); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket is still there: %v", err)
	}
}

func TestTheOwnersSocketNeedsNoToken(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.dir = filepath.Join(c.dir, strings.Repeat("long", 30)) // longer than the path of a socket may be
	c.serve("--listen", "none")
	client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return conns.DialSocket(ctx, c.dir) }}}
	defer client.CloseIdleConnections()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://store/v1/streams/a", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusCreated {
		t.Errorf("%s", res.Status)
	}
	if info, err := os.Lstat(filepath.Join(c.dir, conns.SocketName)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}

func TestTokensAreMadeAndRevoked(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("", "append", "orders") // there is a store
	logs := strings.TrimSpace(c.ok("token", "create", "logs", "--allow", "append:logs.*", "--allow", "create:logs.*", "--expires", "90d"))
	s := c.serve()
	if s.header.Get("Authorization") != "" {
		t.Error("there was a token, and a first one was made")
	}
	s.gives(401, "GET", "/v1/streams", "")
	s.header.Set("Authorization", "Bearer "+logs)
	s.gives(201, "POST", "/v1/streams/logs.a/records?create=true", "a")
	s.gives(403, "GET", "/v1/streams/logs.a/records", "")
	c.fails(exitUsage, []string{"token logs already exists"}, "token", "create", "logs", "--allow", "all")
	if r := c.run("token", "create", "odd", "--allow", "read:*.c1", "--allow",
		"read:logs.*"); r.code != exitDone || !strings.Contains(r.stderr,
		`read:*.c1" matches a literal *`) || strings.Contains(r.stderr, "logs") {
		t.Errorf("a * that stands for itself: %+v", r)
	}
	c.fails(exitUsage, []string{"--allow"}, "token", "create", "x")
	c.fails(exitUsage, []string{"names no streams"}, "token", "create", "x", "--allow", "read")
	c.fails(exitUsage, []string{"is in the past"}, "token", "create", "x", "--allow", "all", "--expires", "2001-01-01")
	if list := c.ok("token", "list"); !strings.Contains(list, "append:logs.*") || strings.Contains(list, logs) {
		t.Error(list)
	}
	c.ok("token", "revoke", "logs")
	c.fails(exitNotFound, []string{"no token logs"}, "token", "revoke", "logs")
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	for status := 0; status != 401; { // the signal is on its way
		var err error
		if status, _, err = s.ask("POST", "/v1/streams/logs.a/records", "b"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestGuestsAreOnThisMachine(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--guests")
	s.gives(201, "POST", "/v1/streams/a/records?create=true", "a")
	s.gives(200, "GET", "/v1/streams/a/records", "")
	s.gives(403, "DELETE", "/v1/streams/a", "")
	for name, want := range map[string]int{"X-Forwarded-For": 401, "Forwarded": 401, "Via": 401, "Sec-Fetch-Site": 401} {
		s.header = http.Header{name: {"cross-site"}}
		s.gives(want, "POST", "/v1/streams/a/records", "x")
	}
	old, err := net.Dial("tcp", s.Address) // as a proxy speaks that says nothing else of itself
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if _, err := io.WriteString(old, "GET /v1/streams/a/records HTTP/1.0\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if answer, err := io.ReadAll(old); err != nil || !strings.Contains(string(answer), " 401 ") {
		t.Errorf("%s, %v", answer, err)
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/v1/streams/a/records", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "somewhere.example"
	res, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("another host: %s", res.Status)
	}
}

func TestAServerHasMetricsAndKeepsDeletionsToItsOwner(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--metrics-streams", "a*")
	s.gives(201, "POST", "/v1/streams/a/records?create=true", "a")
	numbers := s.gives(200, "GET", "/metrics", "")
	for _, want := range []string{"aof_appended_records_total 1", `aof_stream_next_seq{stream="a"} 2`, `aof_http_requests_total{code="201",method="POST",route="/v1/streams/{stream}/records"} 1`} {
		if !strings.Contains(numbers, want+"\n") {
			t.Errorf("the metrics have no %s", want)
		}
	}
	for _, path := range []string{"/v1/streams/a", "/v1/streams/a/retention"} {
		if why := s.gives(403, "DELETE", path, ""); !strings.Contains(why, "--remote-admin") {
			t.Error(why)
		}
	}
	away := s.away()
	if r := away.fails(exitUnavailable, []string{`requires the permission "delete"`, "on the machine of the store, or start the server with --remote-admin"}, "rm", "a"); strings.Contains(r.stderr, "use a token") {
		t.Errorf("a token does not help: %s", r.stderr)
	}
	c.ok("rm", "a")
}

func TestAServerIsNotStartedOpenToOthers(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.fails(exitUsage, []string{"plain text", "--tls-cert"}, "serve", "--listen", ":0")
	c.fails(exitUsage, []string{"guests"}, "serve", "--listen", "0.0.0.0:0", "--guests")
	c.fails(exitUsage, []string{"certificate and its key"}, "serve", "--tls-cert", "x")
	c.fails(exitUsage, []string{"upload_every is 5m0s, but there is no bucket"}, "serve", "--upload-every", "5m")
	c.fails(exitUsage, []string{"HOST:PORT"}, "serve", "--listen", "here")
	if _, err := os.Lstat(c.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a directory was made: %v", err)
	}
}

func TestASecondServerSaysWhoIsFirst(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	c.fails(exitUnavailable, []string{"another program listens on " + s.Address + ". Waiting up to 100ms for it"}, "serve", "--listen", s.Address, "--lock-wait", "100ms")
	c.fails(exitUnavailable, []string{"locked", "is in use by pid"}, "serve", "--listen", "127.0.0.1:0", "--lock-wait", "100ms")
	next := make(chan *served, 1)
	go func() { next <- c.serve("--listen", s.Address, "--lock-wait", "30s") }() // it follows when the first has ended
	if code := s.stop(); code != exitDone {
		t.Errorf("exit code %d", code)
	}
	(<-next).gives(200, "GET", "/readyz", "")
}

// At boot, a machine may not have its address yet.
func TestAServerWaitsForItsAddress(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for address, why := range map[string]string{
		"192.0.2.1:4637":   "this machine does not have the address 192.0.2.1:4637", // nor has any other
		"127.0.0.1:noport": "cannot resolve the address 127.0.0.1:noport: lookup tcp/noport: unknown port",
	} {
		c.fails(exitUnavailable, []string{why + ". Waiting up to 100ms for it", " --listen"}, "serve", "--listen", address,
			"--plain-http", "--lock-wait", "100ms")
	}
}

// certificate writes one for this machine.
func certificate(t *testing.T, dir, name string, until time.Time) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	like := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: until}
	cert, err := x509.CreateCertificate(rand.Reader, like, like, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: cert}, "key.pem": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(filepath.Join(dir, file), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Nobody looks at a certificate until clients refuse it.
func TestACertificateThatHasToBeRenewedIsLogged(t *testing.T) {
	t.Parallel()
	for warning, left := range map[string]time.Duration{"has expired": -time.Minute, "expires soon": 6 * 24 * time.Hour, "": 8 * 24 * time.Hour} {
		c, dir := newCLI(t), t.TempDir()
		certificate(t, dir, "here", time.Now().Add(left))
		s := c.serve("--tls-cert", filepath.Join(dir, "cert.pem"), "--tls-key", filepath.Join(dir, "key.pem"))
		if found := decode[wire.Now](t, c.ok("top", "--json")).Findings; len(found) > 1 || len(found) == 1 != (warning != "") || len(found) == 1 && !strings.Contains(found[0].What, warning) {
			t.Errorf("a certificate for another %s: found %+v", left, found)
		}
		s.stop()
		if log := s.stderr.String(); !strings.Contains(log, warning) || strings.Contains(log, "WARN") != (warning != "") {
			t.Errorf("a certificate for another %s: %s", left, log)
		}
	}
}

// A client that refuses the certificate sends no request. The log says so once.
func TestACertificateThatClientsRefuseIsLogged(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), t.TempDir()
	certificate(t, dir, "elsewhere", time.Now().Add(1000*time.Hour))
	s := c.serve("--tls-cert", filepath.Join(dir, "cert.pem"), "--tls-key", filepath.Join(dir, "key.pem"))
	for range 3 {
		if status, _, err := s.ask("GET", "/readyz", ""); err == nil {
			t.Errorf("it was taken: %d", status)
		}
	}
	s.stop()
	if log := s.stderr.String(); strings.Count(log, "a client rejects the certificate") != 1 {
		t.Errorf("the log is %s", log)
	}
}

func TestACertificateIsRenewedWhileServing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	dir := t.TempDir()
	certificate(t, dir, "old", time.Now().Add(time.Hour))
	s := c.serve("--tls-cert", filepath.Join(dir, "cert.pem"), "--tls-key", filepath.Join(dir, "key.pem"))
	name := func() string {
		conn, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(t.Context(), "tcp", s.Address) //nolint:gosec // only its name is looked at
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames[0]
	}
	if got := name(); got != "old" || !strings.HasPrefix(s.URL, "https://") {
		t.Errorf("%s at %s", got, s.URL)
	}
	if err := os.Remove(filepath.Join(dir, "key.pem")); err != nil {
		t.Fatal(err)
	}
	hangUp := func() {
		if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	if hangUp(); name() != "old" {
		t.Error("a certificate without its key was taken")
	}
	certificate(t, dir, "new", time.Now().Add(time.Hour))
	for hangUp(); name() != "new"; {
		continue
	}
}

func TestAnAppendOverHTTPReportsAsTheCommandDoes(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve()
	over := decode[wire.Appended](t, s.gives(201, "POST", "/v1/streams/orders/records?create=true", "one"))
	s.stop()
	direct := decode[wire.Appended](t, c.okPipe("one", "append", "orders", "--json"))
	over.Seconds, direct.Seconds = 0, 0
	if direct.First--; over.First != direct.First || over.Bytes != direct.Bytes || over.Records != direct.Records {
		t.Errorf("%+v and %+v", over, direct)
	}
}
