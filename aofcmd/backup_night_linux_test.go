package aofcmd

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// night is a store with a token, and a directory for its backups.
type night struct {
	*cli
	script, to, old string
	secret          string
}

func newNight(t *testing.T) *night {
	t.Helper()
	c := newCLI(t)
	c.okPipe("one\ntwo\nthree\n", "append", "orders")
	n := &night{cli: c, script: script(t, "storage/backup.md", "each night"), to: t.TempDir()}
	n.secret = strings.TrimSpace(c.ok("token", "create", "web1", "--allow", "all"))
	return n
}

// begins leaves a backup in the directory that is older than two weeks.
func (n *night) begins() {
	n.t.Helper()
	n.old = filepath.Join(n.to, "2026-01-02")
	n.must(os.Mkdir(n.old, 0o700))
	n.must(os.Chtimes(n.old, time.Time{}, time.Now().AddDate(0, 0, -30)))
}

// runs runs the script, which fails and keeps the old backup if it is to say something.
func (n *night) runs(wants ...string) {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), "sh", n.script, n.dir, n.to)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if (err != nil) != (len(wants) > 0) || len(wants) == 0 && len(out) > 0 {
		n.t.Fatalf("%v: %s", err, out)
	}
	n.wantText(string(out), wants...)
	if _, err := os.Stat(n.old); (err == nil) != (len(wants) > 0) {
		n.t.Errorf("the old backup: %v", err)
	}
}

// isServed serves the newest backup, and reads from it with the token of the original.
func (n *night) isServed(want string) {
	n.t.Helper()
	made, err := filepath.Glob(filepath.Join(n.to, "????-??-??"))
	n.must(err)
	s := (&cli{t: n.t, dir: made[len(made)-1]}).serve()
	defer s.stop()
	away := s.away()
	away.token = n.secret
	if got := away.run("cat", "orders", "--keep-going"); got.stdout != want {
		n.t.Errorf("the backup has %q; %s", got.stdout, got.stderr)
	}
}

// The script that makes a backup each night says nothing when it succeeds. The backup has the tokens, and old ones go.
func TestTheScriptForEveryNightMakesABackup(t *testing.T) {
	t.Parallel()
	n := newNight(t)
	n.begins()
	n.runs()
	n.isServed("one\ntwo\nthree\n")
}

// Damage is told, and the backup has all the rest. Older ones stay, which may have what was damaged.
func TestTheScriptForEveryNightTellsOfDamage(t *testing.T) {
	t.Parallel()
	n := newNight(t)
	n.begins()
	n.harm("two")
	n.runs("damage: journal/", "keep an older backup")
	n.runs("is not empty") // on the same day
	n.isServed("one\nthree\n")
}

// On a full disk there is no new backup, until it has room and the script runs again.
func TestTheScriptForEveryNightOnAFullDisk(t *testing.T) {
	t.Parallel()
	n := newNight(t)
	disk := newCLI(t)
	disk.mount("none", "tmpfs", 0, "size=16m")
	n.to = disk.dir
	n.begins()
	rest := filepath.Join(n.to, "rest")
	if err := os.WriteFile(rest, make([]byte, 17<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	n.runs("free space on that disk")
	n.must(os.Remove(rest))
	n.runs()
	n.isServed("one\ntwo\nthree\n")
}

// An archive has the tokens too, and they belong to whom they belonged.
func TestAnArchiveHasTheTokens(t *testing.T) {
	t.Parallel()
	n := newNight(t)
	archive := filepath.Join(t.TempDir(), "store.tar")
	n.must(os.WriteFile(archive, []byte(n.run("backup", "-").stdout), 0o600))
	made := filepath.Join(n.to, "2026-01-02")
	n.must(os.Mkdir(made, 0o700))
	if out, err := exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", made).CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("%v: %s", err, out)
	}
	n.isServed("one\ntwo\nthree\n")
}

// Tokens that somebody has put where the backup is to be stay.
func TestABackupKeepsTokensThatAreThere(t *testing.T) {
	t.Parallel()
	n := newNight(t)
	n.must(os.WriteFile(filepath.Join(n.to, "tokens.toml"), []byte("# nobody\n"), 0o600))
	n.ok("backup", n.to)
	if got, err := os.ReadFile(filepath.Join(n.to, "tokens.toml")); err != nil || string(got) != "# nobody\n" {
		t.Errorf("%q, %v", got, err)
	}
}
