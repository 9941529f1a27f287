package replica

import (
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// transition is the entry for one partition in a LeaderAndIsr request.
type transition struct {
	tp              cluster.TopicPartition
	topicID         cluster.TopicID // zero if the request has none
	leader          cluster.BrokerID
	leaderEpoch     cluster.LeaderEpoch
	partitionEpoch  cluster.PartitionEpoch
	controllerEpoch cluster.ControllerEpoch
	isr, eligible   []cluster.BrokerID
	assignment      cluster.ReplicaAssignment
	isNew           bool
	// chosen is set if the controller knows which records the leader's log may lack. comparesLogs is set if the
	// controller looks for the most complete replica.
	chosen, comparesLogs bool
	recovering           bool // the leader recovery state of an unclean election
	grounds              cluster.Election
	start                cluster.StoredStart // see findStarts
	// handover is set if the controller is about to replace the leader. isAhead is the answer; see handover.go.
	handover, isAhead bool
	// answer describes the log in the response. It may be nil.
	answer *cluster.ReplicaLog
}

// outcome is the effect of a transition on its partition.
type outcome struct {
	// changed is set for a broker that was not the leader before, and for a follower whose leader epoch has grown, so
	// that its fetcher has to restart. Without a live leader, it is set if the broker has led or followed until now.
	changed bool
	// newEpoch is set for a leader whose epoch has grown, also if it has led before.
	newEpoch bool
}

// isOutdatedLocked reports whether a transition is older than the known state, whose partition epoch an AlterPartition
// response may have raised already. The leader epoch counts first, because partition epochs begin again when the
// cluster moves to another metadata store.
func (p *Partition) isOutdatedLocked(t *transition) bool {
	return t.leaderEpoch <= p.mu.leaderEpoch && t.partitionEpoch < p.mu.partitionEpoch
}

// makeLeader makes this broker the leader (Kafka: Partition.makeLeader). log is the partition's log, which the caller
// has opened outside the lock. The call has no effect if the transition is outdated.
func (p *Partition) makeLeader(t *transition, log *commitlog.Log, now time.Time) (outcome, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isOutdatedLocked(t) || p.mu.closed {
		return outcome{}, nil
	}
	newLeader, newEpoch := !p.isLeaderLocked(), t.leaderEpoch > p.mu.leaderEpoch
	if newLeader {
		if err := log.TakeStart(t.start); err != nil {
			return outcome{}, err
		}
		log.DoubtStart() // when this leadership ends, what an earlier leader has sent confirms nothing
	}
	if newEpoch {
		// Followers may hold records of later epochs than any in this log. They find the point of truncation by asking
		// for an epoch below this one. So record the start of this epoch even if it has no records.
		start := log.LogEndOffset()
		if err := log.AssignLeaderEpochStart(t.leaderEpoch, start); err != nil {
			return outcome{}, err
		}
		p.mu.epochStart = start
	}
	if newLeader {
		p.mu.ledSince, p.mu.electedAt = t.leaderEpoch, now
	}
	p.mu.log = log
	p.mu.controllerEpoch = t.controllerEpoch
	p.assignLocked(t.assignment)
	// A partition in the state RECOVERING counts as recovered at once. The next AlterPartition request reports that.
	p.setISRLocked(t.isr, t.eligible)
	p.setFollowersLocked(without(t.assignment.Replicas, p.env.self))
	if newEpoch {
		p.resetFollowersLocked(now, newLeader)
	}
	p.mu.leader, p.mu.leaderEpoch, p.mu.partitionEpoch = p.env.self, t.leaderEpoch, t.partitionEpoch
	p.noteAbsentLocked()
	p.doubtful.Store(false)           // the controller has just confirmed the leadership
	p.advanceHighWatermarkLocked(now) // the caller wakes waiting requests
	return outcome{changed: newLeader, newEpoch: newEpoch}, nil
}

func (p *Partition) resetFollowersLocked(now time.Time, newLeader bool) {
	p.followers.Lock()
	defer p.followers.Unlock()
	if newLeader {
		p.followers.promised = 0
	}
	for i := range p.followers.list {
		f := &p.followers.list[i]
		f.reset(now, p.mu.epochStart, newLeader, contains(p.mu.isr.committed, f.id))
	}
}

// makeFollower makes this broker a follower of another one (Kafka: Partition.makeFollower).
func (p *Partition) makeFollower(t *transition, log *commitlog.Log) outcome {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isOutdatedLocked(t) || p.mu.closed {
		return outcome{}
	}
	changed := t.leaderEpoch > p.mu.leaderEpoch || p.stoppedIn != nil
	p.stoppedIn = nil
	p.mu.log = log
	p.mu.controllerEpoch = t.controllerEpoch
	p.assignLocked(t.assignment)
	p.mu.isr = isrState{}
	p.mu.outOfSync = !contains(t.isr, p.env.self)
	if p.behindSince.Store(0); p.mu.outOfSync {
		p.behindSince.Store(longBehind)
	}
	p.setFollowersLocked(nil)
	p.mu.leader, p.mu.leaderEpoch, p.mu.partitionEpoch, p.mu.epochStart = t.leader, t.leaderEpoch, t.partitionEpoch, -1
	p.doubtful.Store(false)
	return outcome{changed: changed}
}

// awaitLeader ends this broker's leadership or its following, because the partition has no live leader. The controller
// may choose the next leader by the ends of the logs, so this log must not grow after its report. (Kafka's broker keeps
// its role.) The epochs stay, so that the same transition can be applied when its leader is alive.
func (p *Partition) awaitLeader(t *transition, log *commitlog.Log) outcome {
	p.adoptLog(log)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isOutdatedLocked(t) || p.mu.closed || p.mu.leader == cluster.NoBroker {
		return outcome{}
	}
	p.mu.isr = isrState{}
	p.setFollowersLocked(nil)
	p.mu.leader, p.mu.epochStart = cluster.NoBroker, -1
	return outcome{changed: true}
}

// adoptLog sets the log of a partition that neither leads nor follows, so that its high watermark stays in the
// checkpoint.
func (p *Partition) adoptLog(log *commitlog.Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.mu.log = log
	}
}

func contains(ids []cluster.BrokerID, id cluster.BrokerID) bool {
	for _, x := range ids {
		if x == id {
			return true
		}
	}
	return false
}

func without(ids []cluster.BrokerID, id cluster.BrokerID) []cluster.BrokerID {
	out := make([]cluster.BrokerID, 0, len(ids))
	for _, x := range ids {
		if x != id {
			out = append(out, x)
		}
	}
	return out
}

// SettledLog returns the log and the leader epoch of a partition that this broker leads, once its high watermark has
// reached that epoch. Before that it may be below records that an earlier leader has acknowledged, and log is nil.
func (m *Manager) SettledLog(tp cluster.TopicPartition) (log *commitlog.Log, epoch cluster.LeaderEpoch) {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return nil, cluster.NoLeaderEpoch
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.isLeaderLocked() || p.mu.log.HighWatermark() < p.mu.epochStart {
		return nil, cluster.NoLeaderEpoch
	}
	return p.mu.log, p.mu.leaderEpoch
}
