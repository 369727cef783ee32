package aofcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// bucketWithStreams makes a bucket to which a store with two streams has shipped its decisions, and nothing else.
func bucketWithStreams(t *testing.T) (dir, url string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "bucket")
	bucket, err := object.OpenDirectory(dir)
	if err != nil {
		t.Fatal(err)
	}
	n := uint64(0)
	b := cold.NewBucket(bucket, func() uint64 { n++; return n })
	claim, _, err := b.Claim(t.Context(), cold.Standing{Store: [16]byte{5}})
	if err == nil {
		err = b.Take(t.Context(), claim, 1)
	}
	if err == nil {
		err = b.ShipDecisions(t.Context(), 1, [][]byte{
			catalog.Encode(nil, catalog.Created{Ordinal: 1, Name: "orders", TimeMs: 1}),
			catalog.Encode(nil, catalog.Created{Ordinal: 2, Name: "events", TimeMs: 2}),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := bucket.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, "file://" + filepath.ToSlash(dir)
}

func TestRestoreMakesAStoreFromItsBucket(t *testing.T) {
	t.Parallel()
	_, url := bucketWithStreams(t)
	c := newCLI(t)
	r := c.run("restore", "--from", url, "--dry-run")
	if r.code != 0 || !strings.Contains(r.stdout, "2 streams, 0 B in the bucket in 0 packs would be restored; nothing was changed") {
		t.Errorf("%+v", r)
	}
	if _, err := os.Stat(filepath.Join(c.dir, "journal")); err == nil {
		t.Error("a dry run made a store")
	}
	r = c.run("restore", "--from", url)
	if r.code != 0 || !strings.Contains(r.stdout, "restored into "+c.dir+": 2 streams, 0 B in the bucket in 0 packs") || !strings.Contains(r.stdout, "orders") {
		t.Errorf("%+v", r)
	}
	if r = c.run("config"); !strings.Contains(r.stdout, url) {
		t.Errorf("the settings do not name the bucket: %+v", r)
	}
	if r = c.pipe("one\n", "append", "orders"); r.code != 0 {
		t.Errorf("an append to what was restored: %+v", r)
	}
	if r = c.run("cat", "orders"); r.code != 0 || r.stdout != "one\n" {
		t.Errorf("what was appended: %+v", r)
	}
	// Over a store nothing is restored.
	if r = c.run("restore", "--from", url); r.code != exitUsage || !strings.Contains(r.stderr, "not empty") || !strings.Contains(r.stderr, "with --dir") {
		t.Errorf("%+v", r)
	}
	other := newCLI(t)
	r = other.run("restore", "--from", url, "--json")
	var rep restoreReport
	if err := json.Unmarshal([]byte(r.stdout), &rep); err != nil || r.code != 0 || len(rep.Streams) != 2 || rep.Streams[1].Name != "orders" || rep.Streams[1].Last != 0 || rep.Decisions != 2 {
		t.Errorf("%+v, %v", r, err)
	}
}

// A bucket has neither settings nor tokens, and nobody notices that before clients are refused.
func TestRestoreSaysWhatIsNotInTheBucket(t *testing.T) {
	t.Parallel()
	_, url := bucketWithStreams(t)
	const settings, tokens = "not in the bucket: aof.toml", "not in the bucket: tokens.toml"
	if said := newCLI(t).ok("restore", "--from", url); !strings.Contains(said, settings) || !strings.Contains(said, tokens) {
		t.Errorf("it says\n%s", said)
	}
	c := newCLI(t)
	for name, text := range map[string]string{"aof.toml": "retention_age = \"90d\"\ncold = \"" + url + "\"\n", "tokens.toml": ""} {
		if err := errors.Join(os.MkdirAll(c.dir, 0o700), os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if said := c.ok("restore", "--from", url); strings.Contains(said, "not in the bucket") || !strings.Contains(said,
		"aof.toml; a Go program") {
		t.Errorf("with both there, it says\n%s", said)
	}
}

func TestRestoreSaysWhatIsWrongAndWhatToDo(t *testing.T) {
	t.Parallel()
	bucket, url := bucketWithStreams(t)
	empty, none := t.TempDir(), filepath.Join(t.TempDir(), "none")
	for name, row := range map[string]struct {
		args []string
		code int
		says string
	}{
		"not a valid server URL": {[]string{"restore"}, exitUsage, "requires --from URL"},
		"no URL at it":           {[]string{"restore", "--from", "orders"}, exitUsage, "--from"},
		"an argument":            {[]string{"restore", "x", "--from", url}, exitUsage, "no argument"},
		"no head":                {[]string{"restore", "--from", fileURL(empty)}, exitNotFound, "prefix"},
		"no directory":           {[]string{"restore", "--from", fileURL(none)}, exitNotFound, "there is nothing at file://"},
	} {
		c := newCLI(t)
		if r := c.run(row.args...); r.code != row.code || !strings.Contains(r.stderr, row.says) {
			t.Errorf("%s: %+v", name, r)
		}
		if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
			t.Errorf("%s: there is a directory: %v", name, err)
		}
	}
	if _, err := os.Stat(none); !os.IsNotExist(err) {
		t.Errorf("a directory was made where none was: %v", err)
	}
	head := filepath.Join(bucket, "owner")
	b, err := os.ReadFile(head)
	if err != nil {
		t.Fatal(err)
	}
	b[50] ^= 1
	if err := os.WriteFile(head, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if r := newCLI(t).run("restore", "--from", url); r.code != exitDamage || !strings.Contains(r.stderr, "owner") {
		t.Errorf("a damaged head: %+v", r)
	}
}

// Where the disk is full the advice is about the restore, and true: the same one succeeds once there is room.
func TestARestoreOntoAFullDisk(t *testing.T) {
	t.Parallel()
	_, url := bucketWithStreams(t)
	disk := memfs.New(1)
	restore := func(free int64) (int, string) {
		var out, errs bytes.Buffer
		a := &app{out: &out, err: &errs, dir: t.TempDir()}
		disk.SetFree(free)
		if err := a.restore(t.Context(), url, &aof.RestoreOptions{FS: disk}); err != nil {
			return a.complain(t.Context(), err), errs.String()
		}
		return exitDone, out.String()
	}
	full := 0
	for free := int64(0); ; free += memfs.PageBytes {
		code, says := restore(free)
		if code == exitDone {
			break
		}
		if code != exitIO || !strings.Contains(says,
			"another with --dir, then run the same command again") || strings.Contains(says, "trim") {
			t.Fatalf("%d bytes free: %d, %s", free, code, says)
		}
		if strings.Contains(says, "one of 2 files of ") {
			full++
		}
	}
	if full == 0 {
		t.Error("nothing says what was needed")
	}
}
