package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A process that is being started has copies of all descriptors until it runs its program.
func TestALockEndsWithCloseWhileACopyOfItIsOpen(t *testing.T) {
	dir, err := OpenOS(t.TempDir())
	must(t, err)
	defer dir.Close()
	for range 2 {
		lock, err := dir.Lock(".lock")
		must(t, err)
		copied, err := unix.FcntlInt(lock.(interface{ Fd() uintptr }).Fd(), unix.F_DUPFD_CLOEXEC, 0)
		must(t, err)
		defer unix.Close(copied)
		must(t, lock.Close())
	}
}
