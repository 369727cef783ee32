package object_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/aof2/aof/object"
)

// A rename stands in for the mount: either way, the path then leads to another directory.
func TestADirectoryIsFoundOnceItIsMounted(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "bucket")
	put(t, openDirectory(t, dir+".disk"), "a", nil)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	s := openDirectory(t, dir)
	for _, step := range []struct {
		change func() error
		want   error
	}{
		{func() error { return nil }, object.ErrNotFound},
		{func() error { return errors.Join(os.Remove(dir), os.Rename(dir+".disk", dir)) }, nil},
		{func() error { return errors.Join(os.Rename(dir, dir+".disk"), os.Mkdir(dir, 0o700)) }, object.ErrUnavailable},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Head(ctx, "a"); !errors.Is(err, step.want) {
			t.Fatalf("got %v, want %v", err, step.want)
		}
	}
}
