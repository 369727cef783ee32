//go:build !linux

package logfile

import "io/fs"

// unread takes each change of a file for writing.
func unread(fs.FileInfo) bool { return true }
