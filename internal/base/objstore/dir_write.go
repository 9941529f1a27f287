package objstore

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"klamm/internal/base/ownership"
)

// partSuffix marks a file that is being written.
const partSuffix = ".part"

func (d *dir) Put(ctx context.Context, key string, data []byte) error {
	name := d.path(key)
	return d.do(ctx, func(ctx context.Context, w watchdog) error {
		mode, err := d.makeFolder(filepath.Dir(name))
		if err != nil {
			return err
		}
		if err = writeFile(ctx, w, name+partSuffix, mode&0o660, data); err == nil {
			err = os.Rename(name+partSuffix, name)
		}
		if err != nil {
			_ = os.Remove(name + partSuffix) // otherwise Sweep removes it
			return err
		}
		return syncDir(filepath.Dir(name))
	})
}

// shared has the mode bits of a directory whose content is for its whole group, as for brokers with different user ids.
// Without setgid, the rights would go to each writer's own group.
const shared = fs.ModeSetgid | 0o070

// makeFolder creates a folder unless it exists, and returns the mode of new folders.
func (d *dir) makeFolder(name string) (fs.FileMode, error) {
	root, err := os.Stat(d.root)
	if err != nil {
		return 0, err
	}
	mode := fs.FileMode(0o700)
	if root.Mode()&shared == shared {
		mode |= shared
	}
	switch err := os.Mkdir(name, mode.Perm()); {
	case errors.Is(err, fs.ErrExist):
		return mode, nil
	case err != nil:
		return 0, err
	}
	overrideUmask(name, mode)
	return mode, errors.Join(ownership.Inherit(name), syncDir(d.root))
}

func overrideUmask(name string, mode fs.FileMode) {
	if mode&shared != 0 {
		_ = os.Chmod(name, mode) // some shares have fixed modes
	}
}

func writeFile(ctx context.Context, w watchdog, name string, mode fs.FileMode, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	overrideUmask(name, mode)
	_, err = writeFrom(ctx, w, f, data, writeDirect(ctx, w, name, data))
	return errors.Join(err, ownership.Inherit(name), f.Sync(), f.Close())
}

const (
	block      = 4096 // the unit of direct writes
	writeBytes = 2 << 20
)

// writeDirect writes the whole blocks of a large object past the page cache, and returns their size. That saves a
// copy, and leaves the cache to the logs. Go aligns large buffers as this requires. If the buffer or the file system
// does not allow it, the caller writes the rest as usual, and gets any real error then.
func writeDirect(ctx context.Context, w watchdog, name string, data []byte) int {
	const least = 1 << 20
	if len(data) < least {
		return 0
	}
	f, err := os.OpenFile(name, os.O_WRONLY|direct, 0)
	if err != nil {
		return 0
	}
	n, err := writeFrom(ctx, w, f, data[:len(data)/block*block], 0)
	if errors.Join(err, f.Close()) != nil {
		return 0
	}
	return n
}

// writeFrom writes data from a position on, and returns the position that it has reached.
func writeFrom(ctx context.Context, w watchdog, f *os.File, data []byte, at int) (int, error) {
	for at < len(data) {
		n, err := w.nextWrite(ctx, at, min(len(data)-at, writeBytes))
		if err == nil {
			_, err = f.WriteAt(data[at:at+n], int64(at))
		}
		if err != nil {
			return at, err
		}
		at += n
	}
	return at, nil
}

func syncDir(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
