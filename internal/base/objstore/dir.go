package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// dir is a Store in a directory. It never creates the directory itself, which may be on a volume that is not mounted.
type dir struct {
	root    string
	silence time.Duration
	calls   chan struct{} // limits the running calls, because each that hangs holds a thread
}

func openDir(root string) *dir {
	// A server of NFS is silent for 90 seconds after its restart.
	return &dir{root: root, silence: 2 * time.Minute, calls: make(chan struct{}, 256)}
}

func (d *dir) path(key string) string { return filepath.Join(d.root, filepath.Clean("/"+key)) }

// do runs f until it is silent or ctx ends, because a network file system can hang. So f can outlive the call.
func (d *dir) do(ctx context.Context, f func(context.Context, watchdog) error) error {
	ctx, w, stop := watch(ctx, d.silence)
	defer stop()
	done := make(chan error, 1)
	select {
	case d.calls <- struct{}{}:
		go func() {
			done <- d.explain(f(ctx, w))
			<-d.calls
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		if ctx.Err() == nil {
			return err
		}
	case <-ctx.Done():
	}
	return fmt.Errorf("the directory %s: %w", d.root, context.Cause(ctx))
}

func (d *dir) explain(err error) error {
	switch {
	case isDefinite(err) || errors.Is(err, syscall.ESTALE) || errors.Is(err, syscall.EHOSTDOWN) || os.IsTimeout(err):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return setupErrorf("the directory %s does not exist; create or mount it", d.root)
	case errors.Is(err, fs.ErrPermission):
		return setupErrorf("%w; all brokers need one user id, or a common group that owns the directory, with the mode "+
			"2770 and rights to all its content", err)
	}
	return setupError{err}
}

// find calls use with the path of a key. It tells a missing object from a directory that is missing or not mounted.
func (d *dir) find(key string, use func(name string) error) error {
	if err := use(d.path(key)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, err := os.ReadDir(d.root)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !e.Type().IsRegular() }) {
		return fmt.Errorf("%s: %w", d.root, ErrEmptyDir)
	}
	if err := use(d.path(key)); !errors.Is(err, fs.ErrNotExist) { // it may just have been mounted
		return err
	}
	return fmt.Errorf("%s: %w", key, ErrNotFound)
}

const readBytes = 256 << 10

// read passes up to size bytes from a position to receive. The pipe keeps a read that hangs from the caller's buffer.
func (d *dir) read(ctx context.Context, key string, position, size int64, receive func(io.Reader)) error {
	from, to := io.Pipe()
	done := make(chan error, 1)
	go func() {
		defer to.Close()
		done <- d.do(ctx, func(_ context.Context, w watchdog) error {
			var f *os.File
			err := d.find(key, func(name string) (err error) {
				f, err = os.Open(name)
				return err
			})
			if err != nil {
				return err
			}
			defer f.Close()
			buf := readBuffers.Get().(*[readBytes]byte)
			defer readBuffers.Put(buf)
			_, err = io.CopyBuffer(to, watchedBody{io.NopCloser(io.NewSectionReader(f, position, size)), w}, buf[:])
			return err
		})
	}()
	receive(from)
	return <-done
}

var readBuffers = sync.Pool{New: func() any { return new([readBytes]byte) }}

func (d *dir) Get(ctx context.Context, key string) (data []byte, _ error) {
	err := d.read(ctx, key, 0, math.MaxInt64, func(r io.Reader) { data, _ = io.ReadAll(r) }) // read has the error
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (d *dir) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	var short error
	err := d.read(ctx, key, position, int64(len(dst)), func(r io.Reader) { _, short = io.ReadFull(r, dst) })
	if err == nil && short != nil {
		return fmt.Errorf("%s: %w", key, ErrShort)
	}
	return err
}

// files returns the files in a folder whose keys wants accepts, in order.
func (d *dir) files(ctx context.Context, folder string, wants func(key string) bool) ([]Object, error) {
	var files []Object
	err := d.do(ctx, func(ctx context.Context, w watchdog) error {
		var entries []fs.DirEntry
		err := d.find(folder, func(name string) (err error) {
			entries, err = os.ReadDir(name)
			return err
		})
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrEmptyDir) {
			return nil
		}
		for _, e := range entries {
			if key := folder + "/" + e.Name(); err == nil && !e.IsDir() && wants(key) {
				w.progress()
				err = exceptNotFound(d.find(key, func(name string) error {
					info, err := os.Stat(name)
					if err == nil {
						files = append(files, Object{Key: key, Size: info.Size(), Written: info.ModTime()})
					}
					return cmp.Or(err, ctx.Err())
				}))
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

func isPart(key string) bool { return strings.HasSuffix(key, partSuffix) }

func (d *dir) List(ctx context.Context, folder, after string) ([]Object, error) {
	return d.files(ctx, folder, func(key string) bool { return key > after && !isPart(key) })
}

func (d *dir) Delete(ctx context.Context, key string) error {
	return exceptNotFound(d.do(ctx, func(context.Context, watchdog) error { return d.find(key, os.Remove) }))
}

// Sweep removes what a crash during a Put has left in a folder, if isOver accepts the key of that Put.
func Sweep(ctx context.Context, s Store, folder string, isOver func(key string) bool) error {
	d, ok := s.(*dir)
	if !ok {
		return nil
	}
	parts, err := d.files(ctx, folder, isPart)
	for _, part := range parts {
		if isOver(strings.TrimSuffix(part.Key, partSuffix)) {
			err = errors.Join(err, d.Delete(ctx, part.Key))
		}
	}
	return err
}
