package aofcmd

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// activated starts the server with a socket as systemd does, which opens it first.
func (c *cli) activated(address string, args ...string) result {
	c.t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		c.t.Fatal(err)
	}
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		c.t.Fatal(err)
	}
	defer socket.Close()
	like := c.command(append([]string{"serve"}, args...)...)
	// Only the process itself knows its number, which has to be in the environment.
	cmd := exec.CommandContext(c.t.Context(), "sh", append([]string{"-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" "$@"`}, like.Args...)...)
	cmd.Env, cmd.ExtraFiles = like.Env, []*os.File{socket}
	return c.finish(cmd)
}

// The address that counts is the one that is served, and not the setting that systemd's socket replaces.
func TestASocketOfSystemdIsNotServedOpenToOthers(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serve("--listen", "none") // has the store: so whoever would serve it on a socket ends too, and says that
	c.wantFailure(c.activated("0.0.0.0:0", "--lock-wait", "1ms"), exitUsage, "plain text", "--tls-cert")
	c.wantFailure(c.activated("0.0.0.0:0", "--lock-wait", "1ms", "--guests", "--plain-http"), exitUsage, "guests")
	c.wantFailure(c.activated("127.0.0.1:0", "--lock-wait", "1ms", "--listen", ":4637"), exitUnavailable, "locked")
}

// A server that serves on for a while, or waits for the one before it, is not killed for that.
func TestSystemdIsAskedForTheTimeThatAServerMayTake(t *testing.T) {
	dir, err := os.MkdirTemp("", "notify") // a socket's path is short
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	told, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "sock"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer told.Close()
	t.Setenv("NOTIFY_SOCKET", told.LocalAddr().String())
	next := func(want string) {
		t.Helper()
		b := make([]byte, 1000)
		if n, err := told.Read(b); err != nil || string(b[:n]) != want {
			t.Errorf("systemd is told %q, %v, and not %q", b[:n], err, want)
		}
	}
	s := newCLI(t).serve("--lock-wait", "100s", "--drain", "1ms", "--close-timeout", "20s")
	next(fmt.Sprint("EXTEND_TIMEOUT_USEC=", (2*100+90)*1_000_000))
	next("READY=1")
	s.stop()
	next(fmt.Sprint("STOPPING=1\nEXTEND_TIMEOUT_USEC=", 1000+(15+3*20)*1_000_000))
}
