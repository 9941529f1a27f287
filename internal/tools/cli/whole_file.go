package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"klamm/internal/base/wholefile"
	"klamm/internal/tools/ops"
)

// writeWhole creates a file that gets its name only when write has succeeded. A pipe or a device is written directly.
func writeWhole(path string, replace bool, write func(io.Writer) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return fileError("write", path, err)
		}
		return fileError("write", path, cmp.Or(write(f), f.Close()))
	}
	checkFree := func() error {
		if _, err := os.Lstat(path); err == nil && !replace {
			return &ops.Error{Text: "the file " + path + " exists", Next: "Choose another name, or replace it with --force."}
		}
		return nil
	}
	if err := checkFree(); err != nil {
		return err
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil { // it is new
		target = path
	}
	return fileError("write", path, wholefile.Write(target, func(f *os.File) error {
		if err := write(f); err != nil {
			return err
		}
		// Hours may have passed since the first check. The sync of a large file takes long too, so it comes before.
		return cmp.Or(f.Sync(), checkFree())
	}))
}

// fileError names the user's file in an error of the file system. It returns other errors as they are.
func fileError(action, path string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return &ops.Error{Text: fmt.Sprintf("could not %s %s: %v", action, path, e.Err), Cause: err}
	}
	return err
}
