//go:build linux || darwin

package aofhttp

import "syscall"

// inodes are those of the disk that has a directory. Both are 0 if the disk does not say.
func inodes(dir string) (free, all uint64) {
	var st syscall.Statfs_t
	if syscall.Statfs(dir, &st) != nil {
		return 0, 0
	}
	return st.Ffree, st.Files
}
