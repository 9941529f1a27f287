package commitlog

import (
	"context"
	"os"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/storage/logfile"
)

const (
	// settleAfter is the idle time before a log is settled for the first time. It doubles each time, up to
	// settleDoublings times. So a log that gets an occasional record has its files rewritten about a dozen times during
	// the process's life, and not for each record.
	settleAfter     = 5 * time.Second
	settleDoublings = 8
	// settleInterval is the interval between searches for idle logs.
	settleInterval = time.Second
	// After settleBurst logs there is a pause of settlePause, which limits the rate to a thousand logs per second.
	settleBurst = 32
	settlePause = 32 * time.Millisecond
)

// serveSettling does the work of Close for idle logs in advance, so that a broker that stops only has work for recently
// written ones.
func (m *Manager) serveSettling(ctx context.Context) {
	for wait.Sleep(ctx, settleInterval) {
		settled := 0
		for _, l := range m.active.list() {
			did, err := l.maybeSettle(time.Now())
			if did || err != nil {
				l.report(settleTask, err)
			}
			if !did {
				continue
			}
			if settled++; settled%settleBurst == 0 && !wait.Sleep(ctx, settlePause) {
				return
			}
		}
	}
}

// maybeSettle settles the log if it was idle for long enough and is not in use now.
func (l *Log) maybeSettle(now time.Time) (bool, error) {
	if !l.mu.TryLock() {
		return false, nil
	}
	names, err := l.settleLocked(now)
	l.m.active.dropIfIdle(l)
	l.mu.Unlock()
	if err == nil {
		err = l.writeBack(names) // may wait for the disk's queue, so mu is not held
	}
	return names != nil, l.ioError(err)
}

// settleLocked completes the files and returns the names of those that may not be on disk yet. It returns none if there
// was nothing to do. It removes the snapshot of the previous call, because a clean start only uses the newest. The
// caller holds mu.
func (l *Log) settleLocked(now time.Time) (names []string, err error) {
	silent := now.UnixMilli() - l.touchedMs
	if silent < 0 { // the wall clock was set back
		l.touchedMs, silent = now.UnixMilli(), 0
	}
	if !l.touched || !l.onDisk.Load() || l.future.Load() || l.usable() != nil || silent < (settleAfter<<l.settled).Milliseconds() {
		return nil, nil
	}
	l.settled = min(l.settled+1, settleDoublings)
	end := l.LogEndOffset()
	base := l.active().Base()
	names = []string{
		logfile.Name(base, logfile.LogSuffix), logfile.Name(base, logfile.IndexSuffix), logfile.Name(base, logfile.TimeIndexSuffix), logfile.Name(end, logfile.SnapshotSuffix), logfile.LeaderEpochs,
		logfile.PartitionMeta,
	}
	if err := l.writeRest(); err != nil {
		return names, err
	}
	return names, l.producers.removeStraySnapshots(end)
}

// writeBack asks the system to start writing files to disk. That does not make them durable, but reduces the time of
// the sync in Close.
func (l *Log) writeBack(names []string) error {
	for _, name := range names {
		f, err := l.dir.fs.OpenFile(l.path(name), os.O_RDONLY, 0)
		if isNotExist(err) {
			continue
		}
		if err != nil {
			return err
		}
		vfs.WriteBack(f, vfs.WholeFile)
		_ = f.Close() // opened for reading
	}
	return nil
}
