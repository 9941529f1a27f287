package cluster

import "slices"

// DeletedPartition is the last state of a partition before the deletion of its topic.
type DeletedPartition struct {
	Replicas []BrokerID
	// Leader, LeaderEpoch and ISR are from the partition's state. ISR is empty if the partition never had a state.
	Leader      BrokerID
	LeaderEpoch LeaderEpoch
	ISR         []BrokerID
}

// HeldReplica is a broker's report about its replica of a deleted partition.
type HeldReplica struct {
	Live bool // the broker is registered
	// Known is set if the broker has reported whether it has records of the partition.
	Known      bool
	HasRecords bool
	// HighWatermark is the high watermark of the replica's log, if it has records.
	HighWatermark int64
}

// Restored is the outcome of RestoredState.
type Restored struct {
	// State is the first state of the restored partition. Its ISR is empty if the partition never had a state, or
	// cannot be restored now.
	State LeaderAndISR
	// Silent are live brokers that have not reported yet. Away are brokers that are not registered. If there are any,
	// the partition cannot be restored without them.
	Silent, Away []BrokerID
}

// RestoredState returns the state in which a deleted partition is restored. Every acknowledged record is on every
// member of the last ISR, so a member that still has its records leads. A member without its records must not lead,
// because the others would truncate their logs to match. It joins the ISR again after it has caught up. A partition
// only begins without records if all members have reported that they have none. They need not be live for that.
func (p DeletedPartition) RestoredState(held func(BrokerID) HeldReplica) Restored {
	leader, best := NoBroker, int64(-1)
	var isr, empty, silent, away, awayEmpty []BrokerID
	for _, id := range p.ISR {
		switch h := held(id); {
		case !h.Live && h.Known && !h.HasRecords:
			awayEmpty = append(awayEmpty, id)
		case !h.Live:
			away = append(away, id)
		case !h.Known:
			silent = append(silent, id)
		case !h.HasRecords:
			empty = append(empty, id)
		default:
			if isr = append(isr, id); h.HighWatermark > best || id == p.Leader {
				leader, best = id, h.HighWatermark
			}
		}
	}
	if slices.Contains(isr, p.Leader) {
		leader = p.Leader
	}
	if len(isr) == 0 {
		if len(silent)+len(away) > 0 {
			return Restored{Silent: silent, Away: away}
		}
		if isr = empty; len(isr) == 0 {
			return Restored{Away: awayEmpty} // no member can lead, or the partition never had a state
		}
		leader = isr[0] // no member has records
	}
	return Restored{State: LeaderAndISR{Leader: leader, LeaderEpoch: p.LeaderEpoch + 1, ISR: isr}}
}
