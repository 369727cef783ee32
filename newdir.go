package aof

import (
	"errors"
	"io/fs"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/fsys"
)

// newDir is a directory in which a store is about to be made from files or a bucket.
type newDir struct {
	fs  fsys.FS        // nil until take opens it, unless the caller has supplied one
	of  fsys.FS        // the store that it becomes a copy of, nil for none
	let []func() error // the close functions, which leave calls in reverse order
}

// check refuses an unsuitable directory before any work is done. It does not create a missing directory, because a
// later check may still fail.
func (d *newDir) check(dir string) error {
	fsy := d.fs
	if fsy == nil {
		there, err := openDir(dir, false)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		defer func() { _ = there.Close() }() // it was only looked at
		fsy = there
	}
	return mayBegin(fsy)
}

// take opens and locks the directory. It is called after check.
func (d *newDir) take(dir string) error {
	if d.fs == nil {
		fsy, err := fsys.DirInPlace(dir, d.of)
		if err != nil {
			return err
		}
		d.fs = fsy
		d.let = append(d.let, fsy.Close)
	}
	if err := mayBegin(d.fs); err != nil {
		return err
	}
	lock, err := d.fs.Lock(lockName, lockNote(time.Now()))
	if err != nil {
		return err
	}
	d.let = append(d.let, lock.Close)
	d.fs = fsys.Guard(d.fs, lock)
	return mayBegin(d.fs)
}

func mayBegin(fsy fsys.FS) error {
	return backup.MayBegin(fsy, append([]string{lockName}, foreign...)...)
}

func (d *newDir) leave() error {
	var errs []error
	for i := len(d.let) - 1; i >= 0; i-- {
		errs = append(errs, d.let[i]())
	}
	return errors.Join(errs...)
}

// foreign are the files that a directory may have before it holds a store: those of a new file system, and those that
// the command keeps there or left there when it was killed.
var foreign = []string{
	"lost+found", "aof.toml", "tokens.toml", "tokens.toml.lock", "tokens.toml.tmp", "first.token",
	"first.token.lock", "first.token.tmp", "history.json.gz", "history.json.gz.lock", "history.json.gz.tmp",
	"pair.txt", "pair.txt.lock", "pair.txt.tmp", "unchecked.txt", "unchecked.txt.lock", "unchecked.txt.tmp",
	"aof.sock",
}
