package proxy

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof/internal/drill"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// front is a running proxy, and a client for it.
type front struct {
	t          *testing.T
	dir        string
	url, token string
	client     *http.Client
}

// startProxy runs a proxy with its shipped configuration. Only the addresses and the certificate's paths are changed.
func startProxy(t *testing.T, program string, machines [2]string) *front {
	t.Helper()
	shipped, err := os.ReadFile(filepath.Join("../../ops", program, map[string]string{
		"nginx": "aof.conf", "haproxy": "haproxy.cfg",
	}[program]))
	must(t, err)
	return startProxyWith(t, program, string(shipped), machines)
}

// startProxyWith is startProxy for a configuration that was derived from the shipped one.
func startProxyWith(t *testing.T, program, shipped string, machines [2]string) *front {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	address := l.Addr().String()
	f := &front{t: t, dir: t.TempDir(), url: "https://" + address}
	f.writeCertificate()
	text := strings.NewReplacer(
		"192.0.2.1:4637", machines[0], "192.0.2.2:4637", machines[1], "/etc/ssl/aof", f.dir,
		"listen 443 ", "listen "+address+" ", "bind :443 ", "bind "+address+" ",
	).Replace(shipped)
	if !strings.Contains(text, address) {
		t.Fatal("the configuration would not listen on loopback")
	}
	config := filepath.Join(f.dir, "config")
	args := []string{"-db", "-f", config}
	if program == "nginx" {
		args = []string{"-p", f.dir, "-c", config, "-e", "stderr"}
		text = "daemon off; master_process off; pid pid; error_log stderr; events {}\nhttp { access_log off;\n" +
			"client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;\n" +
			text + "}\n"
	}
	must(t, os.WriteFile(config, []byte(text), 0o600))
	var output bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &output, &output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, l.Close())
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("%s said:\n%s", program, &output)
		}
	})
	return f
}

// writeCertificate writes the certificate of package httptest, and makes a client that trusts it.
func (f *front) writeCertificate() {
	s := httptest.NewUnstartedServer(nil)
	s.EnableHTTP2 = true // the client then offers it
	s.StartTLS()
	defer s.Close()
	der, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	must(f.t, err)
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	for name, text := range map[string]string{"cert.pem": cert, "key.pem": key, "cert-and-key.pem": cert + key} {
		must(f.t, os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600))
	}
	f.client = s.Client()
	f.client.Timeout = 30 * time.Second
	f.t.Cleanup(f.client.CloseIdleConnections)
}

func (f *front) open(method, path, body, accept string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(f.t.Context(), method, f.url+path, strings.NewReader(body))
	must(f.t, err)
	r.Header.Set("Authorization", "Bearer "+f.token)
	r.Header.Set("Accept", accept)
	return f.client.Do(r)
}

// ask returns the status and the body of the response, or 0 and an error's text.
func (f *front) ask(method, path, body string) (status int, text string) {
	res, err := f.open(method, path, body, "*/*")
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(b)
}

// await repeats a request until it gets the response ten times in a row. A proxy does not announce its state.
func (f *front) await(method, path string, want int, says string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 30*time.Second)
	defer cancel()
	for streak := 0; streak < 10; {
		status, text := f.ask(method, path, "")
		if streak++; status == want && strings.Contains(text, says) {
			continue
		}
		if streak = 0; drill.Pause(ctx, 50*time.Millisecond) != nil {
			f.t.Fatalf("%s %s: status %d, want %d: %s", method, path, status, want, text)
		}
	}
}

// lost marks a request whose response the relays drop.
const lost = "drop-the-response"

// relay passes connections on to a machine until the test ends, and returns its own address. It counts the requests
// that are marked as lost, and closes their connection when the response begins.
func relay(t *testing.T, machine string, arrived *atomic.Int32) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	var all sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	pass := func(to, from net.Conn, allow func([]byte) bool) {
		defer from.Close()
		defer to.Close()
		for b := make([]byte, 64<<10); ; {
			n, err := from.Read(b)
			if err != nil || !allow(b[:n]) {
				return
			}
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
	}
	all.Go(func() {
		for {
			proxy, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", machine)
			if err != nil {
				_ = proxy.Close()
				continue
			}
			var drop atomic.Bool
			all.Go(func() { pass(proxy, server, func([]byte) bool { return !drop.Load() }) })
			all.Go(func() {
				pass(server, proxy, func(b []byte) bool {
					if bytes.Contains(b, []byte(lost)) {
						drop.Store(true)
						arrived.Add(1)
					}
					return true
				})
			})
		}
	})
	return l.Addr().String()
}
