package merge

import (
	"maps"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func TestACopyCountsOnTheVolumeOfEachReplica(t *testing.T) {
	on := func(ids ...cluster.BrokerID) cluster.ReplicaAssignment {
		return cluster.ReplicaAssignment{Replicas: ids}
	}
	restored := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: on(1, 2, 3), 1: on(1, 4)}}
	all := spaces{
		1: {Volumes: []volumeRoom{{ID: "a", Holds: map[int32]bool{0: true}}, {ID: "b", TakesNew: true}, {ID: "c", TakesNew: true}}},
		2: {Volumes: []volumeRoom{{ID: "shared", TakesNew: true}}},
		3: {Volumes: []volumeRoom{{ID: "shared", TakesNew: true}}},
		4: {}, // without a volume
	}
	got := map[string]int64{}
	for id, d := range all.demands(map[int32]logSize{0: {Bytes: 1}, 1: {Bytes: 10}, 2: {Bytes: 20}}, restored) {
		got[id] = d.bytes
	}
	if want := map[string]int64{"a": 21, "b": 10, "c": 10, "shared": 42}; !maps.Equal(got, want) {
		t.Errorf("the volumes need %v, want %v", got, want)
	}
}

func TestThePartitionOfABrokerThatIsDownHasNoKnownSize(t *testing.T) {
	standIn := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{2}}}}
	if sizes, err := (spaces{1: {}}).sizes(standIn); err == nil {
		t.Errorf("the sizes are %v", sizes)
	}
}
