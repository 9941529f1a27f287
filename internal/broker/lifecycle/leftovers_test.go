package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

type silentController struct{}

func (silentController) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return nil, errors.New("nobody there")
}

// writtenLogs returns the logs of topic t with one record each. The partitions have the given topic ids.
func writtenLogs(t *testing.T, ids ...cluster.TopicID) *commitlog.Manager {
	t.Helper()
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "/disk", FS: vfs.NewMem()}}, BrokerID: 1,
		ClusterID: "test", LogConfig: func(string) *config.LogConfig { return configtest.LogConfig() }})
	if err != nil {
		t.Fatal(err)
	}
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1000, nil, []byte("x"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for p, id := range ids {
		log, err := logs.GetOrCreate(cluster.TopicPartition{Topic: "t", Partition: int32(p)}, id, true)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := log.AppendAsLeader(slices.Clone(batch), commitlog.AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return logs
}

func leftoversOf(t *testing.T, store coord.Store, logs *commitlog.Manager) *Leftovers {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	replicas, err := replica.New(replica.Options{Config: config.Default().WithID(1), Logs: logs, Metadata: metadata.New(logger),
		BrokerEpoch: func() cluster.BrokerEpoch { return 1 }, Registered: func() bool { return true }, Log: logger, Controller: silentController{},
		Dial: func(context.Context, cluster.BrokerID) (replica.Conn, error) { return nil, errors.New("nobody there") }})
	if err != nil {
		t.Fatal(err)
	}
	return NewLeftovers(Broker{ID: 1, Store: store, Logs: logs, Log: logger}, replicas)
}

// The replica may have been moved away and back. Only the topic's node shows that.
func TestALeftoverStaysWhileItsTopicCannotBeRead(t *testing.T) {
	id, store := cluster.TopicID{1}, memstore.New().Client()
	logs := writtenLogs(t, id)
	err := errors.Join(coord.EnsurePath(t.Context(), store, coord.TopicPath("t"), []byte("{")),
		coord.EnsurePath(t.Context(), store, coord.LeftoverPath(1, id), coord.EncodeLeftover(coord.Leftover{Topic: "t", TopicID: id, Partitions: []int32{0}})))
	if err != nil {
		t.Fatal(err)
	}
	l := leftoversOf(t, store, logs)
	if err := l.remove(t.Context()); err == nil || len(logs.Logs()) != 1 {
		t.Fatalf("%d logs are left, error %v", len(logs.Logs()), err)
	}
	if _, err := store.Multi(t.Context(), coord.Delete(coord.TopicPath("t"), coord.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	if err := l.remove(t.Context()); err != nil || len(logs.Logs()) != 0 {
		t.Errorf("without the topic, %d logs are left, error %v", len(logs.Logs()), err)
	}
}

// One log with the id of another topic, for example from an old copy, is no evidence about the topic's other logs.
// If it were, their records would stay on disk for ever, and their followers would copy everything again.
func TestOnlyTheLogOfAnUnknownTopicIsKept(t *testing.T) {
	id, other := cluster.TopicID{1}, cluster.TopicID{2}
	logs := writtenLogs(t, id, other, id)
	topic := coord.Topic{ID: id, Partitions: map[int32]cluster.ReplicaAssignment{}}
	for p := range int32(2) {
		topic.Partitions[p] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{1}}
	}
	topic.Partitions[2] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{2}} // moved away
	store := memstore.New().Client()
	if err := coord.EnsurePath(t.Context(), store, coord.TopicPath("t"), coord.EncodeTopic(topic)); err != nil {
		t.Fatal(err)
	}
	l := leftoversOf(t, store, logs)
	if err := l.removeUnassigned(t.Context(), l.b.Logs.Logs()); err != nil {
		t.Fatal(err)
	}
	var there, kept []int32
	for _, log := range logs.Logs() {
		there = append(there, log.TopicPartition().Partition)
		if log.Kept() {
			kept = append(kept, log.TopicPartition().Partition)
		}
	}
	slices.Sort(there)
	if !slices.Equal(there, []int32{0, 1}) || !slices.Equal(kept, []int32{1}) {
		t.Errorf("logs of partitions %v are there, those of %v are kept", there, kept)
	}
}

func TestAllLogsOfADeletedTopicGoWithItsLeftover(t *testing.T) {
	id, later, store := cluster.TopicID{1}, cluster.TopicID{2}, memstore.New().Client()
	logs := writtenLogs(t, id, id, later)
	data := coord.EncodeLeftover(coord.Leftover{Topic: "t", TopicID: id, Partitions: []int32{1}, TimestampMs: 1})
	if err := coord.EnsurePath(t.Context(), store, coord.LeftoverPath(1, id), data); err != nil {
		t.Fatal(err)
	}
	if err := leftoversOf(t, store, logs).remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := logs.Logs(); len(left) != 1 || left[0].TopicID() != later {
		t.Errorf("these logs are left: %v, want only that of the later topic", groupByID(left))
	}
}
