package aofcmd

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/location"
)

// The lease outlasts the test, so the follower serves the reads.
func TestACommandWithBothAddressesReadsOnlyFromAMachineThatIsCurrent(t *testing.T) {
	t.Parallel()
	one, two, both, bucket := newPair(t, "--lease", "1h")
	both.okPipe("2\n", "append", "s", "--ack", "bucket")
	one.kill()
	reads := []string{"cat s --last 1", "cat s*", "cat s --find 2", "ls", "info s"}
	for _, read := range reads {
		both.wantText(both.ok(strings.Fields(read)...), "2")
	}
	both.must(os.Rename(bucket, bucket+".away"))
	defer func() { both.must(os.Rename(bucket+".away", bucket)) }()
	for _, read := range reads {
		both.fails(exitUnavailable, []string{"cannot confirm"}, strings.Fields(read)...)
	}
	both.wantText((&cli{t: t, server: two.URL}).ok("cat", "s"), "2")
}

func TestTheLeaderShowsItsRoleOtherTokensAndALongUploadInterval(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	// Each server makes its own first token, under the same name.
	start := func(name string) *served {
		return newCLI(t).serve("--cold", fileURL(bucket), "--lease", "1h", "--name", name, "--upload-every", "5m")
	}
	one := start("one")
	one.becomes(wire.RoleLeads)
	two := start("two")
	two.becomes(wire.RoleFollows)
	tick := time.NewTicker(200 * time.Millisecond) // nothing tells another process
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); <-tick.C {
		if strings.Contains(one.c.ok("info"), "different tokens") {
			break
		}
	}
	for _, command := range []string{"info", "top", "status"} {
		one.c.wantText(one.c.ok(command), "this is one, the leader", "two has different tokens", "of the last 5m")
	}
	both := one.away()
	both.server = two.URL + "," + one.URL
	if r := both.run("status"); r.code != exitDone || !strings.Contains(r.stdout, "this is one, the leader") {
		t.Errorf("the status of the pair: %+v", r)
	}
}

func TestACommandMakesNoStoreInTheDirectoryOfAProgramThatFollowed(t *testing.T) {
	t.Parallel()
	url, c := fileURL(t.TempDir()), newCLI(t)
	newCLI(t).serve("--cold", url, "--lease", "1h", "--name", "one").becomes(wire.RoleLeads)
	bucket, err := location.Open(t.Context(), url)
	c.must(err)
	defer bucket.Close()
	for range 2 {
		s, err := aof.OpenOrFollow(t.Context(), c.dir, &aof.Options{Cold: bucket, Lease: time.Hour, Name: "two"})
		c.must(err)
		c.must(s.Close())
		c.wantFailure(c.pipe("1\n", "append", "s", "--lock-wait", "0"), exitUnavailable, "belongs to a failover pair")
	}
}

// The copy has grown beyond the original by the time of the wait, so its length does not give it away.
func TestAnAppendNoticesACopyOfTheDirectoryThatWasPutBack(t *testing.T) {
	t.Parallel()
	original, older := newCLI(t), newCLI(t)
	original.okPipe("1\n", "append", "s")
	older.must(os.CopyFS(older.dir, os.DirFS(original.dir)))
	older.okPipe("other\nother\nother\n", "append", "s")
	first := original.serve("--guests", "--cold", fileURL(t.TempDir()))
	second := older.serve("--guests", "--cold", fileURL(t.TempDir()))
	var putBack atomic.Bool
	c := &cli{t: t, server: addressOf(t, func(w http.ResponseWriter, r *http.Request) {
		if isWait(r) || putBack.Load() {
			putBack.Store(true)
			second.forward(w, r)
		} else {
			first.forward(w, r)
		}
	})}
	c.wantFailure(c.pipe("2\n", "append", "s", "--ack", "bucket"), exitDamage, "may lack records")
}
