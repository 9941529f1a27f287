package sim

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// No acknowledged record is lost while one replica of its partition has all of them, on any disk of any broker, running
// or not. Records that a user gave up by an unclean election may be lost.

// hasAll reports whether a log has the acknowledged records.
func hasAll(log, acked []cluster.LeaderEpoch) bool {
	return len(log) >= len(acked) && slices.Equal(log[:len(acked)], acked)
}

// damaged checks after every loss of data whether a replica still has all records. If none has, they are no longer
// required.
func (k *checks) damaged() {
	byPartition := func(a, b stray) int { return cmp.Or(a.tp.Compare(b.tp), bytes.Compare(a.id[:], b.id[:])) }
	for _, at := range slices.SortedFunc(maps.Keys(k.acked), byPartition) {
		acked, t := k.acked[at], k.w.store.topics[at.tp.Topic]
		complete := slices.ContainsFunc(k.w.sorted, func(n *Node) bool {
			log, ok := n.copyOf(at)
			movedAway := t != nil && t.id == at.id && !slices.Contains(t.partitions[at.tp.Partition].Replicas, n.id)
			return ok && hasAll(log.records, acked) && !movedAway
		})
		if !complete {
			k.w.tracef(nil, "no replica of %s has all records any more", at.tp)
			delete(k.acked, at)
		}
	}
}

// electing checks before an election whether a replica that the controller must wait for has all records. Such a
// replica is in the ISR, or it is running and has lost nothing. The controller waits for other replicas only if
// it learns that the in-sync ones lack records, and not for one that only copied the records from outside of the ISR.
func (k *checks) electing(tp cluster.TopicPartition, id cluster.TopicID, isr []cluster.BrokerID) {
	at := stray{tp: tp, id: id}
	acked, ok := k.acked[at]
	if !ok {
		return
	}
	complete := slices.ContainsFunc(k.w.sorted, func(n *Node) bool {
		log, ok := n.copyOf(at)
		known := hasAll(k.members.acked[stray{n.id, tp, id}], acked) || !n.isUnseen() && !n.frozen && !n.missed
		return ok && hasAll(log.records, acked) && (slices.Contains(isr, n.id) || n.up && known && log.missing <= cluster.EndUnproven)
	})
	if !complete {
		k.w.tracef(nil, "no replica of %s that is waited for has all records any more", tp)
		delete(k.acked, at)
	}
}

// keepsRecords reports an assignment that drops the last replica with all records. The controller cannot avoid that if
// a replica that stays has lost its records so recently that the broker has had no request since.
func (k *checks) keepsRecords(topic string, t *topicNode, next []controller.PartitionAssignment) {
	for _, pa := range next {
		at := stray{tp: cluster.TopicPartition{Topic: topic, Partition: pa.Partition}, id: t.id}
		acked, demanded := k.acked[at]
		complete := func(id cluster.BrokerID) bool {
			log, ok := k.w.nodes[id].copyOf(at)
			return ok && hasAll(log.records, acked)
		}
		unseen := func(id cluster.BrokerID) bool { return k.w.nodes[id].isUnseen() || k.w.nodes[id].isKafka() }
		switch kept := pa.Assignment.Replicas; {
		case !demanded || k.givenUp(at.tp) || slices.ContainsFunc(kept, complete):
		case slices.ContainsFunc(t.partitions[pa.Partition].Replicas, complete) && !slices.ContainsFunc(kept, unseen):
			k.w.failf("%s keeps only the replicas %v, which lack acknowledged records", at.tp, kept)
		default:
			delete(k.acked, at)
		}
	}
}

// isUnseen reports whether a controller cannot know the broker's logs, because it has had no request since its start.
func (n *Node) isUnseen() bool { return !n.up || n.controllerEpoch == 0 }

// cut reports a follower that truncates acknowledged records because its leader lacks them.
func (k *checks) cut(n *Node, tp cluster.TopicPartition, log diskLog, leaders []cluster.LeaderEpoch) {
	acked, ok := k.acked[stray{tp: tp, id: log.id}]
	if ok && !k.givenUp(tp) && hasAll(log.records, acked) && !hasAll(leaders, acked) {
		k.w.failf("broker %d cuts acknowledged records of %s: it has %v, its leader %v", n.id, tp, log.records, leaders)
	}
}

// mayReplaceISR reports whether a broker may lead in place of the in-sync replicas: each of them lacks records, and the
// broker has all. It may also have lost them since its report, and has had no request since. It then refuses to lead.
func (k *checks) mayReplaceISR(n *Node, tp cluster.TopicPartition, id cluster.TopicID, isr []cluster.BrokerID) bool {
	for _, m := range isr {
		member := k.w.nodes[m]
		if log, has := member.logs[tp]; log.missing == cluster.NothingMissing && (has || !member.lostDisk) {
			return false
		}
	}
	return hasAll(n.logs[tp].records, k.acked[stray{tp: tp, id: id}]) || n.isUnseen()
}

func (k *checks) givenUp(tp cluster.TopicPartition) bool {
	return k.w.uncleanAsked || k.uncleanTopics[tp.Topic]
}

// records checks that at the end every leader has all acknowledged records.
func (k *checks) records() {
	for at, acked := range k.acked {
		t := k.w.store.topics[at.tp.Topic]
		if t == nil || t.id != at.id || k.givenUp(at.tp) {
			continue
		}
		if n := k.w.nodes[t.states[at.tp.Partition].Leader]; n != nil && !hasAll(n.logs[at.tp].records, acked) {
			k.w.failf("%s is led by broker %d with %v, acknowledged were %v", at.tp, n.id, n.logs[at.tp].records, acked)
		}
	}
}
