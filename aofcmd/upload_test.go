package aofcmd

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

// Packs are erased in the bucket while others come: what came is counted, and not the difference.
func TestAnUploadCountsWhatCame(t *testing.T) {
	t.Parallel()
	pack := func(id uint64, bytes int64, key string) aof.PackInfo {
		return aof.PackInfo{ID: id, Bytes: bytes, Key: key}
	}
	before := []aof.PackInfo{pack(1, 100, "a"), pack(2, 200, "b"), pack(3, 300, "c"), pack(4, 400, "")}
	for name, c := range map[string]struct {
		after []aof.PackInfo
		want  uploadReport
	}{
		"two went":               {[]aof.PackInfo{pack(3, 300, "c"), pack(4, 400, "")}, uploadReport{BucketPacks: 1, BucketBytes: 300}},
		"two went, and two came": {[]aof.PackInfo{pack(3, 300, "c"), pack(4, 400, "d"), pack(5, 50, "e")}, uploadReport{Packs: 2, Bytes: 450, BucketPacks: 3, BucketBytes: 750}},
	} {
		if got := arrived(before, c.after); got != c.want {
			t.Errorf("%s: %+v, not %+v", name, got, c.want)
		}
	}
}

// With a stream it is said up to where the bucket has that one, whether or not there was anything to upload.
func TestAnUploadTellsOfAStream(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	cold := "--cold=" + fileURL(t.TempDir())
	c.okPipe("one\ntwo\nthree\n", "append", "orders")
	c.okPipe("", "append", "empty")
	c.fails(exitNotFound, []string{"there is no stream nobody"}, "upload", "nobody", cold)
	if up := decode[uploadReport](t, c.ok("upload", "orders", cold, "--json")); up.Stream != "orders" || up.Last == nil || *up.Last != 3 || up.Packs != 1 {
		t.Errorf("%+v", up)
	}
	c.wantText(c.ok("upload", "orders", cold), "nothing to upload", "\nstream orders is in the bucket up to record 3\n")
	c.wantText(c.ok("upload", "empty", cold), "\nstream empty has no records yet\n")
	if got := c.ok("upload", cold, "--json"); strings.Contains(got, "last") {
		t.Errorf("without a stream: %s", got)
	}
}

// A copy on the store's own disk is none against its loss, as where the other disk is not mounted. Whoever uploads is told, and whoever starts a server.
func TestABucketOnTheDiskOfTheStoreIsTold(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("no disk is told from another here")
	}
	const told = "the bucket is on the same disk as the store, and would be lost with it"
	c := newCLI(t)
	cold := "--cold=" + fileURL(filepath.Join(t.TempDir(), "not", "there"))
	c.okPipe("one\n", "append", "orders")
	c.wantText(c.ok("upload", cold), told)
	s := c.serve(cold)
	c.wantText(c.ok("upload"), told)
	if s.stop(); strings.Count(s.stderr.String(), told) != 1 {
		t.Errorf("the log of the server: %s", &s.stderr)
	}
}
