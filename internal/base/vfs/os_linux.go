package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// openBeneath opens a name below a directory with openat2 (Linux 5.6). The file is always in the directory: names and
// symbolic links that lead elsewhere are refused. path is the file's path in messages. done is false if the system
// cannot do this, if the directory was closed, or if a rename elsewhere made the result uncertain. The caller then uses
// os.Root.
func openBeneath(dir syscall.RawConn, name, path string, flag int, perm fs.FileMode) (f *os.File, done bool, err error) {
	fd, done, err := openDescriptor(dir, name, flag, perm)
	if !done || err != nil {
		return nil, done, err
	}
	return os.NewFile(uintptr(fd), path), true, nil
}

func openDescriptor(dir syscall.RawConn, name string, flag int, perm fs.FileMode) (fd int, done bool, err error) {
	how := unix.OpenHow{Flags: uint64(flag) | unix.O_CLOEXEC | unix.O_LARGEFILE, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_MAGICLINKS}
	if flag&os.O_CREATE != 0 {
		how.Mode = uint64(perm.Perm())
	}
	// Each read that follows an append would change the inode for its access time, also with relatime. For the file of
	// another user this flag fails with EPERM, and os.Root opens it.
	if flag&os.O_RDWR != 0 {
		how.Flags |= unix.O_NOATIME
	}
	if gone := dir.Control(func(at uintptr) { // keeps the directory open meanwhile
		for err = unix.EINTR; err == unix.EINTR; {
			fd, err = unix.Openat2(int(at), name, &how)
		}
	}); gone != nil {
		return -1, false, nil
	}
	switch err {
	case nil:
		return fd, true, nil
	case unix.ENOENT, unix.EEXIST, unix.EMFILE, unix.ENFILE, unix.EACCES, unix.EISDIR, unix.ENOTDIR, unix.ENOSPC, unix.EIO, unix.EROFS:
		return -1, true, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return -1, false, nil
}

// readBeneath reads a whole file below a directory. done has the same meaning as for openBeneath. A start reads two
// small files for each partition, which does not need an os.File.
func readBeneath(dir syscall.RawConn, name string) (data []byte, done bool, err error) {
	fd, done, err := openDescriptor(dir, name, os.O_RDONLY, 0)
	if !done || err != nil {
		return nil, done, err
	}
	defer func() { _ = unix.Close(fd) }() // opened for reading: nothing to lose
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, true, &fs.PathError{Op: "stat", Path: name, Err: err}
	}
	data = make([]byte, st.Size)
	for n := 0; n < len(data); {
		got, err := unix.Pread(fd, data[n:], int64(n))
		switch {
		case err == unix.EINTR:
		case err != nil:
			return nil, true, &fs.PathError{Op: "read", Path: name, Err: err}
		case got == 0: // truncated in the meantime
			return data[:n], true, nil
		default:
			n += got
		}
	}
	return data, true, nil
}

// identityBeneath returns a file's inode number and time of creation. The number alone is soon used again.
func identityBeneath(dir syscall.RawConn, name string) string {
	var st unix.Statx_t
	var err error
	if gone := dir.Control(func(at uintptr) {
		err = unix.Statx(int(at), name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &st)
	}); gone != nil || err != nil {
		return ""
	}
	if st.Mask&unix.STATX_BTIME == 0 {
		st.Btime = unix.StatxTimestamp{}
	}
	return fmt.Sprintf("%d.%d.%d", st.Ino, st.Btime.Sec, st.Btime.Nsec)
}

// tryLock takes an open-file-description lock. It conflicts with the POSIX locks that Java takes in another process,
// and with a second open in this process. A POSIX lock would not conflict with the latter.
func tryLock(f *os.File) (bool, error) {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	if err != nil {
		return false, &os.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
	return true, nil
}

func unlock(f *os.File) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}) // fails only for a closed file
}

// writeBack begins the writing of dirty pages. It does not use the file system's journal, so it does not delay writers
// of other files. It must not wait for the pages, because that would take their errors from the next sync.
func (f osFile) writeBack(size int64) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, size, unix.SYNC_FILE_RANGE_WRITE) // the next sync returns its errors
}

// blockSize returns the unit of a volume's numbers of blocks. Bsize is only the best size of a write: the shared
// folders of Docker Desktop report 1 MiB.
func blockSize(st *unix.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }

// Allocate takes the disk space for the first n bytes of a file, without a change of its size or content. The error
// matches errors.ErrUnsupported if the file system cannot do that.
func Allocate(f *os.File, n int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, n); err != unix.EINTR {
			return os.NewSyscallError("fallocate", err)
		}
	}
}

// setHabits sets the fields that follow from the type of the file system.
func (u *Usage) setHabits(st *unix.Statfs_t) {
	switch uint32(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.TMPFS_MAGIC:
	case unix.XFS_SUPER_MAGIC:
		u.Speculates = true
	case unix.BTRFS_SUPER_MAGIC:
		u.FreesLate, u.CountsLate = true, true
	default:
		u.FreesLate = true
	}
}

// projectOf returns the id of a directory's project quota, or 0.
func projectOf(dir string) uint32 {
	const getAttributes = 0x801c581f // FS_IOC_FSGETXATTR
	var attributes struct {
		_       [3]uint32
		project uint32
		_       [3]uint32
	}
	if d, err := os.Open(dir); err == nil { // without projects, the call fails and leaves the 0
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, d.Fd(), getAttributes, uintptr(unsafe.Pointer(&attributes)))
		_ = d.Close() // opened for reading
	}
	return attributes.project
}

// isLastUser reports whether a file has no name, and is not open anywhere else. Linux grants a write lease only then.
func isLastUser(f *os.File) bool {
	var st unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || st.Nlink > 0 {
		return false
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}
