package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// resigns reports whether a leader asks for another one, as it does on a full disk. It proposes the present ISR without
// itself, in the state RECOVERING. Kafka's controller would store such an ISR and keep the leader, but that state makes
// it refuse the request.
func (req AlterPartitionPartition) resigns(known cluster.LeaderAndISR, sender cluster.BrokerID) bool {
	return req.Recovery == cluster.Recovering && sender == known.Leader && len(req.ISR) > 0 &&
		req.LeaderEpoch == known.LeaderEpoch && req.PartitionEpoch == known.PartitionEpoch &&
		slices.Equal(req.ISR, difference(known.ISR, []cluster.BrokerID{sender}))
}

// resignations are the partitions of an AlterPartition whose leader resigns, each with its place in the reply.
type resignations struct {
	partitions []*partitionContext
	results    []*AlterPartitionPartitionResult
}

// noteResignation adds a partition if another replica can lead it.
func (c *Core) noteResignation(r *resignations, p *partitionContext, result *AlterPartitionPartitionResult) {
	result.Err = cluster.OperationNotAttempted
	if p.state != OnlinePartition || p.queued() || p.recovery != nil || slices.Contains(r.partitions, p) {
		return
	}
	if _, possible := electLeader(ResignationStrategy, c.candidates(p, ResignationStrategy)); possible {
		r.partitions, r.results = append(r.partitions, p), append(r.results, result)
	}
}

// acceptResignations elects the next leaders.
func (c *Core) acceptResignations(r resignations, sender cluster.BrokerID) error {
	if len(r.partitions) == 0 {
		return nil
	}
	c.noteBroker(Info, "moving leaderships away from a full disk", sender, aboutPartitions(len(r.partitions)))
	if _, err := c.changePartitionStates(r.partitions, OnlinePartition, ResignationStrategy); err != nil {
		return err
	}
	for i, p := range r.partitions {
		if p.leadership.Leader != sender {
			r.results[i].Err = cluster.NewLeaderElected
		}
	}
	return nil
}
