package testbroker

import (
	"os"

	"klamm/internal/base/vfs"
)

// sparseDisks are the machine's disks, except that a reserve file only has a size and takes no space. Tests keep their
// files in memory, where the system would clear the 32 MiB of each broker's reserve page by page.
type sparseDisks struct{ vfs.Disks }

// OpenReserve implements vfs.Disks.
func (d sparseDisks) OpenReserve(path string, flag int) (vfs.Reserve, error) {
	f, err := d.Disks.OpenReserve(path, flag)
	if err != nil {
		return nil, err
	}
	return sparseReserve{f}, nil
}

// Allocated implements vfs.Disks.
func (sparseDisks) Allocated(path string) int64 {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return info.Size()
}

type sparseReserve struct{ vfs.File }

// Allocate implements vfs.Reserve.
func (f sparseReserve) Allocate(n int64) error { return f.Truncate(n) }
