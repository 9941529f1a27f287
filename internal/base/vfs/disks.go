package vfs

import (
	"os"
	"path/filepath"
	"syscall"

	"klamm/internal/base/ownership"
)

// Disks are the volumes of a machine, which are named by the paths on them. A path holds nothing open, so a failed disk
// can be unmounted.
type Disks interface {
	// OpenDir opens a directory, and creates it if it is missing.
	OpenDir(path string) (Dir, error)
	// Device identifies the volume of a directory.
	Device(dir string) (Device, error)
	// Usage returns the size and the free space of a directory's volume.
	Usage(dir string) (Usage, error)
	// OpenReserve opens a file for writing, without a Guard. flag is 0 or os.O_CREATE.
	OpenReserve(path string, flag int) (Reserve, error)
	// Allocated returns the bytes of a file that take disk space, or 0 if there is no such file.
	Allocated(path string) int64
}

// Device is a file system, or the part of it under one project quota.
type Device struct {
	Number  uint64
	Project uint32
}

// Dir is a directory on a volume that can fill.
type Dir interface {
	FS
	// SetGuard gives the directory a guard. It must be called before the directory is used.
	SetGuard(Guard)
}

// Reserve is a file that can take disk space without writes.
type Reserve interface {
	File
	// Allocate is like the function of that name.
	Allocate(n int64) error
}

// OSDisks are the Disks of the operating system.
type OSDisks struct{}

// OpenDir implements Disks. Only this user can access a new directory. Missing parents get the usual permissions.
func (OSDisks) OpenDir(path string) (Dir, error) {
	ownership.Borrow(path)
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(path)), 0o755); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, DirPerm); err != nil {
		return nil, err
	}
	dir, err := OpenOS(path)
	if err != nil {
		return nil, err
	}
	return dir, nil
}

// Device implements Disks.
func (OSDisks) Device(dir string) (Device, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return Device{}, err
	}
	return Device{uint64(info.Sys().(*syscall.Stat_t).Dev), projectOf(dir)}, nil
}

// Usage implements Disks.
func (OSDisks) Usage(dir string) (Usage, error) { return UsageOf(dir) }

// OpenReserve implements Disks. It follows no symbolic link.
func (OSDisks) OpenReserve(path string, flag int) (Reserve, error) {
	f, err := os.OpenFile(path, flag|os.O_WRONLY|syscall.O_NOFOLLOW, FilePerm)
	if err != nil {
		return nil, err
	}
	return osFile{File: f}, nil
}

// Allocated implements Disks.
func (OSDisks) Allocated(path string) int64 {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return min(info.Size(), taken(info))
}

// Allocate implements Reserve.
func (f osFile) Allocate(n int64) error { return Allocate(f.File, n) }
