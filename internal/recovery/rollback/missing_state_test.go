package rollback

import (
	"log/slog"
	"slices"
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

// A store that lacks the state of a partition with records was damaged or restored in part. If the partition counted as
// new, any replica would lead it, also an empty one.
func TestAMissingStateOfAPartitionWithRecordsShowsThatTheStoreIsOlder(t *testing.T) {
	id := cluster.TopicID{1}
	store := memstore.New().Client()
	w := NewStoreWitness(lifecycle.Broker{ID: 1, Store: store, Logs: writtenLogs(t, id, id), Log: slog.New(slog.DiscardHandler)}, "store", lifecycle.Files{})
	a := cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{1, 2}}
	topic := coord.EncodeTopic(coord.Topic{ID: id, Partitions: map[int32]cluster.ReplicaAssignment{0: a, 1: a}})
	state := coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, ISR: a.Replicas})
	want := func(when string, partitions ...int32) {
		t.Helper()
		newer, err := w.newerLogs(t.Context())
		if err != nil || len(newer) != len(partitions) || len(newer) > 0 && newer[0].log.TopicPartition().Partition != partitions[0] {
			t.Errorf("%s: newer logs %v, %v; want those of partitions %v", when, newer, err, partitions)
		}
	}
	ensure := func(path string, data []byte) {
		t.Helper()
		if err := coord.EnsurePath(t.Context(), store, path, data); err != nil {
			t.Fatal(err)
		}
	}
	want("without the topic")
	ensure(coord.TopicPath("t"), topic)
	ensure(coord.PartitionStatePath(cluster.TopicPartition{Topic: "t", Partition: 0}), state)
	want("without a state", 1)
	ensure(coord.DeleteTopicPath("t"), nil)
	want("during the deletion of the topic")
}

// A move to other brokers raises the leader epoch. If the store has that of the log, it does not prove a move, even if
// nothing else shows that it is older.
func TestALogIsKeptIfTheStoreAssignsItElsewhereInTheSameLeaderEpoch(t *testing.T) {
	id := cluster.TopicID{1}
	store, logs := memstore.New().Client(), writtenLogs(t, id, id)
	a := cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{2}}
	topic := coord.EncodeTopic(coord.Topic{ID: id, Partitions: map[int32]cluster.ReplicaAssignment{0: a, 1: a}})
	if err := coord.EnsurePath(t.Context(), store, coord.TopicPath("t"), topic); err != nil {
		t.Fatal(err)
	}
	for p := range int32(2) {
		state := coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 2, LeaderEpoch: cluster.LeaderEpoch(p), ISR: a.Replicas})
		if err := coord.EnsurePath(t.Context(), store, coord.PartitionStatePath(cluster.TopicPartition{Topic: "t", Partition: p}), state); err != nil {
			t.Fatal(err)
		}
	}
	w := NewStoreWitness(lifecycle.Broker{ID: 1, Store: store, Logs: logs, Log: slog.New(slog.DiscardHandler)}, "store", lifecycle.Files{})
	if _, err := w.newerLogs(t.Context()); err != nil {
		t.Fatal(err)
	}
	if all := logs.Logs(); !all[0].Kept() || all[1].Kept() {
		t.Errorf("kept in the same epoch: %v, in a later one: %v", all[0].Kept(), all[1].Kept())
	}
}

// A follower's log only has the epochs of its records. They do not show that it was moved here after the backup.
func TestTheBrokerThatNoticesAnOlderStoreKeepsAllLogsThatItAssignsElsewhere(t *testing.T) {
	id := cluster.TopicID{1}
	store, logs := memstore.New().Client(), writtenLogs(t, id)
	a := cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{2}}
	for path, data := range map[string][]byte{
		coord.ClusterIDPath:  nil,
		coord.TopicPath("t"): coord.EncodeTopic(coord.Topic{ID: id, Partitions: map[int32]cluster.ReplicaAssignment{0: a}}),
	} {
		if err := coord.EnsurePath(t.Context(), store, path, data); err != nil {
			t.Fatal(err)
		}
	}
	state := coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 5, ISR: a.Replicas})
	if err := coord.EnsurePath(t.Context(), store, coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"}), state); err != nil {
		t.Fatal(err)
	}
	files := lifecycle.Files{Dirs: []commitlog.DirSpec{{Path: "/disk", FS: vfs.NewMem()}}, ClusterID: "test"}
	for _, change := range []int64{1000, 1} {
		w := NewStoreWitness(lifecycle.Broker{ID: 1, Store: counted{store, change}, Logs: logs, Log: slog.New(slog.DiscardHandler)}, "store", files)
		if err := w.Compare(t.Context()); err != nil {
			t.Fatal(err)
		}
		if kept := logs.Logs()[0].Kept(); kept != (change == 1) {
			t.Errorf("with the store at change %d the log is kept: %v", change, kept)
		}
	}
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
