package aofcmd

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// service is a user whom no system knows.
const service = 1234

// serves lets that user reach the program and the store, which is to be theirs.
func (c *cli) serves(dirs ...string) {
	c.t.Helper()
	if os.Geteuid() != 0 {
		c.t.Skip("only root has a program run as somebody else")
	}
	for _, dir := range append(dirs, c.dir) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			c.t.Fatal(err)
		}
		if err := os.Chown(dir, service, service); err != nil {
			c.t.Fatal(err)
		}
		c.reachable(filepath.Dir(dir))
	}
	c.reachable(filepath.Dir(program))
}

func (c *cli) reachable(dir string) {
	c.t.Helper()
	for ; dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil {
			c.t.Fatal(err)
		}
	}
}

// as runs the program as another user.
func (c *cli) as(uid uint32, stdin string, args ...string) result {
	c.t.Helper()
	cmd := c.command(args...)
	cmd.Dir = "/"
	cmd.Stdin = strings.NewReader(stdin)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	return c.finish(cmd)
}

// strangers lists what below a directory does not belong to the service.
func strangers(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != service {
			names = append(names, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// The runbook has people trim a store as root, and start its program again.
func TestWhatRootDoesKeepsNobodyOutOfTheirStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket, home := filepath.Join(t.TempDir(), "bucket"), filepath.Join(t.TempDir(), "home")
	c.serves(bucket, home)
	small, cold := "--hot-file-size=64KiB", "--cold="+fileURL(bucket)
	if r := c.as(service, lines(5000), "append", "orders", small); r.code != exitDone {
		t.Fatalf("the service: %+v", r)
	}
	for _, args := range [][]string{
		{"trim", "orders", "--before", "2000", small},
		{"append", "more", small},
		{"seal", small},
		{"retention", "set", "orders", "--keep-all", small},
		{"upload", small, cold},
		{"evict", "orders", small, cold},
		{"hydrate", "orders", small, cold},
		{"rm", "more", small, cold},
		{"token", "create", "a", "--allow", "all"},
		{"token", "create", "b", "--allow", "all"},
		{"token", "revoke", "a"},
	} {
		if r := c.pipe(lines(5000), args...); r.code != exitDone {
			t.Fatalf("root, %q: %+v", args, r)
		}
		if names := strangers(t, filepath.Dir(c.dir)); len(names) != 1 { // the directory above it is root's
			t.Errorf("%q makes what the service cannot use: %q", args, names)
		}
		if names := strangers(t, bucket); len(names) > 0 {
			t.Errorf("%q makes in the bucket what the service cannot use: %q", args, names)
		}
	}
	if r := c.as(service, lines(5000), "append", "orders", small, cold); r.code != exitDone {
		t.Errorf("the service behind root: %+v", r)
	}
	if r := c.as(service, "", "upload", small, cold); r.code != exitDone {
		t.Errorf("the service behind root: %+v", r)
	}
	c.dir = filepath.Join(home, "restored")
	c.ok("restore", "--from", fileURL(bucket))
	if names := strangers(t, home); len(names) > 0 {
		t.Errorf("restore makes what the service cannot use: %q", names)
	}
	if r := c.as(service, "one more\n", "append", "orders"); r.code != exitDone {
		t.Errorf("the service with what was restored: %+v", r)
	}
}

// Root tries a bucket, and then gives its directory to the service.
func TestAProbeByRootKeepsNobodyOutOfTheBucket(t *testing.T) {
	t.Parallel()
	c, bucket := newCLI(t), filepath.Join(t.TempDir(), "bucket")
	c.serves()
	if r := c.run("probe", fileURL(bucket)); r.code != exitDone || !strings.Contains(r.stderr, "sudo -u USER aof probe") {
		t.Errorf("root: %+v", r)
	}
	c.reachable(filepath.Dir(bucket))
	if err := os.Chown(bucket, service, service); err != nil {
		t.Fatal(err)
	}
	if r := c.as(service, "", "probe", fileURL(bucket)); r.code != exitDone || r.stderr != "" {
		t.Errorf("the service behind root: %+v", r)
	}
}

// A server that may not read one of its files says which, and not that the port is in the way.
func TestAServerNamesTheFileThatItMayNotRead(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serves()
	tokens := filepath.Join(t.TempDir(), "tokens.toml")
	c.reachable(filepath.Dir(tokens))
	if err := os.WriteFile(tokens, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(c.as(service, "", "serve", "--listen", "127.0.0.1:0", "--tokens", tokens), exitUnavailable, "may not read "+tokens)
}

// Backups are mostly made by root, and the program whose store it was has to open them.
func TestABackupByRootIsForWhoseStoreItIs(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serves()
	if r := c.as(service, "one\n", "append", "orders"); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	disk := t.TempDir()
	c.reachable(disk)
	made := filepath.Join(disk, "made before")
	if err := os.Mkdir(made, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{filepath.Join(disk, "backups", "today"), made} {
		c.ok("backup", to)
		b := &cli{t: t, dir: to}
		if r := b.as(service, "two\n", "append", "orders"); r.code != exitDone {
			t.Errorf("the service with the backup: %+v", r)
		}
		if r := b.as(service, "", "cat", "orders"); r.stdout != "one\ntwo\n" {
			t.Errorf("the service with the backup: %+v", r)
		}
	}
	if names := strangers(t, disk); !slices.Equal(names, []string{disk, made}) {
		t.Errorf("not the service's: %q", names)
	}
	c.readOnly() // as a disk is that fails, whose store needs a backup most
	r := c.run("backup", "-")
	if r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	files := 0
	for archive := tar.NewReader(strings.NewReader(r.stdout)); ; files++ {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || h.Uid != service || h.Gid != service || h.Uname != "" {
			t.Fatalf("%+v, %v", h, err)
		}
	}
	if files < 5 {
		t.Errorf("%d files", files)
	}
	late := filepath.Join(disk, "late")
	c.ok("backup", late)
	if names := strangers(t, late); len(names) > 0 {
		t.Errorf("not the service's: %q", names)
	}
}

// What keeps root from writing to somebody's store is told as it is: on a read-only disk another user is no help.
func TestRootIsToldOfAReadOnlyDisk(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serves()
	if r := c.as(service, "one\n", "append", "orders"); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	c.readOnly()
	c.fails(exitUnavailable, []string{"read-only file system", "the disk is read-only"}, "append", "orders")
}

// Who finds files of others in their store is told which, and what to do.
func TestFilesOfOthersAreNamed(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serves()
	if r := c.as(service, "one\n", "append", "orders"); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	journal := filepath.Join(c.dir, "journal")
	if err := os.Chown(journal, 0, 0); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"append", "orders"}, {"ls"}, {"cat", "orders"}, {"cat", "orders", "--read-only"}} {
		c.wantFailure(c.as(service, "", args...), exitUnavailable,
			"permission denied: "+journal+" belongs to root, but this program runs as 1234",
			"`sudo chown -R 1234 "+c.dir+"`")
	}
	for _, args := range [][]string{{"ls"}, {"append", "orders"}} {
		c.wantFailure(c.as(service+1, "", args...), exitUnavailable,
			c.dir+" belongs to 1234, but this program runs as 1235", "`sudo -u '#1234' ...`")
	}
	if err := os.Chown(c.dir, 0, 0); err != nil {
		t.Fatal(err)
	}
	c.wantFailure(c.as(service, "", "append", "orders"), exitUnavailable, c.dir+" belongs to root", "`sudo chown -R 1234 "+c.dir+"`")
}

// A bucket in a directory is no matter of credentials.
func TestFilesOfOthersInABucketAreNamed(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	bucket := filepath.Join(t.TempDir(), "bucket")
	c.serves(bucket)
	cold := "--cold=" + fileURL(bucket)
	if r := c.as(service, "one\n", "append", "orders", cold); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	if r := c.as(service, "", "upload", cold); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	temporary := filepath.Join(bucket, ".tmp")
	if err := os.Chown(temporary, 0, 0); err != nil {
		t.Fatal(err)
	}
	if r := c.as(service, "two\n", "append", "orders"); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	c.wantFailure(c.as(service, "", "upload", cold), exitUnavailable, temporary+" belongs to root", "`sudo chown -R 1234 "+bucket+"`")
}

// Somebody else may follow a stream whose store lets a group read, and cannot change it.
func TestAGroupReadsAStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.serves()
	const readers = 4321
	if err := os.Chown(c.dir, service, readers); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(c.dir, 0o750|fs.ModeSetgid); err != nil {
		t.Fatal(err)
	}
	c.okPipe(lines(5000), "append", "orders", "--hot-file-size=64KiB") // root as well
	if r := c.as(service, "last\n", "append", "orders"); r.code != exitDone {
		t.Fatalf("%+v", r)
	}
	for _, args := range [][]string{{"cat", "orders", "--read-only", "--last", "1"}, {"cat", "orders", "-f", "--last", "1", "--limit", "1"}} {
		if r := c.as(readers, "", args...); r.code != exitDone || r.stdout != "last\n" {
			t.Errorf("%q: %+v", args, r)
		}
	}
	if r := c.as(readers, "", "verify"); r.code != exitDone {
		t.Errorf("verify: %+v", r)
	}
	if r := c.as(readers, "mine\n", "append", "orders"); r.code != exitUnavailable {
		t.Errorf("append: %+v", r)
	}
}

// Free bytes are no help where a disk has run out of inodes.
func TestADiskWithoutInodesIsNotToldToHaveTooFewBytes(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.mount("none", "tmpfs", 0, "size=64m,nr_inodes=4")
	c.wantFailure(c.pipe("one\n", "append", "orders"), exitIO, "run out of inodes", "`df -i`")
}
