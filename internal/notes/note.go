// Package notes keeps small files that one life of a store leaves for the next: where the store was, and which dates a
// wrong clock gave. It hides how such a file is replaced as a whole, and how damage is noticed. A caller that finds no
// note, or a damaged one, has to manage without.
package notes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/aof2/aof/internal/fsys"
)

// A file is a line of JSON, and one with the CRC32C of the first in hexadecimal digits.

const maxBytes = 64 << 20 // of what is read; a set of a million packs takes less

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(line []byte) string { return fmt.Sprintf("%08x\n", crc32.Checksum(line, castagnoli)) }

// Read returns what a file says, and whether there is one that can be read.
func Read[T any](fsy fsys.FS, name string) (v T, found bool) {
	line, ok := lineOf(fsy, name)
	var said T
	if !ok || json.Unmarshal(line, &said) != nil {
		return v, false
	}
	return said, true
}

// lineOf returns the first line of a file, if the second one confirms it.
func lineOf(fsy fsys.FS, name string) (line []byte, ok bool) {
	f, err := fsy.Open(name)
	if err != nil {
		return nil, false
	}
	b, err := io.ReadAll(io.NewSectionReader(f, 0, maxBytes))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, false
	}
	line, sum, _ := bytes.Cut(b, []byte("\n"))
	return line, string(sum) == checksum(line)
}

// Write replaces a file, durably.
func Write(fsy fsys.FS, name string, v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return replace(fsy, name, fmt.Appendf(line, "\n%s", checksum(line)))
}

func replace(fsy fsys.FS, name string, b []byte) error {
	tmp := name + ".tmp"
	if err := fsy.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsy.Create(tmp)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsy.Rename(tmp, name)
	}
	if err == nil {
		err = fsy.SyncDir(".")
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
