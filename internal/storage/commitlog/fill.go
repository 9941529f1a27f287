package commitlog

import (
	"cmp"
	"context"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// Filling continues the log of a replica without a leader from a backup, as a follower would from a leader. Only one
// goroutine may use it.
//
// The log gets the mark logfile.Filled, with which it counts as lost until it is elected or has caught up. Otherwise a
// restart could make half a download the most complete replica, and nobody would be asked.
type Filling struct {
	staged Staged
	// guard runs a step, unless the replica has had a leader since the Filling began.
	guard func(step func() error) error
	// isJoined is set once the log is known to be a beginning of the backup.
	isJoined bool
	rest     *Rest // nil if the log ends with the backup
}

// IsFilled reports whether a Filling has begun since the log was last complete.
func (l *Log) IsFilled() bool { return l.filled.Load() }

// IntactEnd returns the offset of the first lost segment, or else the log end offset.
func (l *Log) IntactEnd() int64 {
	if lost := l.segmentList.lost(); len(lost) > 0 {
		return min(lost[0].Base, l.LogEndOffset())
	}
	return l.LogEndOffset()
}

// EpochAt returns the leader epoch of an offset, or NoLeaderEpoch if the log does not have it.
func (l *Log) EpochAt(offset int64) cluster.LeaderEpoch {
	if offset < l.Floor() || offset >= l.IntactEnd() {
		return cluster.NoLeaderEpoch
	}
	epoch, _ := l.epochs.forOffset(offset)
	return epoch
}

const replacedByBackup = "the replica was filled from the backup"

// Replacement is what a Filling does with the records that the log has.
type Replacement uint8

const (
	// Continue keeps those that the backup has, too.
	Continue Replacement = iota
	// SetAsideAll begins with an empty log, and keeps them on the disk for a while.
	SetAsideAll
	// DiscardAll is for those that an interrupted Filling has copied from the same backup.
	DiscardAll
)

// Fill begins a Filling. rest is nil, or has the records that are to follow those of the backup.
func Fill(l *Log, o Staging, how Replacement, rest *Rest, guard func(step func() error) error) (*Filling, error) {
	f := &Filling{staged: Staged{l: l, o: o}, guard: guard, rest: rest}
	return f, guard(func() error {
		if err := f.mark(); err != nil {
			return err
		}
		if err := f.saveRest(); err != nil {
			return err
		}
		if err := l.TruncateAtLostSegment(); err != nil || how == Continue {
			return err
		}
		return l.TruncateForNewCopy(replacedByBackup, how == SetAsideAll)
	})
}

func (f *Filling) mark() error {
	l := f.staged.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.materialize(); err != nil {
		return l.ioError(err)
	}
	l.learn(isInDoubt)
	l.filled.Store(true)
	return l.ioError(l.markDurably(logfile.Filled))
}

func unmarkFilled(l *Log) error {
	if err := setRestAside(l); err != nil {
		l.m.log.Error("cannot set aside the records that an unfinished fill has taken out of a log",
			"partition", l.tp.String(), "dir", l.dir.path, "err", err)
	}
	if !l.filled.Swap(false) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ioError(cmp.Or(removeIfThere(l.dir.fs.Remove(l.path(logfile.Filled))), l.dir.fs.SyncDir(*l.name.Load())))
}

// Append takes the next batches of the backup. It skips those that the log has, and truncates the log at the first
// other one.
func (f *Filling) Append(ctx context.Context, batches []byte) error {
	return f.guard(func() error {
		for !f.isJoined && len(batches) > 0 {
			b, rest, err := record.NextBatch(batches)
			if err != nil {
				return err
			}
			if f.staged.l.EpochAt(b.NextOffset()-1) == cluster.LeaderEpoch(b.PartitionLeaderEpoch) {
				batches = rest
			} else if err := f.join(b.BaseOffset); err != nil {
				return err
			}
		}
		return f.staged.Append(ctx, batches)
	})
}

// join lets the log continue at an offset.
func (f *Filling) join(offset int64) error {
	l, start := f.staged.l, f.staged.o.Start
	f.isJoined = true
	if min(offset, l.LogEndOffset()) > start {
		_, err := l.TruncateTo(offset)
		return err
	}
	if err := l.TruncateForNewCopy(replacedByBackup, l.Size() > 0); err != nil {
		return err
	}
	return l.TruncateFullyAndStartAt(min(offset, start))
}

// Finish gives the log the start and the end of the backup, and compacts it as far as the lost log was. It then
// appends the rest, and flushes the log.
func (f *Filling) Finish(ctx context.Context, end int64) error {
	s, upper := &f.staged, int64(0)
	err := f.guard(func() (err error) {
		if !f.isJoined && s.End() < end {
			err = f.join(end)
		} else if f.rest != nil {
			_, err = s.l.TruncateTo(end)
		}
		if err == nil {
			err = s.SkipTo(end)
		}
		if err != nil {
			return err
		}
		s.l.MaybeIncrementHighWatermark(end)
		upper, err = s.prepareCompaction()
		return cmp.Or(err, s.l.MaybeIncrementLogStartOffset(s.o.Start, replacedByBackup))
	})
	if err != nil {
		return err
	}
	err = cmp.Or(s.compactBelow(ctx, upper), s.Save(), s.l.m.checkpointLogStarts(s.l.dir, s.l.m.logsIn(s.l.dir)))
	if err != nil || f.rest == nil {
		return err
	}
	return f.guard(func() error { return f.appendRest(ctx) })
}
