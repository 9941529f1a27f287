package testcluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const thinBytes = 320 << 20

// NewThin mounts "ext4", "xfs" or "btrfs" on a thin volume: a loop device whose blocks come from a pool. Options
// for the mount may follow, as in "ext4,data=journal".
func NewThin(t testing.TB, path, fileSystem string) *Disk {
	t.Helper()
	fileSystem, options, _ := strings.Cut(fileSystem, ",")
	d := &Disk{Path: path, t: t, options: "loop," + options, pool: NewTmpfs(t, path+".pool", thinBytes+1<<20)}
	mkfs := map[string]string{"ext4": makeExt4, "xfs": "mkfs.xfs -q", "btrfs": "mkfs.btrfs -q"}[fileSystem]
	d.run("truncate", "--size", fmt.Sprint(thinBytes), d.thinImage())
	d.run(append(strings.Fields(mkfs), d.thinImage())...)
	d.mount("-o", d.options, d.thinImage())
	d.run("fallocate", "--length", fmt.Sprint(thinBytes), d.thinImage())
	d.run("fstrim", d.Path) // only the journal and the tables keep their blocks
	return d
}

func (d *Disk) thinImage() string { return filepath.Join(d.pool.Path, "image") }

// ExhaustPool makes a thin volume refuse writes to its unused blocks until GrowPool. The file system still has space,
// and its journal still works. The loop device may report no error for a write that begins in a used block.
func (d *Disk) ExhaustPool() {
	d.Sync()
	d.pool.Fill(0)
}

// GrowPool ends ExhaustPool.
func (d *Disk) GrowPool() { d.pool.Unfill() }

// Remount leaves only what a thin volume has stored. No process may use it.
func (d *Disk) Remount() {
	must(d.t, syscall.Unmount(d.Path, 0))
	d.run("mount", "-o", d.options, d.thinImage(), d.Path)
}

// Spoil changes the block of a thin volume that has a text. Reads of it then fail on Btrfs, once it has left the cache.
func (d *Disk) Spoil(text []byte) {
	d.t.Helper()
	d.Sync()
	f, err := os.OpenFile(d.thinImage(), os.O_RDWR, 0)
	must(d.t, err)
	image, err := unix.Mmap(int(f.Fd()), 0, thinBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(d.t, err)
	if !bytes.Contains(image, text) {
		d.t.Fatalf("no block has %q", text)
	}
	for at := bytes.Index(image, text); at >= 0; at = bytes.Index(image, text) {
		image[at]++
	}
	must(d.t, errors.Join(unix.Munmap(image), f.Close()))
}

// NewOverlay mounts overlayfs at a new directory. Its files are in the directory "upper" of another disk.
func NewOverlay(t testing.TB, path string, on *Disk) *Disk {
	t.Helper()
	var options []string
	for _, layer := range []string{"lower", "upper", "work"} {
		dir := filepath.Join(on.Path, layer)
		must(t, os.MkdirAll(dir, 0o700))
		options = append(options, layer+"dir="+dir)
	}
	d := &Disk{Path: path, t: t}
	d.mount("-t", "overlay", "-o", strings.Join(options, ","), "klamm")
	return d
}
