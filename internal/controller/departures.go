package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica has acknowledged no record after it left the ISR. So a partition need not wait for it if another log is
// complete up to that moment (chooseByLogEnds). The moment is in the partition's state, because the next controller
// needs it. Kafka and earlier releases drop it when they write a state. The next write here then notes its own moment,
// which is late enough.

// noteDepartures sets Left in states that are about to be written.
func (c *Core) noteDepartures(writes []PartitionStateWrite) {
	for i, w := range writes {
		writes[i].State.Left = nil
		p := c.ctx.partition(w.TopicPartition)
		if p == nil {
			continue
		}
		replicas := slices.Clip(p.assignment.Replicas)
		for _, r := range p.replicas { // at the end of a move, the store still assigns those that leave
			if !slices.Contains(replicas, r.id) {
				replicas = append(replicas, r.id)
			}
		}
		writes[i].State.Left = departures(replicas, p.leadership, w.State)
	}
}

// departures returns Left of the state that replaces old, which is nil for the first state. The partition epoch of next
// is still that of the state that it replaces.
func departures(replicas []cluster.BrokerID, old *cluster.LeaderAndISR, next cluster.LeaderAndISR) (left []cluster.Departure) {
	now := cluster.StateEpochs{Leader: next.LeaderEpoch}
	if old != nil && (old.LeaderEpoch == next.LeaderEpoch || old.PartitionEpoch != next.PartitionEpoch) {
		now.Partition = next.PartitionEpoch + 1 // the leader epoch may have records already
	}
	follows := old != nil && old.PartitionEpoch == next.PartitionEpoch && !old.Restored
	for _, id := range replicas {
		if slices.Contains(next.ISR, id) {
			continue
		}
		d := cluster.Departure{Replica: id, At: now}
		if follows && !slices.Contains(old.ISR, id) {
			if at := leftAt(old, id); at != nil {
				d.At = *at
			}
		}
		left = append(left, d)
	}
	return left
}

// leftAt returns the state since which a replica has been out of the ISR, or nil if that is unknown.
func leftAt(s *cluster.LeaderAndISR, id cluster.BrokerID) *cluster.StateEpochs {
	for _, d := range s.Left {
		if d.Replica == id {
			return &d.At
		}
	}
	return nil
}
