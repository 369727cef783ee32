package kernel

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof/test/kit/testsize"
)

// groupMemory is how much a store's process may take with everything that the kernel keeps for it.
const groupMemory = 64 << 20

// TestAStoreLivesInLittleMemory lets a process append, cut, read and open again in a memory group in which it would be killed if
// it took more than that has.
func TestAStoreLivesInLittleMemory(t *testing.T) {
	needRoot(t)
	if testsize.Race() {
		t.Skip("the race detector takes several times as much memory")
	}
	g := newMemoryGroup(t, groupMemory)
	k := task{Dir: filepath.Join(t.TempDir(), "store"), Memory: &memoryTask{Lives: 3, Streams: 4, Records: testsize.Pick(t, 400, 5000, 50_000)}}
	c := k.command(t, "sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(g.dir, "cgroup.procs"))
	c.Env = append(c.Env, "GOMEMLIMIT=40MiB")
	out, err := c.CombinedOutput()
	killed, peak := g.read(g.killed), g.read(g.peak)
	if err != nil || !strings.Contains(killed, "oom_kill 0\n") {
		t.Errorf("%v, %s\n%s", err, out, killed)
	}
	t.Logf("at most %s bytes of %d", strings.TrimSpace(peak), groupMemory)
}

// memoryGroup is a control group, and what its files are called in the version of the kernel's interface that is there.
type memoryGroup struct{ dir, limit, swap, killed, peak string }

func (g *memoryGroup) read(name string) string {
	b, _ := os.ReadFile(filepath.Join(g.dir, name)) // the peak there is since Linux 5.19
	return string(b)
}

// newMemoryGroup makes a control group whose processes may have so much memory and no swap, or skips the test and says why.
func newMemoryGroup(t *testing.T, bytes int64) *memoryGroup {
	t.Helper()
	const all = "/sys/fs/cgroup"
	g := &memoryGroup{dir: all, limit: "memory.max", swap: "memory.swap.max", killed: "memory.events", peak: "memory.peak"}
	if b, err := os.ReadFile(filepath.Join(all, "cgroup.subtree_control")); err != nil || !strings.Contains(string(b), "memory") {
		g = &memoryGroup{
			dir: filepath.Join(all, "memory"), limit: "memory.limit_in_bytes", swap: "memory.swappiness", killed: "memory.oom_control",
			peak: "memory.max_usage_in_bytes",
		}
	}
	g.dir = filepath.Join(g.dir, fmt.Sprint("aof-test-", os.Getpid()))
	if err := os.Mkdir(g.dir, 0o700); err != nil {
		t.Skipf("no memory group can be made here: %v", err)
	}
	t.Cleanup(func() {
		if err := os.Remove(g.dir); err != nil {
			t.Error(err)
		}
	})
	for name, value := range map[string]int64{g.limit: bytes, g.swap: 0} {
		err := os.WriteFile(filepath.Join(g.dir, name), fmt.Append(nil, value), 0o600)
		if err != nil && (name == g.limit || !os.IsNotExist(err)) { // without swap there is nothing to forbid
			t.Fatal(err)
		}
	}
	return g
}
