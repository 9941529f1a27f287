// Package etcdmember runs a member of etcd in this process, and changes the members of its cluster. Package etcdstore
// keeps the metadata in it. docs/internals/members.md describes the protocol.
package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"klamm/internal/base/background"
	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
)

// EmbeddedConfig configures a cluster with a single etcd member, which runs in this process and does not listen on the
// network.
type EmbeddedConfig struct {
	// Dir is the data directory. It is created if it does not exist. It must not contain anything but a klamm member.
	Dir string
	// ForTools makes the member serve a socket in Dir for tools on this machine; see LocalEndpoint.
	ForTools bool
	// DefragmentUnused is the unused space in the database, in bytes, from which the member frees it; 0 for never.
	DefragmentUnused int64
	// CompactEvery is the time between two removals of old revisions; 0 for five minutes.
	CompactEvery time.Duration
	// Log receives etcd's warnings and errors.
	Log *slog.Logger
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
	// Volumes has the owners of the broker's volumes. It may be nil.
	Volumes *volume.Set
}

// Engine is an etcd member in this process.
type Engine struct {
	dir       *dataDir
	log       *slog.Logger
	failures  *background.Failures
	volumes   *volume.Set    // may be nil
	volume    *volume.Volume // of dir; nil until the server is opened
	server    *etcdserver.EtcdServer
	internals internals
	storage   *provisioned
	database  *databaseFile
	client    *clientv3.Client
	backend   etcdstore.Backend
	options   etcdstore.Options
	store     *etcdstore.Store
	group     *groupMember // the additional parts of a member in a cluster of several; nil for a single member
	local     *localEntrance
	space     *spaceWatch // nil until the member serves
	upkeep    *upkeep
	watch     sync.WaitGroup
	leaving   sync.Once // its volume
	unwatch   context.CancelFunc
}

// The name and peer address of a single member only identify it in its own data. Nothing connects to the address.
const (
	memberName = "klamm"
	memberURL  = "http://127.0.0.1:2380"
)

// memberTryTimeout limits a request to the single member in this process. It has no other leader that could lose the
// request, so only a stalled disk takes this long.
const memberTryTimeout = 5 * time.Second

// Embedded starts the member and waits until it serves. It revokes the leases of the directory's former process: only
// that process could reach the member, so the owners of the leases no longer exist.
func Embedded(ctx context.Context, c EmbeddedConfig) (*Engine, error) {
	dir, err := claimDir(c.Dir)
	if err != nil {
		return nil, err
	}
	e := &Engine{dir: dir, log: c.Log, failures: c.Failures, volumes: c.Volumes}
	e.upkeep = newUpkeep(e, c.DefragmentUnused, c.CompactEvery)
	if err := e.startLone(ctx, c.ForTools); err != nil {
		return nil, errors.Join(fmt.Errorf("etcd data in %s: %w", c.Dir, err), e.Close())
	}
	return e, nil
}

func (e *Engine) startLone(ctx context.Context, forTools bool) error {
	if e.dir.kind == clusterKind && !e.dir.isOnlyMember() {
		return errors.New("it contains a member of an etcd cluster, which cannot run alone. To restore a backup, move this directory away first. " +
			"To keep its metadata, set etcd.cluster to its former value, and pass that server.properties to `klamm migrate` with --etcd-config")
	}
	if err := e.dir.mark(cmp.Or(e.dir.kind, loneKind)); err != nil {
		return err
	}
	server, err := e.openServer(loneServerConfig(e.dir.path, e.log))
	if err != nil {
		return err
	}
	e.server = server
	e.startServer()
	if err := e.electSelf(ctx); err != nil {
		return err
	}
	e.client = v3client.New(e.server)
	if err := e.revokeLeftLeases(ctx); err != nil {
		return err
	}
	e.backend, e.options = e.inProcess(nil), etcdstore.Options{TryTimeout: memberTryTimeout, Log: e.log}
	if e.store, err = etcdstore.New(ctx, e.backend, e.options); err != nil {
		return err
	}
	if forTools {
		e.openLocal(ctx, e.server)
	}
	e.watchSpace()
	return nil
}

// electSelf starts an election without waiting for its timeout, and waits until the single member serves.
// Raft ignores the request until the member has applied its own configuration, so it is repeated.
func (e *Engine) electSelf(ctx context.Context) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for self := uint64(e.server.MemberID()); ; {
		select {
		case <-e.server.ReadyNotify():
			return nil
		case <-e.server.StopNotify():
			return errors.New("etcd stopped during its start")
		case <-ctx.Done():
			return fmt.Errorf("etcd did not become ready: %w", ctx.Err())
		case <-tick.C:
			if e.server.Lead() != self {
				// After an error, the timeout starts the election.
				_ = e.server.Process(ctx, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &self, To: &self})
			}
		}
	}
}

// watchSpace starts to watch the free disk space and the unused space in the database, until the member is closed.
func (e *Engine) watchSpace() {
	ctx, stop := context.WithCancel(context.Background())
	e.space, e.unwatch = newSpaceWatch(e), stop
	e.space.full.Store(e.space.raised())
	e.watch.Go(func() { e.space.run(ctx) })
	e.watch.Go(func() { e.upkeep.run(ctx) })
}

// openServer creates a server without starting it.
func (e *Engine) openServer(c config.ServerConfig) (*etcdserver.EtcdServer, error) {
	if err := e.useVolume(); err != nil {
		return nil, err
	}
	if err := e.makeRoom(); err != nil {
		return nil, err
	}
	if err := rewriteLostEntries(c.DataDir); err != nil {
		return nil, err
	}
	if err := e.checkDatabase(filepath.Join(c.DataDir, "member", "snap", "db")); err != nil {
		return nil, err
	}
	s, err := e.newServer(c)
	if err != nil {
		return nil, err
	}
	e.internals, err = internalsOf(s)
	if err != nil {
		s.Cleanup()
		return nil, err
	}
	e.provide(s, e.internals.storage)
	return s, nil
}

// checkDatabase opens the database of an earlier run to find damage. etcd opens it on its own goroutine, where a panic
// about a damaged file cannot be recovered.
func (e *Engine) checkDatabase(file string) error {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	db, err := bolt.Open(file, 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return fmt.Errorf("%s: %w", file, unreadable(filepath.Dir(file), e.available(), err))
	}
	trimDatabase(db)
	return db.Close()
}

// trimDatabase cuts off the end of a database file that no page has used yet, as a snapshot does. bbolt extends the
// file by 16 MiB at a time, and etcd reads all of it into memory when it starts. The lock of db keeps writers away.
func trimDatabase(db *bolt.DB) {
	_ = db.View(func(tx *bolt.Tx) error { // an error only costs memory
		if info, err := os.Stat(db.Path()); err != nil || info.Size() <= tx.Size() {
			return err
		}
		return os.Truncate(db.Path(), tx.Size())
	})
}

// newServer converts etcd's panics about unreadable data into errors. Its logger panics instead of exiting.
func (e *Engine) newServer(c config.ServerConfig) (s *etcdserver.EtcdServer, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = unreadable(c.DataDir, e.available(), fmt.Errorf("%v", r))
		}
	}()
	s, err = etcdserver.NewServer(c)
	switch {
	case vfs.IsFull(err):
		err = unreadable(c.DataDir, e.available(), err)
	case err != nil && !c.NewCluster:
		err = fmt.Errorf("%w: %w", errJoin, err)
	}
	return s, err
}

// databaseQuota is the size of the database at which etcd rejects changes.
const databaseQuota = 8 << 30

// loneServerConfig returns the configuration of a single member.
func loneServerConfig(dir string, log *slog.Logger) config.ServerConfig {
	c := serverConfig(dir, log)
	c.Logger = c.Logger.WithOptions(zap.WithPanicHook(lonePanics{}))
	return c
}

// serverConfig returns the configuration that all members begin with.
func serverConfig(dir string, log *slog.Logger) config.ServerConfig {
	d := embed.NewConfig() // for etcd's defaults
	urls, err := types.NewURLsMap(memberName + "=" + memberURL)
	if err != nil {
		panic(err)
	}
	return config.ServerConfig{
		Name: memberName, DataDir: dir, NewCluster: true, Logger: etcdstore.Logger(log),
		InitialPeerURLsMap: urls, PeerURLs: urls[memberName], InitialClusterToken: memberName,
		TickMs: 20, ElectionTicks: 5, InitialElectionTickAdvance: true, PreVote: true,
		StrictReconfigCheck: true, MaxLearners: d.MaxLearners,
		// The entries that etcd keeps in memory and replays at its start account for most of its memory and start time.
		SnapshotCount: historyEntries, SnapshotCatchUpEntries: historyEntries,
		MaxTxnOps: 10240, MaxRequestBytes: 10 << 20, QuotaBackendBytes: databaseQuota, MaxConcurrentStreams: d.MaxConcurrentStreams,
		CompactionBatchLimit: d.CompactionBatchLimit, CompactionSleepInterval: d.CompactionSleepInterval,
		BootstrapDefragThresholdMegabytes: 64,
		AuthToken:                         d.AuthToken, BcryptCost: d.BcryptCost, TokenTTL: d.AuthTokenTTL,
		DowngradeCheckTime: d.DowngradeCheckTime, CompactHashCheckTime: d.CompactHashCheckTime,
		WarningApplyDuration: time.Second, WarningUnaryRequestDuration: time.Second,
		WatchProgressNotifyInterval: d.WatchProgressNotifyInterval,
		V2Deprecation:               d.V2DeprecationEffective(), ServerFeatureGate: d.ServerFeatureGate, Metrics: d.Metrics,
	}
}

func (e *Engine) revokeLeftLeases(ctx context.Context) error {
	left, err := e.client.Leases(ctx)
	if err != nil {
		return fmt.Errorf("list sessions of the former process: %w", err)
	}
	for _, l := range left.Leases {
		if _, err := e.client.Revoke(ctx, l.ID); err != nil {
			return fmt.Errorf("end session of the former process: %w", err)
		}
	}
	return nil
}

func (e *Engine) inProcess(gone <-chan struct{}) etcdstore.InProcess {
	return etcdstore.InProcess{Client: e.client, Server: e.server, Gone: gone}
}

// Store returns the engine's client. It is closed with the engine.
func (e *Engine) Store() coord.Store { return e.store }

// Connect opens another client. The caller must close it before the engine.
func (e *Engine) Connect(ctx context.Context) (*etcdstore.Store, error) {
	return etcdstore.New(ctx, e.backend, e.options)
}

// Stopped is closed when the member has stopped, because of Close or a failure. It stays open when the member steps
// aside or is removed.
func (e *Engine) Stopped() <-chan struct{} {
	if e.group != nil {
		return e.group.aside.ended
	}
	return e.server.StopNotify()
}

// Close stops the member. A leader transfers the leadership first. Open sessions of a single member end at its next
// start; those of a cluster expire after their ttl.
func (e *Engine) Close() error {
	var err error
	if e.store != nil {
		err = e.store.Close()
	}
	if e.unwatch != nil {
		e.unwatch()
		e.watch.Wait()
	}
	e.leaveVolume()
	e.local.close()
	e.group.stopClients()
	if e.client != nil {
		err = errors.Join(err, e.inProcess(nil).Close())
	}
	if e.server != nil {
		e.handOver()
		e.server.HardStop()
	}
	err = errors.Join(err, e.group.close())
	if e.group == nil || !e.group.aside.released.Load() {
		err = errors.Join(err, e.dir.Close())
	}
	return err
}

func (e *Engine) leaveVolume() {
	if e.volumes != nil && e.volume != nil {
		e.leaving.Do(func() { e.volumes.Remove(e.dir.path) })
	}
}

// lonePanics lets the election of a single member continue after IsScanOfCompacted. That is safe, because its
// membership never changes. electSelf starts elections during the replay of the log, which is that moment.
type lonePanics struct{}

// OnWrite implements zapcore.CheckWriteHook.
func (lonePanics) OnWrite(e *zapcore.CheckedEntry, _ []zapcore.Field) {
	if !etcdstore.IsScanOfCompacted(e.Message) {
		panic(e.Message)
	}
}
