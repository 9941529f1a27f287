package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A deleted topic returns with one write, which has the first states of its partitions. So their leaders are elected
// before that write, by chooseByLogs, from the reports that brokers have stored about the logs in their trash. If a log
// has lost records since its report, its broker refuses to lead as after any other election.

// Restoration is the outcome of RestorePartition.
type Restoration struct {
	// Replicas is the assignment, with other brokers in place of forgotten ones.
	Replicas []cluster.BrokerID
	// State is the first state. Its ISR is empty if the partition never had a state, or cannot be restored now.
	State cluster.LeaderAndISR
	// Silent are live brokers that have not reported yet. Away are brokers that are not registered. If there are any,
	// the partition cannot be restored without them.
	Silent, Away []cluster.BrokerID
	// Incomplete is set if the leader may lack acknowledged records. No replica that can return has more.
	Incomplete bool
}

// RestorePartition elects the leader of a partition of a deleted topic. held describes its replicas. minISR is the
// min.insync.replicas of its records, or 0 if that is unknown. spare are the live brokers, in the order in which they
// replace forgotten ones.
func RestorePartition(p cluster.DeletedPartition, held func(cluster.BrokerID) cluster.HeldReplica, minISR int, spare []cluster.BrokerID) Restoration {
	reports := judgeReports(p, held)
	r := Restoration{Replicas: replaceForgotten(p.Replicas, reports, spare)}
	if len(p.ISR) == 0 {
		return r
	}
	view, left := restorationView(p, r.Replicas, reports)
	if len(left) == 0 {
		view.MinISR = minISR
	}
	choice := chooseByLogs(view)
	if choice.Reason == waitsForConsent {
		// Giving up records is only safe if no other replica can have them.
		for _, v := range view.Replicas {
			if !v.Answered {
				choice.For = append(choice.For, v.ID)
			}
		}
		if view.Unclean = len(choice.For) == 0; view.Unclean {
			choice = chooseByLogs(view)
		}
	}
	if choice.Leader == cluster.NoBroker {
		r.Silent = filter(choice.For, func(id cluster.BrokerID) bool { return reports[id].Live })
		r.Away = difference(choice.For, r.Silent)
		return r
	}
	leader := view.Replicas[slices.IndexFunc(view.Replicas, func(v replicaView) bool { return v.ID == choice.Leader })]
	r.State = cluster.LeaderAndISR{Leader: choice.Leader, LeaderEpoch: restoredEpoch(p, reports), ISR: choice.ISR}
	if equal := completeCopies(leader, view); p.Restored && len(equal) > 0 {
		r.State.ISR = append([]cluster.BrokerID{leader.ID}, equal...)
	} else if choice.Chosen && (leader.missing() > cluster.EndMissing || leader.Log.End == 0) {
		r.State.Recovery = cluster.Recovering // otherwise the broker would refuse to lead
	}
	r.Incomplete = choice.Chosen && !isProven(p, leader, reports) && (choice.Unclean || mayHaveLost(p, leader, reports))
	return r
}

// completeCopies returns the other members of the ISR that have the same complete log as the leader, as all have after
// a download. Each could lead in its place. Outside the ISR, they could neither replace it if it failed before their
// first fetch, nor prove that its power cut has lost nothing.
func completeCopies(leader replicaView, v logView) (ids []cluster.BrokerID) {
	isComplete := func(r replicaView) bool { return r.InSync && r.Answered && r.missing() == cluster.NothingMissing }
	if !isComplete(leader) {
		return nil
	}
	for _, r := range v.Replicas {
		if r.ID != leader.ID && isComplete(r) && r.Log.Epoch == leader.Log.Epoch && r.Log.End == leader.Log.End {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// judgeReports returns the reports by broker. A log lacks records if it ends before the high watermark of another one,
// even if its broker has forgotten the loss. In a store that was put back, only live brokers have reported since.
func judgeReports(p cluster.DeletedPartition, held func(cluster.BrokerID) cluster.HeldReplica) map[cluster.BrokerID]cluster.HeldReplica {
	reports := make(map[cluster.BrokerID]cluster.HeldReplica, len(p.Replicas))
	for _, id := range p.Replicas {
		h := held(id)
		if p.Restored && !h.Live {
			h.Log = nil
		}
		reports[id] = h
	}
	for _, id := range p.Replicas {
		h := reports[id]
		if h.Log == nil || h.Log.Epoch == cluster.NoLeaderEpoch && h.Log.End > 0 || !slices.Contains(p.ISR, id) || p.Restored {
			continue
		}
		if slices.ContainsFunc(p.Replicas, func(other cluster.BrokerID) bool {
			o := reports[other]
			return o.Log != nil && h.Log.End < o.HighWatermark && !h.Log.Has(*o.Log)
		}) {
			log := *h.Log
			if log.Missing = max(log.Missing, cluster.EndMissing); log.End == 0 {
				log.Missing = cluster.AllMissing
			}
			h.Log = &log
			reports[id] = h
		}
	}
	return reports
}

func isForgotten(h cluster.HeldReplica) bool { return h.Forgotten && !h.Live }

// replaceForgotten returns the replicas that remain, followed by as many spare brokers as were forgotten.
func replaceForgotten(replicas []cluster.BrokerID, reports map[cluster.BrokerID]cluster.HeldReplica, spare []cluster.BrokerID) []cluster.BrokerID {
	kept := filter(replicas, func(id cluster.BrokerID) bool { return !isForgotten(reports[id]) })
	if len(kept) == len(replicas) {
		return kept
	}
	spare = difference(spare, kept)
	return append(kept, spare[:min(len(spare), len(replicas)-len(kept))]...)
}

// restorationView returns the input of the election, and the former replicas that it leaves out: forgotten ones, and
// absent ones that have reported an empty log, unless no other broker can lead.
func restorationView(p cluster.DeletedPartition, replicas []cluster.BrokerID, reports map[cluster.BrokerID]cluster.HeldReplica) (v logView, left []cluster.BrokerID) {
	v, left = logView{Restored: p.Restored, Late: true}, difference(p.Replicas, replicas)
	canLead := slices.ContainsFunc(replicas, func(id cluster.BrokerID) bool { h, was := reports[id]; return h.Live || !was })
	for _, id := range replicas {
		h, was := reports[id]
		if !was {
			h = cluster.HeldReplica{Live: true, Log: &cluster.ReplicaLog{Missing: cluster.AllMissing, Epoch: cluster.NoLeaderEpoch}}
		}
		if canLead && !h.Live && h.Log != nil && h.Log.End == 0 {
			left = append(left, id)
			continue
		}
		r := replicaView{ID: id, InSync: slices.Contains(p.ISR, id), Online: h.Live}
		if r.Answered = h.Live && h.Log != nil; r.Answered {
			r.Log = h.Log
		}
		v.Late = v.Late && (r.Answered || !h.Live)
		v.Replicas = append(v.Replicas, r)
	}
	// Among complete replicas the first one leads. The last leader also has the records that were written with acks=1.
	if i := slices.IndexFunc(v.Replicas, func(r replicaView) bool { return r.ID == p.Leader }); i > 0 {
		v.Replicas[0], v.Replicas[i] = v.Replicas[i], v.Replicas[0]
	}
	return v, left
}

// restoredEpoch returns a leader epoch above those of the record and of all logs.
func restoredEpoch(p cluster.DeletedPartition, reports map[cluster.BrokerID]cluster.HeldReplica) cluster.LeaderEpoch {
	epoch := p.LeaderEpoch
	for _, h := range reports {
		if h.Log != nil {
			epoch = max(epoch, h.Log.Epoch)
		}
	}
	return epoch + cluster.RestorationRise
}

// isProven reports whether the leader has the whole log of a complete member of the ISR, which may be absent.
func isProven(p cluster.DeletedPartition, leader replicaView, reports map[cluster.BrokerID]cluster.HeldReplica) bool {
	return !p.Restored && leader.missing() != cluster.SegmentsMissing && slices.ContainsFunc(p.ISR, func(id cluster.BrokerID) bool {
		log := reports[id].Log
		return log != nil && log.Missing <= cluster.EndUnproven && leader.Log.Has(*log) && (log.End == 0 || log.Epoch != cluster.NoLeaderEpoch)
	})
}

// mayHaveLost reports whether a clean election has only found the best of logs that may all lack records.
func mayHaveLost(p cluster.DeletedPartition, leader replicaView, reports map[cluster.BrokerID]cluster.HeldReplica) bool {
	return leader.missing() > cluster.EndUnproven || slices.ContainsFunc(p.Replicas, func(id cluster.BrokerID) bool {
		h := reports[id]
		if p.Restored {
			return isForgotten(h)
		}
		return slices.Contains(p.ISR, id) && h.Log != nil && h.Log.Missing == cluster.EndMissing
	})
}
