//go:build unix && !linux

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// openBeneath is Linux's.
func openBeneath(syscall.RawConn, string, string, int, fs.FileMode) (f *os.File, done bool, err error) {
	return nil, false, nil
}

// readBeneath is Linux's.
func readBeneath(syscall.RawConn, string) (data []byte, done bool, err error) { return nil, false, nil }

// identityBeneath is Linux's.
func identityBeneath(syscall.RawConn, string) string { return "" }

// tryLock takes a BSD lock. It conflicts with other klamm processes and with a second open in this process.
func tryLock(f *os.File) (bool, error) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	if err != nil {
		return false, &os.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
	return true, nil
}

func unlock(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN) // fails only for a closed file
}

// writeBack is Linux's.
func (osFile) writeBack(int64) {}

// syncVolume is Linux's; sync(2) may return before the disk has it.
func syncVolume(*os.File) error { return errors.ErrUnsupported }

func blockSize(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

// Allocate is Linux's.
func Allocate(*os.File, int64) error { return errors.ErrUnsupported }

func (u *Usage) setHabits(*unix.Statfs_t) { u.FreesLate = true }

// projectOf is Linux's.
func projectOf(string) uint32 { return 0 }

// isLastUser is Linux's.
func isLastUser(*os.File) bool { return false }
