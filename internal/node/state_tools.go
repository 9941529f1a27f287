package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
)

// OpenState connects a tool that only reads to the coordination store in a broker's configuration. The cluster may be
// running or stopped. While a single broker runs, the tool reaches its etcd through a socket in etcd.data.dir.
// Otherwise the tool runs that etcd in its own process.
func OpenState(ctx context.Context, c *config.Broker, wait time.Duration, log *slog.Logger) (*Coordination, error) {
	c, err := AtItsStore(c)
	if err != nil {
		return nil, err
	}
	if c.ZooKeeper.Connect != "" {
		return ExamineZooKeeper(ctx, c.ZooKeeper, log)
	}
	b := &base{cfg: c, log: log}
	elsewhere, ok := b.etcdElsewhere()
	if !ok && len(c.Etcd.Cluster) > 0 {
		elsewhere, ok = memberClients(c.Etcd, log), true
	}
	if !ok {
		if socket := etcdstore.LocalEndpoint(ctx, c.EtcdDataDir); socket != "" {
			elsewhere, ok = etcdstore.ClientConfig{Endpoints: []string{socket}, Own: true, Log: log}, true
		}
	}
	if !ok {
		if !HoldsEtcd(c.EtcdDataDir) {
			return nil, fmt.Errorf("etcd.data.dir=%s contains no etcd data of klamm", c.EtcdDataDir)
		}
		return OpenEtcdDir(ctx, c.EtcdDataDir, log)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("no answer within %v", wait))
	defer cancel()
	opened, _, err := dialEtcd(ctx, elsewhere)
	return opened, err
}

// HoldsEtcd reports whether the directory contains data of klamm's etcd.
func HoldsEtcd(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "member"))
	return err == nil
}

// RecoverEtcd makes the etcd member of a broker the only member of its cluster; see etcdstore.Recover. It raises the
// epochs, since the lost members may have had newer ones. It first copies the directory to saved. With dryRun it
// recovers the copy and then removes it. It returns the nodes that the member contains.
func RecoverEtcd(ctx context.Context, c *config.Broker, saved string, dryRun bool, log *slog.Logger) (r etcdstore.Recovered, nodes []coord.Node, err error) {
	self, ok := c.Etcd.Member(c.ID)
	if !ok {
		return r, nil, errors.New("the configuration has no etcd.cluster that names this broker")
	}
	if !HoldsEtcd(c.EtcdDataDir) {
		return r, nil, fmt.Errorf("etcd.data.dir=%s contains no etcd data of klamm", c.EtcdDataDir)
	}
	dir := c.EtcdDataDir
	if err := etcdstore.CopyMember(dir, saved); err != nil {
		return r, nil, err
	}
	if dryRun {
		dir = saved
		defer func() { err = errors.Join(err, os.RemoveAll(saved)) }()
	}
	engine, r, err := etcdstore.Recover(ctx, etcdstore.RecoverConfig{Dir: dir, Self: MemberOf(self), Log: log})
	if err != nil {
		return r, nil, err
	}
	defer func() { err = errors.Join(err, engine.Close()) }()
	store := engine.Store()
	if err := coord.CheckClusterVersion(ctx, store); err != nil {
		return r, nil, err
	}
	if !dryRun {
		note := coord.Restored{TimestampMs: time.Now().UnixMilli(), Broker: c.ID, Reason: "the etcd cluster lost its majority and was recovered from this broker's member"}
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
