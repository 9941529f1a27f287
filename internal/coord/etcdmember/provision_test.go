package etcdmember

import (
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
)

func TestAnAllocationOnAFullDiskNeedsOneLoanAtATime(t *testing.T) {
	v := volume.New("full", func() (vfs.Usage, error) { return vfs.Usage{Total: 1 << 30}, nil }, nil)
	const want = walFileBytes + 1
	has := int64(4096)
	err := allocateInSteps(v, has, want, func(size int64) error {
		if size-has > provisionStep {
			return syscall.ENOSPC
		}
		has = size
		return nil
	})
	if err != nil || has != want {
		t.Errorf("the file has %d bytes, want %d: %v", has, want, err)
	}
}
