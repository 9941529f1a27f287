package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// ErrMayLieOffline reports that a replica may be in a log dir that is offline.
var ErrMayLieOffline = errors.New("the replica may be in a log dir that is offline")

// ErrGivenBack reports that a controller has assigned the replica to this broker again.
var ErrGivenBack = errors.New("the replica was assigned to this broker again")

// Hosted maps the hosted partitions of a topic to their leader epochs.
type Hosted map[int32]cluster.LeaderEpoch

// Hosted returns those of the partitions that are hosted and online.
func (m *Manager) Hosted(topic string, partitions []int32) Hosted {
	out := Hosted{}
	for _, n := range partitions {
		if p, state := m.Partition(cluster.TopicPartition{Topic: topic, Partition: n}); state == HostedOnline {
			_, out[n] = p.leadership()
		}
	}
	return out
}

// MovedAway returns the logs of hosted replicas that the metadata has on other brokers only, in a later leader epoch.
// The requests that remove a replica are lost if their controller ends first, and its successor does not know of them.
func (m *Manager) MovedAway() (logs []*commitlog.Log) {
	image := m.metadata.Image()
	online, _ := m.online()
	for _, p := range online {
		_, epoch := p.leadership()
		known, isKnown := image.Partition(p.tp)
		if !isKnown || known.LeaderEpoch <= epoch || slices.Contains(known.Replicas, m.cfg.ID) {
			continue
		}
		if log, has := m.logs.Get(p.tp); has && !log.Kept() && log.TopicID() == image.TopicID(p.tp.Topic) {
			logs = append(logs, log)
		}
	}
	return logs
}

// removeUnassignedLocked removes the logs of partitions that the request announces as deleted, and that it has on other
// brokers only. It returns their partitions.
//
// A reassignment has moved such a replica away, and its StopReplica request was lost. The deletion sends no other one,
// and MovedAway cannot find a partition that has left the metadata. So the records would outlive the purge. No restore
// needs them, because it only uses the assigned replicas.
func (m *Manager) removeUnassignedLocked(req *kmsg.UpdateMetadataRequest) (removed []cluster.TopicPartition) {
	var stops []stop
	for _, t := range req.TopicStates {
		for _, p := range t.PartitionStates {
			isDeleted := cluster.BrokerID(p.Leader) == cluster.LeaderDuringDelete
			if !isDeleted || len(p.Replicas) == 0 || slices.Contains(p.Replicas, int32(m.cfg.ID)) {
				continue
			}
			tp, id := cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}, cluster.TopicID(t.TopicID)
			if log, has := m.logs.Get(tp); has && !log.Kept() && !id.IsZero() && log.TopicID() == id {
				stops = append(stops, stop{tp: tp, epoch: cluster.NoLeaderEpoch, delete: true})
			}
		}
	}
	if len(stops) == 0 {
		return nil
	}
	for i, accepted := range m.stopLocked(stops, make([]cluster.ErrorCode, len(stops))) {
		if accepted {
			removed = append(removed, stops[i].tp)
		}
	}
	m.log.Info("deleting replicas of a deleted topic that were reassigned to other brokers", "replicas", len(removed))
	return removed
}

// TopicID returns the topic id of the partition's log on this broker. It is zero if there is no log, or if the log has
// no id.
func (m *Manager) TopicID(tp cluster.TopicPartition) cluster.TopicID {
	log, known := m.logs.Get(tp)
	if !known {
		return cluster.TopicID{}
	}
	return log.TopicID()
}

// RemoveLeftovers removes replicas of a topic that was deleted while this broker was absent, or replicas that were
// moved away in that time. The id identifies the topic: replicas of a later topic of the same name stay.
//
// before is nil for a deleted topic. Otherwise it is the result of Hosted from before the caller read in the store that
// the replicas are not assigned to this broker. A replica that has been added or has another leader epoch since then
// stays, because a controller writes the assignment before it notifies the broker.
//
// It returns the number of removed replicas. After an error some may remain, and the caller must retry.
func (m *Manager) RemoveLeftovers(topic string, id cluster.TopicID, partitions []int32, before Hosted) (int, error) {
	var stops []stop
	var errs []error
	m.control.Lock()
	for _, n := range partitions {
		tp := cluster.TopicPartition{Topic: topic, Partition: n}
		log, known := m.logs.Get(tp)
		p, state := m.Partition(tp)
		switch {
		case before != nil && !before.holds(n, p):
			errs = append(errs, fmt.Errorf("%s: %w", tp, ErrGivenBack))
		case known && log.TopicID() != id && !(log.TopicID().IsZero() && state == HostedNone):
			// The log belongs to a later topic. The replica of the earlier one may be in a dir that is offline.
			if m.logs.HasOfflineDir() {
				errs = append(errs, fmt.Errorf("%s: %w", tp, ErrMayLieOffline))
			}
		case known && state == HostedOffline, !known && (state == HostedOffline || m.logs.MayLieOffline(tp, id)):
			errs = append(errs, fmt.Errorf("%s: %w", tp, ErrMayLieOffline))
		case known:
			stops = append(stops, stop{tp: tp, epoch: cluster.LeaderEpochDuringDelete, delete: true, topicGone: before == nil, p: p})
		}
	}
	codes := make([]cluster.ErrorCode, len(stops))
	accepted := m.stopLocked(stops, codes)
	m.control.Unlock()
	removed := 0
	for i, s := range stops {
		if accepted[i] {
			m.wakeAll(s.tp)
		}
		if codes[i] != cluster.None {
			errs = append(errs, fmt.Errorf("%s: %v", s.tp, codes[i]))
			continue
		}
		removed++
	}
	return removed, errors.Join(errs...)
}

// holds reports whether the partition is hosted as before. p is nil if the partition is not online.
func (h Hosted) holds(n int32, p *Partition) bool {
	epoch, was := h[n]
	if p == nil || !was {
		return p == nil && !was
	}
	_, now := p.leadership()
	return now == epoch
}
