package replica

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// stop is one partition of a StopReplica request.
type stop struct {
	tp     cluster.TopicPartition
	epoch  cluster.LeaderEpoch
	delete bool
	// topicGone is set if the replica is removed because its topic was deleted. Such a topic may be restored.
	topicGone bool
	p         *Partition // nil if not hosted
}

// HandleStopReplica applies a StopReplica request, version 0 to 4 (Kafka: ReplicaManager.stopReplicas). It deletes all
// logs in one call. The caller has checked the ClusterAction permission. If it returns nil, the caller must close the
// connection without a response; see admitLocked.
func (m *Manager) HandleStopReplica(req *kmsg.StopReplicaRequest, on ControlConn) *kmsg.StopReplicaResponse {
	resp := kmsg.NewPtrStopReplicaResponse()
	resp.Version = req.Version
	stops := stopsOf(req)
	codes := make([]cluster.ErrorCode, len(stops))
	m.control.Lock()
	verdict, code := m.admitLocked(controlOrigin{"StopReplica", cluster.BrokerEpoch(req.BrokerEpoch), cluster.BrokerID(req.ControllerID),
		cluster.ControllerEpoch(req.ControllerEpoch), on})
	if verdict != admitted {
		m.control.Unlock()
		if verdict == superseded {
			return nil
		}
		resp.ErrorCode = int16(code)
		return resp
	}
	accepted := m.stopLocked(stops, codes)
	m.control.Unlock()
	for i, s := range stops {
		if accepted[i] {
			m.wakeAll(s.tp)
		}
		p := kmsg.NewStopReplicaResponsePartition()
		p.Topic, p.Partition, p.ErrorCode = s.tp.Topic, s.tp.Partition, int16(codes[i])
		resp.Partitions = append(resp.Partitions, p)
	}
	m.log.Info("applied a StopReplica request", "broker", req.ControllerID, "controller_epoch", req.ControllerEpoch, "partitions", len(stops))
	return resp
}

// stopsOf lists the partitions of the request. Versions before 3 have a single delete flag and no leader epochs, which
// counts as an unknown epoch.
func stopsOf(req *kmsg.StopReplicaRequest) []stop {
	var out []stop
	for i := range req.Topics {
		t := &req.Topics[i]
		switch {
		case req.Version == 0:
			out = append(out, stop{tp: cluster.TopicPartition{Topic: t.Topic, Partition: t.Partition}, epoch: cluster.NoLeaderEpoch, delete: req.DeletePartitions})
		case req.Version < 3:
			for _, p := range t.Partitions {
				out = append(out, stop{tp: cluster.TopicPartition{Topic: t.Topic, Partition: p}, epoch: cluster.NoLeaderEpoch, delete: req.DeletePartitions})
			}
		default:
			for _, p := range t.PartitionStates {
				out = append(out, stop{
					tp: cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}, epoch: cluster.LeaderEpoch(p.LeaderEpoch), delete: p.Delete,
					topicGone: cluster.LeaderEpoch(p.LeaderEpoch) == cluster.LeaderEpochDuringDelete,
				})
			}
		}
	}
	return out
}

// decideStop checks whether one partition may be stopped.
func (m *Manager) decideStop(s *stop) cluster.ErrorCode {
	p, state := m.Partition(s.tp)
	switch state {
	case HostedOffline:
		return cluster.KafkaStorageError
	case HostedOnline:
		s.p = p
		_, local := p.leadership()
		if s.epoch != cluster.LeaderEpochDuringDelete && s.epoch != cluster.NoLeaderEpoch && s.epoch < local {
			return cluster.FencedLeaderEpoch
		}
		return cluster.None
	default:
		// The topic may have been deleted while this broker was away, so remove any log of the partition. That fails if
		// it may be in an offline log dir. Kafka returns NONE, and the deletion then ends with data left behind.
		return cluster.None
	}
}

// stopLocked stops the partitions that pass the checks and fills in the error codes. It reports which partitions it
// accepted. A partition that is stopped without deletion stays leader or follower in memory, and only its fetcher ends.
func (m *Manager) stopLocked(stops []stop, codes []cluster.ErrorCode) []bool {
	accepted := make([]bool, len(stops))
	var all, ofTopics, moved []cluster.TopicPartition
	for i := range stops {
		s := &stops[i]
		if codes[i] = m.decideStop(s); codes[i] != cluster.None {
			continue
		}
		accepted[i] = true
		if s.p != nil {
			s.p.stoppedIn = new(m.control.registration.met)
		}
		delete(m.control.orphans, s.tp)
		all = append(all, s.tp)
		if s.delete {
			if s.topicGone {
				ofTopics = append(ofTopics, s.tp)
			} else {
				moved = append(moved, s.tp)
			}
		}
	}
	doomed := slices.Concat(ofTopics, moved)
	m.fetchers.remove(all)
	m.moves.remove(all)
	m.forget(doomed)
	m.unannounced.remove(doomed)
	for i := range stops {
		if s := &stops[i]; accepted[i] && s.delete && s.p != nil {
			s.p.close()
			m.topics.leave(s.tp.Topic)
		}
	}
	// close has ended the appends. Waiting requests get their errors from the map, which does not have the partitions
	// any more.
	failed := map[cluster.TopicPartition]error{}
	if len(ofTopics) > 0 {
		failed = m.logs.DeleteForTopic(ofTopics)
	}
	if len(moved) > 0 {
		m.noteRemoval(moved)
		maps.Copy(failed, m.logs.Delete(moved))
	}
	var resigned []PartitionEpoch
	for i, s := range stops {
		if err := failed[s.tp]; err != nil && accepted[i] && s.delete {
			codes[i] = commitlog.Code(err)
			m.log.Error("cannot delete a replica", "topic", s.tp.Topic, "partition", s.tp.Partition, "err", err)
			continue
		}
		if accepted[i] && s.delete && cluster.IsInternalTopic(s.tp.Topic) {
			resigned = append(resigned, PartitionEpoch{s.tp, max(s.epoch, cluster.NoLeaderEpoch)})
		}
	}
	m.AnnounceLeaderships(nil, resigned)
	return accepted
}

// forget removes partitions from the map.
func (m *Manager) forget(tps []cluster.TopicPartition) {
	m.hosted.Lock()
	defer m.hosted.Unlock()
	for _, tp := range tps {
		delete(m.hosted.partitions, tp)
	}
}
