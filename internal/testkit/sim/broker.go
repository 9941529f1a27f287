package sim

import (
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
)

// broker is the part of a node that carries out the requests of controllers. It has partitions in memory, logs on disk
// and a metadata cache. It follows the rules of Kafka's ReplicaManager for LeaderAndIsr, UpdateMetadata and
// StopReplica.
type broker struct {
	epoch cluster.BrokerEpoch // of its registration

	// Memory, lost with the process.
	controllerEpoch cluster.ControllerEpoch
	conn            connection // the latest connection of that controller
	hosted          map[cluster.TopicPartition]*hosted
	cache           map[cluster.TopicPartition]controller.UpdateMetadataPartition
	cacheIDs        map[string]cluster.TopicID
	live            map[cluster.BrokerID]bool
	mayRelease      bool // see releaseEligible

	// Disk.
	logs    map[cluster.TopicPartition]diskLog
	badDirs [2]bool
	disk    diskState
	held    map[stray]diskLog // logs of deleted topics, by topic id and partition; the other fields of the key are empty
}

type diskLog struct {
	id  cluster.TopicID
	dir int
	// records has the leader epoch of each record. The slice is immutable.
	records []cluster.LeaderEpoch
	missing cluster.MissingRecords
	// shortened is set if a fault has removed records since the last start.
	shortened bool
	// led is the last state in which the broker led while replicas were out of the ISR, and ledWith its records then.
	led     cluster.StateEpochs
	ledWith []cluster.LeaderEpoch
}

// hosted is a partition in memory.
type hosted struct {
	id       cluster.TopicID
	state    cluster.LeaderAndISR
	replicas []cluster.BrokerID
	proposed *proposal // the ISR that the leader has proposed, or nil
	// outOfSync is set if the broker was not in the ISR when it began to follow.
	outOfSync bool
	handover  handoverState
}

func (b *broker) forgetMemory() {
	b.controllerEpoch, b.conn = 0, 0
	b.hosted = map[cluster.TopicPartition]*hosted{}
	b.cache = map[cluster.TopicPartition]controller.UpdateMetadataPartition{}
	b.cacheIDs = map[string]cluster.TopicID{}
	b.live = map[cluster.BrokerID]bool{}
}

// connection is the number of a connection from a controller to a broker. Each new connection has a higher number.
type connection int64

// superseded reports whether a request arrived on a connection that its controller has replaced. Kafka's brokers do not
// check this.
func (n *Node) superseded(t controller.Target, on connection) bool {
	return !n.isKafka() && t.ControllerEpoch == n.controllerEpoch && on < n.conn
}

// gate runs the checks that the three requests have in common.
func (b *broker) gate(t controller.Target, on connection) cluster.ErrorCode {
	if t.BrokerEpoch != cluster.NoBrokerEpoch && t.BrokerEpoch < b.epoch {
		return cluster.StaleBrokerEpoch
	}
	if t.ControllerEpoch < b.controllerEpoch {
		return cluster.StaleControllerEpoch
	}
	b.controllerEpoch, b.conn = t.ControllerEpoch, on
	return cluster.None
}

// handle answers a request of a controller. It returns nil if the request arrived on a connection that the controller
// has replaced.
func (n *Node) handle(req controller.Effect, on connection) controller.Event {
	if n.superseded(targetOf(req), on) {
		return nil
	}
	switch req := req.(type) {
	case controller.SendLeaderAndISR:
		r := controller.LeaderAndISRReply{Request: req, Err: n.gate(req.Target, on)}
		if r.Err == cluster.None {
			for _, t := range req.Topics {
				for _, p := range t.Partitions {
					tp := cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}
					p.Chosen = p.Chosen || p.State.Recovery == cluster.Recovering // as for real brokers
					answer := controller.PartitionError{TopicPartition: tp, Err: n.leaderAndISR(tp, t.ID, p)}
					if answer.Err != cluster.InconsistentTopicID {
						answer.Log, answer.ISRIsBehind = n.logReport(tp, p), n.handOver(tp, p)
					}
					r.Partitions = append(r.Partitions, answer)
				}
			}
		}
		return r
	case controller.SendUpdateMetadata:
		r := controller.UpdateMetadataReply{Request: req, Err: n.gate(req.Target, on)}
		if r.Err == cluster.None {
			n.updateMetadata(req.Update)
			r.SilentLeaders = n.silentLeaders()
		}
		return r
	case controller.SendStopReplica:
		r := controller.StopReplicaReply{Request: req, Err: n.gate(req.Target, on)}
		if r.Err == cluster.None {
			for _, t := range req.Topics {
				for _, p := range t.Partitions {
					tp := cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}
					r.Partitions = append(r.Partitions, controller.PartitionError{TopicPartition: tp, Err: n.stopReplica(tp, p)})
				}
			}
		}
		return r
	}
	panic("sim: not a request")
}

// silentLeaders returns the leaders that the broker follows and cannot reach. Kafka's brokers do not report them.
func (n *Node) silentLeaders() (ids []cluster.BrokerID) {
	for _, tp := range sortedPartitions(n.hosted) {
		leader := n.w.nodes[n.hosted[tp].state.Leader]
		if leader != nil && !n.isKafka() && !n.w.reaches(n, leader) && !slices.Contains(ids, leader.id) {
			ids = append(ids, leader.id)
		}
	}
	return ids
}

func targetOf(req controller.Effect) controller.Target {
	switch req := req.(type) {
	case controller.SendLeaderAndISR:
		return req.Target
	case controller.SendUpdateMetadata:
		return req.Target
	case controller.SendStopReplica:
		return req.Target
	}
	panic("sim: not a request")
}

func (n *Node) leaderAndISR(tp cluster.TopicPartition, id cluster.TopicID, p controller.LeaderAndISRPartition) cluster.ErrorCode {
	log, onDisk := n.logs[tp]
	if onDisk && n.badDirs[log.dir] {
		return cluster.KafkaStorageError
	}
	h := n.hosted[tp]
	if h == nil {
		h = &hosted{state: cluster.LeaderAndISR{Leader: cluster.NoBroker, LeaderEpoch: -1, PartitionEpoch: -1}}
	}
	localID := h.id
	if onDisk {
		localID = log.id
	}
	switch {
	case !id.IsZero() && !localID.IsZero() && localID != id:
		return cluster.InconsistentTopicID
	case p.State.LeaderEpoch == h.state.LeaderEpoch && !id.IsZero() && localID.IsZero() && onDisk:
		// The controller has given the topic an id, without a new leader epoch.
		log.id, h.id = id, id
		n.logs[tp] = log
		return cluster.None
	case p.State.LeaderEpoch <= h.state.LeaderEpoch:
		// The controller repeats a request after a pause, in which a follower has fetched.
		if leader := n.w.servingLeader(tp); leader != nil && leader != n && log.missing != cluster.NothingMissing {
			n.w.fetch(leader, n, tp)
		}
		return cluster.StaleControllerEpoch
	case !slices.Contains(p.Assignment.Replicas, n.id):
		return cluster.UnknownTopicOrPartition
	}
	n.hosted[tp] = h
	if !onDisk && !n.createLog(tp, id, p.IsNew) {
		return cluster.KafkaStorageError
	}
	if onDisk && log.id.IsZero() {
		log.id = id
		n.logs[tp] = log
	}
	h.id = id
	log = n.logs[tp]
	if n.mustRefuse(log, p) {
		return cluster.KafkaStorageError
	}
	if p.State.PartitionEpoch < h.state.PartitionEpoch {
		return cluster.None
	}
	if p.State.Leader == n.id || n.live[p.State.Leader] {
		if p.State.Leader == n.id {
			log.missing = cluster.NothingMissing
			n.logs[tp] = log
		}
		h.outOfSync = !slices.Contains(p.State.ISR, n.id)
		h.state, h.replicas, h.proposed = p.State.Clone(), p.Assignment.Replicas, nil
		n.mayRelease = n.mayRelease || n.isBound(h)
		n.noteLeadership(tp)
		n.w.checks.leads(n, tp)
	} else if !n.isKafka() {
		h.state.Leader, h.proposed = cluster.NoBroker, nil // the epochs stay
	}
	return cluster.None
}

func (n *Node) createLog(tp cluster.TopicPartition, id cluster.TopicID, isNew bool) bool {
	if !isNew && (n.badDirs[0] || n.badDirs[1]) {
		return false
	}
	for dir, bad := range n.badDirs {
		if !bad {
			if n.badDirs == [2]bool{} {
				dir = len(n.logs) % 2
			}
			n.w.checks.logCreated(n, tp, id)
			log := diskLog{id: id, dir: dir}
			if !isNew {
				log.missing = integrity.Judge(n.disk.untraced).Missing
			}
			if back, ok := n.held[heldAs(id, tp)]; ok && !id.IsZero() {
				log = back
				delete(n.held, heldAs(id, tp))
			}
			n.logs[tp] = log
			return true
		}
	}
	return false
}

func (n *Node) updateMetadata(u *controller.MetadataUpdate) {
	clear(n.live)
	for _, b := range u.LiveBrokers {
		n.live[b.ID] = true
	}
	for _, t := range u.Topics {
		if !t.ID.IsZero() {
			if known := n.cacheIDs[t.Name]; !known.IsZero() && known != t.ID && !n.isKafka() {
				// The broker missed the deletion of the earlier topic. Kafka's brokers mix the partitions of the two.
				maps.DeleteFunc(n.cache, func(tp cluster.TopicPartition, _ controller.UpdateMetadataPartition) bool { return tp.Topic == t.Name })
			}
			n.cacheIDs[t.Name] = t.ID
		}
		for _, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.Name, Partition: p.Partition}
			if p.State.Leader == cluster.LeaderDuringDelete {
				delete(n.cache, tp)
			} else {
				n.cache[tp] = p
				n.joins(tp, p)
			}
		}
		if !n.caches(t.Name) {
			delete(n.cacheIDs, t.Name)
		}
		n.w.checks.wholeTopic(n, t.Name)
	}
}

// joins records that a follower has joined the ISR, and therefore has a complete log.
func (n *Node) joins(tp cluster.TopicPartition, p controller.UpdateMetadataPartition) {
	h := n.hosted[tp]
	if h != nil && h.outOfSync && h.state.LeaderEpoch == p.State.LeaderEpoch && slices.Contains(p.State.ISR, n.id) {
		if log, ok := n.logs[tp]; ok {
			log.missing = cluster.NothingMissing
			n.logs[tp] = log
		}
	}
}

func (b *broker) caches(topic string) bool {
	for tp := range b.cache {
		if tp.Topic == topic {
			return true
		}
	}
	return false
}

func (n *Node) stopReplica(tp cluster.TopicPartition, p controller.StopReplicaPartition) cluster.ErrorCode {
	log, onDisk := n.logs[tp]
	if onDisk && n.badDirs[log.dir] {
		return cluster.KafkaStorageError
	}
	h := n.hosted[tp]
	if h != nil && p.LeaderEpoch >= 0 && p.LeaderEpoch < h.state.LeaderEpoch {
		return cluster.FencedLeaderEpoch
	}
	if !p.Delete {
		return cluster.None
	}
	if !onDisk && (n.badDirs[0] || n.badDirs[1]) {
		return cluster.KafkaStorageError // W13: the log may be in the failed dir
	}
	if n.w.chance(n.w.faults.deleteFails) {
		return cluster.KafkaStorageError
	}
	delete(n.hosted, tp)
	if onDisk {
		n.w.checks.logDeleted(n, tp, log.id)
		if p.LeaderEpoch == cluster.LeaderEpochDuringDelete {
			n.hold(tp, log)
		}
		delete(n.logs, tp)
	}
	return cluster.None
}

// failDir breaks one of the broker's two log dirs.
func (n *Node) failDir(dir int) {
	if !n.badDirs[dir] && !n.badDirs[1-dir] {
		n.badDirs[dir] = true
		for tp, log := range n.logs {
			if log.dir == dir {
				delete(n.hosted, tp)
			}
		}
		n.w.store.addLogDirEvent(n.id)
	}
}
