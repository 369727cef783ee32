//go:build unix

package logfile

import (
	"io/fs"
	"syscall"
)

func idOf(info fs.FileInfo) id {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return id{uint64(st.Dev), st.Ino} //nolint:unconvert // its type differs between systems
	}
	return id{}
}
