package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"klamm/internal/base/loglevel"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/stores"
)

// RunDevStore runs the etcd of a dev cluster whose brokers have processes of their own, until ctx ends. It calls ready
// when RunDevBroker can reach it.
func RunDevStore(ctx context.Context, dir string, log *slog.Logger, ready func()) error {
	dir = filepath.Join(dir, "etcd")
	engine, err := etcdmember.Embedded(ctx, etcdmember.EmbeddedConfig{Dir: dir, ForTools: true, Log: log})
	if err != nil {
		return fmt.Errorf("start embedded etcd: %w", err)
	}
	if etcdmember.LocalEndpoint(ctx, dir) == "" {
		return errors.Join(fmt.Errorf("cannot open a socket in %s; set TMPDIR to a shorter path", dir), engine.Close())
	}
	ready()
	select {
	case <-ctx.Done():
	case <-engine.Stopped():
		err = engine.Err()
	}
	return errors.Join(err, engine.Close())
}

// RunDevBroker runs one broker of a dev cluster, with the etcd of RunDevStore, until ctx ends. It calls ready when the
// broker serves and knows at least together brokers. All its files are in o.Dir, also after it was killed.
func RunDevBroker(ctx context.Context, o DevOptions, id, together int, ready func()) error {
	levels := loglevel.New(o.Log.Handler(), o.LogLevel)
	configs, err := o.configs()
	if err != nil {
		return err
	}
	shared := filepath.Join(o.Dir, "shm")
	if err := os.MkdirAll(shared, 0o700); err != nil {
		return err
	}
	return Run(ctx, Options{
		Config: configs[id-1], LogLevels: levels, Version: o.Version, Together: together, SharedDir: shared,
		Coordination: func(ctx context.Context) (*stores.Connection, error) {
			return stores.DialLocal(ctx, filepath.Join(o.Dir, "etcd"), o.Log)
		},
		Ready: func(Endpoint) { ready() },
	})
}
