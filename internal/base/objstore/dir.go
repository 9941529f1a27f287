package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// dir is a Store in a directory. It never creates the directory itself, which may be on a volume that is not mounted.
type dir string

// partSuffix marks a file that is being written.
const partSuffix = ".part"

func (d dir) path(key string) string { return filepath.Join(string(d), filepath.Clean("/"+key)) }

// do runs f until ctx ends, because a network file system can hang. It tells a missing object from a missing directory.
func (d dir) do(ctx context.Context, key string, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		err := f()
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s: %w", key, ErrNotFound)
			if _, gone := os.Stat(string(d)); gone != nil {
				err = setupErrorf("the directory %s does not exist; create or mount it", string(d))
			}
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the directory %s has not responded: %w", string(d), ctx.Err())
	}
}

func (d dir) Put(ctx context.Context, key string, data []byte) error {
	name := d.path(key)
	return d.do(ctx, key, func() error {
		err := os.Mkdir(filepath.Dir(name), 0o700)
		if err == nil {
			err = syncDir(string(d))
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err = writeFile(name+partSuffix, data); err == nil {
			err = os.Rename(name+partSuffix, name)
		}
		if err != nil {
			_ = os.Remove(name + partSuffix) // otherwise Sweep removes it
			return err
		}
		return syncDir(filepath.Dir(name))
	})
}

func writeFile(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	n := writeDirect(name, data)
	_, err = f.WriteAt(data[n:], int64(n))
	return errors.Join(err, f.Sync(), f.Close())
}

func syncDir(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d dir) Get(ctx context.Context, key string) ([]byte, error) {
	var data []byte
	err := d.do(ctx, key, func() (err error) {
		data, err = os.ReadFile(d.path(key))
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (d dir) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	own := make([]byte, len(dst)) // a read that hangs outlives the call
	err := d.do(ctx, key, func() error {
		f, err := os.Open(d.path(key))
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err = f.ReadAt(own, position); err == io.EOF {
			return fmt.Errorf("%s: %w", key, ErrShort)
		}
		return err
	})
	if err == nil {
		copy(dst, own)
	}
	return err
}

// files is like List, with the files that are being written.
func (d dir) files(ctx context.Context, folder, after string) ([]Object, error) {
	var files []Object
	err := d.do(ctx, folder, func() error {
		entries, err := os.ReadDir(d.path(folder))
		for _, e := range entries {
			key := folder + "/" + e.Name()
			if e.IsDir() || key <= after {
				continue
			}
			if info, err := os.Stat(d.path(key)); err == nil {
				files = append(files, Object{Key: key, Size: info.Size()})
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return err
	})
	if err != nil {
		return nil, exceptNotFound(err)
	}
	return files, nil
}

func (d dir) List(ctx context.Context, folder, after string) ([]Object, error) {
	files, err := d.files(ctx, folder, after)
	return slices.DeleteFunc(files, func(o Object) bool { return strings.HasSuffix(o.Key, partSuffix) }), err
}

func (d dir) Delete(ctx context.Context, key string) error {
	return exceptNotFound(d.do(ctx, key, func() error { return os.Remove(d.path(key)) }))
}

func exceptNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// Sweep removes what a crash during a Put has left in a folder, if isOver accepts the key of that Put.
func Sweep(ctx context.Context, s Store, folder string, isOver func(key string) bool) error {
	d, ok := s.(dir)
	if !ok {
		return nil
	}
	entries, err := d.files(ctx, folder, "")
	for _, e := range entries {
		if key, isPart := strings.CutSuffix(e.Key, partSuffix); isPart && isOver(key) {
			err = errors.Join(err, d.Delete(ctx, key+partSuffix))
		}
	}
	return err
}
