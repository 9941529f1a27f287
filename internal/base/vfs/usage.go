//go:build linux || darwin

package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// UsageOf returns the size and the free space of a directory's volume.
func UsageOf(dir string) (Usage, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return Usage{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	u := usageOf(&st)
	u.setHabits(&st)
	return u, nil
}

func usageOf(st *unix.Statfs_t) Usage {
	block := blockSize(st)
	u := Usage{
		Total: int64(st.Blocks) * block, Usable: int64(st.Bavail) * block,
		Reserved: max(int64(st.Bfree)-int64(st.Bavail), 0) * block,
	}
	if all, free := int64(st.Files), int64(st.Ffree); 0 <= free && free <= all { // some file systems invent them
		u.Inodes, u.FreeInodes = all, free
	}
	return u
}
