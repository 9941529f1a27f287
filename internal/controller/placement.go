package controller

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/cluster"
)

// CountReplicas is the request for the number of replicas that the assignments give to a broker. A decommission only
// ends when there are none. Reply: CountReplicasResult.
type CountReplicas struct{ Broker cluster.BrokerID }

// CountReplicasResult is the reply to CountReplicas. Topics that are being deleted do not count.
type CountReplicasResult struct {
	Err      cluster.ErrorCode
	Replicas int
	Unknown  int // topics whose assignment cannot be read
}

func (CountReplicas) request()     {}
func (CountReplicasResult) reply() {}

func (r CountReplicas) detail() string { return aboutBroker(r.Broker) }

// handleCountReplicas reads the store, because every broker writes topics there, and their events may still be queued.
func (c *Core) handleCountReplicas(ev CountReplicas) error {
	all, err := query[TopicNamesRead](c, ReadTopicNames{})
	if err != nil {
		return err
	}
	reads, err := c.readTopics(all.Names)
	if err != nil {
		return err
	}
	var result CountReplicasResult
	for _, r := range reads {
		if c.ctx.deletions[r.Name] != nil {
			continue
		}
		if r.Err != "" {
			result.Unknown++
		}
		for _, p := range r.Partitions {
			if slices.Contains(p.Assignment.Replicas, ev.Broker) {
				result.Replicas++
			}
		}
	}
	c.reply(result)
	return nil
}

// Assignment returns the assignment with which a partition is restored. Each former replica may have the best log, so
// all come back. If they are too many, or on retired brokers, the assignment is that of a reassignment, which the
// controller then completes. open are the live brokers that are not retired, in the order in which they get replicas.
func (r Restoration) Assignment(p cluster.DeletedPartition, open []cluster.BrokerRack, retired []cluster.BrokerID) cluster.ReplicaAssignment {
	all, factor := cluster.ReplicaAssignment{Replicas: r.Replicas}, cmp.Or(p.ReplicationFactor, len(p.Replicas))
	staying := difference(r.Replicas, retired)
	if len(staying) == len(r.Replicas) && len(staying) <= factor {
		return all
	}
	rackOf := map[cluster.BrokerID]string{}
	var live, target []cluster.BrokerID
	for _, b := range open {
		rackOf[b.ID], live = b.Rack, append(live, b.ID)
	}
	isInNewRack := func(id cluster.BrokerID) bool {
		return !slices.ContainsFunc(target, func(other cluster.BrokerID) bool { return rackOf[other] == rackOf[id] })
	}
	// The former ISR needs no copying. A retired broker only stays if no other can take its place.
	inSync := filter(staying, func(id cluster.BrokerID) bool { return slices.Contains(p.ISR, id) })
	for _, choice := range [][]cluster.BrokerID{inSync, staying, live, r.Replicas} {
		for rest := difference(choice, target); len(rest) > 0 && len(target) < factor; rest = difference(rest, target) {
			target = append(target, rest[max(slices.IndexFunc(rest, isInNewRack), 0)])
		}
	}
	if len(r.State.ISR) == 0 { // it has no records
		return cluster.ReplicaAssignment{Replicas: target}
	}
	return reassignTo(all, target)
}
