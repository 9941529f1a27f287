package replica

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
)

// HandleUpdateMetadata applies an UpdateMetadata request, version 0 to 8, to the metadata cache, after the checks that
// all requests of the controller share (Kafka: ReplicaManager.maybeUpdateMetadataCache). The caller has checked the
// ClusterAction permission. If it returns nil, the caller must close the connection without a response; see
// admitLocked.
func (m *Manager) HandleUpdateMetadata(req *kmsg.UpdateMetadataRequest, on ControlConn) *kmsg.UpdateMetadataResponse {
	resp := kmsg.NewPtrUpdateMetadataResponse()
	resp.Version = req.Version
	m.control.Lock()
	verdict, code := m.admitLocked(controlOrigin{"UpdateMetadata", cluster.BrokerEpoch(req.BrokerEpoch), cluster.BrokerID(req.ControllerID),
		cluster.ControllerEpoch(req.ControllerEpoch), on})
	if verdict != admitted {
		m.control.Unlock()
		if verdict == superseded {
			return nil
		}
		resp.ErrorCode = int16(code)
		return resp
	}
	before := m.metadata.Image()
	changes := m.metadata.Apply(req)
	m.unannounced.remove(changes.Partitions)
	m.unannounced.remove(changes.Removed)
	m.AnnounceRemovals(changes)
	removed := m.removeUnassignedLocked(req)
	adopted := m.adoptOrphansLocked()
	m.noteCaughtUp(changes.Partitions)
	m.control.Unlock()
	for _, tp := range append(removed, adopted.wake...) {
		m.wakeAll(tp)
	}
	if changed := changedRegistrations(before, m.metadata.Image()); len(changed) > 0 {
		m.goOnWithout(changed)
	}
	if silent := m.fetchers.silentLeaders(); len(silent) > 0 && resp.IsFlexible() {
		resp.UnknownTags.Set(cluster.SilentLeadersTag, cluster.EncodeBrokerIDs(silent))
	}
	return resp
}

// changedRegistrations returns the brokers that have left or come. A controller announces a restart as both, but one
// between two controllers goes unannounced. So after a change of the controller, it returns all brokers.
func changedRegistrations(before, now *metadata.Image) (ids []cluster.BrokerID) {
	for _, b := range before.Brokers() {
		if !now.HasBroker(b.ID) || before.Controller() != now.Controller() {
			ids = append(ids, b.ID)
		}
	}
	for _, b := range now.Brokers() {
		if !before.HasBroker(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// goOnWithout checks the led partitions after registrations have changed. A follower about to join the ISR holds
// back the high watermark, and any live follower holds back deletions of records. No other event would trigger the
// check: the members of the ISR have fetched everything, and all producers may be waiting for acks. (Kafka waits for
// the next append or fetch.)
func (m *Manager) goOnWithout(brokers []cluster.BrokerID) {
	now := time.Now()
	online, _ := m.online()
	for _, p := range online {
		p.mu.RLock()
		p.forgetFetchesLocked(brokers)
		advanced := p.advanceHighWatermarkLocked(now)
		p.mu.RUnlock()
		if advanced {
			m.wakeAll(p.tp)
		} else {
			m.deletes.wake(p.tp)
		}
	}
}

// adoptOrphansLocked starts to follow leaders that have become known. (Kafka leaves such partitions without a fetcher
// until the next change of leadership.)
func (m *Manager) adoptOrphansLocked() controlChange {
	image := m.metadata.Image()
	var states []transition
	for _, tp := range sortedKeys(m.control.orphans) {
		if t := m.control.orphans[tp]; image.HasBroker(t.leader) {
			states = append(states, t)
		}
	}
	if len(states) == 0 {
		return controlChange{}
	}
	m.log.Info("the leaders of waiting partitions are alive, following them", "partitions", len(states))
	change, _ := m.applyLeaderAndISRLocked(states, make([]cluster.ErrorCode, len(states)), false) // only a leader can fail
	return change
}
