package commitlog

import (
	"os"
	"path"
	"slices"
	"strings"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Keep marks a log durably so that its records are never removed. Retention and compaction skip it, and its deletion
// renames the directory to a name that ends in "-stray". A log without records gets no mark.
func (l *Log) Keep() error {
	l.lockSegments()
	defer l.unlockSegments()
	if l.kept.Load() || !l.onDisk.Load() || l.LogEndOffset() == 0 {
		return nil
	}
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.markDurably(logfile.Keep); err != nil {
		return l.ioError(err)
	}
	l.kept.Store(true)
	return nil
}

// Release removes the mark of Keep.
func (l *Log) Release() error {
	l.lockSegments()
	defer l.unlockSegments()
	if !l.kept.Load() {
		return nil
	}
	if err := l.usable(); err != nil {
		return err
	}
	if err := removeIfThere(l.dir.fs.Remove(l.path(logfile.Keep))); err != nil {
		return l.ioError(err)
	}
	l.kept.Store(false)
	return nil
}

// Kept reports whether the log is marked by Keep.
func (l *Log) Kept() bool { return l.kept.Load() }

// markDurably creates an empty file in the log's directory.
func (l *Log) markDurably(name string) error {
	f, err := l.dir.fs.OpenFile(l.path(name), os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	if err != nil {
		return err
	}
	err = f.Sync()
	_ = f.Close() // nothing was written
	if err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// KeptLog is the directory of a log that is never removed: it is marked by Keep, or its name ends in "-stray".
type KeptLog struct {
	cluster.TopicPartition
	Path string
}

// Kept lists the kept logs in online dirs, sorted by path.
func (m *Manager) Kept() []KeptLog {
	var out []KeptLog
	for _, l := range m.Logs() {
		if l.Kept() {
			out = append(out, KeptLog{l.tp, path.Join(l.dir.path, *l.name.Load())})
		}
	}
	for _, d := range m.dirs {
		if d.online() {
			d.aside.Lock()
			out = append(out, d.aside.strays...)
			d.aside.Unlock()
		}
	}
	slices.SortFunc(out, func(a, b KeptLog) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// addStray notes a directory whose name ends in "-stray".
func (d *logDir) addStray(name string) {
	tp, _, _ := logfile.ParseDir(name) // only for display
	d.aside.Lock()
	defer d.aside.Unlock()
	d.aside.strays = append(d.aside.strays, KeptLog{tp, path.Join(d.path, name)})
}
