package coordinator

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

func toPartition(id int64, commit bool, topic string, partition int32) outgoing {
	return outgoing{marker: txn.Marker{ProducerID: id, Epoch: 3, Commit: commit, CoordinatorEpoch: 7,
		Partition: txn.Partition{TopicPartition: cluster.TopicPartition{Topic: topic, Partition: partition}}}}
}

func TestMarkersOfOneTransactionShareAnEntry(t *testing.T) {
	req := markerRequest([]outgoing{toPartition(1, true, "a", 0), toPartition(2, false, "a", 0), toPartition(1, true, "a", 1), toPartition(1, true, "b", 0)}, 1)
	type entry struct {
		ID     int64
		Commit bool
		Topics map[string][]int32
	}
	var got []entry
	for _, m := range req.Markers {
		e := entry{m.ProducerID, m.Committed, map[string][]int32{}}
		for _, topic := range m.Topics {
			e.Topics[topic.Topic] = topic.Partitions
		}
		if m.ProducerEpoch != 3 || m.CoordinatorEpoch != 7 {
			t.Errorf("epochs of %+v", m)
		}
		got = append(got, e)
	}
	want := []entry{{1, true, map[string][]int32{"a": {0, 1}, "b": {0}}}, {2, false, map[string][]int32{"a": {0}}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestAnswersAreFoundByProducerAndPartition(t *testing.T) {
	part := func(p int32, code cluster.ErrorCode) kmsg.WriteTxnMarkersResponseMarkerTopicPartition {
		return kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: int16(code)}
	}
	marker := func(id int64, parts ...kmsg.WriteTxnMarkersResponseMarkerTopicPartition) kmsg.WriteTxnMarkersResponseMarker {
		return kmsg.WriteTxnMarkersResponseMarker{ProducerID: id, Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{{Topic: "a", Partitions: parts}}}
	}
	codes := markerCodes(&kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{
		marker(1, part(0, cluster.None), part(1, cluster.NotLeaderOrFollower)), marker(2, part(0, cluster.KafkaStorageError))}})
	at := func(id int64, p int32) markerKey {
		return markerKey{id, cluster.TopicPartition{Topic: "a", Partition: p}}
	}
	want := map[markerKey]cluster.ErrorCode{at(1, 0): cluster.None, at(1, 1): cluster.NotLeaderOrFollower, at(2, 0): cluster.KafkaStorageError}
	if diff := cmp.Diff(want, codes); diff != "" {
		t.Error(diff)
	}
}

// Kafka's brokers do not negotiate the version of WriteTxnMarkers: it follows inter.broker.protocol.version.
func TestMarkersAreSentInAVersionThatAllBrokersKnow(t *testing.T) {
	for _, tc := range []struct {
		protocol config.ProtocolVersion
		version  int16 // transaction.version
		want     int16
	}{
		{config.ProtocolVersion{Major: 2, Minor: 7, Step: 2}, 0, 0},
		{config.ProtocolVersion{Major: 2, Minor: 8}, 0, 1},
		{config.ProtocolVersion{Major: 3, Minor: 9}, 0, 1},
		{config.ProtocolVersion{Major: 3, Minor: 9}, 2, 2},
	} {
		if got := markerVersion(tc.protocol, tc.version); got != tc.want {
			t.Errorf("%v with transaction.version %d: version %d, want %d", tc.protocol, tc.version, got, tc.want)
		}
	}
}

func TestAMarkerHasTheIDAndThePresentNameOfItsTopic(t *testing.T) {
	o := toPartition(1, true, "deleted", 0)
	o.name, o.marker.Partition.TopicID = "restored", cluster.TopicID{7}
	topic := markerRequest([]outgoing{o}, 1).Markers[0].Topics[0]
	if id := wire.TaggedTopicID(&topic.UnknownTags); topic.Topic != "restored" || id != (cluster.TopicID{7}) {
		t.Errorf("topic %s with id %v", topic.Topic, id)
	}
}

func TestStampsIncreaseWhileTheBrokerRegistersAgain(t *testing.T) {
	var epoch cluster.BrokerEpoch
	s := newMarkerSender(&Coordinator{o: Options{BrokerEpoch: func() cluster.BrokerEpoch { return epoch }}})
	var last cluster.MarkerStamp
	for _, epoch = range []cluster.BrokerEpoch{7, 7, cluster.NoBrokerEpoch, 9} {
		next := s.nextStamp(1)
		if next.IsLate(last) {
			t.Errorf("%+v follows %+v", next, last)
		}
		last = next
	}
}

func TestEachPartitionGetsTheStampWithItsLeaderEpoch(t *testing.T) {
	first, second := toPartition(1, true, "a", 0), toPartition(1, true, "a", 1)
	first.stamp = cluster.MarkerStamp{LeaderEpoch: 1, Term: 2, BrokerEpoch: 3, Number: 4}
	second.stamp = cluster.MarkerStamp{LeaderEpoch: 5, Term: 2, BrokerEpoch: 3, Number: 4}
	got := map[int32]cluster.MarkerStamp{}
	for _, m := range markerRequest([]outgoing{first, second}, 1).Markers {
		for _, p := range m.Topics[0].Partitions {
			got[p] = wire.TaggedMarkerStamp(&m.UnknownTags)
		}
	}
	if diff := cmp.Diff(map[int32]cluster.MarkerStamp{0: first.stamp, 1: second.stamp}, got); diff != "" {
		t.Error(diff)
	}
}
