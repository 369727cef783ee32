package aofcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
)

// The program has just uploaded its packs, and would take the bucket's word for an hour. It keeps those that a listing has missed, and also those of
// which it was not told because they are so many.
func TestAProgramKeepsPacksWhoseObjectsWereMissed(t *testing.T) {
	t.Parallel()
	c, dir := newCLI(t), t.TempDir()
	bucket, err := object.OpenDirectory(dir)
	c.must(err)
	t.Cleanup(func() { c.must(bucket.Close()) })
	store := c.embed(&aof.Options{Cold: bucket, UploadEvery: aof.Forever})
	for i := range 2 {
		appendTo(t, store, "orders", fmt.Sprint(i))
		c.ok("upload")
	}
	objects, err := filepath.Glob(filepath.Join(dir, "packs", "*.zst"))
	if err != nil || len(objects) != 2 {
		t.Fatal(objects, err)
	}
	c.must(os.Remove(objects[0]))
	c.fails(exitDamage, []string{"1 object is missing"}, "verify", "--objects", "--cold", fileURL(dir))
	c.must(os.Remove(objects[1]))
	c.run("evict", "orders")
	for i, path := range objects {
		_, here := os.Stat(filepath.Join(c.dir, "warm", fmt.Sprintf("%016x.pack.zst", i+1)))
		if _, there := os.Stat(path); here != nil && there != nil {
			t.Errorf("pack %d has no copy", i+1)
		}
	}
}
