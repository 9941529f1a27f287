package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// call runs a system call with the file's descriptor, and repeats it after a signal.
func call(f *os.File, op string, do func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = do(int(fd))
		}
	})
	if closed != nil {
		err = os.ErrClosed
	}
	if err != nil {
		return &os.PathError{Op: op, Path: f.Name(), Err: err}
	}
	return nil
}

// fileSystemOf returns the magic number of a file's file system, or 0.
func fileSystemOf(f *os.File) uint32 {
	var st unix.Statfs_t
	if call(f, "statfs", func(fd int) error { return unix.Fstatfs(fd, &st) }) != nil {
		return 0
	}
	return uint32(st.Type)
}

func (f osFile) syncData() error { return call(f.File, "sync", unix.Fdatasync) }

// awaitWriteBack only trusts sync_file_range where a write ends with that of its pages. On overlayfs the call does
// nothing, and Btrfs has further steps.
func (f osFile) awaitWriteBack() error {
	if kind := fileSystemOf(f.File); kind != unix.EXT4_SUPER_MAGIC && kind != unix.XFS_SUPER_MAGIC {
		return f.syncData()
	}
	err := call(f.File, "write back", func(fd int) error {
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	})
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) { // in a sandbox
		return f.syncData()
	}
	return err
}

func (f osFile) readDisk(b []byte, off int64) (n int, err error) {
	clear(b) // Btrfs reads from its cache after all if the buffer's memory was never touched
	err = call(f.File, "read", func(fd int) error {
		if ignoresDirect(fd) {
			return errors.ErrUnsupported
		}
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_DIRECT); err != nil {
			return errors.ErrUnsupported
		}
		var readErr error
		n, readErr = unix.Pread(fd, b, off)
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0); err != nil {
			return err
		}
		if readErr == unix.EINVAL { // it needs another alignment
			return errors.ErrUnsupported
		}
		return readErr
	})
	return max(n, 0), err
}

// ignoresDirect reports whether a file is known to be read from the cache in spite of O_DIRECT, as on ext4 with
// data=journal. From Linux 6.1 on, statx reports an alignment of 0 then. Btrfs reports no alignment at all.
func ignoresDirect(fd int) bool {
	var st unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st)
	return err == nil && st.Mask&unix.STATX_DIOALIGN != 0 && st.Dio_offset_align == 0
}

func (f osFile) dropCache() {
	_ = f.syncData() // only clean pages are dropped. After an error, reads show what the disk has
	_ = call(f.File, "fadvise", func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

// syncVolume writes all data of d's file system to the disk. It returns the errors since d was opened or last synced,
// or errors.ErrUnsupported if it would not learn of them.
func syncVolume(d *os.File) error {
	if err := call(d, "syncfs", unix.Syncfs); err != nil {
		return err
	}
	var system unix.Utsname
	if unix.Uname(&system) != nil || !syncfsReports(unix.ByteSliceToString(system.Release[:]), fileSystemOf(d)) {
		return errors.ErrUnsupported
	}
	return nil
}

// syncfsReports reports whether syncfs is known to return the errors of write-backs. It does so since Linux 5.8
// (sync(2)), but not for file systems that pass their writes on to another one, as overlayfs does.
func syncfsReports(release string, fileSystem uint32) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || major < 5 || major == 5 && minor < 8 {
		return false
	}
	switch fileSystem {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}
