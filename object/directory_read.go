package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/minio/crc64nvme"

	"github.com/aof2/aof/internal/fsys"
)

// smallBytes is what is read instead of being looked up: the objects that are ever replaced are small, and what was read
// from one file belongs together whoever replaces it meanwhile.
const smallBytes = 64 << 10

// Get implements Store.
func (d *Directory) Get(ctx context.Context, key string, r Range) (io.ReadCloser, Info, error) {
	if err := CheckKey(key); err != nil {
		return nil, Info{}, err
	}
	body, info, err := d.get(ctx, key, r)
	return body, info, diskError("get", key, err)
}

func (d *Directory) get(ctx context.Context, key string, r Range) (io.ReadCloser, Info, error) {
	f, err := d.open(ctx, "get", key)
	if err != nil {
		return nil, Info{}, err
	}
	body, info, err := d.read(ctx, f, key, r)
	if err != nil {
		f.Close()
	}
	return body, info, err
}

func (d *Directory) read(ctx context.Context, f fsys.File, key string, r Range) (io.ReadCloser, Info, error) {
	size, err := f.Size()
	if err != nil {
		return nil, Info{}, err
	}
	if !r.Whole() {
		n, err := r.Within(key, size)
		if err != nil {
			return nil, Info{}, err
		}
		part := contextBody{ctx, io.NewSectionReader(f, r.Off, n), f}
		return VerifiedBody(part, Info{Key: key, Size: n}), Info{Key: key, Size: size}, nil
	}
	known, err := d.describe(ctx, key, f)
	if err != nil {
		return nil, Info{}, err
	}
	info := infoOf(key, known.sum)
	want := info
	if known.damaged {
		want.Checksum = ^info.Checksum // other bytes than were put, and which those were is not known
	}
	return VerifiedBody(contextBody{ctx, io.NewSectionReader(f, 0, known.size), f}, want), info, nil
}

// Within returns how much of r there is in an object of this size, or ErrRange if there is nothing.
func (r Range) Within(key string, size int64) (int64, error) {
	if r.Off < 0 || r.Len < 0 || r.Off >= size {
		return 0, &Error{Op: "get", Key: key, Kind: ErrRange, Err: fmt.Errorf("%d bytes from %d on of %d", r.Len, r.Off, size)}
	}
	if n := size - r.Off; r.Len == 0 || r.Len > n {
		return n, nil
	}
	return r.Len, nil
}

// Head implements Store.
func (d *Directory) Head(ctx context.Context, key string) (Info, error) {
	if err := CheckKey(key); err != nil {
		return Info{}, err
	}
	info, err := d.head(ctx, key)
	return info, diskError("head", key, err)
}

func (d *Directory) head(ctx context.Context, key string) (Info, error) {
	f, err := d.open(ctx, "head", key)
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	// It may have been put by a process that died before it synced the name.
	if err := d.fs().SyncDir(path.Dir(key)); err != nil {
		return Info{}, err
	}
	known, err := d.describe(ctx, key, f)
	return infoOf(key, known.sum), err
}

func (d *Directory) open(ctx context.Context, op, key string) (fsys.File, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := d.begin(false); errors.Is(err, fs.ErrNotExist) {
		return nil, &Error{Op: op, Key: key, Kind: ErrNotFound, Err: err}
	} else if err != nil {
		return nil, err
	}
	f, err := d.fs().Open(key)
	if notThere(err) {
		return nil, &Error{Op: op, Key: key, Kind: ErrNotFound}
	}
	d.inUse.Store(true)
	return f, err
}

// described is what is known about the object in an open file.
type described struct {
	sum
	damaged bool // there are sums, and none of them is that of the content
}

// describe tells what object an open file has: from the sums beside it if exactly one of them has its size, else by
// reading it.
func (d *Directory) describe(ctx context.Context, key string, f fsys.File) (described, error) {
	size, err := f.Size()
	if err != nil {
		return described{}, err
	}
	sums, err := d.readSums(key)
	if err != nil {
		return described{}, err
	}
	fit := slices.DeleteFunc(slices.Clone(sums), func(s sum) bool { return s.size != size })
	if len(fit) == 1 && size > smallBytes {
		return described{sum: fit[0]}, nil
	}
	crc, err := checksumOf(ctx, f, size)
	if err != nil {
		return described{}, err
	}
	now := sum{crc, size}
	if len(sums) == 0 || slices.Contains(sums, now) {
		return described{sum: now}, nil
	}
	// Whoever replaced the object meanwhile has written other sums, and this file has left its name.
	if again, err := d.readSums(key); err != nil || !slices.Equal(again, sums) {
		return described{sum: now}, err
	}
	return described{sum: now, damaged: true}, nil
}

func checksumOf(ctx context.Context, f fsys.File, size int64) (uint64, error) {
	buf := make([]byte, min(copyBytes, size))
	crc := uint64(0)
	for off := int64(0); off < size; {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		p := buf[:min(int64(len(buf)), size-off)]
		if n, err := f.ReadAt(p, off); n < len(p) {
			return 0, err
		}
		crc = crc64nvme.Update(crc, p)
		off += int64(len(p))
	}
	return crc, nil
}

func version(s sum) string { return fmt.Sprintf("%016x-%x", s.crc, s.size) }

func infoOf(key string, s sum) Info {
	return Info{Key: key, Size: s.size, Version: version(s), Checksum: s.crc, HasChecksum: true}
}

// List implements Store.
func (d *Directory) List(ctx context.Context, prefix string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		if err := CheckPrefix(prefix); err != nil {
			yield(Info{}, err)
			return
		}
		// Below the last slash of the prefix names have to begin with the rest of it.
		dir := "."
		if i := strings.LastIndexByte(prefix, '/'); i >= 0 {
			dir = prefix[:i]
		}
		if err := d.walk(ctx, dir, prefix, yield); err != nil && !errors.Is(err, errEnough) {
			yield(Info{}, diskError("list", prefix, err))
		}
	}
}

// errEnough says that nobody wants to hear of more.
var errEnough = errors.New("enough")

func (d *Directory) walk(ctx context.Context, dir, prefix string, yield func(Info, error) bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var entries []fsys.Entry
	err := d.begin(false)
	if err == nil {
		entries, err = d.fs().List(dir)
	}
	if notThere(err) {
		return nil
	}
	if err != nil {
		return err
	}
	// A directory stands where its keys do, which begin with its name and a slash.
	slices.SortFunc(entries, func(a, b fsys.Entry) int { return cmp.Compare(listed(a), listed(b)) })
	for _, e := range entries {
		key := path.Join(dir, e.Name)
		switch {
		case checkKey(key) != nil: // the store's own, or nobody's
		case e.Dir && (strings.HasPrefix(key+"/", prefix) || strings.HasPrefix(prefix, key+"/")):
			if err := d.walk(ctx, key, prefix, yield); err != nil {
				return err
			}
		case !e.Dir && strings.HasPrefix(key, prefix):
			if !yield(Info{Key: key, Size: e.Size}, nil) {
				return errEnough
			}
		}
	}
	return nil
}

func listed(e fsys.Entry) string {
	if e.Dir {
		return e.Name + "/"
	}
	return e.Name
}
