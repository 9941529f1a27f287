package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
)

// RecoverEtcd makes the etcd member of a broker the only member of its cluster; see etcdmember.Recover. It raises the
// epochs, since the lost members may have had newer ones. It first copies the directory to saved. With dryRun it
// recovers the copy and then removes it. It returns the nodes that the member contains.
func RecoverEtcd(ctx context.Context, c *config.Broker, saved string, dryRun bool, log *slog.Logger) (r etcdmember.Recovered, nodes []coord.Node, err error) {
	self, ok := c.Etcd.Member(c.ID)
	if !ok {
		return r, nil, errors.New("the configuration has no etcd.cluster that names this broker")
	}
	if !HoldsEtcd(c.EtcdDataDir) {
		return r, nil, fmt.Errorf("etcd.data.dir=%s contains no etcd data of klamm", c.EtcdDataDir)
	}
	if !dryRun { // a refusal must come before the first change
		if _, _, err := RecoverEtcd(ctx, c, saved, true, log); err != nil {
			return r, nil, err
		}
	}
	dir := c.EtcdDataDir
	if err := etcdmember.CopyMember(dir, saved); err != nil {
		return r, nil, err
	}
	if dryRun {
		dir = saved
		defer func() { err = errors.Join(err, os.RemoveAll(saved)) }()
	}
	engine, r, err := etcdmember.Recover(ctx, etcdmember.RecoverConfig{Dir: dir, Self: MemberOf(self), Log: log})
	if err != nil {
		return r, nil, err
	}
	defer func() { err = errors.Join(err, engine.Close()) }()
	store := engine.Store()
	if err := coord.CheckClusterVersion(ctx, store); err != nil {
		return r, nil, err
	}
	if !dryRun {
		note := coord.Restored{TimestampMs: time.Now().UnixMilli(), Broker: c.ID, Reason: "the etcd cluster lost its quorum and was recovered from this broker's member"}
		lost := make([]cluster.BrokerID, len(r.Lost))
		for i, member := range r.Lost {
			lost[i] = member.Broker
		}
		if _, err := coord.RaiseEpochs(ctx, store, note, coord.InLogs{}, lost...); err != nil {
			return r, nil, err
		}
	}
	nodes, err = store.(coord.Snapshotter).Snapshot(ctx)
	return r, nodes, err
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
	copied, err := OpenEtcdCopy(ctx, c.EtcdDataDir, scratch, log)
	if err != nil {
		return s, err
	}
	tree, err := migrate.Read(ctx, copied.Store, nil)
	return MemberState{Nodes: tree.Nodes}, errors.Join(err, copied.Close())
}
