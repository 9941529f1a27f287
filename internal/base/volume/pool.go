package volume

import (
	"cmp"
	"path/filepath"

	"klamm/internal/base/vfs"
)

// This file decides which directories take their space from one pool. A device number does not tell: directories with
// quotas have one device, and the subvolumes of Btrfs and ZFS have several.

// Holds reports whether a directory is on a volume of a Set, and under the same limit.
func (v *Volume) Holds(dir string) bool {
	device, err := v.reserve.disks.Device(dir)
	if err != nil || device != v.device {
		return false
	}
	own, errOwn := v.usage()
	other, err := v.reserve.disks.Usage(dir)
	return errOwn != nil || err != nil || distance(own.Total, other.Total) <= own.Total/100 // the size varies on ZFS
}

// SharesSpaceWith reports whether files in a directory take space from the volume. Besides those that it holds, these
// are the directories with the same free space.
func (v *Volume) SharesSpaceWith(dir string) bool {
	if v.Holds(dir) {
		return true
	}
	before, errBefore := v.usage()
	other, err := v.reserve.disks.Usage(dir)
	after, errAfter := v.usage()
	return cmp.Or(errBefore, err, errAfter) == nil &&
		distance(other.Usable, before.Usable) <= distance(after.Usable, before.Usable)+mib/16
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// Same reports whether two real directories are on one device, or will be when they are created.
func Same(a, b string) bool { return nearestDevice(a) == nearestDevice(b) }

func nearestDevice(dir string) uint64 {
	device, err := vfs.OSDisks{}.Device(dir)
	if parent := filepath.Dir(dir); err != nil && parent != dir {
		return nearestDevice(parent)
	}
	return device.Number
}
