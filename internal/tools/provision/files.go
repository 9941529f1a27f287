package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"klamm/internal/base/ownership"
	"klamm/internal/base/wholefile"
)

// The modes of files.
const (
	public = 0o644
	secret = 0o600
)

// File is a file to write.
type File struct {
	Name string // below a directory
	Data []byte
	Mode fs.FileMode
}

// Write replaces files in their order, each as a whole, because a broker may run in the directory.
func Write(dir string, files []File) error {
	for _, f := range files {
		if err := replace(filepath.Join(dir, f.Name), f); err != nil {
			return err
		}
	}
	return nil
}

func replace(path string, f File) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return wholefile.Write(path, func(part *os.File) error {
		_, err := part.Write(f.Data)
		return errors.Join(err, part.Chmod(f.Mode), ownership.Inherit(part.Name()))
	})
}

// exists also reports a file that cannot be examined, so that it is not replaced.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// checkEmpty returns an error if a directory has files that are not hidden. It may be absent.
func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && e.Name() != "lost+found" {
			return fmt.Errorf("%s has files that may belong to another cluster, such as %s: use an empty folder", dir, e.Name())
		}
	}
	return err
}
