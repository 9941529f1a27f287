package commitlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Recovery reads through the page cache, which outlives the process, and keeps pages that the disk has refused. The
// last process may not have seen that error, or had no place to note it. So recovery does not rely on signs of an
// error. It compares all bytes with the disk for which it has no proof, and writes a file again if they differ.

// cacheState is what is known about the cached pages of a log before it is loaded. The zero value knows nothing.
type cacheState struct {
	isFresh bool // the machine has booted since the last write, so all pages come from the disk
	written writtenMark
	// onlyRecords saves the time to compare the other files, unless records turn out to be lost. No record depends on
	// those files, and they are rebuilt if they are damaged.
	onlyRecords bool
}

// examineCache sets the cacheState of the dir's logs at a start.
func (d *logDir) examineCache(logs []unloadedLog) {
	if d.history.Clean {
		return
	}
	if d.history.rebooted {
		for i := range logs {
			logs[i].at.cache.isFresh = true
		}
		return
	}
	failed, many := d.former.flags&afterStorageError != 0, len(logs) >= manyLogs
	if failed || many {
		// Each comparison would wait for the write-back of its file. The sync also takes an error that nobody has seen,
		// which would otherwise fail the next clean stop.
		err := d.fs.SyncAll()
		failed = failed || err != nil && !errors.Is(err, errors.ErrUnsupported)
	}
	if failed {
		d.hadErrors.Store(true)
		return
	}
	for i, u := range logs {
		cache := &logs[i].at.cache
		cache.onlyRecords = many && !d.former.followsStart // an interrupted start may have taken the error
		if entry := d.former.entries[endKeyOf(u.tp)]; entry != nil {
			cache.written = writtenMark(entry[endWritten])
		}
	}
}

// rewriteLost makes sure that the disk has what recovery is going to read.
func (ld *loader) rewriteLost() error {
	cache := ld.at.cache
	if ld.at.clean || cache.isFresh {
		return nil
	}
	bases := ld.unsyncedBases()
	unproven, from := bases, int64(0)
	if i := slices.IndexFunc(bases, cache.written.isIn); i >= 0 {
		unproven, from = bases[i:], cache.written.position()
	}
	for _, base := range unproven {
		if err := ld.rewriteIfLost(logfile.Name(base, logfile.LogSuffix), from); err != nil {
			return err
		}
		from = 0
	}
	if cache.onlyRecords && ld.rewritten == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(ld.files)) {
		if !isDerivedFile(name, bases) {
			continue
		}
		if err := ld.rewriteIfLost(name, 0); err != nil {
			return err
		}
	}
	if ld.rewritten > 0 {
		ld.l.dir.hadErrors.Store(true)
		ld.l.m.log.Warn("the disk had lost writes to a partition, wrote its files again from the page cache. Check the disk",
			"partition", ld.l.tp.String(), "dir", ld.l.dir.path, "files", ld.rewritten)
	}
	return nil
}

// isDerivedFile reports whether a file describes the whole log, or records from the first of some segments on.
func isDerivedFile(name string, bases []int64) bool {
	switch offset, suffix, _ := logfile.ParseName(name); suffix {
	case logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix, logfile.SnapshotSuffix:
		return len(bases) > 0 && offset >= bases[0]
	}
	return name == logfile.PartitionMeta || name == logfile.LeaderEpochs || name == logfile.TxnSummaries
}

// unsyncedBases returns the base offsets of the segments from that of the recovery point on.
func (ld *loader) unsyncedBases() (bases []int64) {
	for name := range ld.files {
		if base, suffix, ok := logfile.ParseName(name); ok && suffix == logfile.LogSuffix {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	after, _ := slices.BinarySearch(bases, ld.at.recoveryPoint+1)
	return bases[max(after-1, 0):]
}

func (ld *loader) rewriteIfLost(name string, from int64) error {
	if from > 0 && from == ld.files[name] {
		return nil
	}
	rewritten, err := vfs.RewriteIfLost(ld.l.dir.fs, ld.l.path(name), from)
	if err != nil {
		return fmt.Errorf("make sure that %s is on the disk: %w", name, err)
	}
	if rewritten {
		ld.rewritten++
	}
	return nil
}

// rewriteLostInTrash is for a start after an error. A restore would compare the files, too, but the cache may be gone
// by then.
func (d *logDir) rewriteLostInTrash() {
	for _, h := range d.m.Held() {
		if h.of.dir != d {
			continue
		}
		tp := cluster.TopicPartition{Topic: h.Topic, Partition: h.Partition}
		ld := &loader{l: newLog(d.m, d, tp, h.TopicID, d.m.o.LogConfig(h.Topic)), at: h.held.at}
		ld.l.name.Store(&h.of.name)
		if err := ld.listAndRewrite(); err != nil {
			d.m.log.Warn("cannot compare a deleted partition with the disk; its restore tries again", "dir", d.path,
				"name", h.of.name, "err", err)
		}
	}
}

// listAndRewrite is rewriteLost for a log that is not being loaded.
func (ld *loader) listAndRewrite() error {
	entries, err := ld.l.dir.fs.ReadDir(*ld.l.name.Load())
	if err != nil {
		return err
	}
	ld.files = map[string]int64{}
	for _, e := range entries {
		ld.files[e.Name()] = -1
	}
	return ld.rewriteLost()
}
