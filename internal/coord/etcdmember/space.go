package etcdmember

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdmember/rules"
)

// etcd ends its process if it cannot write. If even the reserve of its volume is almost used up, a member rejects
// changes until there is space again.
const (
	spaceEvery   = 200 * time.Millisecond
	spaceTimeout = 5 * time.Second
	// reserveName is the reserve of a volume without a log dir.
	reserveName = "klamm.reserve"
	// StartBytes is the free space that a member needs to start: rules.SpaceEnough, and its first provision.
	StartBytes = 7 << 20
)

// spaceWatch keeps a member from filling its disk. It raises etcd's alarm NOSPACE, which rejects everything that makes
// the database grow.
type spaceWatch struct {
	log      *slog.Logger
	dir      string
	server   *etcdserver.EtcdServer
	database *databaseFile
	client   *clientv3.Client
	free     func() int64
	quota    int64       // of the database, in bytes
	full     atomic.Bool // this watch or etcd has raised the alarm for this member, or the member has stepped aside
	// stepAside stops the member if the others can continue without it. aside is set afterwards.
	stepAside func(context.Context) error
	aside     bool
}

func newSpaceWatch(e *Engine) *spaceWatch {
	return &spaceWatch{log: e.log, dir: e.dir.path, server: e.server, database: e.database, client: e.client,
		free: e.available, quota: databaseQuota, stepAside: e.stepAside}
}

// useVolume finds the owner of the member's volume. Without a set, the member is alone on it.
func (e *Engine) useVolume() (err error) {
	if e.volume != nil { // from an earlier attempt to join
		return nil
	}
	dir := e.dir.path
	if e.volumes == nil {
		e.volume = volume.New(dir, func() (vfs.Usage, error) { return vfs.UsageOf(dir) }, nil)
		return nil
	}
	if e.volume, err = e.volumes.Add(dir, reserveName); err == nil && e.volume.Name() != dir {
		removeAll(filepath.Join(dir, reserveName)) // of a release before 0.4.0
	}
	return err
}

// available returns the bytes that the member can still write.
func (e *Engine) available() int64 {
	if s := e.volume.Refresh(); s.Total > 0 {
		return s.Available()
	}
	return volume.Unlimited
}

func (w *spaceWatch) run(ctx context.Context) {
	for wait.Sleep(ctx, spaceEvery) {
		try, cancel := context.WithTimeout(ctx, spaceTimeout)
		if err := w.look(try); err != nil && ctx.Err() == nil {
			w.log.Warn("cannot raise or clear the alarm NOSPACE of etcd, retrying", "dir", w.dir, "err", err)
		}
		cancel()
	}
}

// measure returns the state of the disk and the database.
func (w *spaceWatch) measure() rules.Space {
	if w.aside {
		return rules.Space{Free: w.free(), IsFull: w.full.Load(), IsAside: true}
	}
	size := w.database.size()
	atLimit := size > w.quota-w.quota/20
	// etcd itself raises the alarm if the database reaches its limit, and an operator may clear it.
	if raised := w.raised(); raised != w.full.Load() {
		w.full.Store(raised)
		if raised && atLimit {
			w.log.Error("the etcd database has reached its size limit, so the cluster metadata cannot change. Clients can "+
				"still produce and consume. If the etcd members do not free the unused space within minutes, run `klamm "+
				"cluster members defragment`", "dir", w.dir, "size_mb", size>>20, "limit_mb", w.quota>>20)
		}
	}
	return rules.Space{Free: w.free(), IsFull: w.full.Load(), AtQuota: atLimit}
}

// look compares the free space with the limits, and raises or clears the alarm.
func (w *spaceWatch) look(ctx context.Context) error {
	space := w.measure()
	free := space.Free
	switch space.Remedy() {
	case rules.AskForRestart:
		w.full.Store(false)
		w.log.Info("the disk of etcd.data.dir has enough free space again: restart the broker, so that its etcd member takes part again", "dir", w.dir, "free_mb", free>>20)
	case rules.GiveWay:
		why := w.stepAside(ctx)
		if why == nil {
			w.aside = true
			w.full.Store(true)
			w.log.Error("the disk of etcd.data.dir is almost full, so this broker's etcd member has stopped. The broker uses "+
				"the other members. Free some space and restart the broker: until then etcd tolerates one failure less", "dir",
				w.dir, "free_mb", free>>20, "needed_mb", rules.SpaceEnough>>20)
			return nil
		}
		alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: uint64(w.server.MemberID()), Alarm: pb.AlarmType_NOSPACE}
		if _, err := w.server.Alarm(ctx, alarm); err != nil {
			return err
		}
		w.full.Store(true)
		w.log.Error("the disk of etcd.data.dir is almost full, so the cluster metadata cannot change. Clients can still produce and consume. "+
			"Free some space; no restart is needed", "dir", w.dir, "free_mb", free>>20, "needed_mb", rules.SpaceEnough>>20, "no_other_way_because", why)
	case rules.ClearAlarm:
		if _, err := w.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: uint64(w.server.MemberID()), Alarm: pb.AlarmType_NOSPACE}); err != nil {
			return err
		}
		w.full.Store(false)
		w.log.Info("the disk of etcd.data.dir has enough free space again, and the cluster metadata can change", "dir", w.dir, "free_mb", free>>20)
	}
	return nil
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
func unreadable(dir string, free int64, err error) error {
	if vfs.IsFull(err) || free < walFileBytes {
		return fmt.Errorf("%w (%w)", noSpace(dir, free), err)
	}
	return fmt.Errorf("not readable, it may be corrupt: %w", err)
}

func noSpace(dir string, free int64) error {
	return fmt.Errorf("no space left on the disk of %s: etcd needs %d more bytes to start. Nothing is lost: grow the "+
		"volume or remove files of other programs, and start again", dir, max(StartBytes-free, walFileBytes))
}

// makeRoom frees the space for a start, in which etcd writes before the first provision.
func (e *Engine) makeRoom() error {
	removeAll(spareLogFiles(e.dir.path)...) // earlier releases made them larger
	if e.available() < StartBytes {
		removeAll(filepath.Join(e.dir.path, reserveName))
	}
	if e.volume.Ensure(StartBytes); e.available() < StartBytes {
		return noSpace(e.dir.path, e.available())
	}
	return nil
}
