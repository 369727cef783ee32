//go:build linux || darwin

package fsys

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// openFlags keep an open from waiting for the other end of a fifo. They mean
// nothing to a regular file.
const openFlags = syscall.O_NONBLOCK

// MaxOpen is how many files this process may have open, 0 when that is not bounded or not known.
func MaxOpen() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > math.MaxInt32 {
		return 0
	}
	return int(limit.Cur)
}

// syncDir returns errNotOffered if the file system cannot sync directories. Such a file system either makes names
// durable by itself or cannot at all. Linux answers EINVAL then; file systems in user space have their own answers.
func syncDir(dir *os.File) error {
	err := dir.Sync()
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EOPNOTSUPP) {
		return errNotOffered
	}
	return err
}

func allocated(info fs.FileInfo) int64 {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return info.Size()
	}
	return st.Blocks * 512
}

// tryLock takes the lock if exclusive is set, and otherwise only probes it. held reports that another open file has it.
func tryLock(f *os.File, exclusive bool) (held bool, err error) {
	how := unix.LOCK_SH
	if exclusive {
		how = unix.LOCK_EX
	}
	err = withDescriptor(f, func(fd int) error { return unix.Flock(fd, how|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return true, nil
	}
	if err == nil && !exclusive {
		unlock(f)
	}
	if errors.Is(err, unix.ENOLCK) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EOPNOTSUPP) {
		err = fmt.Errorf("this file system does not support locks (such as NFS without its lock daemon, "+
			"or Lustre without the flock option): %w", err)
	}
	return false, err
}

// unlock releases the lock of f. Closing f is not enough: a child process shares the open file, and with it the lock,
// from its fork until its exec.
func unlock(f *os.File) {
	_ = withDescriptor(f, func(fd int) error { return unix.Flock(fd, unix.LOCK_UN) }) // closing f is the fallback
}

func diskFull(error) bool { return false }

// inodesOut reports whether the file system of dir is out of inodes, regardless of free bytes. Some file systems
// allocate inodes on demand and report a total of 0.
func inodesOut(dir *os.File) bool {
	var st unix.Statfs_t
	err := withDescriptor(dir, func(fd int) error { return unix.Fstatfs(fd, &st) })
	return err == nil && st.Files > 0 && st.Ffree == 0
}

// withDescriptor calls do with f's descriptor, which cannot be closed
// meanwhile, and calls it again while signals interrupt it.
func withDescriptor(f *os.File, do func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var doErr error
	err = conn.Control(func(fd uintptr) {
		for {
			if doErr = do(int(fd)); !errors.Is(doErr, unix.EINTR) {
				return
			}
		}
	})
	if err != nil {
		return fmt.Errorf("%w: %w", fs.ErrClosed, err) // the only reason there is
	}
	return doErr
}
