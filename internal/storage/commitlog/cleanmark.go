package commitlog

import (
	"errors"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// takeCleanMark reports whether the last shutdown was clean. It removes the mark, so that a crash while loading does
// not count as clean.
func (d *logDir) takeCleanMark() (bool, error) {
	data, err := vfs.ReadFile(d.fs, logfile.CleanShutdown)
	if isNotExist(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	d.endsAtStop = logfile.DecodeCleanShutdown(data)
	if err := d.fs.Remove(logfile.CleanShutdown); err != nil {
		return false, err
	}
	return true, d.fs.SyncDir(".")
}

// writeCleanMark durably writes the mark. The logs must be durable before. Older files that are copied over the log dir
// leave the mark in place, so it has the ends of the logs, too.
func (d *logDir) writeCleanMark(logs []*Log) error {
	data := logfile.EncodeCleanShutdown(d.tableOfEnds(logs))
	return errors.Join(vfs.WriteFileSync(d.fs, logfile.CleanShutdown, data), d.fs.SyncDir("."))
}
