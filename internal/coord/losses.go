package coord

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// LossesPath has a child for each Loss. Each write below it also sets this node, so that one watch is enough.
const LossesPath = KlammPath + "/losses"

// lostEndsMax keeps a node well below the limit of ZooKeeper.
const lostEndsMax = 1000

// LossPath returns the node of a Loss.
func LossPath(name string) string { return LossesPath + "/" + name }

// LostEndsPath returns the node with the partitions of a loss. It never changes, so a broker reads it once.
func LostEndsPath(name string) string { return LossPath(name) + "/partitions" }

// Loss is the state of the reconciliation for some partitions that may have lost their ends.
type Loss struct {
	Version int   `json:"version"`
	AtMs    int64 `json:"at"`
	// ReportOnly is set if Kafka's brokers were in the cluster, whose coordinators would not take part. It is
	// also set for cluster.LeaderChange.
	ReportOnly bool `json:"report_only,omitempty"`
	// Pending has the partitions of the coordinators' topics that have not done their part.
	Pending map[string][]int32 `json:"pending,omitempty"`
	// ProgressMs is when the last of the others has done its part. Releases before 0.7.0 do not set it.
	ProgressMs int64 `json:"progress,omitempty"`
	// Repairs are the first things that the reconciliation has changed.
	Repairs   []Repair `json:"repairs,omitempty"`
	Dismissed bool     `json:"dismissed,omitempty"` // an operator has seen it
}

// Repair is a committed offset that was lowered, or a transaction that was aborted.
type Repair struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Group     string `json:"group,omitempty"`
	// ProducerID is set for a transaction.
	ProducerID *int64 `json:"producer_id,omitempty"`
	// Offset is the one that the group had, or the first one of the transaction.
	Offset int64 `json:"offset"`
}

// EncodeLoss returns the data of a LossPath.
func EncodeLoss(l Loss) []byte {
	l.Version = 1
	return mustJSON(l)
}

// DecodeLoss decodes a LossPath.
func DecodeLoss(data []byte) (l Loss, err error) {
	err = decodeJSON("loss", data, &l)
	return l, err
}

type lostEndsJSON struct {
	Version    int           `json:"version"`
	Partitions []lostEndJSON `json:"partitions"`
}

type lostEndJSON struct {
	Topic     string              `json:"topic"`
	TopicID   string              `json:"topic_id"`
	Partition int32               `json:"partition"`
	Cause     cluster.LossCause   `json:"cause"`
	Epoch     cluster.LeaderEpoch `json:"leader_epoch"`
	End       int64               `json:"end"`
	FormerEnd int64               `json:"former_end,omitempty"`
}

// EncodeLostEnds returns the data of LostEndsPath for as many losses as the partitions need, by name. The name depends
// on the data, so a repeated write finds its own node.
func EncodeLostEnds(ends []cluster.LostEnd) map[string][]byte {
	nodes := map[string][]byte{}
	for some := range slices.Chunk(ends, lostEndsMax) {
		j := lostEndsJSON{Version: 1}
		for _, e := range some {
			j.Partitions = append(j.Partitions,
				lostEndJSON{e.Topic, e.TopicID.String(), e.Partition, e.Cause, e.Epoch, e.End, e.FormerEnd})
		}
		data := mustJSON(j)
		nodes[fmt.Sprintf("%.8x", sha256.Sum256(data))] = data
	}
	return nodes
}

// DecodeLostEnds decodes a LostEndsPath.
func DecodeLostEnds(data []byte) ([]cluster.LostEnd, error) {
	var j lostEndsJSON
	if err := decodeJSON("partitions of a loss", data, &j); err != nil {
		return nil, err
	}
	ends := make([]cluster.LostEnd, len(j.Partitions))
	for i, p := range j.Partitions {
		id, err := cluster.ParseTopicID(p.TopicID)
		if err != nil {
			return nil, fmt.Errorf("decode partitions of a loss: %w", err)
		}
		ends[i] = cluster.LostEnd{TopicPartition: cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition},
			TopicID: id, Cause: p.Cause, Epoch: p.Epoch, End: p.End, FormerEnd: p.FormerEnd}
	}
	return ends, nil
}
