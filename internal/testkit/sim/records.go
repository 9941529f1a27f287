package sim

import (
	"cmp"
	"slices"
	"strconv"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
)

// A log is a list of leader epochs, one for each record. The epoch and the offset identify a record, because an epoch
// has one leader.

// Produce writes a record to a partition with acks=all, and reports whether it was acknowledged. That requires at least
// min.insync.replicas in-sync replicas, and all of them must have fetched the record.
func (w *World) Produce(tp cluster.TopicPartition) bool {
	leader := w.servingLeader(tp)
	if leader == nil {
		return false
	}
	h := leader.hosted[tp]
	log := leader.logs[tp]
	log.records = append(slices.Clone(log.records), h.state.LeaderEpoch)
	leader.logs[tp] = log
	isr := slices.Clone(h.state.ISR)
	if h.proposed != nil {
		isr = append(isr, h.proposed.req.ISR...)
	}
	if leader.isBound(h) {
		leader.mayRelease = true
		return false
	}
	if len(h.state.ISR) < w.minISR(leader.id) {
		return false
	}
	for _, id := range isr {
		if id != leader.id && !w.fetch(leader, w.nodes[id], tp) {
			return false
		}
	}
	w.checks.acked[stray{tp: tp, id: h.id}] = log.records
	for _, id := range h.state.ISR {
		w.checks.members.acked[stray{id, tp, h.id}] = log.records
	}
	return true
}

// SetMinISR stores min.insync.replicas for a broker, or for all brokers if the entity is coord.DefaultEntity.
func (w *World) SetMinISR(entity string, n int) {
	if w.storedMinISR == nil {
		w.storedMinISR = map[string]int{}
	}
	w.storedMinISR[entity] = n
	w.store.put(coord.ConfigEntityPath(coord.BrokerConfigs, entity), coord.EncodeConfig(map[string]string{"min.insync.replicas": strconv.Itoa(n)}))
}

// minISR returns the min.insync.replicas that a broker applies.
func (w *World) minISR(id cluster.BrokerID) int {
	return cmp.Or(w.storedMinISR[strconv.Itoa(int(id))], w.storedMinISR[coord.DefaultEntity], w.nodes[id].disk.minISRInFile, w.opts.MinISR, 1)
}

// servingLeader returns the broker that considers itself the partition's leader in the latest epoch, or nil if there is
// none.
func (w *World) servingLeader(tp cluster.TopicPartition) *Node {
	var leader *Node
	for _, n := range w.sorted {
		h := n.hosted[tp]
		if !n.up || n.paused || h == nil || h.state.Leader != n.id || n.badDirs[n.logs[tp].dir] {
			continue
		}
		if leader == nil || h.state.LeaderEpoch > leader.hosted[tp].state.LeaderEpoch {
			leader = n
		}
	}
	return leader
}

// fetch makes the log of a follower equal to its leader's, and truncates it if they differ. It returns false if the
// broker does not follow this leader.
func (w *World) fetch(leader, f *Node, tp cluster.TopicPartition) bool {
	lh := leader.hosted[tp]
	if f == nil || !f.up || f.paused || f.hosted[tp] == nil {
		return false
	}
	fh := f.hosted[tp]
	log, ok := f.logs[tp]
	if !ok || f.badDirs[log.dir] || fh.id != lh.id || fh.state.Leader != leader.id || fh.state.LeaderEpoch != lh.state.LeaderEpoch {
		return false
	}
	from := leader.logs[tp].records
	w.checks.cut(f, tp, log, from)
	log.records = slices.Clone(from)
	if log.missing > cluster.EndMissing && len(from) > 0 {
		log.missing = cluster.EndMissing
	}
	if !fh.outOfSync {
		log.missing = cluster.NothingMissing // it never left the ISR, and has reached the end of its leader's log
	}
	f.logs[tp] = log
	return true
}

// Replicate makes every follower fetch once.
func (w *World) Replicate() {
	for _, leader := range w.sorted {
		for _, tp := range sortedPartitions(leader.hosted) {
			if leader.up && leader == w.servingLeader(tp) {
				for _, f := range w.sorted {
					if f != leader {
						w.fetch(leader, f, tp)
					}
				}
			}
		}
	}
}

// mustRefuse reports whether the broker must refuse to lead, because its log may lack records.
func (n *Node) mustRefuse(log diskLog, p controller.LeaderAndISRPartition) bool {
	if n.isKafka() || p.State.Leader != n.id || p.Chosen || p.IsNew {
		return false
	}
	if log.missing == cluster.EndUnproven || log.missing == cluster.SegmentsMissing {
		return len(p.Assignment.Replicas) > 1
	}
	return log.missing != cluster.NothingMissing
}

// logReport returns the log report in the broker's answer, for a partition that it does not lead.
func (n *Node) logReport(tp cluster.TopicPartition, p controller.LeaderAndISRPartition) *cluster.ReplicaLog {
	log, ok := n.logs[tp]
	doubtedFollower := slices.Contains(p.State.ISR, n.id) && log.missing != cluster.NothingMissing
	if !ok || n.isKafka() || n.badDirs[log.dir] || p.State.Leader != cluster.NoBroker && !n.mustRefuse(log, p) && !doubtedFollower {
		return nil
	}
	out := &cluster.ReplicaLog{Missing: log.missing, Epoch: cluster.NoLeaderEpoch, End: int64(len(log.records))}
	if !n.disk.earlierRelease {
		out.CompleteTo, out.MinISR = integrity.Judge(log.facts()).CompleteTo, n.w.minISR(n.id)
	}
	if len(log.records) > 0 {
		out.Epoch = log.records[len(log.records)-1]
	}
	return out
}

// GiveUpRecords requests unclean elections for the partitions that wait for lost records.
func (w *World) GiveUpRecords() {
	n := w.Active()
	if n == nil {
		return
	}
	var tps []cluster.TopicPartition
	for _, p := range n.core.WaitingPartitions() {
		w.tracef(nil, "records of %s are given up: %s", p.TopicPartition, p.Detail)
		tps = append(tps, p.TopicPartition)
		w.checks.uncleanTopics[p.Topic] = true
	}
	if len(tps) > 0 {
		w.Request(n.id, func(_ cluster.BrokerEpoch) controller.Request {
			return controller.ElectLeaders{Type: controller.UncleanElection, Partitions: tps}
		})
	}
}

// noteLeadership notes the end of a leader's log if replicas are out of the ISR.
func (n *Node) noteLeadership(tp cluster.TopicPartition) {
	h := n.hosted[tp]
	if log, ok := n.logs[tp]; ok && h.state.Leader == n.id && len(h.state.ISR) < len(h.replicas) && !log.id.IsZero() {
		log.led, log.ledWith = cluster.StateEpochs{Leader: h.state.LeaderEpoch, Partition: h.state.PartitionEpoch}, log.records
		n.logs[tp] = log
	}
}
