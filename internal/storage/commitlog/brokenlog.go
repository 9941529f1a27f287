package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"syscall"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// An error of a single file, for instance because of a bad sector, takes only that file's partition offline on this
// broker, if the log dir can still be written and read. (Kafka takes the whole log dir offline after any error.) Errors
// that concern the volume, or a dir that fails the probe, take the dir offline.

// probeSize is larger than the smallest unit of a file system, so that the probe fails on a full volume.
const probeSize = 64 << 10

// volumeError reports whether the error concerns the whole volume.
func volumeError(err error) bool {
	for _, no := range []syscall.Errno{syscall.EROFS, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, no) {
			return true
		}
	}
	return errors.Is(err, os.ErrClosed)
}

// outlives reports whether the dir still works after an error of one partition's files.
func (d *logDir) outlives(err error) bool {
	return d.online() && !volumeError(err) && d.probe() == nil
}

// probe writes to the dir and reads the data back.
func (d *logDir) probe() (err error) {
	d.probing.Lock()
	defer d.probing.Unlock()
	defer func() { err = errors.Join(err, removeIfThere(d.fs.Remove(logfile.Probe))) }()
	data := bytes.Repeat([]byte("klamm"), probeSize/5)
	if err := vfs.WriteFileSync(d.fs, logfile.Probe, data); err != nil {
		return err
	}
	back, err := vfs.ReadFile(d.fs, logfile.Probe)
	if err == nil && !bytes.Equal(back, data) {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// breakDown takes the log offline and returns the error for its users. Recent writes may be lost, so the replica is
// incomplete until it has caught up with a leader.
func (l *Log) breakDown(err error) *StorageError {
	e := &StorageError{Dir: l.dir.path, Err: fmt.Errorf("partition %s: %w", l.tp, err)}
	if !l.broken.CompareAndSwap(nil, e) {
		return l.broken.Load()
	}
	l.brokeInUse.Store(true)
	l.dir.noteStorageError()
	l.learn(isInDoubt)
	l.m.queue.mu.Lock()
	l.m.queue.broken = append(l.m.queue.broken, l)
	l.m.queue.mu.Unlock()
	l.m.queue.wake.Set()
	return e
}

// LeaveDamaged takes the log offline because err shows that its records are damaged. Another replica can lead then.
func (l *Log) LeaveDamaged(err error) { l.breakDown(err) }

// leaveLogs logs and reports the logs that have failed.
func (m *Manager) leaveLogs(broken []*Log) {
	for _, l := range broken {
		err := l.broken.Load()
		m.log.Error("a partition's file failed while its log dir works, the partition is offline on this broker. Check the disk for errors. "+
			"Restart the broker to use the partition's directory again, or remove the directory before that to have it copied from another replica",
			"partition", l.tp.String(), "dir", l.dir.path, "errno", errno(err), "err", err.Err)
		if l.future.Load() {
			continue // the Move of this copy fails
		}
		if err := l.dir.enter([]*Log{l}); err != nil {
			m.log.Error("cannot write to a log dir's list that a replica may lack records", "partition", l.tp.String(), "dir", l.dir.path, "err", err)
		}
		m.o.OnLogFailure(l.tp, err)
	}
}

// BrokenLog is a replica that is offline because of its own files, while its log dir works.
type BrokenLog struct {
	cluster.TopicPartition
	Path string // of its directory
	Err  error
}

// BrokenLogs lists those replicas, sorted by partition.
func (m *Manager) BrokenLogs() (out []BrokenLog) {
	for _, l := range m.sortedLogs() {
		if e := l.broken.Load(); e != nil && !l.hasEnded() {
			out = append(out, BrokenLog{l.tp, path.Join(l.dir.path, *l.name.Load()), e.Err})
		}
	}
	return out
}

// Broken lists their partitions.
func (m *Manager) Broken() (out []cluster.TopicPartition) {
	for _, b := range m.BrokenLogs() {
		out = append(out, b.TopicPartition)
	}
	return out
}
