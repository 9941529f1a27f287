package commitlog

import (
	"slices"

	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// repair rebuilds the indexes of a segment from its batches.
func (l *Log) repair(s *segment.Segment) error {
	l.lockSegments()
	defer l.unlockSegments()
	return l.repairLocked(s)
}

func (l *Log) repairLocked(s *segment.Segment) error {
	if l.usable() != nil || !slices.Contains(*l.segments.Load(), s) || !s.TakeRepair() {
		return nil
	}
	ld := &loader{l: l, files: map[string]int64{}}
	for _, kind := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		fi, err := l.dir.fs.Stat(s.Path(kind))
		if err == nil {
			ld.files[logfile.Name(s.Base(), kind)] = fi.Size()
		} else if !isNotExist(err) {
			return err
		}
	}
	return ld.reindex(s)
}
