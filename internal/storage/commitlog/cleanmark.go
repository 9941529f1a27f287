package commitlog

import (
	"errors"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// readCleanMark reports whether the last shutdown was clean, and returns the table of ends in its mark.
func (d *logDir) readCleanMark() (isClean bool, ends []int64, _ error) {
	data, err := vfs.ReadFile(d.fs, logfile.CleanShutdown)
	if err != nil {
		return false, nil, removeIfThere(err)
	}
	return true, logfile.DecodeCleanShutdown(data), nil
}

// removeCleanMark precedes the loading, so that a crash in it does not count as clean. The register gets the present
// boot first, or the next start would take a kill for a power cut.
func (d *logDir) removeCleanMark() error {
	d.register.mu.Lock()
	err := d.register.noteBoot(d)
	d.register.mu.Unlock()
	if err != nil {
		return err
	}
	if err := d.fs.Remove(logfile.CleanShutdown); err != nil {
		return err
	}
	return d.fs.SyncDir(".")
}

// writeCleanMark durably writes the mark. The logs must be durable before. Older files that are copied over the log dir
// leave the mark in place, so it has the ends of the logs, too. The table in shared memory is then no longer needed.
func (d *logDir) writeCleanMark(ends []int64) error {
	data := logfile.EncodeCleanShutdown(ends)
	if err := errors.Join(vfs.WriteFileSync(d.fs, logfile.CleanShutdown, data), d.fs.SyncDir(".")); err != nil {
		return err
	}
	d.removeEnds()
	return nil
}
