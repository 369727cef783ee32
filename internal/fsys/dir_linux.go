package fsys

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// The requests for locks that belong to an open file.
const (
	setClaim = unix.F_OFD_SETLK
	getClaim = unix.F_OFD_GETLK
)

// syncFile leaves out the times of the file, which a log does not need and
// which cost a second write.
func syncFile(f *os.File) error {
	if err := withDescriptor(f, unix.Fdatasync); err != nil {
		return fmt.Errorf("fdatasync %s: %w", f.Name(), err)
	}
	return nil
}

// allocate ignores the present length: reserving what is already there is
// free, and fills the holes in it.
func allocate(f *os.File, _, size int64) error {
	err := withDescriptor(f, func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return errNotOffered
	}
	return err
}

// written trusts only file systems that are known to find holes by the same metadata that they read by, so that a hole
// reads as zeros. ZFS has reported freshly written data as a hole. Unwritten space counts as data while a read keeps it
// in the page cache. So small parts at the end are read and checked for zeros.
func written(f *os.File, size int64) (int64, error) {
	parts, err := dataIn(f, size)
	if err != nil {
		return 0, fmt.Errorf("look for data in %s: %w", f.Name(), err)
	}
	for n := len(parts); n > 0; n-- {
		from, to := parts[n-1][0], parts[n-1][1]
		if to-from > zeroBytes {
			return to, nil
		}
		b := make([]byte, to-from)
		if _, err := f.ReadAt(b, from); err != nil {
			return 0, err
		}
		if slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) {
			return to, nil
		}
	}
	return 0, nil
}

// dataIn lists where the data of a file begins and ends. If the file system is not trusted, it lists the whole file.
func dataIn(f *os.File, size int64) (parts [][2]int64, err error) {
	err = withDescriptor(f, func(fd int) error {
		var st unix.Statfs_t
		if err := unix.Fstatfs(fd, &st); err != nil {
			return err
		}
		if kind := uint32(st.Type); kind != unix.EXT4_SUPER_MAGIC && kind != unix.XFS_SUPER_MAGIC {
			parts = [][2]int64{{0, size}}
			return nil
		}
		for at := int64(0); at < size; {
			from, err := unix.Seek(fd, at, unix.SEEK_DATA)
			if errors.Is(err, unix.ENXIO) {
				return nil // there is no more
			}
			if err != nil {
				return err
			}
			if at, err = unix.Seek(fd, from, unix.SEEK_HOLE); err != nil {
				return err
			}
			parts = append(parts, [2]int64{from, min(at, size)})
		}
		return nil
	})
	return parts, err
}

// confirm reserves a block that the file already has. ext4 opens a transaction for that, which fails with EROFS or EIO
// after a disk error or a shutdown (ext4_journal_check_start). Any other result means that its journal is alive.
func confirm(f *os.File) error {
	err := withDescriptor(f, func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, 1) })
	if errors.Is(err, unix.EROFS) || errors.Is(err, unix.EIO) {
		return fmt.Errorf("the file system no longer accepts changes: %w", err)
	}
	return nil
}

// writeBack leaves out the page that the range ends in. The next write changes that page too, so it would be written to
// the disk twice.
func writeBack(f *os.File, off, n int64) error {
	const page = 4096
	n = (off+n)/page*page - off
	if n <= 0 {
		return nil
	}
	err := withDescriptor(f, func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ESPIPE) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	return err
}

func dropCache(f *os.File) error {
	err := withDescriptor(f, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL) {
		return nil
	}
	return err
}

// overrules reports whether this process is root and may override the permissions of other users' files. In a
// container, root may lack that right.
func overrules() bool {
	if os.Geteuid() != 0 {
		return false
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData // this version fills two
	err := unix.Capget(&header, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_DAC_OVERRIDE) != 0
}

func usage(dir *os.File) (Usage, error) {
	var st unix.Statfs_t
	if err := withDescriptor(dir, func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return Usage{}, fmt.Errorf("fstatfs: %w", err)
	}
	unit := int64(st.Frsize)
	reserved := max(0, int64(st.Bfree)-int64(st.Bavail))
	return Usage{Free: int64(st.Bavail) * unit, Total: int64(st.Blocks) * unit, Reserved: reserved * unit}, nil
}
