package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"klamm/internal/base/volume"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// rewrite replaces neighbouring segments with one that has a part of their records.
type rewrite struct {
	group       []*segment
	out         *segment                           // from newOutput
	filter      func(record.Batch) ([]byte, error) // returns what stays of a batch
	leavesGaps  bool                               // filter may drop whole batches
	pace        func(bytes int) error
	truncations int64 // of the log when the work began
}

// flushSealed writes a recovery point above all segments that can be rewritten. Otherwise recovery would treat their
// gaps as losses.
func flushSealed(l *Log) error {
	if err := l.flushTo(l.active().base); err != nil || l.staged {
		return err
	}
	return l.m.checkpointRecoveryPoints(l.dir, l.m.logsIn(l.dir))
}

func newOutput(first *segment) *segment {
	out := newSegment(first.log, first.base)
	out.files.suffix = logfile.CleanedSuffix
	return out
}

func (r rewrite) run() error {
	err, placed := r.fill(), false
	if err == nil {
		placed, err = r.swapIn()
	}
	if err != nil && !placed {
		return errors.Join(err, r.out.removeFiles())
	}
	return err
}

func (r rewrite) fill() error {
	out, l := r.out, r.out.log
	if _, err := out.file(logfile.LogSuffix, true); err != nil {
		return err
	}
	var appendedMs int64
	for _, s := range r.group {
		appendedMs = max(appendedMs, s.appendedMs.Load())
		err := s.scan(func(b record.Batch) error {
			if err := r.pace(len(b.Raw)); err != nil {
				return err
			}
			kept, err := r.filter(b)
			if err != nil || len(kept) == 0 {
				return err
			}
			if err := r.pace(len(kept)); err != nil {
				return err
			}
			if !l.dir.volume.Admit(volume.Upkeep, len(kept)) {
				return errNoRoomToClean
			}
			return out.append(kept, l.Config().IndexIntervalBytes)
		})
		if err != nil {
			return err
		}
	}
	out.setAppendTime(appendedMs)
	return errors.Join(out.seal(), out.sync(true))
}

// swapIn replaces the segments with their output. After a crash at any step, loading finds either the sources or
// the output, and finishes a ".swap". placed is true if the output has become part of the log, even if an error
// followed. Its files must then stay.
func (r rewrite) swapIn() (placed bool, err error) {
	l, cleaned, group := r.out.log, r.out, r.group
	l.lockSegments()
	defer l.unlockSegments()
	list := *l.segments.Load()
	i := slices.Index(list, group[0])
	if l.usable() != nil || l.truncations.Load() != r.truncations || i < 0 ||
		len(list) < i+len(group) || !slices.Equal(list[i:i+len(group)], group) {
		return false, errCleanAborted
	}
	if r.leavesGaps {
		if err := l.noteGap(); err != nil {
			return false, err
		}
	}
	if err := l.besideAppends(r.commit); err != nil {
		return false, err
	}
	// Replace the list first. Readers that found the group closed without a replacement would skip the records that
	// compaction has kept.
	cleaned.synced.Store(true)
	l.setSegments(slices.Replace(slices.Clone(*l.segments.Load()), i, i+len(group), cleaned))
	if err := l.besideAppends(func() error { return l.discardDurably(group) }); err != nil {
		return true, err
	}
	if err := cleaned.rename(""); err != nil {
		return true, err
	}
	l.names.change()
	gone := map[int64]bool{}
	for _, s := range group[1:] {
		gone[s.base] = true
	}
	snapshots := l.producers.forgetSnapshots(func(o int64) bool { return gone[o] })
	return true, l.besideAppends(func() error {
		l.listSegments()
		return errors.Join(l.unlinkSnapshots(snapshots), l.dir.fs.SyncDir(*l.name.Load()))
	})
}

// commit gives the output the name with which a start prefers it to its sources.
func (r rewrite) commit() error {
	l := r.out.log
	if err := l.unlist(r.group, leaving); err != nil {
		return err
	}
	if err := r.out.rename(logfile.SwapSuffix); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// removeFiles deletes the files of a segment that has no readers.
func (s *segment) removeFiles() error {
	s.drop()
	var errs []error
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		errs = append(errs, removeIfThere(s.log.dir.fs.Remove(s.path(kind))))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove an unused segment: %w", err)
	}
	return nil
}
