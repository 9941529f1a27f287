package stores

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/etcdstore"
)

// OpenState connects a tool to the metadata store in a broker's configuration. The cluster may be
// running or stopped. While a single broker runs, the tool reaches its etcd through a socket in etcd.data.dir.
// Otherwise the tool runs that etcd in its own process.
func OpenState(ctx context.Context, c *config.Broker, wait time.Duration, log *slog.Logger) (*Connection, error) {
	if c.ZooKeeper.Connect != "" {
		return ExamineZooKeeper(ctx, c.ZooKeeper, log)
	}
	elsewhere := Owner{Config: c, Log: log}.clientConfig()
	ok := len(elsewhere.Endpoints) > 0
	if !ok {
		if socket := etcdmember.LocalEndpoint(ctx, c.EtcdDataDir); socket != "" {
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

// OpenStopped is OpenState for a cluster that cannot start. It also runs the only member of etcd.cluster.
func OpenStopped(ctx context.Context, c *config.Broker, wait time.Duration, log *slog.Logger) (*Connection, error) {
	if c.ZooKeeper.Connect == "" && len(c.Etcd.Cluster) == 1 && HoldsEtcd(c.EtcdDataDir) {
		return OpenEtcdDir(ctx, c.EtcdDataDir, log)
	}
	return OpenState(ctx, c, wait, log)
}

// HoldsEtcd reports whether the directory contains data of klamm's etcd.
func HoldsEtcd(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "member"))
	return err == nil
}

// OpenEtcdDir runs the etcd in a directory in this process, for a tool. No broker may use the directory at the same
// time.
func OpenEtcdDir(ctx context.Context, dir string, log *slog.Logger) (*Connection, error) {
	engine, err := etcdmember.Embedded(ctx, etcdmember.EmbeddedConfig{Dir: dir, Log: log})
	if err != nil {
		return nil, err
	}
	return ofEngine(engine, "embedded etcd in "+dir), nil
}

// OpenEtcd opens the etcd in a broker's configuration for a tool, as the broker would. No broker may use its directory
// at the same time. OpenEtcd waits for an etcd outside this process for at most the given time.
func OpenEtcd(ctx context.Context, c *config.Broker, wait time.Duration, log *slog.Logger) (*Connection, error) {
	o := Owner{Config: c, Log: log, inFile: c.Etcd.Cluster}
	_, isMember := c.Etcd.Member(c.ID)
	if elsewhere := o.clientConfig(); len(elsewhere.Endpoints) > 0 && !isMember {
		ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("no answer within %v", wait))
		defer cancel()
		c, _, err := dialEtcd(ctx, elsewhere)
		return c, err
	}
	return o.openConfigured(ctx)
}

// OpenEtcdCopy copies the etcd of a single broker to another directory, and runs it there.
func OpenEtcdCopy(ctx context.Context, from, to string, log *slog.Logger) (*Connection, error) {
	if err := etcdmember.CopyMember(from, to); err != nil {
		return nil, err
	}
	return OpenEtcdDir(ctx, to, log)
}

// DialLocal connects to the etcd that another process of this machine runs in a directory.
func DialLocal(ctx context.Context, dir string, log *slog.Logger) (*Connection, error) {
	socket := "unix://" + filepath.Join(dir, etcdmember.SocketName)
	c, _, err := dialEtcd(ctx, etcdstore.ClientConfig{Endpoints: []string{socket}, Own: true, Log: log})
	return c, err
}
