package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/storage/logfile"
	"klamm/internal/stores"
)

// dirFromKafka returns the log dir in which `klamm migrate from-kraft` or `klamm cluster restore URL` has left the
// cluster's state, or nil.
func (b *base) dirFromKafka() vfs.FS {
	for _, d := range b.dirs {
		if d.Err != nil {
			continue
		}
		if _, err := d.FS.Stat(logfile.Takeover); err == nil {
			return d.FS
		}
	}
	return nil
}

// hasKnownAStore reports whether the log dirs belong to a cluster whose metadata store exists already.
func (b *base) hasKnownAStore() bool { return b.clusterID != "" && b.dirFromKafka() == nil }

// takeOverFromKafka writes the state from Kafka's disks to the store, if there is one that no broker has written yet.
func (b *base) takeOverFromKafka(ctx context.Context, c *stores.Connection) error {
	dir := b.dirFromKafka()
	if dir == nil {
		return nil
	}
	data, err := vfs.ReadFile(dir, logfile.Takeover)
	if err != nil {
		return err
	}
	state, err := migrate.ReadBackup(bytes.NewReader(data)) // its From is the checksum of the migration
	if err != nil {
		return fmt.Errorf("%s/%s: %w; run `klamm migrate from-kraft` with --undo, and then again", dir.Path(), logfile.Takeover, err)
	}
	err = coord.Retry(ctx, func() error { return takeover.Write(ctx, c.Store, state.From, state.Tree.Nodes) })
	source := "Kafka's disks"
	if strings.HasPrefix(state.From, takeover.FromBucket) {
		source = "the backup"
		if errors.Is(err, takeover.ErrOtherState) {
			err = fmt.Errorf("it already has different metadata: the same `klamm cluster restore` was not run on every "+
				"broker before the first start. To join that cluster, remove %s/%s. Otherwise empty all "+
				"brokers and restore again", dir.Path(), logfile.Takeover)
		}
	}
	if err != nil {
		return fmt.Errorf("write the metadata from %s to %s: %w", source, c.Name, err)
	}
	b.log.Info("the metadata store has the metadata from "+source, "state", state.From, "nodes", len(state.Tree.Nodes))
	return errors.Join(dir.Remove(logfile.Takeover), dir.SyncDir("."))
}

// keepKRaftOut gives each log dir logfile.NoKRaft while the cluster is on etcd. On ZooKeeper, Kafka's brokers may
// return and migrate to KRaft, for which they need the name.
func (b *state) keepKRaftOut() {
	onEtcd := !b.isOnZooKeeper()
	for _, d := range b.dirs {
		if d.Err != nil {
			continue
		}
		info, err := d.FS.Stat(logfile.NoKRaft)
		_, notFromKRaft := d.FS.Stat(logfile.FromKRaft)
		switch {
		case onEtcd && errors.Is(err, fs.ErrNotExist):
			err = vfs.WriteFileAtomic(d.FS, logfile.NoKRaft, []byte(logfile.NoKRaftText))
		case !onEtcd && err == nil && !info.IsDir() && notFromKRaft != nil:
			err = d.FS.Remove(logfile.NoKRaft)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			b.log.Warn("cannot update the file that keeps Kafka 4 from starting in a log dir", "dir", d.Path, "err", err)
		}
	}
}
