// Package wholefile writes the files of commands, such as exports and keys, so that a crash leaves no part of one.
// A broker's own files go through package vfs instead.
package wholefile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write creates or replaces a file durably. It passes a new file beside path to write, and renames it only if write
// succeeds. Only the owner can read the file, unless write changes its mode.
func Write(path string, write func(*os.File) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*.partial")
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // err has the cause
		return err
	}
	return syncDir(dir)
}

// syncDir makes a rename durable. People also export to network shares that cannot sync a directory, and to drop boxes
// that they may not read. The file is whole there too, so neither is an error.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err == nil {
		err = cmp.Or(d.Sync(), d.Close())
	}
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
