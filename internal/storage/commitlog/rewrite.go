package commitlog

import (
	"errors"
	"slices"

	"klamm/internal/base/volume"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// rewrite replaces neighbouring segments with one that has a part of their records.
type rewrite struct {
	log         *Log
	group       []*segment.Segment
	out         *segment.Segment                   // from NewCleaned of the first one
	filter      func(record.Batch) ([]byte, error) // returns what stays of a batch
	leavesGaps  bool                               // filter may drop whole batches
	pace        func(bytes int) error
	truncations int64 // of the log when the work began
}

// flushSealed writes a recovery point above all segments that can be rewritten. Otherwise recovery would treat their
// gaps as losses.
func flushSealed(l *Log) error {
	if err := l.flushTo(l.active().Base()); err != nil || l.staged {
		return err
	}
	return l.m.checkpointRecoveryPoints(l.dir, l.m.logsIn(l.dir))
}

func (r rewrite) run() error {
	err, placed := r.fill(), false
	if err == nil {
		placed, err = r.swapIn()
	}
	if err != nil && !placed {
		return errors.Join(err, r.out.RemoveFiles())
	}
	return err
}

func (r rewrite) fill() error {
	out, l := r.out, r.log
	if err := out.Create(); err != nil {
		return err
	}
	var appendedMs int64
	for _, s := range r.group {
		appendedMs = max(appendedMs, s.AppendTime())
		err := scanSegment(s, func(b record.Batch) error {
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
			return appendTo(l, out, kept, l.Config().IndexIntervalBytes)
		})
		if err != nil {
			return err
		}
	}
	out.SetAppendTime(appendedMs)
	return errors.Join(out.Seal(), out.Sync(true))
}

// swapIn replaces the segments with their output. After a crash at any step, loading finds either the sources or
// the output, and finishes a ".swap". placed is true if the output has become part of the log, even if an error
// followed. Its files must then stay.
func (r rewrite) swapIn() (placed bool, err error) {
	l, cleaned, group := r.log, r.out, r.group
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
	cleaned.SetSynced(true)
	l.setSegments(slices.Replace(slices.Clone(*l.segments.Load()), i, i+len(group), cleaned))
	if err := l.besideAppends(func() error { return l.discardDurably(group) }); err != nil {
		return true, err
	}
	if err := cleaned.Rename(""); err != nil {
		return true, err
	}
	l.names.change()
	gone := map[int64]bool{}
	for _, s := range group[1:] {
		gone[s.Base()] = true
	}
	snapshots := l.producers.forgetSnapshots(func(o int64) bool { return gone[o] })
	return true, l.besideAppends(func() error {
		l.segmentList.update()
		return errors.Join(l.producers.unlinkSnapshots(snapshots), l.dir.fs.SyncDir(*l.name.Load()))
	})
}

// commit gives the output the name with which a start prefers it to its sources.
func (r rewrite) commit() error {
	l := r.log
	if err := l.journal.retire(); err != nil {
		return err
	}
	if err := l.segmentList.unlist(r.group, segment.Leaving); err != nil {
		return err
	}
	if err := r.out.Rename(logfile.SwapSuffix); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}
