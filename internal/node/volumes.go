package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/rollback"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
	"klamm/internal/stores"
)

const (
	// logsStartBytes is the space that log dirs need for their checkpoints during a start.
	logsStartBytes = 512 << 10
	// rescueStoreWait is the time that a start on a full disk waits for a store outside this process.
	rescueStoreWait = 5 * time.Second
)

// disks has the owners of the broker's volumes.
type disks struct {
	volumes *volume.Set
	// diskConfig is the source of their settings. Until the store is read, it only has those of the file.
	diskConfig *atomic.Pointer[config.Dynamic]
	// removedTrash has the deleted topics whose files the start has removed, each with a log dir.
	removedTrash map[cluster.TopicID]string
	// rescuedTopics have lost expired or hidden segments in the same way.
	rescuedTopics []string
}

// openVolumes gives each log dir the owner of its volume, and makes room for the start.
func (b *base) openVolumes(ctx context.Context) error {
	b.disks = disks{diskConfig: new(atomic.Pointer[config.Dynamic]), removedTrash: map[cluster.TopicID]string{}}
	b.diskConfig.Store(config.NewDynamic(b.cfg))
	settings := func() volume.Settings { return b.diskConfig.Load().Broker().VolumeSettings() }
	b.volumes = volume.NewSet(b.opts.Machine.Disks, settings, b.log)
	for i, d := range b.dirs {
		dir, ok := d.FS.(vfs.Dir)
		if !ok {
			continue
		}
		v, err := b.volumes.AddLogDir(d.Path, logfile.Reserve)
		if err != nil {
			return err
		}
		v.Guard(dir)
		b.dirs[i].Volume = v
	}
	var lacks []error
	for _, v := range b.volumes.All() {
		switch err := b.makeRoom(ctx, v); {
		case err == nil:
		case !errors.Is(err, errNoSpace) || b.hasEtcdOn(v):
			return err
		default:
			lacks = append(lacks, err)
		}
	}
	if len(lacks) == len(b.volumes.All()) {
		return errors.Join(lacks...)
	}
	for _, err := range lacks {
		b.log.Error("a log dir may stay offline; the broker starts with the others", "err", err)
	}
	return nil
}

// logDirFailed also stops watching the dir's volume. A dead disk that hangs must not withdraw the other dirs.
func (b *base) logDirFailed(dir string, err error) {
	b.later.logDirFailed(dir, err)
	go b.volumes.Remove(dir) // it may wait for the disk
}

var errNoSpace = errors.New("no space left")

func (b *base) hasEtcdOn(v *volume.Volume) bool {
	return b.opts.Coordination == nil && stores.HoldsEtcd(b.cfg.EtcdDataDir) && v.Holds(b.cfg.EtcdDataDir)
}

// makeRoom frees the space that a start needs on a volume. Usually the reserve has it. Records are the last to go, and
// once the broker runs, it frees more with the store's knowledge.
func (b *base) makeRoom(ctx context.Context, v *volume.Volume) (err error) {
	need := int64(logsStartBytes)
	if b.hasEtcdOn(v) {
		need += etcdmember.StartBytes
	}
	enough := func() bool {
		s := v.Refresh()
		return s.Total <= 0 || s.Usable+s.Pending >= need
	}
	if enough() {
		return nil
	}
	dirs := slices.DeleteFunc(slices.Clone(b.dirs), func(d commitlog.DirSpec) bool { return d.Volume != v })
	rescue, err := commitlog.NewRescue(dirs, enough, b.log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rescue.Close()) }()
	rescue.RemoveDeleted()
	if b.hasEtcdOn(v) {
		if err := etcdmember.ReleaseSpace(b.cfg.EtcdDataDir); err != nil {
			return err
		}
	}
	v.Ensure(need)
	if !enough() {
		b.removeDispensable(ctx, rescue)
	}
	if v.Refresh().Pending > 0 {
		vfs.Settle(dirs[0].FS)
	}
	if v.AwaitFree(ctx, need) {
		return nil
	}
	return fmt.Errorf("%w on the disk of %s: the start needs %d more bytes, and nothing else there may be removed. Grow "+
		"the volume, or remove snapshots or files of other programs. Or move a partition's whole directory to a new "+
		"directory on another disk, and add that one to log.dirs. Do not delete klamm's files", errNoSpace,
		strings.Join(v.Dirs(), ", "), need-v.Status().Usable)
}

func (b *base) removeDispensable(ctx context.Context, rescue *commitlog.Rescue) {
	spare, err := b.dispensable(ctx)
	if err != nil {
		b.log.Warn("not deleting records from a full disk, because the metadata store cannot confirm that they may go", "err",
			err)
		return
	}
	b.rescuedTopics = append(b.rescuedTopics, rescue.RemoveExpired(spare.RescueTerms)...)
	maps.Copy(b.removedTrash, rescue.RemoveTrash(spare.MayRemove))
}

// dispensable asks the store which records may go. A single broker asks a copy of its etcd. If no place has room for
// that, or a quorum needs this broker, the files in the log dirs decide alone.
func (b *base) dispensable(ctx context.Context) (*rollback.Dispensable, error) {
	spare := rollback.NewDispensable(b.cfg, b.files())
	c, err := stores.AtItsStore(b.cfg)
	if err != nil {
		return nil, err
	}
	if c.ZooKeeper.Connect != "" || len(c.Etcd.Endpoints) > 0 || len(c.Etcd.Cluster) > 0 {
		store, err := stores.OpenState(ctx, c, rescueStoreWait, slog.New(slog.DiscardHandler))
		if err == nil {
			return spare, errors.Join(spare.Confirm(ctx, store.Store), store.Close())
		}
		if _, isMember := c.Etcd.Member(c.ID); !isMember {
			return nil, err
		}
		return spare, ctx.Err() // a copy of a member must not run, because the others would take it for this one
	}
	if !stores.HoldsEtcd(c.EtcdDataDir) {
		return nil, fmt.Errorf("etcd.data.dir=%s has no data", c.EtcdDataDir)
	}
	for _, place := range []string{os.TempDir(), b.opts.sharedDir()} {
		dir, err := os.MkdirTemp(place, "klamm-etcd-")
		if err != nil {
			continue
		}
		copied, err := stores.OpenEtcdCopy(ctx, c.EtcdDataDir, dir, slog.New(slog.DiscardHandler))
		if err == nil {
			return spare, errors.Join(spare.Confirm(ctx, copied.Store), copied.Close(), os.RemoveAll(dir))
		}
		b.log.Warn("cannot read a copy of the etcd data", "dir", dir, "err", errors.Join(err, os.RemoveAll(dir)))
	}
	return spare, ctx.Err()
}

func (b *storage) newWithdrawal() *lifecycle.Withdrawal {
	return &lifecycle.Withdrawal{
		Broker: b.self(), Registration: b.registration, Cluster: b.cache, Steady: b.volumes.Steady, Replicas: b.replicas,
		Disconnect: b.later.disconnectClients, Dial: b.dialBroker,
	}
}
