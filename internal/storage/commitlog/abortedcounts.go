package commitlog

import (
	"maps"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// A transaction index has no checksum, and a segment without aborted transactions has no index. So without
// logfile.TxnSummaries a damaged or lost index would not be noticed, and readers of committed records would get aborted
// ones. If the file disagrees with the indexes, they are rebuilt from the segments.

// abortedCounts is the contents of that file. Log.saving guards it.
type abortedCounts struct {
	summaries map[int64]logfile.TxnSummary // by the bases of the segments
	synced    bool                         // the file is durable
	damaged   bool                         // the file could not be decoded, and is written even if no summary has changed
}

// save writes the file if it is outdated. The caller holds saving.
func (saved *abortedCounts) save(l *Log, durably bool) error {
	var summaries map[int64]logfile.TxnSummary
	for _, s := range *l.segments.Load() {
		if summary := s.TxnIndex().Summary(); summary.Count > 0 {
			if summaries == nil {
				summaries = map[int64]logfile.TxnSummary{}
			}
			summaries[s.Base()] = summary
		}
	}
	if !saved.damaged && maps.Equal(summaries, saved.summaries) && (saved.synced || !durably || len(summaries) == 0) {
		return nil
	}
	write := vfs.WriteFile
	if durably {
		write = vfs.WriteFileSync
	}
	name := l.path(logfile.TxnSummaries)
	if err := write(l.dir.fs, name+".tmp", logfile.EncodeTxnSummaries(summaries)); err != nil {
		return err
	}
	if err := l.dir.fs.Rename(name+".tmp", name); err != nil {
		return err
	}
	l.names.change()
	saved.summaries, saved.synced, saved.damaged = summaries, durably, false
	return nil
}

// readAbortedCounts returns the stored summary of each segment's index. It returns none if the file does not exist.
func (ld *loader) readAbortedCounts() (map[int64]logfile.TxnSummary, error) {
	l := ld.l
	if _, ok := ld.files[logfile.TxnSummaries]; !ok {
		return nil, nil
	}
	data, err := l.dir.readOwn(l.path(logfile.TxnSummaries))
	if err != nil {
		return nil, err
	}
	summaries, err := logfile.DecodeTxnSummaries(data)
	if err != nil {
		l.m.log.Warn("the checkpoint of transaction indexes is damaged, writing it again", "partition", l.tp.String(), "err", err)
		l.abortedCounts.damaged = true
		return nil, nil
	}
	l.abortedCounts.summaries, l.abortedCounts.synced = summaries, ld.at.clean
	return summaries, nil
}
