package journal

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// ErrOther says that bytes are not those that a file was sealed with.
var ErrOther = errors.New("journal: this is not the file that was sealed")

// Replace replaces a sealed file with a copy. The copy is first read back from the disk and checked against the
// checksums in want. If it differs, the error is ErrOther and the file stays as it was. If the file was damaged before
// it was sealed, the copy is damaged too: that is also ErrOther.
func (sl *Sealer) Replace(ctx context.Context, f *File, from io.ReaderAt, want Seal) error {
	if err := sl.replace(f, from, want); err != nil || f.State() == read.StateMissing {
		return err
	}
	damage, err := sl.Records.Alone(ctx, f.File)
	switch {
	case errors.Is(err, read.ErrStale):
		return nil // the file is no longer needed
	case err == nil && len(damage) > 0:
		return ErrOther
	}
	return err
}

func (sl *Sealer) replace(f *File, from io.ReaderAt, want Seal) (err error) {
	if !f.Acquire() {
		return nil // the file is no longer needed
	}
	defer f.Release()
	tmp := f.Name() + ".tmp"
	h, err := f.fs.Create(tmp)
	if err != nil {
		return fmt.Errorf("repair %s: %w", f.Name(), err)
	}
	if err = copyWhole(h, from, want); err == nil {
		err = f.fs.Rename(tmp, f.Name())
	}
	if err = errors.Join(err, h.Close()); err != nil {
		_ = f.fs.Remove(tmp) // if this fails, the next life removes it
		return fmt.Errorf("repair %s: %w", f.Name(), err)
	}
	if err := f.fs.SyncDir(Dir); err != nil {
		return fmt.Errorf("repair %s: %w", f.Name(), err)
	}
	f.SetSize(want.Size)
	f.replaced.Store(true)
	f.ForgetFooter()
	sl.Records.ForgetIndex(f.File)
	return f.CloseHandle() // the next reader opens the new file
}

// Replaced reports whether Replace has replaced the file since it was opened.
func (f *File) Replaced() bool { return f.replaced.Load() }

// copyWhole writes a sealed file, and verifies what has reached the disk.
func copyWhole(to fsys.File, from io.ReaderAt, want Seal) error {
	if err := to.Allocate(want.Size); err != nil {
		return err
	}
	b := make([]byte, 1<<20)
	for off := int64(0); off < want.Size; off += int64(len(b)) {
		b = b[:min(int64(len(b)), want.Size-off)]
		if err := segment.ReadFull(from, b, off); errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			return ErrOther
		} else if err != nil {
			return err
		}
		if _, err := to.WriteAt(b, off); err != nil {
			return err
		}
	}
	if err := errors.Join(to.Sync(), to.DropCache()); err != nil {
		return err
	}
	sum, err := (&segment.SummingReader{File: to}).Finish(want.DataEnd)
	if err != nil {
		return err
	}
	rest := make([]byte, want.Size-want.DataEnd)
	if err := segment.ReadFull(to, rest, want.DataEnd); err != nil {
		return err
	}
	index := rest[:max(0, len(rest)-segment.FooterBytes)]
	if sum != want.Checksum || sha256.Sum256(index) != want.IndexHash {
		return ErrOther
	}
	return nil
}
