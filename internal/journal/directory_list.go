package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strconv"
	"strings"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// candidate is a hot file as it lies in the directory.
type candidate struct {
	file   *File
	header segment.Header
	footer *segment.Footer // nil when the file is not sealed

	rolls       bool // it begins with a roll frame that verifies
	predecessor uint64
	end         int64  // of the predecessor
	place       uint64 // follows those of all records in earlier files
}

// listing is what the journal's directory holds.
type listing struct {
	files  map[uint64]*candidate
	broken map[uint64]string     // files with the name of a hot file that are not that file, and why
	sealed map[uint64]*candidate // the broken files whose header does not verify and whose footer identifies them
	tmp    []string              // left over from attempts to prepare a file
	notes  []string
}

// discover reads the header, the first frame and the footer of every hot file. sealed says which are known to be
// complete.
func (d *Directory) discover(sealed func(id uint64) bool) (*listing, error) {
	l := &listing{files: map[uint64]*candidate{}, broken: map[uint64]string{}, sealed: map[uint64]*candidate{}}
	entries, err := d.cfg.FS.List(Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", Dir, err)
	}
	for _, e := range entries {
		id, ok := parseName(e.Name)
		switch {
		case Dir+"/"+e.Name == currentName:
		case isOwnTemporary(e.Name) && !e.Dir:
			l.tmp = append(l.tmp, Dir+"/"+e.Name)
		case !ok || e.Dir:
			l.notes = append(l.notes, fmt.Sprintf("%s/%s is not a file of this store and is left alone", Dir, e.Name))
		default:
			c, err := d.examine(id, sealed(id))
			if errors.Is(err, segment.ErrVersion) || isReadFailure(err) {
				return l, err // l has the files that are open by now
			}
			if err != nil {
				if l.broken[id] = err.Error(); c != nil {
					l.sealed[id] = c
				}
				continue
			}
			l.files[id] = c
		}
	}
	return l, nil
}

// isOwnTemporary reports whether a name is one that an attempt to make a file of
// this store leaves behind.
func isOwnTemporary(name string) bool {
	base, ok := strings.CutSuffix(name, ".tmp")
	_, hot := parseName(base)
	return ok && (hot || Dir+"/"+base == currentName)
}

// parseName reads the id in a hot file's name.
func parseName(name string) (uint64, bool) {
	hex, ok := strings.CutSuffix(name, ".aof")
	if !ok || len(hex) != 16 {
		return 0, false
	}
	id, err := strconv.ParseUint(hex, 16, 64)
	return id, err == nil && id != 0 && strings.ToLower(hex) == hex
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// The reasons why a hot file cannot be identified.
const (
	badHeader   = "its header does not verify"
	shortHeader = "less than a header"
)

// errBroken wraps why a file is not the hot file that its name says.
type errBroken struct{ why string }

func (e errBroken) Error() string { return e.why }

func isReadFailure(err error) bool {
	var broken errBroken
	return err != nil && !errors.As(err, &broken)
}

// examine reads the identity of a hot file. After an error the file is closed again, and a candidate is returned only
// if the footer verifies and the header does not.
func (d *Directory) examine(id uint64, sealed bool) (*candidate, error) {
	f := newFile(d.cfg.FS, id, 0, read.StatePrepared)
	f.Pool, f.Salvages = d.handles, sealed || d.view
	c, err := d.readIdentity(f)
	if err != nil {
		return c, errors.Join(err, f.CloseHandle())
	}
	return c, nil
}

// readIdentity reads the header, the first frame and the footer.
func (d *Directory) readIdentity(f *File) (*candidate, error) {
	h, err := f.Use()
	if err != nil {
		return nil, err
	}
	defer func() { _ = h.Done() }() // it was only read from
	size, err := h.Size()
	if err != nil {
		return nil, fmt.Errorf("size of %s: %w", f.Name(), err)
	}
	var b []byte
	if b, f.Correction, err = f.readStart(); err != nil {
		return nil, err
	} else if len(b) < segment.HeaderBytes {
		return nil, errBroken{fmt.Sprintf("it has %d bytes, %s", len(b), shortHeader)}
	}
	header, err := segment.DecodeHeader(b)
	switch {
	case errors.Is(err, segment.ErrVersion):
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	case err != nil:
		return byFooter(f, size), errBroken{badHeader}
	case header.ID != f.ID:
		return nil, errBroken{fmt.Sprintf("by its header it is file %d: it was renamed or copied", header.ID)}
	case d.current.Generation != 0 && header.Store != d.current.Store:
		return nil, errBroken{"by its header it belongs to another store"}
	}
	f.Nonce = header.Nonce
	f.SetSize(size)
	f.SetEnd(segment.HeaderBytes)
	c := &candidate{file: f, header: header}
	if c.footer, err = f.ReadFooter(size); err != nil && !errors.Is(err, read.ErrNoFooter) {
		return nil, err
	}
	return c, c.readRoll()
}

// byFooter identifies a sealed file without its header. It returns nil if the footer does not verify either.
func byFooter(f *File, size int64) *candidate {
	start, _, footer, _ := segment.LastSegment(f, size)
	if start != 0 || footer.ID != f.ID {
		return nil
	}
	f.Nonce = footer.Nonce
	f.SetSize(size)
	return &candidate{file: f, footer: &footer}
}

// readRoll reads the first frame.
func (c *candidate) readRoll() error {
	w := segment.NewWalker(c.file, c.file.Nonce, segment.HeaderBytes, min(c.file.Size(), segment.HeaderBytes+rollBytes), segment.WalkerOptions{Window: 8 << 10})
	if !w.Next() {
		return c.unlessInvalid(w.Err())
	}
	if w.Frame().Kind != segment.KindRoll {
		return nil
	}
	if !w.NextRecord() {
		return c.unlessInvalid(w.RecordErr())
	}
	predecessor, end, err := segment.DecodeRoll(w.Record().Payload)
	if err == nil {
		c.rolls, c.predecessor, c.end, c.place = true, predecessor, end, nextPlace(w)
		c.file.place, c.file.previous, c.file.previousEnd = c.place, predecessor, end
	}
	return nil
}

// unlessInvalid returns err unless it only says that bytes do not verify. A read error or an unknown version must not
// be taken for missing data.
func (c *candidate) unlessInvalid(err error) error {
	var frame *segment.InvalidError
	var record *segment.RecordError
	if err == nil || errors.As(err, &frame) || errors.As(err, &record) {
		return nil
	}
	return fmt.Errorf("%s: %w", c.file.Name(), err)
}

// successor is the file that continues file id. If several claim to, it is the one prepared last. The earlier ones were
// given up before anything in them was acknowledged.
func (l *listing) successor(id uint64) *candidate {
	var best *candidate
	for _, c := range l.files {
		if c.rolls && c.predecessor == id && c.file.ID != id && (best == nil || c.file.ID > best.file.ID) {
			best = c
		}
	}
	return best
}

// claimants is how many files say that they follow id.
func (l *listing) claimants(id uint64) (n int) {
	for _, c := range l.files {
		if c.rolls && c.predecessor == id && c.file.ID != id {
			n++
		}
	}
	return n
}

// sorted returns the files by id.
func (l *listing) sorted() []*candidate {
	files := make([]*candidate, 0, len(l.files))
	for _, c := range l.files {
		files = append(files, c)
	}
	sort.Slice(files, func(i, k int) bool { return files[i].file.ID < files[k].file.ID })
	return files
}
