package coord_test

import (
	"cmp"
	"slices"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// After the loss of brokers 2 and 3, partition 0 has one replica left. It must not wait for logs that no longer exist.
// Partition 1 has two replicas left, and the more complete one must lead.
func TestPartitionsWithOneReplicaLeftDoNotWaitForLostBrokers(t *testing.T) {
	s := memstore.New().Client()
	topic := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{
		0: {Replicas: []cluster.BrokerID{1, 2, 3}},
		1: {Replicas: []cluster.BrokerID{1, 2, 4}},
	}}
	path := func(p int32) string {
		return coord.PartitionStatePath(cluster.TopicPartition{Topic: "t", Partition: p})
	}
	for _, node := range [][2]string{
		{coord.TopicPath("t"), string(coord.EncodeTopic(topic))},
		{path(0), string(coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 5, ISR: []cluster.BrokerID{1, 2, 3}}))},
		{path(1), string(coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 5, ISR: []cluster.BrokerID{1, 2, 4}}))},
	} {
		if err := coord.EnsurePath(t.Context(), s, node[0], []byte(node[1])); err != nil {
			t.Fatal(err)
		}
	}
	for _, lost := range [][]cluster.BrokerID{nil, {2, 3}} {
		if n, err := coord.RaiseEpochs(t.Context(), s, coord.Restored{}, coord.InLogs{}, lost...); n != 2 || err != nil {
			t.Fatalf("raised %d epochs, %v", n, err)
		}
		for p, compared := range map[int32]bool{0: lost == nil, 1: true} {
			n, err := s.Get(t.Context(), path(p))
			if err != nil {
				t.Fatal(err)
			}
			state, err := coord.DecodePartitionState(n.Data, n.Stat.Version)
			if err != nil || state.Restored != compared || state.LeaderEpoch <= 1_000_000 {
				t.Errorf("lost %v, partition %d: %+v, %v; want logs compared: %v", lost, p, state, err, compared)
			}
			if alone := slices.Equal(state.ISR, []cluster.BrokerID{1}) && state.Leader == cluster.NoBroker; alone == compared {
				t.Errorf("lost %v, partition %d: the leader is %d and the ISR %v", lost, p, state.Leader, state.ISR)
			}
		}
	}
}

// The same backup is restored twice. The second time, epochs and producer ids must not be those of the time between,
// which the logs contain.
func TestABackupCanBeRestoredTwice(t *testing.T) {
	path := coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"})
	restore := func(known coord.InLogs) (now coord.InLogs, controller cluster.ControllerEpoch) {
		t.Helper()
		s := memstore.New().Client()
		for _, node := range []struct {
			path string
			data []byte
		}{
			{coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1}}}})},
			{path, coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 5, ISR: []cluster.BrokerID{1}})},
			{coord.ControllerEpochPath, coord.EncodeControllerEpoch(3)},
			{coord.ProducerIDBlockPath, coord.EncodeProducerIDBlock(coord.ProducerIDBlock{Broker: 1, First: 1000, Last: 1999})},
		} {
			if err := coord.EnsurePath(t.Context(), s, node.path, node.data); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := coord.RaiseEpochs(t.Context(), s, coord.Restored{}, known); err != nil {
			t.Fatal(err)
		}
		read := func(path string) coord.Node {
			n, err := s.Get(t.Context(), path)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		state, err := coord.DecodePartitionState(read(path).Data, 0)
		if err != nil {
			t.Fatal(err)
		}
		block, _, err := coord.DecodeProducerIDBlock(read(coord.ProducerIDBlockPath).Data)
		if err != nil || block.Last != block.First+999 {
			t.Fatal(block, err)
		}
		if controller, err = coord.DecodeControllerEpoch(read(coord.ControllerEpochPath).Data); err != nil {
			t.Fatal(err)
		}
		return coord.InLogs{LeaderEpoch: state.LeaderEpoch, NextProducerID: block.First}, controller
	}
	first, firstController := restore(coord.InLogs{LeaderEpoch: 9, NextProducerID: 4711})
	used := coord.InLogs{LeaderEpoch: first.LeaderEpoch + 20, NextProducerID: first.NextProducerID + 5000} // elections and producers since
	second, secondController := restore(used)
	if second.LeaderEpoch <= used.LeaderEpoch || second.NextProducerID <= used.NextProducerID || secondController <= firstController {
		t.Errorf("restored to %+v and controller epoch %d, but the logs have %+v and controllers had %d", second, secondController, used, firstController)
	}
}

// Producer ids in the logs that the store has not assigned are skipped.
func TestProducerIDsInTheLogsAreSkipped(t *testing.T) {
	for _, test := range []struct {
		block string // the latest block in the store
		next  int64  // in the logs
		want  string
	}{
		{`{"version":1,"broker":1,"block_start":"1000","block_end":"1999"}`, 2000, ""},
		{`{"version":1,"broker":1,"block_start":"1000","block_end":"1999"}`, 2001, `{"version":1,"broker":1,"block_start":"1000000001000","block_end":"1000000001999"}`},
		{`{"version":1,"broker":1,"block_start":"1000","block_end":"1999"}`, 3_000_000_000_007, `{"version":1,"broker":1,"block_start":"4000000001000","block_end":"4000000001999"}`},
		{"", 0, ""},
		{"", 1, `{"version":1,"broker":0,"block_start":"1000000000000","block_end":"1000000000000"}`},
	} {
		s := memstore.New().Client()
		if err := coord.EnsurePath(t.Context(), s, coord.ProducerIDBlockPath, []byte(test.block)); err != nil {
			t.Fatal(err)
		}
		skipped, err := coord.SkipProducerIDs(t.Context(), s, coord.InLogs{NextProducerID: test.next})
		if err != nil || skipped != (test.want != "") {
			t.Errorf("logs up to %d, store %q: skipped %v, %v", test.next, test.block, skipped, err)
		}
		if n, err := s.Get(t.Context(), coord.ProducerIDBlockPath); err != nil || string(n.Data) != cmp.Or(test.want, test.block) {
			t.Errorf("logs up to %d, store %q: now %q, %v; want %q", test.next, test.block, n.Data, err, test.want)
		}
	}
}

// A backup can have a topic whose partitions had no state yet. They counted as new after the restore, and the first
// replica led, whatever it had lost.
func TestAPartitionWithoutAStateIsNotNewInARestoredStore(t *testing.T) {
	s := memstore.New().Client()
	topic := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1, 2}}}}
	if err := coord.EnsurePath(t.Context(), s, coord.TopicPath("t"), coord.EncodeTopic(topic)); err != nil {
		t.Fatal(err)
	}
	if _, err := coord.RaiseEpochs(t.Context(), s, coord.Restored{}, coord.InLogs{}); err != nil {
		t.Fatal(err)
	}
	n, err := s.Get(t.Context(), coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"}))
	if err != nil {
		t.Fatal(err)
	}
	state, err := coord.DecodePartitionState(n.Data, n.Stat.Version)
	if err != nil || !state.Restored || state.Leader != cluster.NoBroker || len(state.ISR) != 2 || state.LeaderEpoch < 1_000_000 {
		t.Errorf("%+v, %v", state, err)
	}
}
