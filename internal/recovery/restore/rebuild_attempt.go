package restore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// RebuildAttempt is the content of logfile.Restore. It shows that a log dir has nothing but downloads, so that `klamm
// cluster restore` can be repeated there. That changes only this file, because the store may need other brokers to run.
type RebuildAttempt struct {
	URL         string      `json:"url"`
	Point       archive.Key `json:"point"`
	SkipDamaged bool        `json:"skip_damaged,omitempty"`
}

// ReadAttempt returns the note of a log dir, if it has a readable one.
func ReadAttempt(dir vfs.FS) (a RebuildAttempt, found bool) {
	data, err := vfs.ReadFile(dir, logfile.Restore)
	found = err == nil && json.Unmarshal(data, &a) == nil && a.Point.IsValid()
	return a, found
}

// Write replaces the note of a log dir.
func (a RebuildAttempt) Write(dir vfs.FS) error {
	data, _ := json.Marshal(a) // no field can fail
	return vfs.WriteFileAtomic(dir, logfile.Restore, data)
}

// beginAttempt returns the attempt that the log dirs continue, or else the one from the store.
func (o RebuildOptions) beginAttempt(a RebuildAttempt) (RebuildAttempt, error) {
	dirs := slices.DeleteFunc(slices.Clone(o.Dirs), func(d commitlog.DirSpec) bool { return d.Err != nil })
	hasOnlyDownloads := len(o.Logs.Logs())+len(o.Logs.Held()) == 0
	for _, d := range dirs {
		switch noted, found := ReadAttempt(d.FS); {
		case found && noted.Point != a.Point:
			return a, fmt.Errorf("the log dir %s has downloads from another restore point than the metadata store; "+
				"give the broker empty log dirs", d.Path)
		case found:
			a.URL, a.SkipDamaged, hasOnlyDownloads = noted.URL, a.SkipDamaged || noted.SkipDamaged, true
		}
	}
	if !hasOnlyDownloads {
		return a, nil // checkNoOtherLogs decides
	}
	for _, d := range dirs {
		if err := a.Write(d.FS); err != nil {
			o.Log.Warn("cannot record the restore in a log dir, so klamm cluster restore cannot be repeated",
				"dir", d.Path, "err", err)
		}
	}
	return a, nil
}

func (o RebuildOptions) endAttempt() error {
	for _, d := range o.Dirs {
		if d.Err != nil {
			continue
		}
		if _, found := ReadAttempt(d.FS); !found {
			continue
		}
		if err := cmp.Or(d.FS.Remove(logfile.Restore), d.FS.SyncDir(".")); err != nil {
			return fmt.Errorf("end the restore in %s: %w", d.Path, err)
		}
	}
	return nil
}
