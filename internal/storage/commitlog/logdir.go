package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// logDir is one log dir.
type logDir struct {
	m    *Manager
	path string
	fs   vfs.FS // nil if the dir was offline from the start

	failure atomic.Pointer[StorageError] // set once, when the dir goes offline
	lock    io.Closer
	logs    int // number of logs in the dir; guarded by Manager.mu
	// ahead is the error of SyncAhead, or nil.
	ahead atomic.Pointer[error]

	register register
	ends     endTable
	history  DirHistory    // written while the dir is opened
	facts    integrity.Dir // written by JudgeStart, before the broker registers
	led      leaderships

	// endsAtStop is the table of ends from the mark of a clean shutdown, until the dir is judged. Kafka writes none.
	endsAtStop []int64

	// unplaced has logs of partitions that are in another dir, too. They keep their entries in the checkpoints, because
	// a person may remove the other one. It is written while the dir is opened.
	unplaced []*Log

	// absent has the facts about registered replicas whose directories are missing, until the dir is judged.
	absent map[cluster.TopicPartition]integrity.Facts

	probing sync.Mutex // held while logfile.Probe exists

	aside struct {
		sync.Mutex // guards the fields below; a leaf lock
		list       []*SetAside
		strays     []KeptLog
	}

	checkpoints struct {
		sync.Mutex                   // serialises writers of the dir's checkpoint files, and is held during the writes
		written    map[string][]byte // contents of the files; a missing file has no entries
	}
}

func (d *logDir) online() bool { return d.failure.Load() == nil }

// usable returns an error if the dir is offline.
func (d *logDir) usable() error {
	if e := d.failure.Load(); e != nil {
		return e
	}
	return nil
}

// fail takes the dir offline and returns the error for its users.
func (d *logDir) fail(err error) *StorageError {
	e := &StorageError{Dir: d.path, Err: err}
	if !d.failure.CompareAndSwap(nil, e) {
		return e
	}
	d.m.dirFailed(d)
	return e
}

// ioError calls fail, unless there are too many open files. That is no error of the disk, and a retry can succeed.
func (d *logDir) ioError(err error) *StorageError {
	if outOfFiles(err) { // (Kafka takes the dir offline.)
		return &StorageError{Dir: d.path, Err: err}
	}
	return d.fail(err)
}

// readOwn reads a file in one of klamm's own formats. The error is a *logfile.VersionError for a later version.
func (d *logDir) readOwn(name string) ([]byte, error) {
	data, err := vfs.ReadFile(d.fs, name)
	if err != nil {
		return nil, err
	}
	return data, logfile.CheckVersion(path.Join(d.path, name), data)
}

// writeCheckpoint durably replaces a checkpoint file, unless the contents are the same. The file has an entry for each
// log on disk for which offset returns one. The method reads the offsets while it holds the file's lock, so that older
// offsets never replace newer ones.
func (d *logDir) writeCheckpoint(name string, logs []*Log, offset func(*Log) (int64, bool)) error {
	if !d.online() {
		return nil
	}
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	offsets := map[cluster.TopicPartition]int64{}
	for _, l := range slices.Concat(d.unplaced, logs) {
		if o, ok := offset(l); ok && l.onDisk.Load() {
			offsets[l.tp] = o
		}
	}
	data := logfile.EncodeOffsets(offsets)
	if last, ok := d.checkpoints.written[name]; ok && bytes.Equal(last, data) {
		return nil
	}
	if err := vfs.WriteFileAtomic(d.fs, name, data); err != nil {
		return d.ioError(fmt.Errorf("write checkpoint %s: %w", name, err))
	}
	d.checkpoints.written[name] = data
	return nil
}

// prune removes the partitions without a directory from a checkpoint that has just been read. A crash during a deletion
// leaves such entries. They have no topic id, so the next start would apply them to a new log of the same name.
func (d *logDir) prune(name string, offsets map[cluster.TopicPartition]int64, found map[cluster.TopicPartition]bool) error {
	before := len(offsets)
	maps.DeleteFunc(offsets, func(tp cluster.TopicPartition, _ int64) bool { return !found[tp] })
	if len(offsets) == before {
		return nil
	}
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	d.checkpoints.written[name] = logfile.EncodeOffsets(offsets)
	return vfs.WriteFileAtomic(d.fs, name, d.checkpoints.written[name])
}

// closeHandles releases the lock and closes the directory.
func (d *logDir) closeHandles() error {
	d.register.mu.Lock()
	errs := []error{d.register.closeFile()}
	d.register.mu.Unlock()
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
		d.lock = nil
	}
	if d.fs != nil {
		errs = append(errs, d.fs.Close())
	}
	return errors.Join(errs...)
}
