package aofcmd

import (
	"bytes"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal that is stopped takes nothing, as a pipe that is full.
func TestAServerServesWhateverBecomesOfItsOutput(t *testing.T) {
	t.Parallel()
	pipe := func(t *testing.T) (r, w *os.File) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Close() })
		return r, w
	}
	for name, open := range map[string]func(*testing.T) (*os.File, error){
		"a full disk":   func(*testing.T) (*os.File, error) { return os.OpenFile("/dev/full", os.O_WRONLY, 0) },
		"a closed pipe": func(t *testing.T) (*os.File, error) { r, w := pipe(t); return w, r.Close() },
		"a full pipe": func(t *testing.T) (*os.File, error) {
			_, w := pipe(t)
			size, err := unix.FcntlInt(w.Fd(), unix.F_GETPIPE_SZ, 0)
			if err == nil {
				_, err = w.Write(make([]byte, size))
			}
			return w, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := open(t)
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			ready, err := net.ListenPacket("unixgram", "@aof-test-"+filepath.Base(filepath.Dir(t.TempDir())))
			if err != nil {
				t.Fatal(err)
			}
			defer ready.Close()
			c := newCLI(t)
			cmd := c.command("serve", "--listen", "127.0.0.1:0", "--log-level", "debug")
			cmd.Stdout, cmd.Stderr, cmd.Env = out, out, append(cmd.Env, "NOTIFY_SOCKET="+ready.LocalAddr().String())
			if err := errors.Join(cmd.Start(), ready.SetDeadline(time.Now().Add(2*time.Minute))); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = cmd.Process.Kill() }()
			for state := make([]byte, 200); !bytes.HasPrefix(state, []byte("READY")); {
				if _, _, err := ready.ReadFrom(state); err != nil {
					t.Fatal(err)
				}
			}
			if r := c.apart("one\n", "append", "n"); r.code != exitDone {
				t.Errorf("%+v", r)
			}
			if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCertificatesAsPeopleHaveThem(t *testing.T) {
	c, dir := newCLI(t), t.TempDir()
	certificate(t, dir, "here", time.Now().Add(365*24*time.Hour))
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	change := func(file string, to func([]byte) []byte) {
		text, err := os.ReadFile(file)
		if err = errors.Join(err, os.WriteFile(file, to(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{cert, key} {
		change(file, func(text []byte) []byte { return []byte("\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n")) })
	}
	t.Setenv("SSL_CERT_FILE", cert)
	s := c.serve("--tls-cert", cert, "--tls-key", key)
	c.wantFailure(s.away().apart("", "ls"), exitUnavailable, "byte-order mark")
	s.stop()
	for says, text := range map[string][]byte{
		"needs a passphrase": pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("x")}),
		"openssl pkey":       pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte("x")}),
		"is in UTF-16":       []byte("\xff\xfe-\x00"),
	} {
		change(key, func([]byte) []byte { return text })
		c.fails(exitUsage, []string{says}, "serve", "--listen", "127.0.0.1:0", "--tls-cert", cert, "--tls-key", key)
	}
}

func TestTheHelpOfBenchHasItsFlagsAlone(t *testing.T) {
	t.Parallel()
	if help := newCLI(t).ok("bench", "-h"); strings.Contains(help, "--listen") || !strings.Contains(help, "--hot-file-size SIZE") {
		t.Error(help)
	}
}
