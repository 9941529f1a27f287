package coord

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// Topic is the content of a topic's node. ID is zero if the topic was written by a version before Kafka 2.8.
type Topic struct {
	ID         cluster.TopicID
	Partitions map[int32]cluster.ReplicaAssignment
}

// EncodeTopic returns the data of a topic in version 3, as Kafka writes it since 2.8 (Kafka: TopicZNode.encode).
func EncodeTopic(t Topic) []byte {
	partitions := slices.Sorted(maps.Keys(t.Partitions))
	b := make([]byte, 0, 128+16*len(partitions))
	b = append(b, `{"partitions":{`...)
	for _, p := range partitions {
		b = appendInts(appendKey(b, strconv.Itoa(int(p))), t.Partitions[p].Replicas)
	}
	b = append(b, '}')
	if !t.ID.IsZero() {
		b = appendString(appendKey(b, "topic_id"), t.ID.String())
	}
	b = append(appendKey(b, "adding_replicas"), '{')
	for _, p := range partitions {
		if a := t.Partitions[p]; len(a.Adding) > 0 {
			b = appendInts(appendKey(b, strconv.Itoa(int(p))), a.Adding)
		}
	}
	b = append(appendKey(append(b, '}'), "removing_replicas"), '{')
	for _, p := range partitions {
		if a := t.Partitions[p]; len(a.Removing) > 0 {
			b = appendInts(appendKey(b, strconv.Itoa(int(p))), a.Removing)
		}
	}
	return append(b, `},"version":3}`...)
}

type topicJSON struct {
	ID         *string                       `json:"topic_id"`
	Partitions map[string][]cluster.BrokerID `json:"partitions"`
	Adding     map[string][]cluster.BrokerID `json:"adding_replicas"`
	Removing   map[string][]cluster.BrokerID `json:"removing_replicas"`
}

// DecodeTopic decodes all versions, because it only looks at the keys. An empty node is a topic without partitions.
func DecodeTopic(data []byte) (Topic, error) {
	t := Topic{Partitions: map[int32]cluster.ReplicaAssignment{}}
	if len(data) == 0 {
		return t, nil
	}
	var j topicJSON
	if err := decodeJSON("topic", data, &j); err != nil {
		return Topic{}, err
	}
	if j.ID != nil {
		id, err := cluster.ParseTopicID(*j.ID)
		if err != nil {
			return Topic{}, fmt.Errorf("decode topic: %w", err)
		}
		t.ID = id
	}
	for k, replicas := range j.Partitions {
		p, ok := parseID(k)
		if !ok {
			return Topic{}, fmt.Errorf("decode topic: %q is not a partition", k)
		}
		t.Partitions[p] = cluster.ReplicaAssignment{Replicas: replicas, Adding: j.Adding[k], Removing: j.Removing[k]}
	}
	return t, nil
}

// EncodePartitionState returns the data of a partition's leader and ISR (Kafka: TopicPartitionStateZNode.encode). The
// data does not contain the partition epoch, which is the node's data version.
func EncodePartitionState(l cluster.LeaderAndISR) []byte {
	b := make([]byte, 0, 112+4*len(l.ISR))
	b = appendInt(append(b, `{"controller_epoch":`...), l.ControllerEpoch)
	b = appendInt(append(b, `,"leader":`...), l.Leader)
	b = append(b, `,"version":1`...)
	if l.Recovery != cluster.Recovered {
		b = appendInt(append(b, `,"leader_recovery_state":`...), l.Recovery)
	}
	b = appendInt(append(b, `,"leader_epoch":`...), l.LeaderEpoch)
	b = appendInts(append(b, `,"isr":`...), l.ISR)
	if l.Restored { // an addition of klamm, which Kafka ignores
		b = append(b, `,"klamm_restored":true`...)
	}
	if len(l.Eligible) > 0 {
		b = appendInts(append(b, `,"klamm_eligible":`...), l.Eligible)
	}
	if len(l.Left) > 0 { // another one: [[broker, leader epoch, partition epoch], ...]
		b = append(b, `,"klamm_left":`...)
		before := byte('[')
		for _, d := range l.Left {
			b, before = appendInts(append(b, before), []int32{int32(d.Replica), int32(d.At.Leader), int32(d.At.Partition)}), ','
		}
		b = append(b, ']')
	}
	return append(b, '}')
}

type partitionStateJSON struct {
	ControllerEpoch *cluster.ControllerEpoch    `json:"controller_epoch"`
	Leader          *cluster.BrokerID           `json:"leader"`
	LeaderEpoch     *cluster.LeaderEpoch        `json:"leader_epoch"`
	ISR             []cluster.BrokerID          `json:"isr"`
	Recovery        cluster.LeaderRecoveryState `json:"leader_recovery_state"`
	Restored        bool                        `json:"klamm_restored"`
	Left            [][]int32                   `json:"klamm_left"`
	Eligible        []cluster.BrokerID          `json:"klamm_eligible"`
}

// DecodePartitionState decodes a partition's leader and ISR. version is the data version of the node.
func DecodePartitionState(data []byte, version int32) (cluster.LeaderAndISR, error) {
	var j partitionStateJSON
	if err := decodeJSON("partition state", data, &j); err != nil {
		return cluster.LeaderAndISR{}, err
	}
	if j.ControllerEpoch == nil || j.Leader == nil || j.LeaderEpoch == nil || j.ISR == nil {
		return cluster.LeaderAndISR{}, fmt.Errorf("decode partition state: leader, leader_epoch, controller_epoch and isr are required in %q", data)
	}
	if j.Recovery != cluster.Recovered && j.Recovery != cluster.Recovering {
		return cluster.LeaderAndISR{}, fmt.Errorf("decode partition state: unknown leader_recovery_state %d", j.Recovery)
	}
	var left []cluster.Departure
	for _, d := range j.Left {
		if len(d) == 3 {
			at := cluster.StateEpochs{Leader: cluster.LeaderEpoch(d[1]), Partition: cluster.PartitionEpoch(d[2])}
			left = append(left, cluster.Departure{Replica: cluster.BrokerID(d[0]), At: at})
		}
	}
	return cluster.LeaderAndISR{
		Leader: *j.Leader, LeaderEpoch: *j.LeaderEpoch, ISR: j.ISR, Recovery: j.Recovery, Restored: j.Restored, Left: left,
		Eligible: j.Eligible, PartitionEpoch: cluster.PartitionEpoch(version), ControllerEpoch: *j.ControllerEpoch,
	}, nil
}

type partitionListJSON struct {
	Partitions []struct {
		Topic     string             `json:"topic"`
		Partition *int32             `json:"partition"`
		Replicas  []cluster.BrokerID `json:"replicas"`
	} `json:"partitions"`
}

// EncodeISRChange returns the notification that a leader changed the ISR of partitions (brokers below 2.7-IV2).
func EncodeISRChange(tps []cluster.TopicPartition) []byte { return encodePartitions(tps) }

// DecodeISRChange returns the partitions in an ISR change notification.
func DecodeISRChange(data []byte) ([]cluster.TopicPartition, error) {
	return decodePartitions("isr change", data)
}

// EncodePreferredElection returns the request of an old tool to elect the preferred leaders of partitions.
func EncodePreferredElection(tps []cluster.TopicPartition) []byte { return encodePartitions(tps) }

// DecodePreferredElection returns the partitions in a request for preferred leaders.
func DecodePreferredElection(data []byte) ([]cluster.TopicPartition, error) {
	return decodePartitions("preferred election", data)
}

func encodePartitions(tps []cluster.TopicPartition) []byte {
	b := []byte(`{"version":1,"partitions":[`)
	for i, tp := range tps {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(append(b, `{"topic":`...), tp.Topic)
		b = appendInt(append(b, `,"partition":`...), tp.Partition)
		b = append(b, '}')
	}
	return append(b, `]}`...)
}

func decodePartitions(what string, data []byte) ([]cluster.TopicPartition, error) {
	var j partitionListJSON
	if err := decodeJSON(what, data, &j); err != nil {
		return nil, err
	}
	tps := make([]cluster.TopicPartition, 0, len(j.Partitions))
	for _, p := range j.Partitions {
		if p.Topic == "" || p.Partition == nil {
			return nil, fmt.Errorf("decode %s: an entry lacks topic or partition", what)
		}
		tps = append(tps, cluster.TopicPartition{Topic: p.Topic, Partition: *p.Partition})
	}
	return tps, nil
}

// EncodeReassignment returns the data with the target replicas of partitions, sorted by partition.
func EncodeReassignment(targets map[cluster.TopicPartition][]cluster.BrokerID) []byte {
	tps := make([]cluster.TopicPartition, 0, len(targets))
	for tp := range targets {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	b := []byte(`{"version":1,"partitions":[`)
	for i, tp := range tps {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(append(b, `{"topic":`...), tp.Topic)
		b = appendInt(append(b, `,"partition":`...), tp.Partition)
		b = appendInts(append(b, `,"replicas":`...), targets[tp])
		b = append(b, '}')
	}
	return append(b, `]}`...)
}

// DecodeReassignment decodes the target replicas of partitions.
func DecodeReassignment(data []byte) (map[cluster.TopicPartition][]cluster.BrokerID, error) {
	var j partitionListJSON
	if err := decodeJSON("reassignment", data, &j); err != nil {
		return nil, err
	}
	targets := make(map[cluster.TopicPartition][]cluster.BrokerID, len(j.Partitions))
	for _, p := range j.Partitions {
		if p.Topic == "" || p.Partition == nil || p.Replicas == nil {
			return nil, fmt.Errorf("decode reassignment: an entry lacks topic, partition or replicas")
		}
		targets[cluster.TopicPartition{Topic: p.Topic, Partition: *p.Partition}] = p.Replicas
	}
	return targets, nil
}

// EncodeLogDirEvent returns the notification that a log dir of the broker failed.
func EncodeLogDirEvent(broker cluster.BrokerID) []byte {
	b := appendInt([]byte(`{"version":1,"broker":`), broker)
	return append(b, `,"event":1}`...)
}

// DecodeLogDirEvent returns the broker whose log dir failed.
func DecodeLogDirEvent(data []byte) (cluster.BrokerID, error) {
	var j struct {
		Broker *cluster.BrokerID `json:"broker"`
		Event  json.Number       `json:"event"`
	}
	if err := decodeJSON("log dir event", data, &j); err != nil {
		return 0, err
	}
	if j.Broker == nil || j.Event != "1" {
		return 0, fmt.Errorf("decode log dir event: want a broker and event 1 in %q", data)
	}
	return *j.Broker, nil
}
