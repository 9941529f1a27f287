package commitlog

import (
	"klamm/internal/protocol/record"
	"klamm/internal/storage/segment"
)

// This file joins a log and its segments, which do not know it.

// segmentOwner is a log as its segments see it.
type segmentOwner struct{ log *Log }

// Path implements segment.Owner.
func (o segmentOwner) Path(name string) string { return o.log.path(name) }

// ReportError implements segment.Owner.
func (o segmentOwner) ReportError(err error) error { return o.log.ioError(err) }

// RequestRepair implements segment.Owner.
func (o segmentOwner) RequestRepair(s *segment.Segment) { o.log.m.repairLater(o.log, s) }

// OpenFiles returns the present use of segment files.
func (m *Manager) OpenFiles() segment.FileUse { return m.files.Use() }

// appendTo appends batches to a segment of a log, or to one that will be, and has them written to the disk in the
// background.
func appendTo(l *Log, s *segment.Segment, b []byte, indexInterval int) error {
	from := s.Size()
	if err := s.Append(b, indexInterval); err != nil {
		return err
	}
	l.dir.noteGrowth(s, from)
	l.dir.grownLogs.add(l)
	return nil
}

// scanSegment reads all batches of a segment that does not grow any more. It returns errCleanAborted if the segment
// was dropped.
func scanSegment(s *segment.Segment, fn func(record.Batch) error) error {
	if s.Size() == 0 {
		return nil
	}
	if !s.Acquire() {
		return errCleanAborted
	}
	defer s.Release()
	return s.Scan(0, s.Size(), true, fn)
}
