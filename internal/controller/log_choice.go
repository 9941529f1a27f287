package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// replicaView is one replica of a partition whose in-sync replicas may all lack records.
type replicaView struct {
	ID     cluster.BrokerID
	InSync bool
	Online bool
	// Refused is set if the replica was in the ISR until it refused to lead, in the present search for a leader.
	Refused bool
	// Eligible is set if nothing was committed since the replica left the ISR.
	Eligible bool
	// Stopped is set if the broker has shut down cleanly, or may have. The last broker of a cluster has no controller
	// and no quorum left, so it can tell nobody that it stops, nor how long its log is.
	Stopped bool
	// Answered is set if the broker has answered since the partition lost its leader. Log is its report, nil from
	// Kafka's brokers.
	Answered bool
	Log      *cluster.ReplicaLog
	// Left is the state since which the replica has been out of the ISR, or nil if that is unknown.
	Left *cluster.StateEpochs
}

func (r replicaView) missing() cluster.MissingRecords {
	if r.Log == nil {
		return cluster.NothingMissing
	}
	return r.Log.Missing
}

// logView is the input of chooseByLogs.
type logView struct {
	Replicas []replicaView // in the order of the assignment
	// MinISR is min.insync.replicas, where eligible replicas are unknown. It is 0 during a reassignment, which changes
	// the replicas that have records.
	MinISR int
	// Late is set after enough time for brokers to answer and for killed processes to restart.
	Late bool
	// AwaitsStopped is set while there is time left for stopped brokers to start.
	AwaitsStopped bool
	// Unclean allows losing records.
	Unclean bool
	// Restored is set if the metadata store was put back to an earlier state, so that the ISR is unknown.
	Restored bool
}

// waitReason is the reason why a partition in recovery has no leader yet.
type waitReason string

const (
	waitsForAnswers waitReason = "brokers have not yet said what their logs hold"
	waitsForRestart waitReason = "an eligible replica leads within half a minute, unless an in-sync replica returns"
	waitsForMembers waitReason = "an in-sync replica that is away may have records that the others lack"
	waitsForOthers  waitReason = "a replica that is away may have more records than those that are here"
	waitsForAll     waitReason = "the cluster metadata was restored to an earlier one, and a replica that is away may have records that the others lack"
	waitsForConsent waitReason = "the last in-sync replica has lost its log or a part of it, and no other is known to have all its records"
)

// passes reports whether the wait ends by itself within seconds.
func (r waitReason) passes() bool { return r == waitsForAnswers || r == waitsForRestart }

// logChoice is a leader, or the reason to wait.
type logChoice struct {
	Leader cluster.BrokerID // NoBroker: none yet
	ISR    []cluster.BrokerID
	// Chosen is set if the leader's log may lack records, which the leader must know. Unclean is set if the election
	// may lose records.
	Chosen, Unclean bool
	Reason          waitReason
	For             []cluster.BrokerID
}

// chooseByLogs chooses the leader of a partition after an in-sync replica has reported that its log may lack records.
// A log with lost segments counts as an empty one, with two exceptions. If all replicas are here, its end shows whether
// another one can replace it. And if records may be lost, it is better than a log that lacks the newest ones.
func chooseByLogs(v logView) logChoice {
	var partial, whole []replicaView
	var away []cluster.BrokerID
	v.Replicas = slices.Clone(v.Replicas)
	for i, r := range v.Replicas {
		switch {
		case !r.Online || !r.Answered:
			away = append(away, r.ID)
		case r.Log == nil:
		case r.missing() == cluster.SegmentsMissing:
			partial = append(partial, r)
			v.Replicas[i].Log = &cluster.ReplicaLog{Missing: cluster.AllMissing, Epoch: cluster.NoLeaderEpoch}
		case r.Log.End > 0:
			whole = append(whole, r)
		}
	}
	choice := chooseByLogEnds(v)
	if len(partial) == 0 {
		return choice
	}
	longest := mostComplete(partial)
	replaceable := len(whole) > 0 && mostComplete(whole).Log.Has(*longest.Log)
	switch {
	case choice.Reason == waitsForConsent && longest.InSync && replaceable && len(away) > 0:
		return waitFor(waitsForOthers, away) // a power cut may have shortened the log, too
	case choice.Reason == waitsForConsent && longest.InSync && replaceable:
		return choose(mostComplete(whole), false)
	case choice.Unclean && !replaceable, choice.Chosen && len(whole) == 0:
		return choose(longest, choice.Unclean)
	}
	return choice
}

// chooseByLogEnds chooses among logs that have all records up to their ends. The first match decides:
//
//	the store was put back to an earlier state    the most complete of all leads, once all are here, or as many as
//	                                              have each acknowledged record by min.insync.replicas
//	an in-sync replica is here and complete       the longest such log leads, and all are in the ISR
//	a broker has not answered, and is not late    wait for the answer
//	an eligible replica is here and complete      it leads when absent in-sync replicas are late, unless one that is
//	                                              here has a longer log. Those may have records with acks=1. One that has
//	                                              stopped cleanly gets more time
//	an in-sync replica is absent                  wait for it; when it is late, continue if two of those here were
//	                                              only not closed in order. One alone may have been rolled back
//	in-sync replicas were not closed in order     the most complete of all leads: a controller may have removed others
//	                                              from the ISR in favour of a registration whose process was dead
//	an in-sync replica may lack only its last     wait for the replicas that left the ISR after the point up to
//	  records                                     which a log here is complete, then the most complete of all leads
//	the replicas here that have lost nothing      the most complete of these leads
//	  include an eligible one, or are enough to
//	  have each record by min.insync.replicas
//	otherwise                                     wait until somebody allows losing records
//
// If records may be lost, the most complete replica leads as soon as all brokers have answered.
func chooseByLogEnds(v logView) logChoice {
	var complete, silent, membersAway, othersAway []cluster.BrokerID
	var here, members, unproven, sound, eligible []replicaView
	endMissing, mayReturn := false, false
	for _, r := range v.Replicas {
		away := !r.Online || !r.Answered && v.Late // a broker that is registered may not be reachable
		switch {
		case away && r.InSync:
			membersAway = append(membersAway, r.ID)
			mayReturn = mayReturn || !v.Late || r.Stopped && v.AwaitsStopped
		case away:
			othersAway = append(othersAway, r.ID)
		case !r.Answered:
			silent = append(silent, r.ID)
		default:
			here = append(here, r)
			if r.InSync {
				members = append(members, r)
				endMissing = endMissing || r.missing() == cluster.EndMissing
			}
			switch {
			case r.InSync && r.missing() == cluster.NothingMissing:
				complete = append(complete, r.ID)
			case r.InSync && r.missing() == cluster.EndUnproven:
				unproven = append(unproven, r)
			case r.Eligible && r.Log != nil && r.missing() == cluster.NothingMissing:
				eligible = append(eligible, r)
			}
			if r.Log != nil && r.missing() <= cluster.EndUnproven {
				sound = append(sound, r)
			}
		}
	}
	ahead := slices.DeleteFunc(slices.Clone(othersAway), func(id cluster.BrokerID) bool { return v.isOvertaken(id, here) })
	quorum := len(sound) > 0 && v.MinISR > 0 && len(sound)+v.MinISR > len(v.Replicas)
	switch {
	case len(complete) > 0 && !v.Restored:
		return logChoice{Leader: longestOf(complete, members), ISR: complete}
	case len(silent) > 0:
		return waitFor(waitsForAnswers, silent)
	case len(eligible) > 0 && mayReturn && !v.Unclean:
		return waitFor(waitsForRestart, membersAway)
	case len(eligible) > 0:
		return chooseEligible(mostComplete(eligible), members)
	case v.Unclean && len(here) > 0:
		best := mostComplete(here)
		return choose(best, !best.InSync || len(membersAway) > 0 || best.missing() == cluster.AllMissing)
	case v.Restored && len(membersAway)+len(othersAway) == 0:
		return choose(mostComplete(here), false)
	case v.Restored && quorum:
		return choose(mostComplete(sound), false)
	case v.Restored:
		return waitFor(waitsForAll, append(membersAway, othersAway...))
	case len(membersAway) > 0 && (len(unproven) < 2 || !v.Late):
		return waitFor(waitsForMembers, membersAway)
	case len(unproven) > 0 && len(membersAway) > 0:
		return choose(mostComplete(members), false)
	case len(unproven) > 0:
		return choose(mostComplete(here), false)
	case len(ahead) > 0 && endMissing:
		return waitFor(waitsForOthers, ahead)
	case endMissing:
		return choose(mostComplete(here), false)
	case quorum, slices.ContainsFunc(sound, func(r replicaView) bool { return r.Eligible }):
		return choose(mostComplete(sound), false)
	}
	return waitFor(waitsForConsent, nil)
}

// longestOf returns the first of some complete replicas, unless another one has reported a longer log. Its further
// records may have been acknowledged with acks=1.
func longestOf(complete []cluster.BrokerID, members []replicaView) cluster.BrokerID {
	var best replicaView
	for _, r := range members {
		switch {
		case r.ID == complete[0]:
			best = r
		case slices.Contains(complete, r.ID) && r.Log != nil && best.Log != nil && r.Log.End > best.Log.End && r.Log.Has(*best.Log):
			best = r
		}
	}
	return best.ID
}

// chooseEligible elects a complete eligible replica, or a member of the ISR whose log continues its log. The former is
// not marked as chosen, so it refuses if it has lost records since its report.
func chooseEligible(r replicaView, members []replicaView) logChoice {
	if len(members) > 0 {
		if m := mostComplete(members); m.Log.End > r.Log.End && m.Log.Has(*r.Log) {
			return choose(m, false)
		}
	}
	return logChoice{Leader: r.ID, ISR: []cluster.BrokerID{r.ID}}
}

// proves reports whether the log of a chosen leader has every acknowledged record, whatever its own verdict is. It does
// if it has all records of replicas that have lost nothing, and one of these must have had them.
func (v logView) proves(leader cluster.BrokerID) bool {
	log := v.Replicas[slices.IndexFunc(v.Replicas, func(r replicaView) bool { return r.ID == leader })].Log
	witnesses := 0
	for _, r := range v.Replicas {
		if log == nil || r.Log == nil || !r.Online || !r.Answered || r.missing() > cluster.EndUnproven || !log.Has(*r.Log) {
			continue
		}
		if (r.InSync || r.Eligible) && !v.Restored {
			return true
		}
		witnesses++
	}
	return witnesses > 0 && witnesses+max(v.MinISR, 1) > len(v.Replicas)
}

// isOvertaken reports whether one of the logs has every record that a replica acknowledged before it left the ISR.
func (v logView) isOvertaken(id cluster.BrokerID, logs []replicaView) bool {
	left := v.Replicas[slices.IndexFunc(v.Replicas, func(r replicaView) bool { return r.ID == id })].Left
	return left != nil && slices.ContainsFunc(logs, func(r replicaView) bool { return r.Log != nil && !r.Log.CompleteTo.Before(*left) })
}

func waitFor(reason waitReason, ids []cluster.BrokerID) logChoice {
	return logChoice{Leader: cluster.NoBroker, Reason: reason, For: ids}
}

func choose(r replicaView, unclean bool) logChoice {
	return logChoice{Leader: r.ID, ISR: []cluster.BrokerID{r.ID}, Chosen: true, Unclean: unclean}
}

// mostComplete returns the replica with the longest log. Among equal ones it prefers a member of the ISR that still has
// records, which an undo may need, then any member, then one that should lack nothing, and then the first.
func mostComplete(rs []replicaView) replicaView {
	best := rs[0]
	for _, r := range rs[1:] {
		switch {
		case r.Log == nil:
		case best.Log == nil || !best.Log.Has(*r.Log):
			best = r
		case !r.Log.Has(*best.Log), best.keepsRecordsUnlike(r):
		case r.keepsRecordsUnlike(best):
			best = r
		case r.InSync && !best.InSync:
			best = r
		case r.InSync && r.Log.Epoch == best.Log.Epoch && r.missing() <= cluster.EndUnproven &&
			r.missing() < best.missing():
			best = r
		}
	}
	return best
}

// keepsRecordsUnlike reports whether r is a member of the ISR with records, and o has none. A leader that has refused
// counts as a member, because after a power cut of all brokers each leader refuses. Any other replica may have missed
// a deletion of records, or have records that were never committed.
func (r replicaView) keepsRecordsUnlike(o replicaView) bool {
	return (r.InSync || r.Refused) && r.Log.Epoch != cluster.NoLeaderEpoch && o.Log.Epoch == cluster.NoLeaderEpoch
}
