package fsys

import (
	"path"
	"time"
)

// Sub returns a directory of a tree as a tree of its own. Closing the result leaves the tree open.
func Sub(tree FS, dir string) FS { return &sub{tree, dir} }

type sub struct {
	FS
	dir string
}

func (s *sub) in(name string) string { return path.Join(s.dir, name) }

// Create implements FS.
func (s *sub) Create(name string) (File, error) { return s.file(s.FS.Create(s.in(name))) }

// Open implements FS.
func (s *sub) Open(name string) (File, error) { return s.file(s.FS.Open(s.in(name))) }

// OpenWrite implements FS.
func (s *sub) OpenWrite(name string) (File, error) { return s.file(s.FS.OpenWrite(s.in(name))) }

// Rename implements FS.
func (s *sub) Rename(oldName, newName string) error { return s.FS.Rename(s.in(oldName), s.in(newName)) }

// Remove implements FS.
func (s *sub) Remove(name string) error { return s.FS.Remove(s.in(name)) }

// Mkdir implements FS.
func (s *sub) Mkdir(name string) error { return s.FS.Mkdir(s.in(name)) }

// List implements FS.
func (s *sub) List(dir string) ([]Entry, error) { return s.FS.List(s.in(dir)) }

// SyncDir implements FS.
func (s *sub) SyncDir(dir string) error { return s.FS.SyncDir(s.in(dir)) }

// Lock implements FS.
func (s *sub) Lock(name string, note []byte) (Held, error) { return s.FS.Lock(s.in(name), note) }

// Locked implements FS.
func (s *sub) Locked(name string) (bool, []byte, error) { return s.FS.Locked(s.in(name)) }

// Close implements FS.
func (s *sub) Close() error { return nil }

// subFile is a file that is asked about by its name in a sub.
type subFile struct {
	File
	tree *sub
}

func (s *sub) file(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return subFile{f, s}, nil
}

// Lost implements File.
func (f subFile) Lost(name string) error { return f.File.Lost(f.tree.in(name)) }

// Glance implements File.
func (f subFile) Glance(name string, d time.Duration) error { return f.File.Glance(f.tree.in(name), d) }
