package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/storage/logfile"
)

// dirFromKafka returns the log dir in which `klamm migrate from-kraft` has left the cluster's state, or nil.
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

// hasKnownAStore reports whether the log dirs belong to a cluster whose coordination store exists already.
func (b *base) hasKnownAStore() bool { return b.clusterID != "" && b.dirFromKafka() == nil }

// takeOverFromKafka writes the state from Kafka's disks to the store, if there is one that no broker has written yet.
func (b *base) takeOverFromKafka(ctx context.Context, c *Coordination) error {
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
	if err := coord.Retry(ctx, func() error { return takeover.Write(ctx, c.Store, state.From, state.Tree.Nodes) }); err != nil {
		return fmt.Errorf("write the state from Kafka's disks to %s: %w", c.Name, err)
	}
	b.log.Info("the coordination store has the state from Kafka's disks", "state", state.From, "nodes", len(state.Tree.Nodes))
	return errors.Join(dir.Remove(logfile.Takeover), dir.SyncDir("."))
}

// MemberState is the state in the etcd of a stopped broker.
type MemberState struct {
	Nodes []coord.Node
	// Revision orders the states of the members of a cluster.
	Revision int64
	Members  []cluster.BrokerID
}

// ReadMember reads the etcd of a stopped broker, which may be a member of a cluster. It works on a copy, so the member
// does not change, and the same member always gives the same result.
func ReadMember(ctx context.Context, c *config.Broker, log *slog.Logger) (s MemberState, err error) {
	scratch := filepath.Join(c.EtcdDataDir, "copy-for-migration") // on the same volume, which has room for the database
	if err := os.RemoveAll(scratch); err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if len(c.Etcd.Cluster) > 0 {
		r, nodes, err := RecoverEtcd(ctx, c, scratch, true, log)
		s = MemberState{Nodes: nodes, Revision: r.Revision}
		for _, member := range append(r.Lost, r.Self) {
			if member.Broker >= 0 { // otherwise it has never run
				s.Members = append(s.Members, member.Broker)
			}
		}
		slices.Sort(s.Members)
		return s, err
	}
	if err := etcdstore.CopyMember(c.EtcdDataDir, scratch); err != nil {
		return s, err
	}
	copied, err := OpenEtcdDir(ctx, scratch, log)
	if err != nil {
		return s, err
	}
	tree, err := migrate.Read(ctx, copied.Store, nil)
	return MemberState{Nodes: tree.Nodes}, errors.Join(err, copied.Close())
}
