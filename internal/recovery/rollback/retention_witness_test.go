package rollback

import (
	"cmp"
	"log/slog"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/security/users"
	"klamm/internal/storage/commitlog"
)

// counted is a store that numbers its changes.
type counted struct {
	coord.Store
	change int64
}

func (c counted) LastChange() int64 { return c.change }

func TestTheRetentionBeforeARestorationIsRemembered(t *testing.T) {
	dirs := []commitlog.DirSpec{{Path: "/disk", FS: vfs.NewMem()}}
	start := func(name string, retention string) *config.Dynamic {
		t.Helper()
		store := counted{memstore.New().Client(), 100}
		if err := coord.EnsurePersistentPaths(t.Context(), store); err != nil {
			t.Fatal(err)
		}
		if err := coord.EnsurePath(t.Context(), store, coord.ClusterIDPath, nil); err != nil { // first, so that equal stores have the same one
			t.Fatal(err)
		}
		name, id, _ := strings.Cut(name, " of ")
		if err := coord.EnsurePath(t.Context(), store, coord.StoreIDPath, []byte(cmp.Or(id, name))); err != nil {
			t.Fatal(err)
		}
		if err := coord.EnsurePath(t.Context(), store, coord.ConfigEntityPath(coord.TopicConfigs, "t"), coord.EncodeConfig(map[string]string{"retention.ms": retention})); err != nil {
			t.Fatal(err)
		}
		logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: dirs, BrokerID: 1, ClusterID: "test", LogConfig: func(string) *config.LogConfig { return configtest.LogConfig() }})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = logs.Close(t.Context()) }()
		b, files, dynamic := lifecycle.Broker{ID: 1, Store: store, Logs: logs, Log: slog.New(slog.DiscardHandler)}, lifecycle.Files{Dirs: dirs, ClusterID: "test"}, config.NewDynamic(config.Default())
		now := time.Now()
		f := settings.NewFollower(settings.FollowerOptions{Log: b.Log, BrokerID: 1, Store: store, Config: dynamic, Users: users.New(),
			Quotas: quota.NewClients(quota.DefaultWindows, quota.DefaultWindows, now), Connections: quota.NewConnections(quota.DefaultWindows, now)})
		if err := f.LoadAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		w := NewStoreWitness(b, name, files)
		if err := w.Compare(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := NewRetentionWitness(b, files, f)
		r.Compare(w.IsOther())
		r.note(0)
		return dynamic
	}
	for i, step := range []struct {
		store, retention string
		deletes          bool
	}{{"first", "-1", true}, {"first", "5000", true}, {"second", "5000", true}, {"third", "1000", false}, {"third", "1000", false}, {"third", "2000", true},
		{"another address of third", "500", true}} {
		if d := start(step.store, step.retention); d.LogConfig("t").Delete != step.deletes {
			t.Errorf("start %d: deletion is %v", i, !step.deletes)
		}
	}
}
