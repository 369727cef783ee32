package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// One changed byte in the header or roll frame of a hot file is corrected whenever the file is read, so views and
// backups need no write access. A writable store also repairs the byte in place. That is safe in a crash: the byte is
// then either repaired or still correctable.

// readStart reads the header and roll frame of a file, or as much as there is, and corrects one changed byte in them.
func (f *File) readStart() ([]byte, *segment.Correction, error) {
	b := make([]byte, segment.StartBytes)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, fmt.Errorf("read %s: %w", f.Name(), err)
	}
	return b[:n], segment.CorrectStart(b[:n]), nil
}

// repair writes a correction to the disk. All other bytes of the file must have been synced.
func (f *File) repair(c *segment.Correction) error {
	h, err := f.fs.OpenWrite(f.Name())
	if err != nil {
		return err
	}
	if _, err = h.WriteAt([]byte{c.Byte}, c.Off); err == nil {
		err = h.Sync()
	}
	return errors.Join(err, h.Close())
}

func repaired(f *File, c *segment.Correction) string {
	return fmt.Sprintf("byte %d of %s had changed and was repaired; nothing is lost. Check the disk", c.Off, f.Name())
}

// repairFiles repairs the bytes that recovery has corrected. It runs last, because a store that is refused or read-only
// must stay as it was found.
func (r *Recovery) repairFiles() {
	for _, c := range r.list.sorted() {
		f, fix := c.file, c.file.Correction
		if fix == nil {
			continue
		}
		if !r.j.view && r.found.ReadOnly == nil && f.repair(fix) == nil {
			r.Note("%s", repaired(f, fix))
			continue
		}
		r.Note("byte %d of %s has changed; nothing is lost. Opening the store for writing repairs it", fix.Off, f.Name())
		d := read.Damage{File: f.Name()}
		d.Offset, d.Length, d.Problem = fix.Damage()
		r.j.Directory.unrepaired = append(r.j.Directory.unrepaired, d)
	}
}

// Unrepaired returns the damage that reads correct and that is still on the disk.
func (d *Directory) Unrepaired() []read.Damage { return d.unrepaired }

// repairStart repairs a byte that has changed since the file was opened, before the seal's checksum makes it permanent.
func (sl *Sealer) repairStart(f *File) error {
	_, fix, err := f.readStart()
	if fix == nil {
		return err
	}
	if err = f.repair(fix); err == nil {
		sl.event(Event{Kind: Sidestepped, File: f.ID, Detail: repaired(f, fix)})
	}
	return err
}

// correctSlot undoes the change of a single byte in a slot of current, and reports whether there was one. The disk
// needs no repair, because the next two writes replace both slots. A torn write can look like one changed byte. The
// result is then the slot from before or after that write, and a crash may leave either.
func correctSlot(b []byte) bool {
	if at := slices.IndexFunc(b, func(x byte) bool { return x != 0 }); at >= 0 && allZero(b[at+1:]) {
		b[at] = 0 // the slot was never written
		return true
	}
	return segment.CorrectBlock(b, func() bool {
		c, err := decodeCurrent(b)
		return errors.Is(err, segment.ErrVersion) || err == nil && bytes.Equal(c.encode(), b)
	}) != nil
}
