//go:build linux

package main

import (
	"context"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The slow disk is like a cloud's volume. A sync is an operation, and so is a read or a write of up to slowTransfer.
const (
	slowSync       = 2 * time.Millisecond
	slowOperations = 3000 // a second
	slowBurst      = 30   // operations that an idle disk takes at once
	slowTransfer   = 256 << 10

	imageName, imageSize = "image", 8 << 30
)

// serveImage mounts a directory with the slow disk's image. Its bytes are in memory, so the real disk has no part in
// the figures.
func serveImage(dir string) error {
	runtime.GOMAXPROCS(64) // no request may wait for another one that sleeps in a system call
	memory, err := unix.MemfdCreate(imageName, unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	if err := unix.Ftruncate(memory, imageSize); err != nil {
		return err
	}
	root := new(fs.Inode)
	server, err := fs.Mount(dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMountStrict: true, MaxWrite: slowTransfer, DisableXAttrs: true},
		OnAdd: func(ctx context.Context) {
			root.AddChild(imageName, root.NewPersistentInode(ctx, &slowImage{memory: memory}, fs.StableAttr{}), false)
		}})
	if err != nil {
		return err
	}
	server.Wait()
	return nil
}

// A slowImage is a file of FUSE.
type slowImage struct {
	fs.Inode
	memory int // a file descriptor
	quota  quota
}

func (*slowImage) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, imageSize
	return 0
}

func (*slowImage) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (m *slowImage) Read(_ context.Context, _ fs.FileHandle, b []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	sleepUntil(m.quota.admit(time.Now()))
	n, err := unix.Pread(m.memory, b, at)
	return fuse.ReadResultData(b[:max(n, 0)]), fs.ToErrno(err)
}

func (m *slowImage) Write(_ context.Context, _ fs.FileHandle, b []byte, at int64) (uint32, syscall.Errno) {
	sleepUntil(m.quota.admit(time.Now()))
	n, err := unix.Pwrite(m.memory, b, at)
	return uint32(max(n, 0)), fs.ToErrno(err)
}

// Fsync is the loop device's cache flush.
func (m *slowImage) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	sleepUntil(m.quota.admit(time.Now()).Add(slowSync))
	return 0
}

// A quota spaces operations out to slowOperations.
type quota struct {
	mu   sync.Mutex
	last time.Time // the slot of the latest operation, which is in the past while a burst is left
}

// admit returns the time at which an operation may begin.
func (q *quota) admit(now time.Time) time.Time {
	const gap = time.Second / slowOperations
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = later(q.last, now.Add(-slowBurst*gap)).Add(gap)
	return later(q.last, now)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
