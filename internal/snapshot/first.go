package snapshot

import (
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
)

// Content is a small file.
type Content struct {
	Name    string
	Content []byte
}

// First are the snapshots that a store begins with which was not made by using it. What they say is nowhere else on the disk, and either
// has to do without the other.
func First(c *catalog.Catalog, at catalog.Position, store [16]byte) (files []Content) {
	b := catalog.EncodeSnapshot(nil, c, at, store)
	for i := range keeps {
		files = append(files, Content{fileName(c.LastSeq(), uint64(i)+1), b})
	}
	return files
}

// WriteFirst writes them, and makes their directory.
func WriteFirst(fsy fsys.FS, files []Content) error {
	if err := Fits(files[0].Content); err != nil {
		return err
	}
	if err := fsy.Mkdir(Dir); err != nil {
		return err
	}
	if err := fsy.SyncDir("."); err != nil {
		return err
	}
	for i, s := range files {
		if err := writeFile(fsy, spareName(i), s.Name, s.Content); err != nil {
			return fmt.Errorf("write %s, one of %d files of %d bytes: %w", s.Name, len(files), len(s.Content), err)
		}
	}
	return nil
}
