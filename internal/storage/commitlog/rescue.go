package commitlog

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/record"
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

// RemoveExpired removes the segments that retention would delete. settings returns nil for a topic that must stay.
// It returns the topics that have lost segments, which an undo may have needed.
func (r *Rescue) RemoveExpired(settings func(topic string) *config.LogConfig) (topics []string) {
	now := min(time.Now().UnixMilli(), lastWrite(r.dirs).Add(24*time.Hour).UnixMilli()) // the clock may be wrong
	starts := map[string]map[cluster.TopicPartition]int64{}
	for _, d := range r.dirs {
		starts[d.Path], _, _ = readOffsets(d.FS, logfile.LogStarts) // without them, fewer segments have expired
	}
	r.each(func(d rescueDir) {
		tp, ok := logfile.ParsePartitionDir(d.name)
		if !ok || slices.ContainsFunc(d.files, isSwap) || r.enough() {
			return
		}
		if cfg := settings(tp.Topic); cfg != nil && cfg.Delete {
			r.warn(r.expire(d, cfg, starts[d.Path][tp], now, func() { topics = append(topics, tp.Topic) }))
		}
	})
	return slices.Compact(topics)
}

// expire removes the oldest segments of one log.
func (r *Rescue) expire(d rescueDir, cfg *config.LogConfig, start, nowMs int64, removing func()) error {
	var bases, sizes []int64
	var size int64
	for _, f := range d.files {
		if base, suffix, ok := logfile.ParseName(f.Name()); ok && suffix == logfile.LogSuffix {
			info, err := f.Info()
			if err != nil {
				return err
			}
			bases, sizes, size = append(bases, base), append(sizes, info.Size()), size+info.Size()
		}
	}
	for i := 0; i < len(bases) && !r.enough(); i++ {
		end, newest, err := d.scan(bases[i], sizes[i])
		if err != nil {
			return err
		}
		isLast := i == len(bases)-1
		size -= sizes[i]
		tooOld := cfg.RetentionMs >= 0 && newest >= 0 && nowMs-newest > cfg.RetentionMs.Milliseconds()
		tooLarge := cfg.RetentionBytes >= 0 && size >= cfg.RetentionBytes
		if isEmpty := end == bases[i]; isEmpty && isLast || !isEmpty && !tooOld && !tooLarge && end > start {
			return nil
		}
		if isLast { // the name of an empty segment keeps the log's end
			if err := vfs.WriteFile(d.FS, path.Join(d.name, logfile.Name(end, logfile.LogSuffix)), nil); err != nil {
				return err
			}
		}
		removing()
		if err := d.removeSegment(bases[i]); err != nil {
			return err
		}
		r.log.Info("deleted an old segment, because the start needs its space", "partition", d.name, "offset", end)
	}
	return nil
}

// scan returns the offset after a segment's last whole batch, and its largest timestamp. A full disk leaves half a
// batch at the end. Any other damage is an error.
func (d rescueDir) scan(base, size int64) (end, newest int64, err error) {
	f, err := d.FS.OpenFile(path.Join(d.name, logfile.Name(base, logfile.LogSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = f.Close() }() // it was only read
	end, newest = base, -1
	whole, err := scanBatches(f, 0, size, true, func(_ int64, b record.Batch) error {
		end, newest = b.NextOffset(), max(newest, b.MaxTimestamp)
		return nil
	})
	if errors.Is(err, errCorrupt) && size-whole < tornMax {
		if _, why := (logfile.Segment{File: f, Size: size}).Summary(whole); errors.Is(why, logfile.ErrSegmentEnds) {
			err = nil
		}
	}
	return end, newest, err
}

// tornMax is the longest rest of a segment that counts as half a batch, and not as batches behind a damaged length.
const tornMax = 8 << 20

// removeSegment first removes the segment list, by which the segment would count as lost.
func (d rescueDir) removeSegment(base int64) (err error) {
	remove := func(name string) { err = errors.Join(err, removeIfThere(d.FS.Remove(path.Join(d.name, name)))) }
	for _, f := range d.files {
		if logfile.IsSegmentList(f.Name()) {
			remove(f.Name())
		}
	}
	if err := errors.Join(err, d.FS.SyncDir(d.name)); err != nil {
		return err
	}
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		remove(logfile.Name(base, kind))
	}
	return errors.Join(err, d.FS.SyncDir(d.name))
}
