package topics

import (
	"reflect"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func TestARestoreKeepsTheLeftoversOfAReassignment(t *testing.T) {
	id := cluster.TopicID{1}
	left := func(partitions ...int32) coord.Leftover {
		return coord.Leftover{Topic: "t", TopicID: id, Partitions: partitions, TimestampMs: 7}
	}
	r := restoration{
		leftovers: map[cluster.BrokerID]coord.Leftover{2: left(0, 1), 3: left(1)},
		assignments: map[int32]cluster.ReplicaAssignment{
			0: {Replicas: []cluster.BrokerID{1}},
			1: {Replicas: []cluster.BrokerID{1, 2, 3}},
		},
	}
	r.topic.TopicID = id
	want := []coord.Op{
		coord.Set(coord.LeftoverPath(2, id), coord.EncodeLeftover(left(0)), coord.AnyVersion),
		coord.Delete(coord.LeftoverPath(3, id), coord.AnyVersion),
	}
	if got := r.leftoverWrites(); !reflect.DeepEqual(got, want) {
		t.Errorf("the writes are %+v, want %+v", got, want)
	}
}
