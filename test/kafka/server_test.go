// Package kafka_test tests aof serve with real Kafka clients. The binary is $AOF, or else it is built from the main
// module. With AOF_TESTS=whole, the tests run at their full size.
package kafka_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// patience limits every wait for something that must happen. Only a failing test waits this long.
const patience = time.Minute

// aofBinary is the path of the aof command.
var aofBinary = os.Getenv("AOF")

func TestMain(m *testing.M) {
	if aofBinary == "" {
		dir, err := os.MkdirTemp("", "aof-kafka-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		aofBinary = filepath.Join(dir, "aof")
		build := exec.CommandContext(context.Background(), "go", "build", "-o", aofBinary, "./cmd/aof")
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			panic(fmt.Sprintf("building aof: %v\n%s", err, out))
		}
	}
	m.Run()
}

// whole reports whether the tests run at their full size.
func whole() bool { return os.Getenv("AOF_TESTS") == "whole" }

// server is a process of aof serve. It keeps its directory and ports when it is started again.
type server struct {
	dir   string   // the store; without --guests, first.token in it has all permissions
	kafka string   // host:port for Kafka clients
	url   string   // of the HTTP API
	pid   int      // of the latest process
	args  []string // further arguments of aof serve; a flag given here overrides the harness's
	env   []string // further environment variables, as NAME=VALUE

	listen  string
	stderr  output
	process *exec.Cmd
	ended   chan struct{} // closed when the latest process has exited
}

// serve starts a server on free ports, and ends it with the test.
func serve(t testing.TB, args ...string) *server {
	t.Helper()
	s := newServer(t, args...)
	s.start(t)
	return s
}

// newServer only chooses the directory and ports, so that a test can use them in args, or set env, before start.
func newServer(t testing.TB, args ...string) *server {
	t.Helper()
	parent, err := os.MkdirTemp("", "aof-") // the path of t.TempDir can be too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	s := &server{dir: filepath.Join(parent, "store"), kafka: freeAddress(t), listen: freeAddress(t), args: args}
	s.url = "http://" + s.listen
	if slices.Contains(args, "--tls-cert") {
		s.url = "https://" + s.listen
	}
	t.Cleanup(func() {
		s.kill(t)
		if log := s.log(); t.Failed() {
			t.Logf("the log of %s ends with:\n%s", s.kafka, log[max(0, len(log)-6000):])
		}
		if err := os.RemoveAll(parent); err != nil {
			t.Error(err)
		}
	})
	return s
}

// start starts the process and waits until it is ready.
func (s *server) start(t testing.TB) {
	t.Helper()
	args := []string{"serve", "--json", "--listen", s.listen, "--kafka-listen", s.kafka}
	process, ended := s.command(context.Background(), append(args, s.args...)...), make(chan struct{})
	var stdout output
	process.Stdout, process.Stderr = &stdout, &s.stderr
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	s.process, s.pid, s.ended = process, process.Process.Pid, ended
	go func() {
		_ = process.Wait() // stop checks the exit code
		close(ended)
	}()
	waitUntil(t, "the server is ready", func() bool {
		if !s.running() {
			t.Fatalf("the server did not start: %v", process.ProcessState)
		}
		return strings.HasSuffix(stdout.String(), "}\n")
	})
}

func (s *server) running() bool {
	select {
	case <-s.ended:
		return false
	default:
		return s.ended != nil
	}
}

func (s *server) signal(t testing.TB, signal os.Signal) {
	t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		t.Fatalf("sending %v to the server: %v", signal, err)
	}
}

// kill ends the process as kill -9 does, if it is running.
func (s *server) kill(t testing.TB) {
	t.Helper()
	if s.running() {
		s.signal(t, syscall.SIGKILL)
		<-s.ended
	}
}

// stop ends the process gracefully, and requires the exit code 0.
func (s *server) stop(t testing.TB) {
	t.Helper()
	s.signal(t, syscall.SIGTERM)
	waitUntil(t, "the server has stopped", func() bool { return !s.running() })
	if !s.process.ProcessState.Success() {
		t.Fatalf("the server stopped with %v", s.process.ProcessState)
	}
}

// log returns what all the server's processes have written to stderr.
func (s *server) log() string { return s.stderr.String() }

// command prepares an aof command for the server's store.
func (s *server) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, aofBinary, append([]string{"--dir", s.dir}, args...)...)
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AOF_") })
	c.Env = append(append(c.Env, "AWS_EC2_METADATA_DISABLED=true"), s.env...)
	return c
}

// aof runs a command that must succeed on the server's store, and returns its standard output.
func (s *server) aof(t testing.TB, args ...string) string {
	t.Helper()
	return s.aofWithInput(t, "", args...)
}

func (s *server) aofWithInput(t testing.TB, input string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr bytes.Buffer
	c := s.command(ctx, args...)
	c.Stdin, c.Stderr = strings.NewReader(input), &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("aof %s: %v\n%s", strings.Join(args, " "), err, cmp.Or(stderr.String(), string(out)))
	}
	return string(out)
}

// output collects what a process writes, and can be read meanwhile.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

var (
	firstPort = rand.IntN(20000)
	portsUsed atomic.Int32
)

// freeAddress returns a loopback address that nothing listens on. Its port is below those that the system assigns, so
// that no outgoing connection takes it while a server is down.
func freeAddress(t testing.TB) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10000+(firstPort+int(portsUsed.Add(1)))%20000)
		if l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address); err == nil && l.Close() == nil {
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}

// waitUntil polls a condition that another process brings about.
func waitUntil(t testing.TB, what string, done func() bool) {
	t.Helper()
	deadline, tick := time.Now().Add(patience), time.NewTicker(10*time.Millisecond)
	defer tick.Stop()
	for !done() {
		if now := <-tick.C; now.After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
