//go:build !unix

package logfile

import "io/fs"

// idOf is zero: this system does not say it with the other facts about a file.
func idOf(fs.FileInfo) id { return id{} }
