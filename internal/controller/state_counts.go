package controller

import "slices"

// ValidPrevious returns the states from which a partition can enter s.
func (s PartitionState) ValidPrevious() []PartitionState {
	return slices.Clone(validPreviousPartitionStates[s])
}

// ValidPrevious returns the states from which a replica can enter s.
func (s ReplicaState) ValidPrevious() []ReplicaState {
	return slices.Clone(validPreviousReplicaStates[s])
}

// StateCounts has the numbers of a topic's partitions and replicas, indexed by their state.
type StateCounts struct {
	Topic      string
	Partitions [partitionStates]int
	Replicas   [replicaStates]int
}

// Add adds the numbers of another topic.
func (s *StateCounts) Add(other StateCounts) {
	for state, n := range other.Partitions {
		s.Partitions[state] += n
	}
	for state, n := range other.Replicas {
		s.Replicas[state] += n
	}
}

// StateCounts returns the numbers of a topic, or for "" those of each topic, in no order.
func (c *Core) StateCounts(topic string) []StateCounts {
	if c.ctx == nil {
		return nil
	}
	if topic != "" {
		if t := c.ctx.topics[topic]; t != nil {
			return []StateCounts{t.stateCounts()}
		}
		return nil
	}
	all := make([]StateCounts, 0, len(c.ctx.topics))
	for _, t := range c.ctx.topics {
		all = append(all, t.stateCounts())
	}
	return all
}

func (t *topicContext) stateCounts() StateCounts {
	counts := StateCounts{Topic: t.Name, Replicas: t.replicas}
	for _, p := range t.partitions {
		counts.Partitions[p.state]++
	}
	return counts
}
