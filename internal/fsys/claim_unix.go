//go:build linux || darwin

package fsys

import (
	"hash/fnv"
	"os"

	"golang.org/x/sys/unix"
)

// A name is locked by locking one byte of its directory, at a very high offset. The offset encodes the name and the
// process. A directory cannot be opened for writing, so the lock is a shared one. A process that finds another lock in
// the name's range has to give up.
//
// The locks belong to the open directory. Locks of the process would be lost when it closes any descriptor of that
// directory. They do not conflict with flock, which people use to keep commands apart; otherwise `flock DIR aof ...`
// would deadlock. Network file systems keep these locks local to the machine, as they do with flock on a directory.
// Between machines only the lock of the file counts.
const (
	claimPids  = 24 // bits of the offset that identify the process
	claimNames = 38 // bits that identify the name
)

func claimRange(kind int16, name string) unix.Flock_t {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // it never fails
	return unix.Flock_t{Type: kind, Start: int64(h.Sum64()>>(64-claimNames)) << claimPids, Len: 1 << claimPids}
}

// claim locks a name in its directory until dir is closed. It returns the process that has the name already, or 0. If
// the system does not offer such locks, the lock of the file has to suffice.
func claim(dir *os.File, name string) (holder int) {
	place := claimRange(unix.F_RDLCK, name)
	place.Start += int64(os.Getpid()) & (1<<claimPids - 1)
	place.Len = 1
	err := withDescriptor(dir, func(fd int) error { return unix.FcntlFlock(uintptr(fd), setClaim, &place) })
	if err != nil {
		return 0
	}
	return claimant(dir, name)
}

// unclaim releases a name, for the same reason as unlock.
func unclaim(dir *os.File, name string) {
	all := claimRange(unix.F_UNLCK, name)
	_ = withDescriptor(dir, func(fd int) error { return unix.FcntlFlock(uintptr(fd), setClaim, &all) })
}

// claimant is the process that has locked a name in its directory, other than through dir, 0 for none.
func claimant(dir *os.File, name string) int {
	at := claimRange(unix.F_WRLCK, name) // a write lock conflicts with every shared lock
	begin := at.Start
	err := withDescriptor(dir, func(fd int) error { return unix.FcntlFlock(uintptr(fd), getClaim, &at) })
	if err != nil || at.Type == unix.F_UNLCK {
		return 0
	}
	return max(1, int(at.Start-begin))
}
