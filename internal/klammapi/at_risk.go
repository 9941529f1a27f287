package klammapi

import "klamm/internal/protocol/cluster"

// TopicsAtRisk has the topics that would not survive the loss of one broker, or of one rack.
type TopicsAtRisk struct {
	OneReplica []string  `json:"oneReplica,omitempty"`
	NoSpare    []string  `json:"noSpare,omitempty"` // min.insync.replicas needs all replicas
	Racks      RackRisks `json:"racks,omitzero"`
}

// Add judges a topic by the fewest replicas of its partitions. No client depends on the audit topic.
func (r *TopicsAtRisk) Add(topic string, replicas, minISR int) {
	switch {
	case topic == cluster.AuditTopic:
	case replicas == 1:
		r.OneReplica = append(r.OneReplica, topic)
	case replicas > 1 && replicas <= minISR:
		r.NoSpare = append(r.NoSpare, topic)
	}
}
