package commitlog

import (
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// After a start, the largest timestamps of segments come from the time indexes. A damaged index, such as one of zeros,
// must not cost records. So until its batches are read, a segment is no older than its file.

// checkTimestamps finds a second source for the segments whose indexes say that they are older than a time. It reads
// batches without the log's mutex.
func checkTimestamps(l *Log, beforeMs int64) error {
	for {
		s, err := firstDisputed(l, beforeMs)
		if err != nil || s == nil {
			return err
		}
		if err := s.readTimestamps(); err != nil {
			return err
		}
	}
}

// firstDisputed returns the oldest segment that is older than a time by its index, but not by its file. It returns nil
// if there is none.
func firstDisputed(l *Log, beforeMs int64) (*segment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil || !l.onDisk.Load() {
		return nil, nil
	}
	firstVisible := l.visibleSegments()[0].base
	for _, s := range *l.segments.Load() {
		largest, err := s.largestTimestamp()
		if err != nil || largest >= beforeMs && s.base >= firstVisible {
			return nil, err
		}
		if !s.unchecked || largest >= beforeMs {
			continue
		}
		if s.writtenMs == 0 {
			fi, err := l.dir.fs.Stat(s.path(logfile.LogSuffix))
			if err != nil {
				return nil, err
			}
			s.writtenMs = max(fi.ModTime().UnixMilli(), 1)
		}
		if s.writtenMs >= beforeMs {
			return s, nil
		}
	}
	return nil, nil
}

// readTimestamps reads a segment's largest timestamp from its batches. A damaged batch counts as written just now.
func (s *segment) readTimestamps() error {
	l := s.log
	if s.acquire() != nil {
		return nil // deleted in the meantime
	}
	defer s.release()
	largest, at := int64(-1), s.base
	err := s.headers(0, s.size.Load(), func(b batchAt) bool {
		if b.header.MaxTimestamp > largest {
			largest, at = b.header.MaxTimestamp, b.header.LastOffset()
		}
		return true
	})
	if err != nil && record.Code(err) == cluster.UnknownServerError {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.unchecked = false
	switch {
	case err != nil:
		s.maxTimestamp = time.Now().UnixMilli()
	case largest > s.maxTimestamp:
		s.maxTimestamp, s.maxTimestampAt = largest, at
		l.m.repairLater(s)
	}
	return nil
}
