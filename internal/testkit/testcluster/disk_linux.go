package testcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"klamm/internal/base/vfs"
)

// Disk is a small, real file system. It needs root.
type Disk struct {
	Path string // where it is mounted

	t       testing.TB
	frozen  bool
	mounted bool
	image   *os.File // of a loop device
	pool    *Disk    // of a thin volume
	options string   // with which it is mounted
}

// makeExt4 leaves no reserve for root.
const makeExt4 = "mkfs.ext4 -q -b 4096 -m 0 -E lazy_journal_init=1"

// NewExt4 mounts ext4 on a loop device at a new directory.
func NewExt4(t testing.TB, path string, size int64) *Disk {
	return newLoop(t, path, size, makeExt4, "loop,noinit_itable")
}

// NewExt4WithInodes is NewExt4 with room for about so many files.
func NewExt4WithInodes(t testing.TB, path string, size int64, inodes int) *Disk {
	return newLoop(t, path, size, fmt.Sprint(makeExt4, " -N ", inodes), "loop,noinit_itable")
}

// NewXFS is like NewExt4, for at least 300 MB.
func NewXFS(t testing.TB, path string, size int64) *Disk {
	return newLoop(t, path, size, "mkfs.xfs -q", "loop,nouuid") // CutPower mounts a copy
}

// NewBtrfs is like NewExt4.
func NewBtrfs(t testing.TB, path string, size int64) *Disk {
	return newLoop(t, path, size, "mkfs.btrfs -q", "loop")
}

func newLoop(t testing.TB, path string, size int64, mkfs, options string) *Disk {
	t.Helper()
	d, image := &Disk{Path: path, t: t, options: options}, path+".img"
	must(t, errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size)))
	d.run(append(strings.Fields(mkfs), image)...)
	d.mountImage(image)
	return d
}

func (d *Disk) mountImage(name string) {
	image, err := os.Open(name)
	must(d.t, err)
	d.image = image
	d.mount("-o", d.options, name)
	must(d.t, os.Remove(name)) // the device keeps it
}

// CutPower leaves only what has reached the loop device. The processes that use the disk must be frozen, and kill must
// end them. Unlike a real disk, the device neither loses nor reorders the writes that it has got.
func (d *Disk) CutPower(kill func()) {
	d.t.Helper()
	next := d.Path + ".img"
	Await(d.t, "the disk is copied between two writes", func() (bool, string) {
		before, isIdle := d.requests()
		d.run("cp", "--sparse=always", fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), d.image.Fd()), next)
		after, _ := d.requests()
		return isIdle && after == before, after
	})
	kill()
	d.Unmount()
	d.mountImage(next)
}

// requests returns the counters of the device, and reports whether no request is in flight.
func (d *Disk) requests() (counters string, isIdle bool) {
	const inFlight = 8
	var s unix.Stat_t
	must(d.t, unix.Stat(d.Path, &s))
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(s.Dev), unix.Minor(s.Dev)))
	must(d.t, err)
	return string(text), strings.Fields(string(text))[inFlight] == "0"
}

// NewTmpfs mounts tmpfs at a new directory. It cannot be frozen.
func NewTmpfs(t testing.TB, path string, size int64) *Disk {
	t.Helper()
	d := &Disk{Path: path, t: t}
	d.mount("-t", "tmpfs", "-o", fmt.Sprintf("size=%d,nr_inodes=%d", size, max(size>>16, 2000)), "klamm")
	return d
}

func (d *Disk) run(args ...string) {
	d.t.Helper()
	var own namespace
	must(d.t, own.run("", args...))
}

func (d *Disk) mount(args ...string) {
	must(d.t, os.MkdirAll(d.Path, 0o700))
	d.run(append(append([]string{"mount"}, args...), d.Path)...)
	d.mounted = true
	d.t.Cleanup(d.Unmount)
}

// Unmount discards the disk before the end of the test.
func (d *Disk) Unmount() {
	if d.Thaw(); d.mounted {
		d.mounted = false
		must(d.t, syscall.Unmount(d.Path, syscall.MNT_DETACH))
		_ = d.image.Close() // only read from, and nil for tmpfs
	}
}

// Usage returns what df shows.
func (d *Disk) Usage() vfs.Usage {
	u, err := vfs.UsageOf(d.Path)
	must(d.t, err)
	return u
}

// Sync makes df show all writes and removals so far.
func (d *Disk) Sync() { d.run("sync", "--file-system", d.Path) }

// Fill takes all but some bytes, as another program would. With 0 it takes the last block.
func (d *Disk) Fill(leave int64) {
	d.t.Helper()
	f, err := os.OpenFile(filepath.Join(d.Path, "filler"), os.O_WRONLY|os.O_CREATE, 0o600)
	must(d.t, err)
	info, err := f.Stat()
	must(d.t, err)
	if leave > 0 && d.Usage().CountsLate { // df would not follow the steps below
		d.Sync()
		size := info.Size() + d.Usage().Usable - leave
		must(d.t, errors.Join(vfs.Allocate(f, size), f.Truncate(size), f.Close()))
		d.Sync()
		return
	}
	for at, step := info.Size(), int64(16<<20); step >= 4096; {
		if leave > 0 && d.Usage().Usable-step < leave {
			step /= 4
		} else if err := syscall.Fallocate(int(f.Fd()), 0, at, step); vfs.IsFull(err) {
			step /= 4
		} else if err != syscall.EINTR {
			must(d.t, err)
			at += step
		}
	}
	must(d.t, f.Close())
}

// Unfill takes Fill back.
func (d *Disk) Unfill() { must(d.t, os.Remove(filepath.Join(d.Path, "filler"))) }

// Freeze makes every write wait until Thaw or the end of the test.
func (d *Disk) Freeze() {
	d.run("fsfreeze", "--freeze", d.Path)
	d.frozen = true
	d.t.Cleanup(d.Thaw) // before the processes are killed, which could not end otherwise
}

// Thaw ends Freeze.
func (d *Disk) Thaw() {
	if d.frozen {
		d.frozen = false
		d.run("fsfreeze", "--unfreeze", d.Path)
	}
}

// Break makes every write to the files of ext4 fail, until Repair.
func (d *Disk) Break() { d.setImmutable("+i") }

// Repair ends Break.
func (d *Disk) Repair() { d.setImmutable("-i") }

// setImmutable begins with the directories, so that no file appears or disappears afterwards.
func (d *Disk) setImmutable(mode string) {
	for _, kind := range []string{"d", "f"} {
		d.run("find", d.Path, "-ignore_readdir_race", "-type", kind, "-exec", "chattr", mode, "{}", "+")
	}
}
