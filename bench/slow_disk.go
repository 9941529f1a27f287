//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"klamm/internal/testkit/testproc"
)

// The slow disk is ext4 on a loop device, whose image another process serves (slow_disk_image.go). Both mounts are in
// private namespaces, and the device detaches itself after its last use. So not even kill -9 leaves anything behind.

// withSlowDisk mounts a new slow disk below dir while use runs.
func withSlowDisk(ctx context.Context, dir string, use func(mounted string) error) (err error) {
	if dir, err = os.MkdirTemp(dir, "slow"); err != nil {
		return err
	}
	served, mounted, log := filepath.Join(dir, "served"), filepath.Join(dir, "mounted"), filepath.Join(dir, "log")
	if err := errors.Join(os.Mkdir(served, 0o700), os.Mkdir(mounted, 0o700)); err != nil {
		return err
	}
	// The server's namespace must not have the ext4. At its exit, it would wait for itself to answer the unmount.
	server, err := startProcess(log, append([]string{"unshare", "--mount"}, withRole("disk", served)...)...)
	if err != nil {
		return err
	}
	defer server.Kill()
	if served, err = filepath.Abs(served); err != nil {
		return err
	}
	image := filepath.Join(fmt.Sprintf("/proc/%d/root", server.Pid()), served, imageName)
	err = await(ctx, 10*time.Millisecond, func() (bool, error) {
		if !server.Running() {
			return false, errors.New(testproc.EndOf(log))
		}
		_, err := os.Stat(image)
		return err == nil, nil
	})
	if err != nil {
		return err
	}
	if err := mountImage(ctx, image, mounted); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Unmount(mounted, unix.MNT_DETACH)) }()
	if err := checkSlowDisk(mounted); err != nil {
		return err
	}
	return use(mounted)
}

// mountImage formats and mounts a file. It has no journal, with which the sync of an append would flush twice.
func mountImage(ctx context.Context, image, at string) error {
	device, err := attachLoop(image)
	if err != nil {
		return fmt.Errorf("attach a loop device: %w", err)
	}
	defer device.Close()
	_, err = output(ctx, "mkfs.ext4", "-q", "-O", "^has_journal", "-E", "nodiscard,lazy_itable_init=1", device.Name())
	if err != nil {
		return err
	}
	return os.NewSyscallError("mount", unix.Mount(device.Name(), at, "ext4", 0, "noinit_itable"))
}

// attachLoop returns a device that stays attached while it is open or mounted.
func attachLoop(image string) (*os.File, error) {
	file, err := os.OpenFile(image, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	device, err := os.OpenFile(fmt.Sprint("/dev/loop", n), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(file.Fd())}
	config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO
	if err := unix.IoctlLoopConfigure(int(device.Fd()), &config); err != nil {
		return nil, errors.Join(err, device.Close())
	}
	return device, nil
}

// checkSlowDisk measures the disk, and fails if it is faster than it should be.
func checkSlowDisk(dir string) error {
	const syncs, readers, reads, block = 100, 8, 200, 4096
	path := filepath.Join(dir, "check")
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer os.Remove(path)
	defer f.Close()
	var took []float64
	for range syncs {
		_, err := f.Write(make([]byte, block))
		began := time.Now()
		if err := errors.Join(err, unix.Fdatasync(int(f.Fd()))); err != nil {
			return err
		}
		took = append(took, ms(time.Since(began)))
	}
	direct, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer direct.Close()
	aligned, err := unix.Mmap(-1, 0, readers*block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer unix.Munmap(aligned)
	var all errgroup.Group
	began := time.Now()
	for reader := range readers {
		all.Go(func() (err error) {
			buf := aligned[reader*block:][:block]
			for i := 0; i < reads && err == nil; i++ {
				_, err = direct.ReadAt(buf, int64(2*reader*block)) // with gaps, or the kernel would merge the reads
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	perSecond := readers * reads / time.Since(began).Seconds()
	fmt.Printf("the slow disk takes %s ms to sync an append, and allows %s reads a second\n",
		number(median(took)), number(perSecond))
	if median(took) < ms(slowSync) || perSecond > 1.1*slowOperations {
		return errors.New("the slow disk is too fast")
	}
	return nil
}
