package aofcmd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupCopiesAStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	if r := c.pipe("one\ntwo\n", "append", "orders"); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	to := filepath.Join(t.TempDir(), "backup")
	r := c.run("backup", to, "--json")
	var report backupReport
	if err := json.Unmarshal([]byte(r.stdout), &report); r.code != 0 || err != nil || report.To != to || report.Streams != 1 || report.Bytes == 0 || report.Damage == nil {
		t.Fatalf("%+v, %v", r, err)
	}
	b := newCLI(t)
	b.dir = to
	if r := b.run("cat", "orders"); r.code != 0 || r.stdout != "one\ntwo\n" {
		t.Errorf("%+v", r)
	}
	r = c.run("backup", to)
	if r.code != exitUsage || !strings.Contains(r.stderr, "choose an empty directory") {
		t.Errorf("into the same place: %+v", r)
	}
	r = c.run("backup", filepath.Join(c.dir, "backup"))
	if r.code != exitUsage || !strings.Contains(r.stderr, "inside the store's directory") {
		t.Errorf("into the store: %+v", r)
	}
	r = c.run("backup", "-", "--json")
	if r.code != exitUsage || r.stdout != "" {
		t.Errorf("an archive with a report in it: %+v", r)
	}
	r = c.run("backup", "-")
	if r.code != 0 || !strings.Contains(r.stdout, "journal/current") || !strings.Contains(r.stderr, "backed up into the archive: 1 stream") {
		t.Errorf("%d, %s", r.code, r.stderr)
	}
	r = c.run("backup", filepath.Join(t.TempDir(), "all"), "--all")
	if r.code != exitDone {
		t.Errorf("all, without a bucket: %+v", r)
	}
	if err := os.WriteFile(filepath.Join(to, "journal", "current"), make([]byte, 8192), 0o600); err != nil {
		t.Fatal(err)
	}
	if r = b.run("backup", filepath.Join(t.TempDir(), "of nothing")); r.code != exitDamage {
		t.Errorf("of what is no store any more: %+v", r)
	}
}

// Who may need the backup after a mistake learns that the original can still take records from it.
func TestABackupSaysWhatItOwesToTheBucket(t *testing.T) {
	t.Parallel()
	c, _ := frozen(t)
	const owed = "only until a merge, trim or deletion removes those objects from the bucket"
	c.wantText(c.ok("backup", filepath.Join(t.TempDir(), "b")), " in the bucket only and not copied", owed, "use `aof backup --all`")
	if out := c.ok("backup", filepath.Join(t.TempDir(), "b"), "--all"); strings.Contains(out, "bucket") {
		t.Errorf("a backup with all records says %q", out)
	}
	c.fails(exitUsage, []string{"some records are only in a bucket", "no bucket is configured"}, "backup",
		filepath.Join(t.TempDir(), "b"), "--all", "--cold", "none")
}

// Where a backup did not come to its end nothing is damaged, and no other backup is needed.
func TestAnInterruptedBackupIsToBeRunAgain(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\n", "append", "orders")
	b := &cli{t: t, dir: filepath.Join(t.TempDir(), "b")}
	if err := errors.Join(os.MkdirAll(filepath.Join(b.dir, "journal"), 0o700), os.WriteFile(filepath.Join(b.dir, "RESTORING"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"ls"}, {"append", "orders"}, {"verify"}, {"cat", "orders"}} {
		r := b.fails(exitDamage, []string{"was interrupted: run it again, or empty the directory", "`aof backup`", "starts over"}, args...)
		if strings.Contains(r.stderr, "from a backup") {
			t.Errorf("%q: %s", args, r.stderr)
		}
	}
	c.ok("backup", b.dir)
	b.ok("cat", "orders")
}

// An archive of a backup that was cut short in its last file, which names the files of the journal, is no damaged store.
func TestAnArchiveThatWasCutShort(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\n", "append", "orders")
	b := &cli{t: t, dir: filepath.Join(t.TempDir(), "b")}
	c.ok("backup", b.dir)
	last := filepath.Join(b.dir, "journal", "current")
	if err := errors.Join(os.WriteFile(filepath.Join(b.dir, "RESTORING"), nil, 0o600), os.Truncate(last, 10)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"ls"}, {"append", "orders"}, {"verify"}, {"cat", "orders"}} {
		r := b.fails(exitDamage, []string{"was interrupted", "unpack the whole archive"}, args...)
		if strings.Contains(r.stderr, "cannot be trusted") {
			t.Errorf("%q: %s", args, r.stderr)
		}
	}
}

// The journal may lie on another disk, but not behind a link.
func TestALinkInsideAStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\n", "append", "orders")
	journal, elsewhere := filepath.Join(c.dir, "journal"), filepath.Join(t.TempDir(), "journal")
	if err := os.Rename(journal, elsewhere); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(elsewhere, journal); err != nil {
		t.Skip("no symbolic links here:", err)
	}
	for _, args := range [][]string{{"append", "orders"}, {"cat", "orders"}} {
		c.fails(exitIO, []string{journal + " is a symbolic link", "mount --bind"}, args...)
	}
}
