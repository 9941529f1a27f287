package etcdstore

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.Budget(2)
	wal.SegmentSizeBytes = 1 << 20 // each etcd allocates four such files
	m.Run()
}

// bareEtcd is a single member without sockets, with a store.
type bareEtcd struct {
	server *etcdserver.EtcdServer
	client *clientv3.Client
	store  *Store
}

func startBare(t *testing.T) *bareEtcd {
	t.Helper()
	d, urls := embed.NewConfig(), types.MustNewURLs([]string{"http://127.0.0.1:2380"})
	server, err := etcdserver.NewServer(config.ServerConfig{
		Name: "bare", DataDir: t.TempDir(), NewCluster: true, Logger: Logger(quiet()),
		InitialPeerURLsMap: types.URLsMap{"bare": urls}, PeerURLs: urls, TickMs: 20, ElectionTicks: 5,
		MaxTxnOps: d.MaxTxnOps, MaxRequestBytes: d.MaxRequestBytes, ServerFeatureGate: d.ServerFeatureGate,
		DowngradeCheckTime: d.DowngradeCheckTime, V2Deprecation: d.V2DeprecationEffective(),
	})
	if err != nil {
		t.Fatal(err)
	}
	server.Start()
	t.Cleanup(server.HardStop)
	<-server.ReadyNotify()
	e := &bareEtcd{server: server, client: v3client.New(server)}
	if e.store, err = e.connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *bareEtcd) backend() Backend { return InProcess{Client: e.client, Server: e.server} }

func (e *bareEtcd) connect(ctx context.Context) (*Store, error) {
	return New(ctx, e.backend(), Options{TryTimeout: time.Minute, Log: quiet()})
}

func (e *bareEtcd) Close() error {
	return errors.Join(e.store.Close(), ignoreCanceled(e.client.Close()))
}

// lines is a log handler that passes on the first line with the wanted text.
type lines struct {
	want  string
	found chan string // with room for one
}

func (l *lines) Write(b []byte) (int, error) {
	if strings.Contains(string(b), l.want) {
		select {
		case l.found <- string(b):
		default:
		}
	}
	return len(b), nil
}

func (l *lines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }
