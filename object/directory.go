package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/minio/crc64nvme"

	"github.com/aof2/aof/internal/fsys"
)

// copyBytes is written to a file at once; the context is looked at in between.
const copyBytes = 256 << 10

// Directory keeps each object in a file that contains exactly that object, so other programs can read it, or copy it
// back. Its checksum is in a file next to it, .NAME.sums. An object without one, put there by hand, is equally valid;
// its content is read when its checksum or version is needed. Other names that begin with a dot belong to the directory
// itself: .lock, and .tmp for files being written.
//
// Puts and deletes hold .lock while they change names, so that conditions also apply between processes. If the file
// system's locks do not reach other machines, they apply on one machine only. If the lock stays taken for longer than a
// moment, the error is ErrUnavailable, and nothing has happened. Content is written and synced without the lock.
//
// If the directory is moved away or replaced while it is in use, every call is ErrUnavailable until it is back. It is
// in use once an object was found or put. Before that it may be a mount point, so one that replaces it is accepted.
//
// A directory that does not exist is an empty bucket, whose ErrNotFound is also fs.ErrNotExist. Only the first put
// creates it. So merely looking never creates a directory where a disk is not mounted or a name is misspelled.
type Directory struct {
	path    string                  // "" where the tree was given
	tree    atomic.Pointer[fsys.FS] // nil as long as there is none: see begin
	inUse   atomic.Bool             // an object was found or put, so the tree is never exchanged
	changes chan struct{}           // holds one value while nobody in this process changes names

	mu struct {
		sync.Mutex
		closed bool
		made   map[string]bool // directories that are there durably
		temps  *temps          // nil until something is put
	}
}

// OpenDirectory returns the store in a directory. If the directory does not exist, the first put creates it.
func OpenDirectory(dir string) (*Directory, error) {
	dir, err := filepath.Abs(dir) // the process may go elsewhere before the first put
	if err != nil {
		return nil, diskError("open", dir, err)
	}
	d := newDirectory()
	d.path = dir
	if err := d.begin(false); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, diskError("open", dir, err)
	}
	return d, nil
}

// NewDirectory returns the store in a file tree, and closes the tree at the end.
//
// Deprecated: the type of its argument is internal. Use OpenDirectory, and in tests package objecttest.
func NewDirectory(tree fsys.FS) *Directory {
	d := newDirectory()
	d.tree.Store(&tree)
	return d
}

func newDirectory() *Directory {
	d := &Directory{changes: make(chan struct{}, 1)}
	d.mu.made = map[string]bool{".": true}
	d.changes <- struct{}{}
	return d
}

// begin opens the tree if that has not been done. One that is not there is made, or is fs.ErrNotExist. One that is open and has
// lost its name is not used any more: what is put there nobody finds who opens the directory, and what others have put is missing.
func (d *Directory) begin(create bool) error {
	old := d.tree.Load()
	var lost error
	if old != nil {
		if lost = (*old).Lost(); lost == nil || d.inUse.Load() || d.path == "" {
			return lost
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tree.Load() != old {
		return nil
	}
	if d.mu.closed {
		return fs.ErrClosed
	}
	tree, err := fsys.Dir(d.path, create && old == nil)
	if err != nil {
		return cmp.Or(lost, err)
	}
	if d.tree.Store(&tree); old != nil {
		_ = (*old).Close() // nothing was written there
	}
	return nil
}

// fs is the tree. Every verb begins before it uses that.
func (d *Directory) fs() fsys.FS { return *d.tree.Load() }

// Address implements Store.
func (d *Directory) Address() string {
	if d.path == "" {
		return ""
	}
	return "file://" + filepath.ToSlash(d.path)
}

// Close implements Store.
func (d *Directory) Close() error {
	d.mu.Lock()
	t := d.mu.temps
	d.mu.temps, d.mu.closed = nil, true
	d.mu.Unlock()
	if d.tree.Load() == nil {
		return nil
	}
	return errors.Join(t.close(), d.fs().Close())
}

// Put implements Store.
func (d *Directory) Put(ctx context.Context, key string, body Body, opts PutOptions) (Info, error) {
	if err := CheckKey(key); err != nil {
		return Info{}, err
	}
	info, err := d.put(ctx, key, body, opts)
	return info, diskError("put", key, err)
}

func (d *Directory) put(ctx context.Context, key string, body Body, opts PutOptions) (Info, error) {
	if err := d.begin(true); err != nil {
		return Info{}, err
	}
	d.inUse.Store(true)
	t, err := d.temporary()
	if err != nil {
		return Info{}, err
	}
	tmp, err := t.write(ctx, key, body)
	if err != nil {
		return Info{}, err
	}
	defer t.remove(tmp) // when it has not got its name
	if err := d.makeParents(path.Dir(key)); err != nil {
		return Info{}, parentError(key, err)
	}
	unlock, err := d.lock(ctx)
	if err != nil {
		return Info{}, err
	}
	defer unlock()
	old, err := d.present(ctx, key, opts)
	if err != nil {
		return Info{}, err
	}
	if err := d.place(t, tmp, key, sum{body.Checksum, body.Size}, old); err != nil {
		return Info{}, err
	}
	return infoOf(key, sum{body.Checksum, body.Size}), nil
}

// parentError says that a key lies below another one.
func parentError(key string, err error) error {
	if errors.Is(err, fs.ErrExist) || notThere(err) {
		return &Error{Op: "put", Key: key, Kind: ErrInvalidKey, Err: fmt.Errorf("a part of it is an object already: %w", err)}
	}
	return err
}

// present returns what the object to be replaced is, nil if there is none, or why it must not be replaced.
func (d *Directory) present(ctx context.Context, key string, opts PutOptions) (*sum, error) {
	f, err := d.fs().Open(key)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if opts.IfMatch != "" {
			return nil, &Error{Op: "put", Key: key, Kind: ErrChanged, Err: err}
		}
		return nil, nil
	case notThere(err):
		return nil, &Error{Op: "put", Key: key, Kind: ErrInvalidKey, Err: fmt.Errorf("it is a part of another: %w", err)}
	case err != nil:
		return nil, err
	}
	defer f.Close()
	if opts.IfAbsent {
		return nil, d.refuse(key, ErrExists)
	}
	known, err := d.describe(ctx, key, f)
	if err != nil {
		return nil, err
	}
	if opts.IfMatch != "" && opts.IfMatch != version(known.sum) {
		return nil, d.refuse(key, ErrChanged)
	}
	return &known.sum, nil
}

// refuse says that an object is in the way, and only once it is sure to stay there: it may have been put by a process
// that died before it could see to that.
func (d *Directory) refuse(key string, kind error) error {
	if err := d.fs().SyncDir(path.Dir(key)); err != nil {
		return err
	}
	return &Error{Op: "put", Key: key, Kind: kind}
}

// place gives a complete file its name. At no moment do the sums beside the object lack those of its content: both the
// old and the new stand there while it is not known which of them the name has.
func (d *Directory) place(t *temps, tmp, key string, now sum, old *sum) error {
	sums := []sum{now}
	if old != nil && *old != now {
		sums = append(sums, *old)
	}
	if err := d.writeSums(t, key, sums); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			d.forgetParents() // somebody removed them; the next try makes them again
		}
		return err
	}
	if old != nil {
		if err := d.fs().SyncDir(path.Dir(key)); err != nil {
			return err
		}
	}
	if err := d.fs().Rename(tmp, key); err != nil {
		return err
	}
	return halfDone("put", key, d.fs().SyncDir(path.Dir(key)))
}

// Delete implements Store.
func (d *Directory) Delete(ctx context.Context, key string) error {
	if err := CheckKey(key); err != nil {
		return err
	}
	switch err := d.begin(false); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return diskError("delete", key, err)
	}
	unlock, err := d.lock(ctx)
	if err != nil {
		return diskError("delete", key, err)
	}
	defer unlock()
	return diskError("delete", key, d.remove(key))
}

// remove removes the object first: sums without an object mean nothing.
func (d *Directory) remove(key string) error {
	f, err := d.fs().Open(key) // a directory could be removed as well, and is no object
	if err == nil {
		f.Close()
		err = d.fs().Remove(key)
	}
	if err != nil && !notThere(err) {
		return err
	}
	if err := d.fs().Remove(sumsName(key)); err != nil && !notThere(err) {
		return halfDone("delete", key, err)
	}
	if err := d.fs().SyncDir(path.Dir(key)); err != nil && !notThere(err) {
		return halfDone("delete", key, err)
	}
	return nil
}

// makeParents makes a directory and what is above it, durably.
func (d *Directory) makeParents(dir string) error {
	d.mu.Lock()
	made := d.mu.made[dir]
	d.mu.Unlock()
	if made {
		return nil
	}
	above := path.Dir(dir)
	if err := d.makeParents(above); err != nil {
		return err
	}
	if err := d.fs().Mkdir(dir); err != nil {
		return err
	}
	// It may have been made by a process that died before it synced.
	if err := d.fs().SyncDir(above); err != nil {
		return err
	}
	d.mu.Lock()
	d.mu.made[dir] = true
	d.mu.Unlock()
	return nil
}

func (d *Directory) forgetParents() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.made = map[string]bool{".": true}
}

// lock keeps everybody else, in this process and others, from changing names.
func (d *Directory) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-d.changes:
	}
	err = ctx.Err()
	var held io.Closer
	if err == nil {
		held, err = d.fs().Lock(lockName, nil)
	}
	if err != nil {
		d.changes <- struct{}{}
		return nil, err
	}
	return func() {
		held.Close()
		d.changes <- struct{}{}
	}, nil
}

// fill copies a body into a file and makes it durable.
func fill(ctx context.Context, f fsys.File, key string, body Body) error {
	buf := make([]byte, min(copyBytes, body.Size))
	crc := uint64(0)
	for off := int64(0); off < body.Size; {
		if err := ctx.Err(); err != nil {
			return err
		}
		p := buf[:min(int64(len(buf)), body.Size-off)]
		if n, err := body.Data.ReadAt(p, off); n < len(p) {
			return fmt.Errorf("read the data to upload: %w", err)
		}
		if _, err := f.WriteAt(p, off); err != nil {
			return err
		}
		crc = crc64nvme.Update(crc, p)
		off += int64(len(p))
	}
	if crc != body.Checksum {
		return &Error{Op: "put", Key: key, Kind: ErrChecksum, Err: fmt.Errorf("%016x arrived, %016x was announced", crc, body.Checksum)}
	}
	return f.Sync()
}
