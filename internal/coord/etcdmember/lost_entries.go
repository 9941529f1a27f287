package etcdmember

import (
	"errors"
	"fmt"
	"path/filepath"

	"klamm/internal/base/vfs"
)

// rewriteLostEntries makes sure that the disk has the end of the write-ahead log. etcd ends the process when a sync
// fails. It would then find the refused entries in the page cache, and append after a hole that the next boot shows.
func rewriteLostEntries(dataDir string) error {
	file := newestLogFile(dataDir)
	if file == "" {
		return nil
	}
	dir, err := vfs.OpenOS(filepath.Dir(file))
	if err == nil {
		_, err = vfs.RewriteIfLost(dir, filepath.Base(file), 0)
		err = errors.Join(err, dir.Close())
	}
	if err != nil {
		return fmt.Errorf("make sure that %s is on the disk: %w", file, err)
	}
	return nil
}
