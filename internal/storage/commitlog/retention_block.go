package commitlog

import "time"

// RetentionBlock is a timestamp in the future in the oldest segment of a log. Segments expire in order, so it keeps all
// later ones, too.
type RetentionBlock struct {
	TimestampMs int64
	End         int64 // the offset after the segment
}

// RetentionBlock returns what the last check of the retention has found, if that still applies.
func (l *Log) RetentionBlock() (RetentionBlock, bool) {
	b, cfg := l.retentionBlock.Load(), l.cfg.Load()
	if b == nil || b.End <= l.LogStartOffset() || !cfg.Delete || cfg.RetentionMs < 0 {
		return RetentionBlock{}, false
	}
	return *b, true
}

// noteRetentionBlockLocked looks for a RetentionBlock. It ignores a timestamp that delays the retention only a little,
// as that of a producer in the wrong time zone does.
func (l *Log) noteRetentionBlockLocked(retention time.Duration) error {
	list := l.visibleSegments()
	oldest := list[0]
	if oldest.maxTimestamp <= time.Now().UnixMilli()+max(time.Hour, retention/10).Milliseconds() {
		l.retentionBlock.Store(nil)
		return nil
	}
	if len(list) == 1 { // roll the active segment, so that new records are not deleted with it
		if _, err := l.rollLocked(l.LogEndOffset()); err != nil {
			return err
		}
		list = l.visibleSegments()
	}
	if len(list) > 1 {
		l.retentionBlock.Store(&RetentionBlock{oldest.maxTimestamp, list[1].base})
	}
	return nil
}
