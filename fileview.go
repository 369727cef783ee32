package aof

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/inspect"
	"github.com/aof2/aof/internal/segment"
)

// FileKind is the kind of file that [InspectFile] opened.
type FileKind string

// The kinds of files that can be read without their store.
const (
	FileKindPack     FileKind = "pack"     // a pack, from the disk or the bucket
	FileKindHot      FileKind = "hot file" // a journal file
	FileKindSegments FileKind = "segments" // the contents of a pack, decompressed
)

// FileView is a single file of a store, read in isolation: the file may be anywhere, another program may have it open,
// and the rest of the store is not needed. None of these files contains stream names, so streams are identified by
// their ids. A FileView is not safe for concurrent use.
type FileView struct {
	path string
	fs   fsys.FS
	file fsys.File
	lone *inspect.File
}

// InspectFile opens a pack (from the disk or a bucket), a journal file, or a pack that was decompressed with `zstd -d`.
// It recognises the file by its contents, not its name, and returns ErrInvalid for any other file. It takes no lock and
// writes nothing.
func InspectFile(ctx context.Context, path string) (*FileView, error) {
	whole, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	v := &FileView{path: path}
	if v.fs, err = fsys.Dir(filepath.Dir(whole), false); err != nil {
		return nil, err
	}
	if v.file, err = v.fs.Open(filepath.Base(whole)); err != nil {
		return nil, errors.Join(err, v.fs.Close())
	}
	if err := v.open(ctx); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

func (v *FileView) open(ctx context.Context) error {
	size, err := v.file.Size()
	if err != nil {
		return err
	}
	v.lone, err = inspect.Open(ctx, v.file, size)
	switch {
	case errors.Is(err, inspect.ErrForeign):
		return fmt.Errorf("%w: %s is neither a pack, nor a journal file, nor the segments of a pack", ErrInvalid, v.path)
	case err != nil:
		return translate(fmt.Errorf("%s: %w", v.path, err))
	}
	return nil
}

// Kind returns the kind of the file.
func (v *FileView) Kind() FileKind {
	switch v.lone.Kind() {
	case inspect.Pack:
		return FileKindPack
	case inspect.Hot:
		return FileKindHot
	default:
		return FileKindSegments
	}
}

// Sealed reports whether the file itself records where its data ends. An unsealed journal file does not, so its last
// records may never have been acknowledged, and the store may not count them.
func (v *FileView) Sealed() bool { return v.lone.Sealed() }

// Runs lists the runs that the file itself records, by stream id. The names of the streams are empty.
func (v *FileView) Runs() (runs []RunInfo) {
	for _, r := range v.lone.Runs() {
		runs = append(runs, RunInfo{ID: r.Ordinal, First: Seq(r.First), Last: Seq(r.Last), Bytes: r.Bytes})
	}
	return runs
}

// FileDamage is a byte range of a file that fails verification, with the records lost in it. A Length of 0 marks a
// position. ID, First and Last are 0 if the range held no records, or if their stream is not known.
type FileDamage struct {
	Offset, Length int64
	ID             uint32
	First, Last    Seq
	Problem        string
}

// Walk calls fn with every record of the streams with these ids, or of all streams if ids is empty. The order is that
// of the file: stream by stream in a pack, and as appended in a journal file. Walk skips damage and returns it. If fn
// returns an error, Walk stops. fn must not keep any part of the record.
func (v *FileView) Walk(ctx context.Context, ids []uint32, fn func(id uint32, r Record) error) ([]FileDamage, error) {
	var wanted map[uint32]bool
	if len(ids) > 0 {
		wanted = make(map[uint32]bool, len(ids))
		for _, id := range ids {
			wanted[id] = true
		}
	}
	var own error
	var lastType string
	found, err := v.lone.Walk(ctx, wanted, func(id uint32, r segment.Record) error {
		rec := Record{Seq: Seq(r.Seq), Time: time.UnixMilli(r.TimeMs), Data: r.Payload}
		if err := rec.setAttributes(&r, &lastType); err != nil {
			return fmt.Errorf("record %d of stream %d: %w", r.Seq, id, err)
		}
		own = fn(id, rec)
		return own
	})
	damage := make([]FileDamage, len(found))
	for i, d := range found {
		damage[i] = FileDamage{Offset: d.Off, Length: d.Len, ID: d.Ordinal, First: Seq(d.First), Last: Seq(d.Last), Problem: d.Problem}
	}
	if err != nil && own == nil {
		err = translate(fmt.Errorf("%s: %w", v.path, err))
	}
	return damage, err
}

// Close closes the file.
func (v *FileView) Close() error { return errors.Join(v.file.Close(), v.fs.Close()) }
