package vfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSyncfsOnlyCountsWhereItReportsErrors(t *testing.T) {
	for _, c := range []struct {
		release    string
		fileSystem uint32
		want       bool
	}{
		{"5.8.0-63-generic", unix.EXT4_SUPER_MAGIC, true},
		{"5.14.0-427.el9.x86_64", unix.XFS_SUPER_MAGIC, true},
		{"6.1", unix.BTRFS_SUPER_MAGIC, true},
		{"5.7.19", unix.EXT4_SUPER_MAGIC, false},
		{"4.18.0-553.el8", unix.XFS_SUPER_MAGIC, false},
		{"6.1.0", unix.OVERLAYFS_SUPER_MAGIC, false},
		{"6.1.0", unix.FUSE_SUPER_MAGIC, false},
		{"", unix.EXT4_SUPER_MAGIC, false},
	} {
		if got := syncfsReports(c.release, c.fileSystem); got != c.want {
			t.Errorf("Linux %q, file system %#x: %v", c.release, c.fileSystem, got)
		}
	}
}

func TestAFileThatIsOnTheDiskStays(t *testing.T) {
	dir, err := OpenOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for _, size := range []int{0, 1, diskAlignment, compareChunk, 2*compareChunk + 77} {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(i % 251)
		}
		written := WriteFile(dir, "f", data)
		if rewritten, err := RewriteIfLost(dir, "f", int64(size/3)); rewritten || errors.Join(written, err) != nil {
			t.Errorf("%d bytes: rewritten %v, %v, %v", size, rewritten, written, err)
		}
	}
}
