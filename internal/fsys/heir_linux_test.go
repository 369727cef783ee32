package fsys_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/aof2/aof/internal/fsys"
)

const service = 1234 // a user whom no system knows

// owners lists who has what in a directory, that itself included.
func owners(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	of := map[string]uint32{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			name, _ := filepath.Rel(dir, path)
			of[name] = info.Sys().(*syscall.Stat_t).Uid
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return of
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root makes files for others")
	}
}

func give(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := os.Chown(path, service, service); err != nil {
			t.Fatal(err)
		}
	}
}

// makeAll makes what can be made in a tree.
func makeAll(t *testing.T, tree fsys.FS) {
	t.Helper()
	lock, err := tree.Lock("LOCK", []byte("by a test"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := tree.Mkdir("d"); err != nil {
		t.Fatal(err)
	}
	f, err := tree.Create("d/a.tmp")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Close(), tree.Rename("d/a.tmp", "d/a")); err != nil {
		t.Fatal(err)
	}
}

func TestWhatRootMakesBelongsToWhoseTreeItIs(t *testing.T) {
	needRoot(t)
	for _, row := range []struct {
		name    string
		prepare func(dir string) (tree string)
		want    uint32
	}{
		{"their directory", func(dir string) string { give(t, dir); return dir }, service},
		{"a new one in theirs", func(dir string) string { give(t, dir); return filepath.Join(dir, "new", "store") }, service},
		{"a directory that a group may write to", func(dir string) string {
			lock := filepath.Join(dir, "LOCK")
			if err := os.WriteFile(lock, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			give(t, lock)
			return dir
		}, service},
		{"one of root's own", func(dir string) string { return dir }, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := t.TempDir()
			tree := openDir(t, row.prepare(dir), true)
			defer tree.Close()
			makeAll(t, tree)
			of := owners(t, dir)
			if len(of) < 4 {
				t.Fatalf("there is only %v", of)
			}
			for name, uid := range of {
				if uid != row.want && name != "." {
					t.Errorf("%s belongs to %d, want %d", name, uid, row.want)
				}
			}
		})
	}
}

// A copy is for whoever may read the original, wherever it is made.
func TestWhatRootMakesForACopyBelongsToWhoseTheOriginalIs(t *testing.T) {
	needRoot(t)
	theirs, roots := t.TempDir(), t.TempDir()
	give(t, theirs)
	for _, row := range []struct {
		name     string
		original string
		parent   string
		want     uint32
	}{
		{"theirs, among root's", theirs, t.TempDir(), service},
		{"root's, among theirs", roots, theirs, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			original := openDir(t, row.original, false)
			defer original.Close()
			above := filepath.Join(row.parent, "above")
			tree, err := fsys.DirInPlace(filepath.Join(above, "copy"), original)
			if err != nil {
				t.Fatal(err)
			}
			defer tree.Close()
			makeAll(t, tree)
			of := owners(t, above)
			if len(of) != 5 {
				t.Fatalf("there is %v", of)
			}
			for name, uid := range of {
				if uid != row.want {
					t.Errorf("%s belongs to %d, want %d", name, uid, row.want)
				}
			}
		})
	}
	t.Run("on a disk without owners", func(t *testing.T) {
		original := openDir(t, theirs, false)
		defer original.Close()
		without(t, unix.CAP_CHOWN, func() {
			tree, err := fsys.DirInPlace(filepath.Join(t.TempDir(), "copy"), original)
			if err != nil {
				t.Fatal(err)
			}
			defer tree.Close()
			makeAll(t, tree)
		})
	})
}

// without runs do in a thread that lacks a capability.
func without(t *testing.T, capability uint, do func()) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var all [2]unix.CapUserData
	if err := unix.Capget(&header, &all[0]); err != nil {
		t.Fatal(err)
	}
	some := all
	some[0].Effective &^= 1 << capability
	if err := unix.Capset(&header, &some[0]); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Capset(&header, &all[0]); err != nil {
			panic(err) // the thread would go on like that
		}
	}()
	do()
}

// Where the system does not let root give files away, nobody is kept out of their store, and a service that is root itself goes
// on.
func TestRootMakesNothingThatItCannotGiveToWhoUsesTheTree(t *testing.T) {
	needRoot(t)
	dir := t.TempDir()
	lock := filepath.Join(dir, "LOCK")
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	give(t, dir, lock)
	without(t, unix.CAP_CHOWN, func() {
		tree := openDir(t, dir, true)
		defer tree.Close()
		var denied *fsys.DeniedError
		if _, err := tree.Lock("LOCK", nil); !errors.As(err, &denied) || !strings.Contains(err.Error(), "belongs to 1234") || !strings.Contains(denied.Advice(), "sudo -u '#1234'") {
			t.Errorf("lock: %v", err)
		}
		if err := tree.Mkdir("d"); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("make a directory: %v", err)
		}
		if of := owners(t, dir); len(of) != 2 {
			t.Errorf("left behind: %v", of)
		}
		if err := os.Remove(lock); err != nil {
			t.Fatal(err)
		}
		own := openDir(t, dir, true)
		defer own.Close()
		makeAll(t, own)
		if of := owners(t, dir); of["LOCK"] != 0 || of["d/a"] != 0 {
			t.Errorf("a store of root's own: %v", of)
		}
	})
}

// as runs do in a thread of another user.
func as(t *testing.T, uid int, do func()) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	become := func(uid int) {
		const same = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, same, uintptr(uid), same); errno != 0 {
			panic(errno) // the thread would go on like that
		}
	}
	become(uid)
	defer become(0)
	do()
}

func TestWhoIsDeniedLearnsWhoseItIs(t *testing.T) {
	needRoot(t)
	dir := t.TempDir()
	for path := dir; path != "/" && path != os.TempDir(); path = filepath.Dir(path) {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	theirs := filepath.Join(dir, "theirs")
	for _, path := range []string{theirs, filepath.Join(theirs, "roots")} {
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	give(t, theirs)
	as(t, service, func() {
		tree := openDir(t, theirs, false)
		defer tree.Close()
		_, listed := tree.List("roots")
		_, created := tree.Create("roots/a")
		_, opened := tree.OpenWrite("roots/a")
		for _, err := range []error{listed, created, opened, tree.Remove("roots/a"), tree.Rename("roots/a", "b"), tree.SyncDir("roots")} {
			var denied *fsys.DeniedError
			if !errors.As(err, &denied) || !errors.Is(err, fs.ErrPermission) {
				t.Errorf("got %v", err)
				continue
			}
			want := theirs + "/roots belongs to root, but this program runs as 1234"
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
			if want := "`sudo chown -R 1234 " + theirs + "`"; !strings.Contains(denied.Advice(), want) {
				t.Errorf("the advice is %s, want %s", denied.Advice(), want)
			}
		}
	})
	as(t, service+1, func() {
		_, err := fsys.Dir(theirs, true)
		var denied *fsys.DeniedError
		if !errors.As(err, &denied) ||
			!strings.Contains(err.Error(), "theirs belongs to 1234, but this program runs as 1235") ||
			!strings.Contains(denied.Advice(), "sudo -u '#1234'") {
			t.Errorf("somebody else: %v", err)
		}
	})
}

func TestAGroupReadsWhereTheDirectorySaysSo(t *testing.T) {
	for mode, want := range map[fs.FileMode][2]fs.FileMode{
		0o700:                 {0o600, 0o700},
		0o755:                 {0o600, 0o700},
		0o700 | fs.ModeSetgid: {0o600, 0o700},
		0o750 | fs.ModeSetgid: {0o640, 0o750},
		0o775 | fs.ModeSetgid: {0o640, 0o750},
	} {
		dir := t.TempDir()
		if err := os.Chmod(dir, mode); err != nil {
			t.Fatal(err)
		}
		tree := openDir(t, dir, false)
		defer tree.Close()
		makeAll(t, tree)
		for i, name := range []string{"d/a", "d"} {
			info, err := os.Stat(filepath.Join(dir, name))
			if err != nil || info.Mode().Perm() != want[i] {
				t.Errorf("in a directory of mode %v, %s has %v, want %v; %v", mode, name, info.Mode(), want[i], err)
			}
		}
	}
}

// A file that root changes stays readable for whoever reads it, and becomes so again if root has taken it before.
func TestRootChangesAFileForItsOwner(t *testing.T) {
	needRoot(t)
	for _, row := range []struct {
		name           string
		dir, file      int // to whom they belong; -1 is no file
		mode           os.FileMode
		owner          uint32
		wantMode       os.FileMode
		group, byGroup int
	}{
		{"a new one in a service's directory", service, -1, 0, service, 0o600, 0, service},
		{"a service's own", service, service, 0o600, service, 0o600, service, service},
		{"root's in a service's directory", service, 0, 0o600, service, 0o600, 0, service},
		{"root's that a group reads", 0, 0, 0o640, 0, 0o640, service, service},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "f")
			if row.file >= 0 {
				if err := errors.Join(os.WriteFile(path, nil, row.mode), os.Chown(path, row.file, row.group)); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Chown(dir, row.dir, row.dir); err != nil {
				t.Fatal(err)
			}
			if err := fsys.Edit(path, adds("x")); err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			st := info.Sys().(*syscall.Stat_t)
			if st.Uid != row.owner || int(st.Gid) != row.byGroup || info.Mode().Perm() != row.wantMode {
				t.Errorf("it belongs to %d:%d with mode %v", st.Uid, st.Gid, info.Mode())
			}
		})
	}
}
