package rollback

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

func TestALostLogDirIsForgottenAfterAControllerHasNamedAllReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store := memstore.New().Client()
		must(coord.WriteKlammBroker(t.Context(), store, 1, coord.KlammBroker{LogDirs: []string{"lost"}}))
		logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "/disk", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "test",
			LogConfig: func(string) *config.LogConfig { return configtest.LogConfig() }})
		must(err)
		defer func() { _ = logs.Close(t.Context()) }()
		e := NewLogDirWitness(lifecycle.Broker{ID: 1, Store: store, Logs: logs, Log: slog.New(slog.DiscardHandler)}, 1)
		must(e.Judge(t.Context()))
		must(e.Remember(t.Context()))
		var registered atomic.Bool
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = e.EndDoubts(ctx, registered.Load) }()
		expectAfter := func(pause time.Duration, want ...string) {
			t.Helper()
			time.Sleep(pause) // advances synctest's clock
			synctest.Wait()
			got, err := coord.ReadKlammBroker(t.Context(), store, 1)
			if err != nil || !slices.Equal(got.LogDirs, want) {
				t.Fatalf("the store has %v (%v), want %v", got.LogDirs, err, want)
			}
		}
		name := logs.Dirs()[0].History.Start
		log, err := logs.GetOrCreate(cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}, true)
		must(err)
		registered.Store(true)
		expectAfter(time.Minute+time.Second, name, "replaced:lost")
		must(logs.RecordReplicas([]*commitlog.Log{log})) // a controller names the replicas
		expectAfter(namedWithin, name, "replaced:lost")
		registered.Store(false)
		expectAfter(time.Minute, name, "replaced:lost")
		if got := logs.MissingWithoutFiles(cluster.TopicID{2}, 0); got != cluster.AllMissing {
			t.Errorf("a replica without a trace is %q while a log dir is missing", got)
		}
		registered.Store(true)
		expectAfter(namedWithin, name)
		if got := logs.MissingWithoutFiles(cluster.TopicID{2}, 0); got != cluster.NothingMissing {
			t.Errorf("a replica without a trace is still %q", got)
		}
	})
}
