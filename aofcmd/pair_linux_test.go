package aofcmd

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/wire"
)

// shortLease is for tests that wait for its end. It still outlasts the pauses of a busy machine.
const shortLease = "2s"

// machine starts one of a pair. Guests get in, so that both let the same clients in.
func (c *cli) machine(name, bucket string, flags ...string) *served {
	c.t.Helper()
	own := []string{"--cold", fileURL(bucket), "--lease", shortLease, "--name", name, "--guests"}
	return c.serve(append(own, flags...)...)
}

// becomes waits until the server has a role, and knows its leader.
func (s *served) becomes(role string) {
	s.c.t.Helper()
	answer := ""
	tick := time.NewTicker(20 * time.Millisecond) // nothing tells another process
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); <-tick.C {
		o := (&app{dir: s.c.dir}).newOnlooker()
		var now wire.Now
		err := o.ask(s.c.t.Context(), "/v1/store", &now)
		o.client.CloseIdleConnections()
		if err == nil && now.Pair.Role == role && now.Pair.Leader != "" {
			return
		} else if err == nil {
			answer = now.Headline()
		}
	}
	s.kill()
	s.c.t.Fatalf("the role is not %s: %s\n%s", role, answer, s.stderr.String())
}

// hang stops the process, and waits for that: on a busy machine, its threads run on for a while after the signal.
func (s *served) hang() {
	s.c.t.Helper()
	s.c.must(s.cmd.Process.Signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(s.cmd.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		s.c.t.Fatalf("the server has not stopped: %v, status %#x", err, status)
	}
}

func (s *served) answers(status int, method, path string) {
	s.c.t.Helper()
	if got, body, err := s.ask(method, path, ""); got != status {
		s.c.t.Errorf("%s %s: %d instead of %d: %s, %v", method, path, got, status, body, err)
	}
}

// newPair starts a leader, whose stream s has the record 1, and a follower. both is a client with their addresses.
func newPair(t *testing.T, flags ...string) (one, two *served, both *cli, bucket string) {
	t.Helper()
	bucket = t.TempDir()
	one = newCLI(t).machine("one", bucket, flags...)
	one.becomes(wire.RoleLeads)
	one.c.okPipe("1\n", "append", "s", "--ack", "bucket")
	two = newCLI(t).machine("two", bucket, flags...)
	two.becomes(wire.RoleFollows)
	tick := time.NewTicker(20 * time.Millisecond) // a follower marks its directory just after it reports its role
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); pairName(two.c.dir) == ""; <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("the follower has not written %s", notes.PairName)
		}
	}
	return one, two, &cli{t: t, server: two.URL + "," + one.URL}, bucket
}

// The lease and the drain outlast the test, so only a lease that is given back at once lets the other machine lead.
func TestALeaderThatIsStoppedHandsOverBeforeItDrains(t *testing.T) {
	t.Parallel()
	one, two, both, _ := newPair(t, "--lease", "1h", "--drain", "1h", "--upload-every", "1h")
	two.answers(http.StatusOK, "GET", "/readyz")
	both.okPipe("2\n", "append", "s")
	both.must(one.cmd.Process.Signal(syscall.SIGTERM))
	two.becomes(wire.RoleLeads)
	one.answers(http.StatusServiceUnavailable, "GET", "/readyz")
	both.okPipe("3\n", "append", "s")
	if got := both.ok("cat", "s"); got != "1\n2\n3\n" {
		t.Errorf("the stream has %q", got)
	}
	both.wantText(both.ok("ls"), "3")
}

func TestALeaderThatHasHungFollowsAndLeadsAgainInTheSameProcess(t *testing.T) {
	t.Parallel()
	one, two, both, _ := newPair(t)
	reader := both.start("cat", "s", "-f", "--in-bucket")
	reads := func(want string) {
		t.Helper()
		if got := strings.TrimSpace(reader.line()); got != want {
			t.Fatalf("the reader has %q instead of %q", got, want)
		}
	}
	reads("1")
	one.hang()
	appends := func(text string) {
		t.Helper()
		if r := both.pipe(text, "append", "s", "--ack", "bucket"); r.code != exitDone {
			t.Fatalf("%+v", r)
		}
	}
	appends("2\n")
	reads("2")
	both.must(one.cmd.Process.Signal(syscall.SIGCONT))
	one.becomes(wire.RoleFollows)
	if code := two.stop(); code != exitDone {
		t.Errorf("exit code %d: %s", code, two.stderr.String())
	}
	appends("3\n4\n") // the first address is gone
	reads("3")
	if code := one.stop(); code != exitDone {
		t.Errorf("exit code %d: %s", code, one.stderr.String())
	}
}

func TestNoVerbChangesTheDirectoryOfAMachineThatDoesNotLead(t *testing.T) {
	t.Parallel()
	one, two, _, bucket := newPair(t, "--lease", "1h")
	changes := [][]string{{"append", "s"}, {"trim", "s", "--before", "2"}, {"rm", "s"}, {"upload"}, {"forget", "s"}}
	refused := func(c *cli, says string, flags ...string) {
		t.Helper()
		for _, verb := range changes {
			c.wantFailure(c.pipe("2\n", append(verb, append(flags, "--lock-wait", "0")...)...), exitUnavailable, says)
		}
	}
	refused(two.c, "one leads at "+one.URL)
	away := &cli{t: t, server: two.URL}
	away.wantFailure(away.pipe("2\n", "append", "s", "--lock-wait", "0"), exitUnavailable, "one leads at "+one.URL)
	two.c.wantText(two.c.ok("info"), "one leads at", "appends stop if the bucket is unreachable")
	for _, verb := range []string{"ls", "cat s", "cat s -f --limit 1", "cat s* -f --limit 1"} {
		two.c.wantText(two.c.ok(strings.Fields(verb)...), "1")
	}

	one.stop()
	two.becomes(wire.RoleLeads)
	refused(one.c, "pair.txt")
	one.c.wantText(one.c.run("cat", "s").stderr, "may lack records")
	alone := []string{"serve", "--listen", "none", "--cold", fileURL(bucket)}
	one.c.fails(exitUsage, []string{"--lease none"}, alone...)
	one.c.fails(exitUnavailable, []string{"two was the last leader"}, append(alone, "--lease", "none")...)
	one.c.must(os.Remove(filepath.Join(one.c.dir, notes.PairName)))
	refused(one.c, "its bucket has a lease, last held by two", "--cold", fileURL(bucket))
	one.c.must(os.WriteFile(filepath.Join(one.c.dir, "aof.toml"), []byte("[serve]\nlease = \"15s\"\n"), 0o600))
	refused(one.c, "its settings have a lease")
}

func TestSettingsThatMakeNoPairAreRefused(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	cold := "--cold=" + fileURL(t.TempDir())
	for says, flags := range map[string][]string{
		"with its unit":          {cold, "--lease", "15"},
		"500ms is outsi":         {cold, "--lease", "500ms"},
		"is outside 1s..":        {cold, "--lease", "8760h"},
		"no bucket":              {"--lease", "15s"},
		"hot_only":               {cold, "--lease", "15s", "--hot-only"},
		"not a valid server URL": {cold, "--lease", "15s", "--address", "logs-1:4637"},
		"not one line":           {cold, "--lease", "15s", "--name", "a\nb"},
	} {
		c.fails(exitUsage, []string{says}, append([]string{"serve", "--listen", "none"}, flags...)...)
	}
	if _, err := os.Stat(c.dir); err == nil {
		t.Error("a store was made")
	}
	c.fails(exitUnavailable, []string{"no server is running"}, "take")
	for says, server := range map[string]string{"complete URL": "https://a,b", "plain text": "https://a,http://b"} {
		(&cli{t: t, server: server}).fails(exitUsage, []string{says}, "ls")
	}
	(&cli{t: t, server: "https://a,https://b"}).fails(exitUsage, []string{"only one machine"}, "take")
}
