package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"slices"
	"syscall"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/segment"
)

// Dir is the directory of the catalog snapshots.
const Dir = "snapshot"

// keeps is how many there are: the newest, and one for when it is damaged.
const keeps = 2

// maxBytes is the largest snapshot that is written: some 15 million streams. Earlier versions treat a larger one as
// damaged, and a bucket does not accept it. Tests lower it.
var maxBytes int64 = 1 << 30

// Fits returns an error if a snapshot is too large to be written. Every writer of a snapshot file calls it.
func Fits(snapshot []byte) error {
	if int64(len(snapshot)) <= maxBytes {
		return nil
	}
	return fmt.Errorf("the catalog of streams, files and packs takes %d bytes, and a snapshot holds at most %d: "+
		"delete or trim streams", len(snapshot), maxBytes)
}

// checkLarge verifies the checksum of a file above maxBytes in pieces, so that a damaged size cannot exhaust the
// memory. Backups by earlier versions can have such snapshots.
func checkLarge(f io.ReaderAt, size int64) error {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return err
	}
	if sum.Sum32() != segment.BlockResidue || size > math.MaxInt {
		return fmt.Errorf("%w: wrong checksum", catalog.ErrMalformed)
	}
	return nil
}

// File is a snapshot that verified. Of the newest one its catalog is there as well; of an older one only the
// checksum has been looked at.
type File struct {
	Name     string
	Position catalog.Position
	Store    [16]byte
	Catalog  *catalog.Catalog
	raw      []byte // until it is known which is the newest
	serial   uint64
	bytes    int64
	unread   bool // it has a bad sector
}

// fileName orders snapshots: by the decision they hold last, then by the
// order in which they were written.
func fileName(seq, serial uint64) string {
	return fmt.Sprintf("%s/%016x-%04x", Dir, seq, serial&0xffff)
}

// serialOf returns the serial in the name of a directory entry, and whether the entry is a snapshot.
func serialOf(e fsys.Entry) (serial uint64, ok bool) {
	var seq uint64
	n, err := fmt.Sscanf(e.Name, "%016x-%04x", &seq, &serial)
	return serial, err == nil && n == 2 && Dir+"/"+e.Name == fileName(seq, serial) && !e.Dir
}

// readEach reads the snapshots there are, in the order of their names, and tells found of each and whether it verifies.
// It tells other of names that are neither those of snapshots nor of spare files. One that goes meanwhile, because a
// newer one replaces it, is passed over. A snapshot of a newer version is an error. With fresh, they are read past the
// page cache.
func readEach(fsy fsys.FS, fresh bool, other func(name string), found func(s File, whole bool)) error {
	entries, err := fsy.List(Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list %s: %w", Dir, err)
	}
	for _, e := range entries {
		name := Dir + "/" + e.Name
		if isSpare(e.Name) && !e.Dir {
			continue
		}
		serial, ok := serialOf(e)
		if !ok {
			other(name)
			continue
		}
		s, err := readFile(fsy, name, fresh)
		s.serial = serial
		switch {
		case errors.Is(err, catalog.ErrVersion):
			return fmt.Errorf("%s: %w", name, err)
		case errors.Is(err, fs.ErrNotExist):
		case err != nil && !errors.Is(err, catalog.ErrMalformed):
			return err
		default:
			found(s, err == nil)
		}
	}
	return nil
}

// inOrder sorts snapshots, the oldest first. Their names are in that order, but for the wrapping of serials.
func inOrder(all []File) {
	slices.SortStableFunc(all, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.Position.Seq, b.Position.Seq), cmp.Compare(a.serial, b.serial))
	})
}

// Load reads the snapshots there are, the newest last, and says what is
// wrong with those that do not verify. A snapshot of a newer version is an error.
// So is a bad sector where no other snapshot is whole: that may pass, and the store must not go on as if there had been
// none.
func Load(fsy fsys.FS) (good []File, problems []string, err error) {
	var unread error
	err = readEach(fsy, false, func(name string) {
		problems = append(problems, name+" is not a file of this store and is left alone")
	}, func(s File, whole bool) {
		if whole {
			good = append(good, s)
		} else {
			problems = append(problems, s.Name+notUsed)
		}
		if s.unread {
			unread = fmt.Errorf("read %s: %w", s.Name, syscall.EIO)
		}
	})
	if err == nil && len(good) == 0 {
		err = unread
	}
	if err != nil {
		return nil, nil, err
	}
	inOrder(good)
	for n := len(good); n > 0; n = len(good) {
		s := &good[n-1]
		s.Catalog, _, _, err = catalog.DecodeSnapshot(s.raw)
		if err == nil {
			break
		}
		problems, good = append(problems, s.Name+notUsed), good[:n-1] // its checksum held: only a mistake of ours makes this
	}
	for i := range good {
		good[i].raw = nil
	}
	return good, problems, nil
}

const notUsed = " does not verify and is not used"

// readFile reads one snapshot. While a store runs, the room of an old one goes to a new one, even as it is read: what
// does not verify then is fs.ErrNotExist, and not damage.
func readFile(fsy fsys.FS, name string, fresh bool) (s File, err error) {
	s.Name = name
	f, err := fsy.Open(name)
	if err != nil {
		return s, fmt.Errorf("open %s: %w", name, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return s, fmt.Errorf("size of %s: %w", name, err)
	}
	s.bytes = size
	if size > maxBytes {
		if err := checkLarge(f, size); err != nil {
			return s, fmt.Errorf("read %s: %w", name, err)
		}
	}
	if fresh {
		_ = f.DropCache() // what is wrong with the file, reading tells
	}
	b := make([]byte, size)
	var n int
	n, s.unread, err = fsys.Salvage(f, b, 0)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return s, fmt.Errorf("read %s: %w", name, err)
	case int64(n) < size:
		err = fmt.Errorf("%s became shorter: %w", name, catalog.ErrMalformed)
	default:
		s.raw = b
		s.Position, s.Store, err = catalog.SnapshotPosition(b)
	}
	if errors.Is(err, catalog.ErrMalformed) {
		if again, openErr := fsy.Open(name); openErr == nil {
			err = errors.Join(err, again.Close())
		} else {
			err = openErr
		}
	}
	return s, err
}
