package backup

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// hot copies the hot files that are left in the catalog, the oldest first because that is the next to go, and then those that are not
// sealed.
func (r *round) hot() error {
	for f := range r.catalog.Files() {
		if err := r.unlessGone(r.sealedFile(f)); err != nil {
			return err
		}
	}
	for _, f := range r.open {
		if last, err := r.openFile(f); err != nil || last {
			return r.unlessGone(err)
		}
	}
	return nil
}

// sealedFile copies a sealed file, and holds it against what was decided of it.
func (r *round) sealedFile(f catalog.FileState) error {
	file := r.Journal.Hot(f.File)
	if file == nil {
		return errGone
	}
	if file.State() == read.StateMissing {
		damage, err := r.damageIn(file, f.Size)
		r.report.Damage = append(r.report.Damage, damage...)
		return err
	}
	r.report.Files++
	return r.put(file.Name(), part{size: f.Size, sealed: true}, func(w io.Writer) ([]read.Damage, error) {
		sum, index, footer := uint64(0), sha256.New(), []byte(nil)
		whole, err := r.copy(w, file.Stored(), f.Size, func(off int64, b []byte) {
			sum = segment.Checksum(sum, between(b, off, 0, f.DataEnd))
			index.Write(between(b, off, f.DataEnd, f.Size-segment.FooterBytes)) // a hash does not fail
			footer = append(footer, between(b, off, f.Size-segment.FooterBytes, f.Size)...)
		})
		if _, err := segment.DecodeFooter(footer, file.Nonce); err != nil {
			whole = false
		}
		if err == nil && r.Beside {
			err = gone(file.StillThere())
		}
		if err != nil || whole && sum == f.Checksum && [32]byte(index.Sum(nil)) == f.IndexHash {
			return nil, err
		}
		return r.damageIn(file, f.Size)
	})
}

// between is what of b, which was read at off, lies between two places in the file.
func between(b []byte, off, from, to int64) []byte {
	n := int64(len(b))
	from = min(max(from-off, 0), n)
	return b[from:max(from, min(to-off, n))]
}

// openFile copies a file that is not sealed, up to the first decision that is not in the copy. There the copy ends.
func (r *round) openFile(f *journal.File) (last bool, err error) {
	s, err := f.Until(r.ctx, r.seq)
	if err != nil {
		return false, gone(err)
	}
	r.begin.Journal.Tail, r.begin.Journal.End = f.ID, s.End
	r.total += s.Size
	r.report.Files++
	return s.Last, r.put(f.Name(), part{size: s.Size}, func(w io.Writer) ([]read.Damage, error) {
		whole, err := r.copy(w, f.Stored(), s.End, func(int64, []byte) {})
		if err == nil && r.Beside {
			err = r.unchanged(f, s)
		}
		if err != nil || whole && !s.Bad && !f.HasBadSector() {
			return nil, err
		}
		damage, err := r.Journal.Records.Alone(r.ctx, f.File)
		if len(damage) == 0 && f.HasBadSector() {
			damage = []read.Damage{{File: f.Name(), Problem: "records may be missing" + fsys.BadSector}}
		}
		return orAll(damage, f.Name(), s.End), gone(err)
	})
}

// unchanged says errGone if a file that another process writes to has not been copied as it was. It may have given up its last frames,
// because a sync failed, and have written over them. What does not verify in the next state either is damage.
func (r *round) unchanged(f *journal.File, was read.Prefix) error {
	if err := f.StillThere(); err != nil {
		return gone(err)
	}
	is, err := f.Until(r.ctx, r.seq)
	if err != nil {
		return gone(err)
	}
	if is != was || is.Bad && !r.doubted[f.ID] {
		r.doubted[f.ID] = true
		return errGone
	}
	return nil
}

// damageIn finds out which records a hot file has lost that does not verify.
func (r *round) damageIn(f *journal.File, size int64) ([]read.Damage, error) {
	damage, err := r.Journal.Records.Alone(r.ctx, f.File)
	return orAll(damage, f.Name(), size), gone(err)
}

// orAll is damage that was found, or that of a whole file if nothing was.
func orAll(damage []read.Damage, name string, size int64) []read.Damage {
	if len(damage) == 0 {
		return []read.Damage{{File: name, Length: size, Problem: "the checksum does not match"}}
	}
	return damage
}

// aside copies a hot file or a pack that the store does not know. In the copy it is next to the store's directories.
func (r *round) aside(name, why string) error {
	copied := "unread-" + path.Base(name)
	return r.whole(name, copied, why+": it is copied as "+copied+", and read with `aof cat --file`")
}

// whole copies a file as it is, if it exists. A problem is reported as damage of the whole file.
func (r *round) whole(name, copied, problem string) (err error) {
	f, err := r.FS.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is what is missing
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	return r.put(copied, part{size: size}, func(w io.Writer) ([]read.Damage, error) {
		_, err := r.copy(w, f, size, func(int64, []byte) {})
		if problem == "" {
			return nil, err
		}
		return []read.Damage{{File: name, Length: size, Problem: problem}}, err
	})
}
