package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlocksAreCountedInFragments(t *testing.T) {
	got := usageOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bfree: 10, Bavail: 10, Files: 9, Ffree: 4})
	if want := (Usage{Total: 409600, Usable: 40960, Inodes: 9, FreeInodes: 4}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
