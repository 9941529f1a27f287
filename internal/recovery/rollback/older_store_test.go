package rollback

import (
	"log/slog"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// A backup of the store was restored, and no election shows it. New producers must not get the ids in the logs.
func TestProducerIDsInTheLogsAreNotAssignedAgain(t *testing.T) {
	dirs := []commitlog.DirSpec{{Path: "/disk", FS: vfs.NewMem()}}
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: dirs, BrokerID: 1, ClusterID: "test", LogConfig: func(string) *config.LogConfig { return configtest.LogConfig() }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = logs.Close(t.Context()) }()
	log, err := logs.GetOrCreate(cluster.TopicPartition{Topic: "t"}, cluster.TopicID{}, true)
	if err != nil {
		t.Fatal(err)
	}
	b := record.NewBuilder(record.BuilderOptions{ProducerID: 4711, Idempotent: true})
	b.Append(1, nil, []byte("v"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.AppendAsLeader(batch, commitlog.AppendOptions{}); err != nil {
		t.Fatal(err)
	}
	store := memstore.New().Client()
	if err := coord.EnsurePath(t.Context(), store, coord.ProducerIDBlockPath, coord.EncodeProducerIDBlock(coord.ProducerIDBlock{First: 1000, Last: 1999})); err != nil {
		t.Fatal(err)
	}
	w := NewStoreWitness(lifecycle.Broker{ID: 1, Store: store, Logs: logs, Log: slog.New(slog.DiscardHandler)}, "store", lifecycle.Files{Dirs: dirs, ClusterID: "test"})
	if err := w.Compare(t.Context()); err != nil {
		t.Fatal(err)
	}
	n, err := store.Get(t.Context(), coord.ProducerIDBlockPath)
	if err != nil {
		t.Fatal(err)
	}
	if block, _, err := coord.DecodeProducerIDBlock(n.Data); err != nil || block.Last <= 4711 {
		t.Errorf("the next producer gets id %d, %v; the log has one with id 4711", block.Last+1, err)
	}
}
