package etcdmember

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"

	"klamm/internal/base/ownership"
	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
)

const (
	// walFileBytes is the size of the files of etcd's write-ahead log. etcd creates the next one in advance, and its
	// default of 64 MB would keep a broker from starting on a full disk.
	walFileBytes = 1 << 20
	// provisionStep is the size of the entries that one provision covers. An entry counts as at least entryBytes.
	provisionStep = 128 << 10
	entryBytes    = 1 << 10
	// databaseFactor covers the indexes of an entry's keys, half-empty pages, and the copies of changed pages.
	databaseFactor = 8
)

func init() { wal.SegmentSizeBytes = walFileBytes }

// provisioned is etcd's storage with disk space that is taken in advance. etcd ends the process if a write fails, and
// another program can take the last byte at any time. The volume's owner can repeat a provision, or let it wait.
type provisioned struct {
	storage.Storage
	dir              string
	volume           *volume.Volume
	database         func() int64  // its size
	covered          int           // the bytes of entries that the last provision still covers
	saves, snapshots atomic.Int64  // rise at the start and at the end of each write
	term             atomic.Uint64 // the current raft term; etcd only reports the term of the last applied entry
}

// provide makes a server that has not started yet use provisioned.
func (e *Engine) provide(s *etcdserver.EtcdServer, field *storage.Storage) {
	e.database = &databaseFile{server: s}
	e.storage = &provisioned{Storage: *field, dir: s.Cfg.DataDir, volume: e.volume, database: e.database.size}
	*field = e.storage
}

// Save is only called by raft's goroutine.
func (p *provisioned) Save(state *raftpb.HardState, entries []*raftpb.Entry) error {
	p.saves.Add(1)
	defer p.saves.Add(1)
	if term := state.GetTerm(); term > 0 {
		p.term.Store(term)
	}
	n := 0
	for _, e := range entries {
		n += max(len(e.Data), entryBytes)
	}
	if p.covered -= n; p.covered <= 0 {
		p.covered = provisionStep
		p.provision(int64(n) + provisionStep)
	}
	return p.Storage.Save(state, entries)
}

// SaveSnap writes a new, small file. etcd removes it after an error, so the call can be repeated.
func (p *provisioned) SaveSnap(s *raftpb.Snapshot) error {
	p.snapshots.Add(1)
	defer p.snapshots.Add(1)
	return retryIfFull(p.volume, func() error { return p.Storage.SaveSnap(s) })
}

// awaitWrites returns when the writes that are running now have ended.
func (p *provisioned) awaitWrites(ctx context.Context) {
	for _, count := range []*atomic.Int64{&p.saves, &p.snapshots} {
		for n := count.Load(); n%2 == 1 && count.Load() == n && wait.Sleep(ctx, leaderPoll); {
		}
	}
}

// provision takes the space for n bytes of entries: in the database, in the log's present file, and in the next ones.
func (p *provisioned) provision(n int64) {
	database := filepath.Join(p.dir, "member", "snap", "db")
	errs := []error{p.allocate(database, 0, p.database()+min(databaseFactor*n, 2*n+8<<20))}
	for _, name := range spareLogFiles(p.dir) {
		errs = append(errs, p.allocate(name, os.O_CREATE, walFileBytes+provisionStep))
	}
	if name := newestLogFile(p.dir); name != "" {
		errs = append(errs, p.allocate(name, 0, walFileBytes+n))
	}
	if errors.Join(errs...) != nil { // the file system cannot do that
		p.volume.Ensure(StartBytes + 2*n)
	}
}

func (p *provisioned) allocate(name string, flag int, size int64) error {
	upTo := func(size int64) error {
		f, err := os.OpenFile(name, os.O_WRONLY|flag, vfs.FilePerm)
		if err != nil {
			return err
		}
		return errors.Join(vfs.Allocate(f, size), f.Close())
	}
	if err := upTo(size); !vfs.IsFull(err) {
		return err
	}
	var has int64
	if info, err := os.Stat(name); err == nil {
		has = info.Sys().(*syscall.Stat_t).Blocks * 512
	}
	return allocateInSteps(p.volume, has, size, upTo)
}

// allocateInSteps never needs more than one loan from the reserve at a time. A larger allocation can fail as a whole,
// and another program would then take loan after loan.
func allocateInSteps(v *volume.Volume, has, size int64, upTo func(int64) error) error {
	for {
		has = min(has+provisionStep, size)
		if err := retryIfFull(v, func() error { return upTo(has) }); err != nil || has == size {
			return err
		}
	}
}

func retryIfFull(v *volume.Volume, write func() error) error {
	if err := write(); !vfs.IsFull(err) {
		return err
	}
	return v.Retry(provisionStep, write)
}

// spareLogFiles returns the names under which etcd prepares the log's next file, in turn. It uses those that exist.
func spareLogFiles(dir string) []string {
	return []string{filepath.Join(dir, "member", "wal", "0.tmp"), filepath.Join(dir, "member", "wal", "1.tmp")}
}

func newestLogFile(dir string) (name string) {
	logs := filepath.Join(dir, "member", "wal")
	entries, _ := os.ReadDir(logs) // etcd reports a directory that it cannot read
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			name = filepath.Join(logs, e.Name())
		}
	}
	return name
}

// ReleaseSpace removes the files that only hold space from the directory of a member that is not running.
func ReleaseSpace(dir string) error {
	ownership.Borrow(dir)
	lock, err := lockDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	removeAll(append(spareLogFiles(dir), filepath.Join(dir, reserveName))...)
	return release(lock)
}

// removeAll removes files without content. One that stays only takes space.
func removeAll(names ...string) {
	for _, name := range names {
		_ = os.Remove(name)
	}
}
