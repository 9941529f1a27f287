package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// handleLogDirEventNotification finds the lost replicas of brokers that reported a failed log dir. It sends
// LeaderAndIsr for each replica, and the answer names the lost ones (Kafka: LogDirEventNotification). Replicas that are
// known to be lost and those of queued topics are left out.
func (c *Core) handleLogDirEventNotification(LogDirEventNotification) error {
	r, err := query[LogDirEventsRead](c, ReadLogDirEvents{})
	if err != nil || len(r.Events) == 0 {
		return err
	}
	var names []string
	brokers := map[cluster.BrokerID]bool{}
	for _, e := range r.Events {
		names = append(names, e.Name)
		if _, known := c.ctx.brokers[e.Broker]; known && e.Valid {
			brokers[e.Broker] = true
		}
	}
	probes := slices.DeleteFunc(c.ctx.replicasOn(slices.Sorted(maps.Keys(brokers))), func(r replicaRef) bool {
		return r.queued() || r.inOfflineDir(r.id)
	})
	// A broker that cannot be reached names no replicas. It then loses all leaderships that another one can take.
	for _, r := range probes {
		if r.leadership != nil && r.leadership.Leader == r.id {
			r.confirmedEpoch, c.ctx.leadersUnconfirmed = cluster.NoLeaderEpoch, true
		}
	}
	if err := c.changeReplicaStates(probes, OnlineReplica); err != nil {
		return err
	}
	_, err = c.remove(DeleteLogDirEvents{names}, 1)
	return err
}

// handleLeaderAndISRReply finds the replicas in failed log dirs in a broker's answer. INCONSISTENT_TOPIC_ID means that
// the broker has a log of another incarnation of the topic. That log is removed and the replica created again (W4:
// Kafka ignores it). Other errors need no action, because a later LeaderAndIsr follows or the sender repeats the
// request.
func (c *Core) handleLeaderAndISRReply(ev LeaderAndISRReply) error {
	if !c.isCurrent(ev.Request.Target) {
		return nil
	}
	id := ev.Request.Target.Broker
	c.noteAnswer(id)
	if ev.Err != cluster.None {
		c.noteBroker(Warn, "broker refused LeaderAndIsr", id, ev.Err.String())
		return nil
	}
	c.noteConfirmed(ev.Request)
	c.noteHandovers(ev)
	ids := make(map[string]TopicRef, len(ev.Request.Topics))
	for _, t := range ev.Request.Topics {
		ids[t.Name] = t.TopicRef
	}
	var lost, found, strays []replicaRef
	var logs []logReport
	var proven []*partitionContext
	for _, pe := range ev.Partitions {
		ref, asked := ids[pe.Topic]
		if !asked {
			continue
		}
		p := c.ctx.partitionOf(ref, pe.Partition)
		if p == nil || p.replica(id) == nil {
			continue
		}
		r := p.replica(id)
		if c.noteComplete(replicaRef{p, id}, pe) {
			proven = append(proven, p)
		}
		if pe.Log != nil || p.recovery != nil {
			if report, ok := c.takeLogReport(p, id, pe, ev.Request.askedOf(ref, pe.Partition)); ok {
				logs = append(logs, report)
			}
		}
		switch pe.Err {
		case cluster.None:
			if r.offlineDir {
				found = append(found, replicaRef{p, id})
			}
			r.offlineDir, r.stray = false, false
		case cluster.StaleControllerEpoch:
			r.stray = false // the broker checks ids before epochs
		case cluster.KafkaStorageError:
			if pe.Log == nil && !r.offlineDir {
				r.offlineDir = true
				lost = append(lost, replicaRef{p, id})
			}
		case cluster.InconsistentTopicID:
			switch {
			case p.queued() || p.leadership == nil:
			case r.stray: // it could not be replaced; retry after a pause
				c.armPartitionRetry()
			default:
				r.stray = true
				strays = append(strays, replicaRef{p, id})
			}
		}
	}
	c.recreate(id, strays)
	if err := c.handleLogReports(id, logs); err != nil {
		return err
	}
	if len(lost) > 0 {
		c.noteBroker(Warn, "replicas are offline with their log dir", id, fmt.Sprintf("%d", len(lost)))
		if err := c.replicasOffline(lost); err != nil {
			return err
		}
	}
	if err := c.replicasFound(id, found); err != nil {
		return err
	}
	return c.completeWhatCan(proven)
}

// replicasFound handles lost replicas that a broker has created again in a working log dir, because LeaderAndIsr marked
// them as new. Kafka notices that and does nothing until the broker restarts.
func (c *Core) replicasFound(id cluster.BrokerID, rs []replicaRef) error {
	if len(rs) == 0 {
		return nil
	}
	c.noteBroker(Info, "replicas are online again in another log dir", id, fmt.Sprintf("%d", len(rs)))
	var serving, queued []replicaRef
	for _, r := range rs {
		switch {
		case c.ctx.partition(r.TopicPartition) != r.partitionContext: // the topic's deletion has just ended
		case r.queued():
			queued = append(queued, r)
		case r.replicaState(id) == OfflineReplica:
			serving = append(serving, r)
		}
	}
	if err := c.changeReplicaStates(serving, OnlineReplica); err != nil {
		return err
	}
	if _, err := c.electOfflineAndNew(topicsOf(serving)); err != nil {
		return err
	}
	return c.tdm().resumeFor(topicsOf(queued))
}

// recreate makes a broker delete logs of an earlier incarnation and then create the replicas. If that fails, the broker
// answers INCONSISTENT_TOPIC_ID again, and the retry timer repeats the request.
func (c *Core) recreate(id cluster.BrokerID, rs []replicaRef) {
	if len(rs) == 0 {
		return
	}
	c.noteBroker(Warn, "broker has logs of an earlier topic with the same name; replacing them", id, rs[0].String())
	stop := c.newBatch()
	for _, r := range rs {
		stop.addStopReplicaAt(r.partitionContext, id, cluster.LeaderEpochDuringDelete, true)
	}
	stop.send()
	announce := c.newBatch()
	for _, r := range rs {
		announce.addLeaderAndISR(r.partitionContext, []cluster.BrokerID{id}, true)
	}
	announce.send()
}

func (r replicaRef) String() string {
	return cluster.TopicPartitionReplica{TopicPartition: r.TopicPartition, Replica: r.id}.String()
}
