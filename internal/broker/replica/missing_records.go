package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// A replica whose log may lack acknowledged records must not lead while another replica may have them, because the
// others would truncate their logs to match its log. The log dirs identify such replicas at the broker's start
// (commitlog.Log.Missing).
//
// If the controller elects such a replica, the broker refuses with KAFKA_STORAGE_ERROR. Kafka's controllers then elect
// another member of the ISR. The response also has the end of the log, from which klamm's controllers determine the
// most complete replica. That one is notified of the choice and leads. All others are complete again when they have
// followed a leader into the ISR, or to the end of its log if they never left the ISR.
//
// For the same purpose, a replica reports the end of its log if a request says that its partition has no leader.
// A follower in the ISR reports a log that may lack records, so that no reassignment deletes the other replicas.

// chosen reports whether the controller has chosen the leader with knowledge of the records that its log may lack. That
// includes unclean elections by Kafka's controllers.
func chosen(p *kmsg.LeaderAndISRRequestTopicPartition) bool {
	found := cluster.LeaderRecoveryState(p.LeaderRecoveryState) == cluster.Recovering
	p.UnknownTags.Each(func(tag uint32, _ []byte) { found = found || tag == cluster.ChosenLeaderTag })
	return found
}

// groundsOf returns the value of ChosenLeaderTag.
func groundsOf(p *kmsg.LeaderAndISRRequestTopicPartition) (grounds cluster.Election) {
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == cluster.ChosenLeaderTag && len(value) > 0 {
			grounds = cluster.Election(value[0])
		}
	})
	return grounds
}

// comparesLogs reports whether the controller that sent the request looks for the most complete replica.
func comparesLogs(req *kmsg.LeaderAndISRRequest) bool {
	found := false
	req.UnknownTags.Each(func(tag uint32, _ []byte) { found = found || tag == cluster.ReplicaLogTag })
	return found
}

// mustRefuse reports whether this broker must refuse to lead. A controller that does not compare logs would find no
// leader if all replicas refused. So the broker refuses such a controller only if the records are certainly lost and
// the ISR has another member.
func (s *step) mustRefuse(self cluster.BrokerID) bool {
	if s.leader != self || s.chosen || s.isNew && !s.lost {
		return false
	}
	missing := s.log.Missing()
	switch {
	case missing == cluster.NothingMissing:
		return false
	case !s.comparesLogs:
		return missing >= cluster.AllMissing && len(s.isr) > 1
	case missing == cluster.EndUnproven, missing == cluster.SegmentsMissing:
		return len(s.assignment.Replicas) > 1 // the only replica cannot be compared with others
	}
	return true
}

// report adds a description of the log to the response.
func (t *transition) report(log *commitlog.Log) {
	t.answer = new(log.Report())
}

// reportDoubt describes the log if the request has this broker in the ISR, although the log may lack records.
func (t *transition) reportDoubt(self cluster.BrokerID, log *commitlog.Log) {
	if log != nil && contains(t.isr, self) && log.Missing() != cluster.NothingMissing {
		t.report(log)
	}
}

// replacement describes a replica whose log belongs to another topic, for example because an old copy of the log dir
// was put back. The controller makes the broker delete that log and create a new one, and marks it as new. But if the
// controller took the replica for an existing one before, it may be in the ISR. It has lost its records then, and the
// other members must not truncate their logs to match it.
type replacement struct {
	id   cluster.TopicID // of the new log
	lost bool
}

// noteReplacementLocked records that a log has to be replaced. The first request about it decides whether the replica
// is new. The caller holds control.
func (m *Manager) noteReplacementLocked(t *transition) {
	if known, ok := m.control.replaced[t.tp]; !ok || known.id != t.topicID {
		m.control.replaced[t.tp] = replacement{id: t.topicID, lost: !t.isNew}
	}
}

// noteLogs adds descriptions of the logs to the response, and updates this broker's knowledge of its own logs.
func (m *Manager) noteLogs(steps []step) {
	var complete []*commitlog.Log
	refused := 0
	for i := range steps {
		s := &steps[i]
		if s.err != nil {
			continue
		}
		missing := s.log.Missing()
		if missing != cluster.NothingMissing {
			m.someIncomplete.Store(true)
		}
		switch {
		case s.refused || s.orphan && s.leader == cluster.NoBroker:
			s.report(s.log)
			if s.refused {
				refused++
			}
		case s.leader == m.cfg.ID && missing != cluster.NothingMissing:
			complete = append(complete, s.log)
		default:
			s.reportDoubt(m.cfg.ID, s.log)
		}
	}
	if refused > 0 {
		m.log.Warn("refused to lead partitions whose logs may lack records, the controller elects the most complete replicas", "partitions", refused)
	}
	m.setComplete(complete)
}

// setComplete records that logs have every record that this broker acknowledged, or that the missing ones are given up.
func (m *Manager) setComplete(logs []*commitlog.Log) {
	if len(logs) == 0 {
		return
	}
	if err := m.logs.SetComplete(logs); err != nil {
		m.log.Error("cannot record in the log dirs that replicas are complete", "partitions", len(logs), "err", err)
	}
}

// noteAbsentLocked lets the log of a leader remember how far it is complete, if replicas are out of the ISR. After a
// crash the partition then need not wait for them. The caller holds mu for writing.
func (p *Partition) noteAbsentLocked() {
	if len(p.mu.isr.committed) < len(p.mu.assignment.Replicas) {
		p.mu.log.NoteLeadership(cluster.StateEpochs{Leader: p.mu.leaderEpoch, Partition: p.mu.partitionEpoch})
	}
}

// noteCaughtUp checks partitions whose metadata has changed for incomplete replicas that have followed their leader
// into the ISR.
func (m *Manager) noteCaughtUp(tps []cluster.TopicPartition) {
	if !m.someIncomplete.Load() {
		return
	}
	image := m.metadata.Image()
	var logs []*commitlog.Log
	for _, tp := range tps {
		p, _ := m.Partition(tp)
		known, ok := image.Partition(tp)
		if p == nil || !ok {
			continue
		}
		if log := p.joined(known.LeaderEpoch, known.ISR); log != nil && log.Missing() != cluster.NothingMissing {
			logs = append(logs, log)
		}
	}
	m.setComplete(logs)
}

// joined returns the log of a follower that has joined the ISR since it began to follow its leader, and nil otherwise.
func (p *Partition) joined(epoch cluster.LeaderEpoch, isr []cluster.BrokerID) *commitlog.Log {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.mu.outOfSync || epoch != p.mu.leaderEpoch || !contains(isr, p.env.self) {
		return nil
	}
	return p.mu.log
}

// completeProven records that followers are complete which were in the ISR all the time, because no controller saw
// their broker's restart. They have copied their leader's log up to its end.
func (f *fetcher) completeProven() {
	var logs []*commitlog.Log
	for _, part := range f.proven {
		if log := part.p.Log(); log != nil {
			logs = append(logs, log)
		}
	}
	f.proven = nil
	f.m.setComplete(logs)
}
