package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Shared holds named arrays of numbers that outlive the process, but not the machine's boot. A store to an array needs
// no system call.
type Shared interface {
	// Read returns a copy of an array.
	Read(name string) ([]int64, error)
	// Extend adds at least one page of zeros to an array, and returns the new part. It creates a missing array.
	Extend(name string) ([]atomic.Int64, error)
	// Rename gives an array the name of another one, which it replaces in one step. Its parts stay usable.
	Rename(from, to string) error
	// Remove removes an array, if it exists. Its parts stay usable.
	Remove(name string) error
}

// SharedDir is a Shared with files in a directory in memory, such as /dev/shm. Other accounts may write to it.
type SharedDir string

// open opens a regular file of this account that has no other name.
func (d SharedDir) open(name string, flag int) (*os.File, int64, error) {
	f, err := os.OpenFile(filepath.Join(string(d), name), flag|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil {
		if st := info.Sys().(*syscall.Stat_t); !info.Mode().IsRegular() || int(st.Uid) != os.Geteuid() || st.Nlink > 1 {
			err = fmt.Errorf("%s is not a file of this account", f.Name())
		}
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

// Read implements Shared.
func (d SharedDir) Read(name string) ([]int64, error) {
	f, size, err := d.open(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	numbers := make([]int64, size/8)
	_, err = io.ReadFull(f, unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(numbers))), 8*len(numbers)))
	return numbers, errors.Join(err, f.Close())
}

// Extend implements Shared. The pages stay mapped until the process ends, so that a late store cannot crash it.
func (d SharedDir) Extend(name string) ([]atomic.Int64, error) {
	f, size, err := d.open(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // the mapping does not need the descriptor
	// The page is written, because a store to a hole would end the process if the volume is full.
	zeros := make([]byte, os.Getpagesize())
	if _, err := f.WriteAt(zeros, size); err != nil {
		return nil, err
	}
	page, err := unix.Mmap(int(f.Fd()), size, len(zeros), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, &fs.PathError{Op: "mmap", Path: f.Name(), Err: err}
	}
	return unsafe.Slice((*atomic.Int64)(unsafe.Pointer(&page[0])), len(page)/8), nil
}

// Rename implements Shared.
func (d SharedDir) Rename(from, to string) error {
	return os.Rename(filepath.Join(string(d), from), filepath.Join(string(d), to))
}

// Remove implements Shared.
func (d SharedDir) Remove(name string) error {
	if err := os.Remove(filepath.Join(string(d), name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// MemShared is a Shared for tests. Its pages are small. The zero value is empty.
type MemShared struct {
	// Full makes Extend fail.
	Full atomic.Bool

	mu     sync.Mutex
	arrays map[string][][]atomic.Int64
}

// Read implements Shared.
func (m *MemShared) Read(name string) (numbers []int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.arrays[name] == nil {
		return nil, fs.ErrNotExist
	}
	for _, page := range m.arrays[name] {
		for i := range page {
			numbers = append(numbers, page[i].Load())
		}
	}
	return numbers, nil
}

// Extend implements Shared.
func (m *MemShared) Extend(name string) ([]atomic.Int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Full.Load() {
		return nil, syscall.ENOSPC
	}
	if m.arrays == nil {
		m.arrays = map[string][][]atomic.Int64{}
	}
	page := make([]atomic.Int64, 16)
	m.arrays[name] = append(m.arrays[name], page)
	return page, nil
}

// Rename implements Shared.
func (m *MemShared) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.arrays[from] == nil {
		return fs.ErrNotExist
	}
	m.arrays[to] = m.arrays[from]
	delete(m.arrays, from)
	return nil
}

// Remove implements Shared.
func (m *MemShared) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.arrays, name)
	return nil
}

// Clone returns the arrays after the process was killed: its later stores do not reach the clone.
func (m *MemShared) Clone() *MemShared {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &MemShared{arrays: map[string][][]atomic.Int64{}}
	for name, pages := range m.arrays {
		for _, page := range pages {
			copied := make([]atomic.Int64, len(page))
			for i := range page {
				copied[i].Store(page[i].Load())
			}
			c.arrays[name] = append(c.arrays[name], copied)
		}
	}
	return c
}
