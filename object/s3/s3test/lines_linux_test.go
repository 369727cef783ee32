package s3test_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof/internal/drill"
	"github.com/aof2/aof/object/s3/s3test"
)

// programVariable has the path of the command for the test that runs in a namespace.
const programVariable = "AOF_SOAK_PROGRAM"

// ownNetwork says that this process has a network namespace of its own, whose rules it may change.
var ownNetwork = os.Getenv(programVariable) != "" && networkOf("self") != networkOf(fmt.Sprint(os.Getppid()))

func networkOf(process string) string {
	name, _ := os.Readlink("/proc/" + process + "/ns/net")
	return name
}

// ranInANamespace runs the test again in a network namespace of its own, if it can have one. The table of local routes
// moves back there, so that rules in front of it can drop packets on loopback.
func ranInANamespace(t *testing.T, program string) bool {
	t.Helper()
	const prepare = "ip link set lo up && ip rule add pref 100 lookup local && ip rule del pref 0"
	inside := func(script string, args ...string) *exec.Cmd {
		cmd := exec.Command("sh", append([]string{"-c", prepare + " && " + script}, args...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		return cmd
	}
	if out, err := inside("ip rule add pref 10 ipproto tcp dport 1 blackhole").CombinedOutput(); err != nil {
		t.Logf("no network namespace (%v %s): a proxy cuts the lines to the bucket, and none to the clients", err, out)
		return false
	}
	cmd := inside(`exec "$0" "$@"`, os.Args[0], "-test.v", "-test.timeout=0", "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), programVariable+"="+program), os.Stdout, os.Stderr
	must(t, cmd.Run())
	return true
}

// line leads from one machine to the bucket, and notes how long its requests take.
type line struct {
	*s3test.Proxy

	mu       sync.Mutex
	mended   chan struct{} // nil unless the proxy holds requests back
	requests [][2]time.Time
}

func newLine(t *testing.T, server *s3test.Server) *line {
	t.Helper()
	l := &line{Proxy: server.Proxy(t)}
	l.Meet(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		l.mu.Lock()
		mended := l.mended
		l.mu.Unlock()
		if mended != nil {
			select {
			case <-mended:
			case <-t.Context().Done():
			}
		}
		defer func(began time.Time) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.requests = append(l.requests, [2]time.Time{began, time.Now()})
		}(time.Now())
		pass.ServeHTTP(w, r)
	})
	return l
}

// slowest is the time of the slowest request that was under way between two moments.
func (l *line) slowest(from, to time.Time) (d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.requests {
		if r[0].Before(to) && r[1].After(from) {
			d = max(d, r[1].Sub(r[0]))
		}
	}
	return d
}

// hold makes the proxy hold requests back, or pass them on.
func (l *line) hold(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if on {
		l.mended = make(chan struct{})
		return
	}
	close(l.mended)
	l.mended = nil
}

// cut is the fault that cuts a machine off from the bucket, and perhaps from its clients too.
func (s *soak) cut(clients bool) drill.Fault {
	set := func(m *drill.Machine, verb string) error {
		l := s.lines[m.Name]
		if !ownNetwork {
			l.hold(verb == "add")
			return nil
		}
		rules := dropRules(verb, l.Endpoint)
		if clients {
			rules += dropRules(verb, m.Address)
		}
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(rules)
		if out, err := cmd.CombinedOutput(); err != nil {
			return errors.Join(err, errors.New(string(out)))
		}
		return nil
	}
	f := drill.Fault{
		Name:  "cut from the bucket",
		Begin: func(m *drill.Machine) error { return set(m, "add") },
		End:   func(_ context.Context, m *drill.Machine) error { return set(m, "del") },
	}
	if clients && ownNetwork {
		f.Name = "cut from everything"
	}
	return f
}

// dropRules are the commands of ip that add or delete the rules which drop all packets to and from a port.
func dropRules(verb, address string) string {
	const rule = "rule %s pref 10 ipproto tcp %s %s blackhole\n"
	port := address[strings.LastIndex(address, ":")+1:]
	return fmt.Sprintf(rule, verb, "dport", port) + fmt.Sprintf(rule, verb, "sport", port)
}
