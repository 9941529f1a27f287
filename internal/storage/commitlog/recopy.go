package commitlog

import "math"

// TruncateForNewCopy empties a follower's log, which compaction may have made different from its leader's. The log is
// no longer Complete. With keepsRecords, they are set aside for a while if there is space, because the leader may
// have lost some of them.
func (l *Log) TruncateForNewCopy(why string, keepsRecords bool) error {
	return l.TruncateDivergedForNewCopy(why, keepsRecords, math.MaxInt64)
}

// TruncateDivergedForNewCopy does the same for a log whose leader lacks its records from an offset on. If they were
// acknowledged and are set aside, AcknowledgedCuts describes them.
func (l *Log) TruncateDivergedForNewCopy(why string, keepsRecords bool, offset int64) error {
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return err
	}
	l.learn(isInDoubt)
	if err := l.dir.enter([]*Log{l}); err != nil {
		return err
	}
	floor, list := l.Floor(), *l.segments.Load()
	if err := l.lowerCheckpoints(list[0].Base()); err != nil {
		return l.ioError(err)
	}
	if keepsRecords && l.dir.hasSpaceForCopy(list, nil) {
		c := cutOff{why: why, offset: list[0].Base(), rest: list}
		if acknowledged := l.acknowledgedFrom(offset); acknowledged.End > 0 && !l.IsFilled() {
			c.acknowledged, c.acknowledged.From = acknowledged, offset
		}
		if err := setAside(l, c); err != nil {
			return l.ioError(err)
		}
	}
	return l.ioError(l.restartLocked(floor))
}
