package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"golang.org/x/sys/unix"

	"klamm/internal/base/wait"
)

// etcd ends its process if it cannot write. So a member rejects changes if its disk is almost full, and accepts them
// again when there is enough space. For the writes that are still necessary it deletes a file that it keeps as a
// reserve.
const (
	spaceMin     = 8 << 20
	spaceEnough  = 24 << 20
	reserveName  = "klamm.reserve"
	spaceEvery   = 200 * time.Millisecond
	spaceTimeout = 5 * time.Second
)

// walFileBytes is the size of the files of etcd's write-ahead log. etcd creates the next file in advance, and ends its
// process if the disk has no space for it. With etcd's default of 64 MB this happens on disks that are far from full.
const walFileBytes = 8 << 20

func init() { wal.SegmentSizeBytes = walFileBytes }

// spaceWatch keeps a member from filling its disk. It raises etcd's alarm NOSPACE, which rejects everything that makes
// the database grow.
type spaceWatch struct {
	log    *slog.Logger
	dir    string
	server *etcdserver.EtcdServer
	client *clientv3.Client
	free   func(dir string) (uint64, error)
	quota  int64       // of the database, in bytes
	full   atomic.Bool // this watch or etcd has raised the alarm for this member, or the member has stepped aside
	// stepAside stops the member if the others can continue without it. aside is set afterwards.
	stepAside func(context.Context) error
	aside     bool
}

func newSpaceWatch(e *Engine) *spaceWatch {
	return &spaceWatch{log: e.log, dir: e.dir.path, server: e.server, client: e.client, free: freeBytes, quota: databaseQuota, stepAside: e.stepAside}
}

// freeBytes returns the number of bytes that a process without privileges can write to the file system of a directory.
func freeBytes(dir string) (uint64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, fmt.Errorf("read the free space in %s: %w", dir, err)
	}
	return s.Bavail * uint64(s.Bsize), nil //nolint:unconvert // the type differs between systems
}

func (w *spaceWatch) run(ctx context.Context) {
	for wait.Sleep(ctx, spaceEvery) {
		try, cancel := context.WithTimeout(ctx, spaceTimeout)
		if err := w.look(try); err != nil && ctx.Err() == nil {
			w.log.Warn("cannot read the free space of etcd.data.dir, retrying", "dir", w.dir, "err", err)
		}
		cancel()
	}
}

// look compares the free space with the limits, and raises or clears the alarm.
func (w *spaceWatch) look(ctx context.Context) error {
	free, err := w.free(w.dir)
	if err != nil {
		return err
	}
	if w.aside {
		if free >= spaceEnough && w.full.CompareAndSwap(true, false) {
			w.log.Info("the disk of etcd.data.dir has enough free space again: restart the broker, so that its etcd member takes part again", "dir", w.dir, "free_mb", free>>20)
		}
		return nil
	}
	size := w.server.Backend().Size()
	atLimit := size > w.quota-w.quota/20
	// etcd itself raises the alarm if the database reaches its limit, and an operator may clear it.
	if raised := w.raised(); raised != w.full.Load() {
		w.full.Store(raised)
		if raised && atLimit {
			w.log.Error("the etcd database has reached its size limit, so the cluster's state cannot change. Clients can still produce and consume. "+
				"If the members do not free the unused space within minutes, run `klamm cluster members defragment`", "dir", w.dir, "size_mb", size>>20, "limit_mb", w.quota>>20)
		}
	}
	switch {
	case free < spaceMin && !w.full.Load():
		if err := os.Remove(filepath.Join(w.dir, reserveName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		why := w.stepAside(ctx)
		if why == nil {
			w.aside = true
			w.full.Store(true)
			w.log.Error("the disk of etcd.data.dir is almost full, so this broker's etcd member has stopped. The broker uses the other members. "+
				"Free some space and restart the broker: until then the cluster tolerates one failure less", "dir", w.dir, "free_mb", free>>20, "needed_mb", spaceEnough>>20)
			return nil
		}
		alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: uint64(w.server.MemberID()), Alarm: pb.AlarmType_NOSPACE}
		if _, err := w.server.Alarm(ctx, alarm); err != nil {
			return err
		}
		w.full.Store(true)
		w.log.Error("the disk of etcd.data.dir is almost full, so the cluster's state cannot change. Clients can still produce and consume. "+
			"Free some space; no restart is needed", "dir", w.dir, "free_mb", free>>20, "needed_mb", spaceEnough>>20, "no_other_way_because", why)
	case free >= spaceEnough && !atLimit && w.full.Load():
		if _, err := w.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: uint64(w.server.MemberID()), Alarm: pb.AlarmType_NOSPACE}); err != nil {
			return err
		}
		w.full.Store(false)
		w.keepReserve()
		w.log.Info("the disk of etcd.data.dir has enough free space again, and the cluster's state can change", "dir", w.dir, "free_mb", free>>20)
	}
	return nil
}

// keepReserve creates the reserve file if there is enough space for it.
func (w *spaceWatch) keepReserve() {
	name, size := filepath.Join(w.dir, reserveName), 2*wal.SegmentSizeBytes // the present file of the log, and the next
	if free, err := w.free(w.dir); err != nil || free < uint64(size)+spaceMin {
		return
	}
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	if err := errors.Join(allocate(f, size), f.Close()); err != nil {
		_ = os.Remove(name) // a part of the file is useless
	}
}

// raised reports whether the alarm is raised for this member.
func (w *spaceWatch) raised() bool {
	return slices.ContainsFunc(w.server.Alarms(), func(a *pb.AlarmMember) bool {
		return a.Alarm == pb.AlarmType_NOSPACE && a.MemberID == uint64(w.server.MemberID())
	})
}

// Full reports whether the member rejects changes because its disk is almost full.
func (e *Engine) Full() bool { return e.space != nil && e.space.full.Load() }

// unreadable explains an error of opening a member's data. On a full disk, etcd's errors look like those of damaged
// files.
func unreadable(dir string, free func(string) (uint64, error), err error) error {
	if left, e := free(dir); errors.Is(err, unix.ENOSPC) || e == nil && left < walFileBytes {
		return fmt.Errorf("no space left on the disk of %s: %d MB are free and etcd needs %d. Nothing is lost: free some space and start again (%w)", dir, left>>20, walFileBytes>>20, err)
	}
	return fmt.Errorf("not readable, it may be corrupt: %w", err)
}

// makeRoom deletes the reserve file if the disk is too full to open the database. etcd writes to the database
// immediately, and ends its process if it cannot.
func makeRoom(dir string, free func(string) (uint64, error)) error {
	left, err := free(dir)
	if err != nil || left >= spaceMin {
		return err
	}
	if err := os.Remove(filepath.Join(dir, reserveName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if left, err = free(dir); err == nil && left < spaceMin {
		return fmt.Errorf("no space left on the disk of %s: %d MB are free and etcd needs %d to start. Nothing is lost: free some space and start again", dir, left>>20, spaceMin>>20)
	}
	return err
}
