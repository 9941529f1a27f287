package stores

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"klamm/internal/config"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/coord/zkstore"
	"klamm/internal/security/certs"
)

// ZooKeeperStats holds the counters and the latency of a ZooKeeper client.
type ZooKeeperStats struct {
	zkstore.Stats
	Timer driver.Timer
}

// openZooKeeper connects to the ZooKeeper of a cluster, which Kafka's brokers may share.
func openZooKeeper(ctx context.Context, z config.ZooKeeper, log *slog.Logger) (*Connection, error) {
	c, err := dialZooKeeper(ctx, z, false, log)
	if err != nil {
		return nil, err
	}
	if err := coord.RefuseMigration(ctx, c.Store); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func dialZooKeeper(ctx context.Context, z config.ZooKeeper, expectChroot bool, log *slog.Logger) (*Connection, error) {
	stats := &ZooKeeperStats{}
	stats.Latency = stats.Timer.Observe
	o := zkstore.Options{
		Stats:   &stats.Stats,
		Connect: z.Connect, ExpectChroot: expectChroot, SessionTimeout: z.SessionTimeout, ConnectionTimeout: z.ConnectionTimeout,
		MaxInFlight: z.MaxInFlight, RequestBytesMax: z.MaxBuffer, SetACL: z.SetACL, Log: log,
	}
	if z.User != "" {
		o.Digest = &zkstore.Credentials{Username: z.User, Password: z.Password}
	}
	if z.TLS != nil {
		var err error
		if o.TLS, err = renewedTLS(z.TLS, log); err != nil {
			return nil, fmt.Errorf("zookeeper.%w", err) // the error begins with the rest of the key, for example ssl.truststore.location
		}
	}
	s, err := zkstore.Open(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("zookeeper.connect=%s: %w", z.Connect, err)
	}
	return &Connection{Store: s, Name: "ZooKeeper at " + z.Connect, Close: s.Close, ZooKeeper: stats}, nil
}

// renewedTLS returns a function that reads the stores for each connection to ZooKeeper, because a broker may outlive
// its certificate. While the stores cannot be read, their last content stays in use.
func renewedTLS(stores *config.TLS, log *slog.Logger) (func(host string) *tls.Config, error) {
	first, err := certs.Client(stores)
	if err != nil {
		return nil, err
	}
	var last atomic.Pointer[tls.Config]
	last.Store(first)
	return func(host string) *tls.Config {
		if now, err := certs.Client(stores); err != nil {
			log.Error("cannot read the certificates for ZooKeeper, keeping the old ones", "err", fmt.Errorf("zookeeper.%w", err))
		} else {
			last.Store(now)
		}
		return certs.ForHost(last.Load(), host)
	}, nil
}

// ExamineZooKeeper connects a tool to the ZooKeeper of a cluster. It creates no nodes, and it also connects during a
// migration to KRaft.
func ExamineZooKeeper(ctx context.Context, z config.ZooKeeper, log *slog.Logger) (*Connection, error) {
	return dialZooKeeper(ctx, z, true, log)
}

// NoChroot reports whether ExamineZooKeeper failed because the chroot is missing.
func NoChroot(err error) bool { return errors.Is(err, coord.ErrNoNode) }

// FillZooKeeper connects to a ZooKeeper for a tool that writes the state of a cluster. It creates the chroot.
func FillZooKeeper(ctx context.Context, z config.ZooKeeper, log *slog.Logger) (*Connection, error) {
	return openZooKeeper(ctx, z, log)
}
