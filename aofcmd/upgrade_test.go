package aofcmd

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// newReleased is a program with a store that a release wrote.
func newReleased(t *testing.T) *cli {
	t.Helper()
	c := newCLI(t)
	archive, err := os.Open("../test/released/testdata/9050520/stores.tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	z, err := zstd.NewReader(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return c
		}
		if err != nil {
			t.Fatal(err)
		}
		name, ok := strings.CutPrefix(h.Name, "hot/") // store/...
		if !ok {
			continue
		}
		text, err := io.ReadAll(r)
		path := filepath.Join(filepath.Dir(c.dir), filepath.FromSlash(name))
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// Whoever changes a store of an earlier version is told once, on stderr, that earlier versions refuse it from then on.
func TestAnUpgradeIsTold(t *testing.T) {
	t.Parallel()
	const told = "aof: note: this store was upgraded to a newer format, " +
		"which earlier versions of aof cannot open. To downgrade, use a backup from before the upgrade\n"
	for _, line := range []string{
		"append orders --json", "seal --json", "trim orders --before 3 --json", "rm orders --json", "forget orders --json",
		"retention set orders --max-records 5 --json", "upload --json --cold BUCKET",
	} {
		t.Run(line, func(t *testing.T) {
			c := newReleased(t)
			c.ok("ls")
			c.ok("cat", "limited", "--read-only")
			args := strings.Fields(strings.Replace(line, "BUCKET", fileURL(t.TempDir()), 1))
			r := c.pipe("one more\n", args...)
			if r.code != exitDone || r.stderr != told {
				t.Errorf("exit code %d, stderr:\n%s", r.code, r.stderr)
			}
			if !strings.HasPrefix(r.stdout, "{") || strings.Count(r.stdout, "\n") != 1 {
				t.Errorf("stdout:\n%s", r.stdout)
			}
			c.okPipe("another\n", "append", "limited")
		})
	}
}
