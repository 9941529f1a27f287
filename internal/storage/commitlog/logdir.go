package commitlog

import (
	"errors"
	"io"
	"path"
	"sync"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/journal"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// logDir is one log dir.
type logDir struct {
	m      *Manager
	path   string
	fs     vfs.FS         // nil if the dir was offline from the start
	volume *volume.Volume // likewise

	failure atomic.Pointer[StorageError] // set once, when the dir goes offline
	lock    io.Closer
	logs    int // number of logs in the dir; guarded by Manager.mu
	// ahead is the error of SyncAhead, or nil.
	ahead atomic.Pointer[error]

	flushes   *flushQueue
	rounds    *journalQueue
	journal   *journal.Journal      // nil if the dir has failed before it was loaded
	journaled map[string]int64      // the result of the replay by directory, until the dir is loaded
	grown     chan *segment.Segment // for serveWriteBack
	grownLogs grownLogs             // for watchWrites

	register   register
	ends       endTable
	history    DirHistory    // written while the dir is opened
	facts      integrity.Dir // written by JudgeStart, before the broker registers
	shortening shortening    // likewise
	led        leaderships

	// former has the ends of the logs at the last stop. It is nil once the dir is judged.
	former *formerEnds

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
	outdated outdatedEntries
	// marksMoved is set if a high watermark may have changed since the last periodic checkpoint.
	marksMoved atomic.Bool
	// checkpointsAhead is set if the start has found a log that ends before one of its checkpoints.
	checkpointsAhead atomic.Bool
	// hadErrors is set if recovery has found signs of a storage error.
	hadErrors atomic.Bool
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
	d.noteStorageError()
	d.m.dirFailed(d)
	return e
}

// ioError calls fail, unless there are too many open files. That is no error of the disk, and a retry can succeed.
func (d *logDir) ioError(err error) *StorageError {
	if vfs.OutOfFiles(err) { // (Kafka takes the dir offline.)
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

// closeHandles releases the lock and closes the directory.
func (d *logDir) closeHandles() error {
	d.register.mu.Lock()
	errs := []error{d.register.closeFile()}
	d.register.mu.Unlock()
	if d.journal != nil {
		d.journal.Close()
	}
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
		d.lock = nil
	}
	if d.fs != nil {
		errs = append(errs, d.fs.Close())
	}
	return errors.Join(errs...)
}
