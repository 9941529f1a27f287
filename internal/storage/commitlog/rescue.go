package commitlog

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Rescue frees space in the log dirs of one volume before they are opened, if a broker could not start otherwise. It
// needs no free block. It skips what it cannot read or remove, so the caller has to look at the result.
type Rescue struct {
	dirs   []DirSpec
	locks  []io.Closer
	enough func() bool
	log    *slog.Logger
}

// NewRescue locks the dirs until Close. Records are only removed until enough returns true.
func NewRescue(dirs []DirSpec, enough func() bool, log *slog.Logger) (*Rescue, error) {
	r := &Rescue{dirs: dirs, enough: enough, log: log}
	for _, d := range dirs {
		lock, err := d.FS.Lock(logfile.Lock)
		if err == nil {
			r.locks = append(r.locks, lock)
			err = (&logDir{path: d.Path, fs: d.FS}).refuseUnknown()
		}
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	return r, nil
}

// Close releases the locks.
func (r *Rescue) Close() (err error) {
	for _, lock := range r.locks {
		err = errors.Join(err, lock.Close())
	}
	return err
}

// rescueDir is a directory in a log dir.
type rescueDir struct {
	DirSpec
	name  string
	files []fs.DirEntry
}

// each visits the directories that do not have the mark of Keep.
func (r *Rescue) each(visit func(rescueDir)) {
	isMark := func(e fs.DirEntry) bool { return e.Name() == logfile.Keep }
	for _, d := range r.dirs {
		entries, _ := d.FS.ReadDir(".")
		for _, e := range entries {
			if !e.IsDir() {
				continue
			}
			if files, err := d.FS.ReadDir(e.Name()); err == nil && !slices.ContainsFunc(files, isMark) {
				visit(rescueDir{d, e.Name(), files})
			}
		}
	}
}

func (r *Rescue) warn(err error) {
	if err != nil {
		r.log.Warn("cannot free space in a log dir", "err", err)
	}
}

// RemoveDeleted removes the files and directories that only wait for the end of their delay.
func (r *Rescue) RemoveDeleted() {
	r.each(func(d rescueDir) {
		if _, held := logfile.ParseTrashedDir(d.name); !held && logfile.IsSpecialDir(d.name, logfile.DeleteDirSuffix) {
			if staged, is := logfile.ParseStagedDir(d.name); is { // no start may continue what is left of it
				plain := logfile.SuffixedDirName(staged.TopicPartition, logfile.DeleteDirSuffix)
				if d.FS.Rename(d.name, plain) == nil {
					d.name = plain
				}
			}
			r.warn(d.FS.RemoveAll(d.name))
			return
		}
		if _, ok := logfile.ParsePartitionDir(d.name); !ok {
			return
		}
		// Beside a .swap file, a .cleaned one tells recovery that the compaction was not finished.
		swaps := slices.ContainsFunc(d.files, isSwap)
		for _, f := range d.files {
			ext := path.Ext(f.Name())
			if ext == logfile.DeletedSuffix && !logfile.IsSegmentList(f.Name()) || ext == logfile.CleanedSuffix && !swaps {
				r.warn(d.FS.Remove(path.Join(d.name, f.Name())))
			}
		}
	})
}

func isSwap(f fs.DirEntry) bool { return strings.HasSuffix(f.Name(), logfile.SwapSuffix) }

// RemoveTrash removes the directories of deleted topics for which may returns true. It begins with the largest topic,
// so that few are lost. It returns a log dir of each of them.
func (r *Rescue) RemoveTrash(may func(cluster.TopicID) bool) map[cluster.TopicID]string {
	type topic struct {
		logfile.TrashedDir
		dirs  []rescueDir
		bytes int64
	}
	topics := map[cluster.TopicID]topic{}
	r.each(func(d rescueDir) {
		if name, ok := logfile.ParseTrashedDir(d.name); ok && may(name.ID) {
			t := topics[name.ID]
			for _, f := range d.files {
				if info, err := f.Info(); err == nil {
					t.bytes += info.Size()
				}
			}
			topics[name.ID] = topic{name, append(t.dirs, d), t.bytes}
		}
	})
	removed := map[cluster.TopicID]string{}
	for _, t := range slices.SortedFunc(maps.Values(topics), func(a, b topic) int { return cmp.Compare(b.bytes, a.bytes) }) {
		if r.enough() || t.bytes < rescueTrashMin {
			break
		}
		for _, d := range t.dirs {
			// Under this name, nobody restores what a crash leaves. The rename itself may lack the space.
			if plain := logfile.SuffixedDirName(t.TopicPartition, logfile.DeleteDirSuffix); d.FS.Rename(d.name, plain) == nil {
				d.name = plain
			}
			r.warn(errors.Join(d.FS.RemoveAll(d.name), d.FS.SyncDir(".")))
			removed[t.ID] = d.Path
		}
		r.log.Warn("removed a deleted topic, because the start needs its space; it can no longer be restored",
			"topic", t.Topic, "id", t.ID, "bytes", t.bytes)
	}
	return removed
}

// rescueTrashMin is the size below which a deleted topic would be lost for nothing.
const rescueTrashMin = 16 << 10
