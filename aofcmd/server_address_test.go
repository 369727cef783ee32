package aofcmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestWhereTheServerIs(t *testing.T) {
	for text, want := range map[string]string{
		"https://logs.example:4637":     "",
		"https://logs.example/aof/":     "",
		"http://127.0.0.1:4637":         "",
		"http://[::1]:4637":             "",
		"http://localhost:4637":         "",
		"http://logs.example:4637":      "use https://logs.example:4637",
		"logs.example:4637":             "not a valid server URL",
		"https://":                      "not a valid server URL",
		"https://me:secret@logs":        "The token comes from AOF_TOKEN",
		"https://logs.example?token=me": "The token comes from AOF_TOKEN",
	} {
		_, err := parseServer(text)
		got := ""
		if err != nil {
			f := classify(err)
			got = f.what + "; " + f.do
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	c := newCLI(t)
	c.okPipe("x", "append", "orders")
	c.fails(exitUsage, []string{"cannot be used together"}, "ls", "--dir", c.dir, "--server", "https://logs.example")
	t.Setenv("SSL_CERT_FILE", "")
	away := &cli{t: t, dir: c.dir, server: "https://logs.example"}
	if got := away.ok("cat", "orders", "--dir", c.dir); got != "x\n" { // what is typed goes before the environment
		t.Errorf("%q", got)
	}
	away.fails(exitUsage, []string{"works only on the machine of the store"}, "token", "list")
	away.ok("version")
}

// To trust a certificate helps only if that is what was missing.
func TestACertificateThatIsRefusedSaysWhatHelps(t *testing.T) {
	c := newCLI(t)
	for _, row := range []struct {
		left       time.Duration
		host, says string
	}{{time.Hour, "localhost", "give the server a certificate for localhost"}, {-time.Hour, "127.0.0.1", "renew the server's certificate"}} {
		keys := t.TempDir()
		certificate(t, keys, "another.example", time.Now().Add(row.left))
		t.Setenv("SSL_CERT_FILE", filepath.Join(keys, "cert.pem"))
		s := c.serve("--tls-cert", filepath.Join(keys, "cert.pem"), "--tls-key", filepath.Join(keys, "key.pem"))
		away := s.away()
		away.server = strings.Replace(s.URL, "127.0.0.1", row.host, 1)
		r := away.apart("", "ls")
		c.wantFailure(r, exitUnavailable, "certificate", row.says)
		if strings.Contains(r.stderr, "SSL_CERT_FILE") {
			t.Errorf("who vouches for it is known: %s", r.stderr)
		}
		s.stop()
	}
}

// A token in a file, and a certificate of one's own.
func TestAServerWithACertificate(t *testing.T) {
	c, keys := newCLI(t), t.TempDir()
	certificate(t, keys, "first", time.Now().Add(time.Hour))
	cert, secret := filepath.Join(keys, "cert.pem"), filepath.Join(keys, "secret")
	s := c.serve("--tls-cert", cert, "--tls-key", filepath.Join(keys, "key.pem"))
	away := s.away()
	if err := os.WriteFile(secret, []byte(away.token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	away.token = ""
	c.wantFailure(away.apart("", "ls", "--token-file", secret), exitUnavailable, "certificate", "SSL_CERT_FILE")
	t.Setenv("SSL_CERT_FILE", cert+".old")
	c.wantFailure(away.apart("", "ls", "--token-file", secret), exitUnavailable, "SSL_CERT_FILE names "+cert+".old: ", "no such file")
	t.Setenv("SSL_CERT_FILE", cert)
	c.wantFailure(away.apart("", "ls"), exitUnavailable, "token", "--token-file")
	if r := away.apart("", "ls", "--token-file", "aof_secret"); r.code != exitUsage || strings.Contains(r.stderr, "aof_secret") || !strings.Contains(r.stderr, tokenVariable) {
		t.Errorf("the secret instead of its file: %+v", r)
	}
	plain, err := os.ReadFile(secret)
	if err != nil {
		t.Fatal(err)
	}
	wide := []byte("\xff\xfe")
	for _, b := range plain {
		wide = append(wide, b, 0)
	}
	marked, utf16 := filepath.Join(keys, "marked"), filepath.Join(keys, "utf16")
	if err := errors.Join(os.WriteFile(marked, append([]byte("\ufeff"), plain...), 0o600), os.WriteFile(utf16, wide, 0o600)); err != nil {
		t.Fatal(err)
	}
	if r := away.apart("", "ls", "--token-file", marked); r.code != exitDone {
		t.Errorf("a file with a mark in front: %+v", r)
	}
	c.wantFailure(away.apart("", "ls", "--token-file", utf16), exitUsage, "UTF-16")
	if r := away.apart("one\n", "append", "orders", "--token-file", secret); r.code != exitDone {
		t.Errorf("%+v", r)
	}
	if got := away.apart("", "cat", "orders", "--token-file", secret); got.stdout != "one\n" {
		t.Errorf("%+v", got)
	}
	reader := away.start("cat", "orders", "-f", "--token-file", secret)
	reader.line()
	if r := reader.signal(syscall.SIGINT); r.code != interrupted || !strings.Contains(r.stderr, "interrupted: 1 record printed") {
		t.Errorf("%+v", r)
	}
}
