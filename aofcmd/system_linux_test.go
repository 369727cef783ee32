package aofcmd

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aof2/aof"
)

// inMemory lets all temporary directories from now on lie in memory, if there is much room: the program opens and closes
// stores again and again, and would wait for a disk to sync each time.
func inMemory() (forget func(), err error) {
	const memory, enough = "/dev/shm", 2 << 30
	var st syscall.Statfs_t
	if err := syscall.Statfs(memory, &st); err != nil || int64(st.Bavail)*st.Bsize < enough {
		return func() {}, nil // a disk does as well
	}
	dir, err := os.MkdirTemp(memory, "aof-cli-test-")
	if err != nil {
		return func() {}, nil
	}
	return func() { _ = os.RemoveAll(dir) }, errors.Join(os.Chmod(dir, 0o755), os.Setenv("TMPDIR", dir))
}

// readOnly makes the store's directory impossible to write to: by permission, or
// for root, whom permission does not bind, by a read-only mount.
func (c *cli) readOnly() {
	c.t.Helper()
	if os.Geteuid() != 0 {
		for _, dir := range c.directories() {
			if err := os.Chmod(dir, 0o500); err != nil {
				c.t.Fatal(err)
			}
			c.t.Cleanup(func() { _ = os.Chmod(dir, 0o700) })
		}
		return
	}
	c.mount(c.dir, "", syscall.MS_BIND, "")
	if err := syscall.Mount(c.dir, c.dir, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		c.t.Skipf("this machine does not let us mount: %v", err)
	}
}

func (c *cli) mount(source, kind string, flags uintptr, options string) {
	c.t.Helper()
	if os.Geteuid() != 0 {
		c.t.Skip("mounting needs root")
	}
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := syscall.Mount(source, c.dir, kind, flags, options); err != nil {
		c.t.Skipf("this machine does not let us mount: %v", err)
	}
	c.t.Cleanup(func() {
		if err := syscall.Unmount(c.dir, syscall.MNT_DETACH); err != nil {
			c.t.Error(err)
		}
	})
}

func TestAReadOnlyDirectoryCanBeLookedAt(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.readOnly()
	for _, args := range [][]string{{"append", "orders"}, {"trim", "orders", "--before", "2"}, {"rm", "orders"}, {"seal"}} {
		c.fails(exitUnavailable, []string{"cat --read-only"}, args...)
	}
	for _, args := range [][]string{{"ls"}, {"info", "orders"}, {"segments"}, {"verify"}} {
		c.ok2(args...)
	}
	if got := c.ok2("cat", "orders", "--read-only", "--last", "1"); got != "10\n" {
		t.Errorf("got %q", got)
	}
}

// Root may read everything, so there the program runs as somebody else.
func TestSettingsWithoutPermissionAreAnIOError(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	file := c.file("conf.toml", "max_record = 1000\n")
	if err := os.Chmod(file, 0); err != nil {
		t.Fatal(err)
	}
	cmd := c.command("append", "s", "--config", file)
	if os.Geteuid() == 0 {
		for dir := filepath.Dir(file); dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chmod(filepath.Dir(program), 0o755); err != nil {
			t.Fatal(err)
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	c.wantFailure(c.finish(cmd), exitIO, "the settings cannot be read: open "+file+": permission denied", "--config")
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the store was made: %v", err)
	}
}

func TestAFullDiskIsAnIOErrorThatSaysWhatIsDurable(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.mount("none", "tmpfs", 0, "size=2m")
	r := c.pipe(lines(100_000), "append", "s")
	if c.wantFailure(r, exitIO, "free space on that disk"); strings.Contains(r.stderr, "budget") {
		t.Errorf("a larger budget is no help: %s", r.stderr)
	}
	durable := 0
	if strings.Contains(r.stderr, "durable in stream") {
		durable = numberIn(t, `(\d+) records? (?:is|are) durable in stream s`, r.stderr)
	}
	back := c.run("cat", "s", "--read-only")
	if got := strings.Count(back.stdout, "\n"); got < durable || durable > 0 && back.code != exitDone {
		t.Errorf("it says %d records are durable and %d came back: %s", durable, got, back.stderr)
	}
}

// The notes about a log are beside it, and its disk may be full when the machine starts.
func TestAFollowedFileOnAFullDisk(t *testing.T) {
	t.Parallel()
	c, disk := newCLI(t), newCLI(t)
	disk.mount("none", "tmpfs", 0, "size=64k")
	log, rest := filepath.Join(disk.dir, "web.log"), filepath.Join(disk.dir, "rest")
	if err := os.WriteFile(log, []byte("1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(rest, make([]byte, 64<<10), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	cmd := c.command("append", "web", log, "--follow")
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	said := bufio.NewReader(stderr)
	for _, want := range []string{"no space left on device. The lines stay in the file", "the lines are " +
		"being sent again"} {
		if line, err := said.ReadString('\n'); err != nil || !strings.Contains(line, want) {
			t.Fatalf("it said %q, %v", line, err)
		}
		if err := os.RemoveAll(rest); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.ok("cat", "web", "-f", "--limit", "1"); got != "1\n" {
		t.Errorf("the stream holds %q", got)
	}
}

func TestAServerBeginsOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := newCLI(t)
	disk.mount("none", "tmpfs", 0, "size=1m")
	rest := filepath.Join(disk.dir, "rest")
	if err := os.WriteFile(rest, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &cli{t: t, dir: filepath.Join(disk.dir, "store")}
	server := c.serve()
	server.gives(401, "GET", "/v1/streams", "")
	server.stop()
	c.wantText(server.stderr.String(), "there is no token yet", "no space left")
	if err := os.Remove(rest); err != nil {
		t.Fatal(err)
	}
	c.serve().gives(200, "GET", "/v1/streams", "")
}

func TestABenchOnAFullDiskSaysSoAndLeavesNothing(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.mount("none", "tmpfs", 0, "size=2m")
	c.fails(exitIO, []string{"the measurement was stopped and its directory removed", "free space on that disk"}, "bench", "--seconds", "0.1")
	if entries, err := os.ReadDir(c.dir); err != nil || len(entries) > 0 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}

func TestABenchWhereNothingCanBeWrittenSaysSo(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.readOnly()
	c.fails(exitUnavailable, []string{"create a directory to measure in"}, "bench")
}

// A store may have more files than a process may have open: those that nobody reads now go for others.
func TestMoreFilesThanMayBeOpen(t *testing.T) {
	t.Parallel()
	const files = 60
	c := newCLI(t)
	s, err := aof.Open(t.Context(), c.dir, &aof.Options{HotFileSize: 64 << 10, HotOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	st, err := s.CreateStream(t.Context(), "orders", nil)
	for n := 0; n < files && err == nil; n++ {
		if _, err = st.Append(t.Context(), []byte("record")); err == nil {
			err = s.Seal(t.Context())
		}
	}
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	few := func(stdin string, args ...string) string {
		t.Helper()
		cmd := c.command(args...)
		cmd.Args = append([]string{"sh", "-c", `ulimit -n 32 && exec "$@"`, "sh", cmd.Path}, args...)
		cmd.Path, cmd.Stdin = "/bin/sh", strings.NewReader(stdin)
		r := c.finish(cmd)
		if r.code != exitDone {
			t.Errorf("aof %q: %+v", args, r)
		}
		return r.stdout
	}
	few("", "ls")
	few("", "verify")
	for range 2 {
		few("record\n", "append", "orders")
		few("", "seal")
	}
	for _, mode := range [][]string{nil, {"--read-only"}} {
		if got := few("", append([]string{"cat", "orders"}, mode...)...); got != strings.Repeat("record\n", files+2) {
			t.Errorf("cat %q: %d records", mode, strings.Count(got, "\n"))
		}
	}
}
