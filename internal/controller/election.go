package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// ElectionStrategy is a way to choose a partition's leader (Kafka: PartitionLeaderElectionStrategy).
type ElectionStrategy uint8

// The strategies, see electLeader.
const (
	// OfflineStrategy elects for partitions without an online leader.
	OfflineStrategy ElectionStrategy = iota + 1
	// ReassignStrategy elects among the target replicas of a reassignment.
	ReassignStrategy
	// PreferredReplicaStrategy elects the first replica of the assignment or none.
	PreferredReplicaStrategy
	// ControlledShutdownStrategy moves leaderships away from brokers that shut down.
	ControlledShutdownStrategy
	// UncleanStrategy is OfflineStrategy that may elect uncleanly regardless of the topic's setting, because an
	// administrator asked for it.
	UncleanStrategy
	// ReachableStrategy replaces a leader that the controller cannot reach and that does not know of its leadership.
	ReachableStrategy
	// ResignationStrategy replaces a leader at its own request.
	ResignationStrategy
)

// String returns the strategy's name in Kafka.
func (s ElectionStrategy) String() string {
	return [...]string{"", "OfflinePartition", "Reassign", "PreferredReplica", "ControlledShutdown", "OfflinePartition(unclean)",
		"Reachable", "Resignation"}[s]
}

// candidates is the input of an election.
type candidates struct {
	// Assignment is the partition's replicas, or the target replicas for ReassignStrategy. Order of preference.
	Assignment []cluster.BrokerID
	ISR        []cluster.BrokerID // without the leader for ResignationStrategy
	// Online are the replicas on live brokers with a working log dir, without brokers that are shutting down.
	Online []cluster.BrokerID
	// ShuttingDown are the replicas on brokers that are shutting down, with a working log dir.
	ShuttingDown []cluster.BrokerID
	// Unreachable are brokers that the controller cannot reach.
	Unreachable map[cluster.BrokerID]bool
	// UncleanAllowed lets OfflineStrategy choose a leader outside the ISR when no ISR member is online.
	UncleanAllowed bool
	// MostComplete is the leader of an unclean election. If it is not online, the first replica is chosen.
	MostComplete cluster.BrokerID
}

// elected is the outcome of an election.
type elected struct {
	Leader cluster.BrokerID
	ISR    []cluster.BrokerID
	// Recipients are the live brokers that get LeaderAndIsr.
	Recipients []cluster.BrokerID
	// Unclean is set if the leader was not in the ISR, so records may be lost.
	Unclean bool
	// Chosen is set if the leader's log may lack records, and no other replica has more or the records were given up.
	Chosen bool
	// Proven is set if other replicas show that it lacks no acknowledged record.
	Proven bool
}

// electLeader applies a strategy. It returns false if no replica can lead. A = assignment, I = ISR, L = online, S =
// shutting down:
//
//	strategy            leader                                        new ISR                  recipients
//	OfflinePartition    first of A in L and I; else if unclean is     I in L, order of I;      A in L
//	                    allowed first of A in L                       unclean: [leader]
//	Reassign            first of A (= target) in L and I              I                        A
//	PreferredReplica    A[0] if in L and I                            I                        A
//	ControlledShutdown  first of A in L or S, in I, not in S          I without S              A in L or S
//	Reachable           first of A in L and I that can be reached     I                        A
//	Resignation         the same, but not the present leader          I without that leader    A
//
// "First" is the first that the controller can reach, or else the first. The preferred replica must be reachable.
//
// Kafka: PartitionLeaderElectionAlgorithms and Election in Election.scala.
func electLeader(s ElectionStrategy, c candidates) (elected, bool) {
	isOnline := func(id cluster.BrokerID) bool { return slices.Contains(c.Online, id) }
	inSync := func(id cluster.BrokerID) bool { return slices.Contains(c.ISR, id) }
	switch s {
	case OfflineStrategy, UncleanStrategy:
		return electOffline(c, isOnline, inSync)
	case ReassignStrategy:
		leader, ok := firstReachable(c.Assignment, c.Unreachable, func(id cluster.BrokerID) bool { return isOnline(id) && inSync(id) })
		return elected{Leader: leader, ISR: c.ISR, Recipients: c.Assignment}, ok
	case ReachableStrategy, ResignationStrategy:
		leader, ok := first(c.Assignment, func(id cluster.BrokerID) bool { return isOnline(id) && inSync(id) && !c.Unreachable[id] })
		return elected{Leader: leader, ISR: c.ISR, Recipients: c.Assignment}, ok
	case PreferredReplicaStrategy:
		if len(c.Assignment) == 0 || !isOnline(c.Assignment[0]) || !inSync(c.Assignment[0]) || c.Unreachable[c.Assignment[0]] {
			return elected{}, false
		}
		return elected{Leader: c.Assignment[0], ISR: c.ISR, Recipients: c.Assignment}, true
	case ControlledShutdownStrategy:
		leaving := func(id cluster.BrokerID) bool { return slices.Contains(c.ShuttingDown, id) }
		leader, ok := firstReachable(c.Assignment, c.Unreachable, func(id cluster.BrokerID) bool { return isOnline(id) && inSync(id) && !leaving(id) })
		return elected{
			Leader:     leader,
			ISR:        filter(c.ISR, func(id cluster.BrokerID) bool { return !leaving(id) }),
			Recipients: filter(c.Assignment, func(id cluster.BrokerID) bool { return isOnline(id) || leaving(id) }),
		}, ok
	}
	panic("controller: election without a strategy")
}

func electOffline(c candidates, isOnline, inSync func(cluster.BrokerID) bool) (elected, bool) {
	recipients := filter(c.Assignment, isOnline)
	if leader, ok := firstReachable(recipients, c.Unreachable, inSync); ok {
		return elected{Leader: leader, ISR: filter(c.ISR, isOnline), Recipients: recipients}, true
	}
	if !c.UncleanAllowed || len(recipients) == 0 {
		return elected{}, false
	}
	leader := recipients[0]
	if slices.Contains(recipients, c.MostComplete) {
		leader = c.MostComplete
	}
	return elected{Leader: leader, ISR: []cluster.BrokerID{leader}, Recipients: recipients, Unclean: true, Chosen: true}, true
}

// needsUnclean reports whether only an unclean election can give the partition a leader.
func (c candidates) needsUnclean() bool {
	online := func(id cluster.BrokerID) bool { return slices.Contains(c.Online, id) }
	return !slices.ContainsFunc(c.ISR, online) && slices.ContainsFunc(c.Assignment, online)
}

func first(ids []cluster.BrokerID, ok func(cluster.BrokerID) bool) (cluster.BrokerID, bool) {
	for _, id := range ids {
		if ok(id) {
			return id, true
		}
	}
	return cluster.NoBroker, false
}

// firstReachable is first that prefers brokers that the controller can reach.
func firstReachable(ids []cluster.BrokerID, unreachable map[cluster.BrokerID]bool, ok func(cluster.BrokerID) bool) (cluster.BrokerID, bool) {
	if id, found := first(ids, func(id cluster.BrokerID) bool { return ok(id) && !unreachable[id] }); found {
		return id, true
	}
	return first(ids, ok)
}

func filter(ids []cluster.BrokerID, keep func(cluster.BrokerID) bool) []cluster.BrokerID {
	out := make([]cluster.BrokerID, 0, len(ids))
	for _, id := range ids {
		if keep(id) {
			out = append(out, id)
		}
	}
	return out
}

// grounds returns what a chosen leader is told about its election.
func (e elected) grounds() cluster.Election {
	switch {
	case e.Proven:
		return cluster.Proven
	case e.Unclean:
		return cluster.Unclean
	}
	return cluster.MostComplete
}
