package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// topicDeletionManager deletes queued topics (Kafka: TopicDeletionManager). It has no state of its own. Each queued
// topic has a topicDeletion in the context, and the states of its replicas show their progress.
//
// A deletion has these steps:
//
//   - If the topic can be restored, its leaders hand over (see handover.go).
//   - The topic is queued. Its partitions become NonExistentPartition, and the brokers forget it.
//   - Each replica becomes OfflineReplica, then ReplicaDeletionStarted, and by the broker's answer Successful or
//     Ineligible.
//   - When all replicas are Successful, or left to their absent brokers (see offline_replicas.go), the nodes are
//     removed: the tree, the configuration, and last the marker, so that a new controller finds unfinished deletions.
//
// A topic is ineligible while a started deletion cannot continue. That ends when a broker with one of its replicas
// starts, or at its retry time (W8: Kafka has no timer). Only a transition that took place makes a topic ineligible
// (W1). Unlike in Kafka, online replicas are deleted at once also after a failover, even if another replica of the
// topic is offline.
type topicDeletionManager struct {
	c      *Core
	client deletionClient
}

// topicDeletion is one topic queued for deletion.
type topicDeletion struct {
	name string
	// topic is nil if only the marker, and perhaps the configuration, is left.
	topic       *topicContext
	markerCzxid int64
	trash       *TopicTrash // see Marker
	queuedAt    Time
	// recorded is set once this controller has recorded the topic in the trash.
	recorded bool
	// started is set once the partitions are NonExistentPartition. It is never reset.
	started bool
	// ineligible is set while no replica of the topic may be deleted.
	ineligible bool
	// toForget are the brokers that have not yet confirmed that they forgot the topic. The nodes stay until all have,
	// so that the next controller can tell the brokers again. Kafka does not wait, and a broker that missed the message
	// lists the topic for ever.
	toForget map[cluster.BrokerID]bool
	// forgetBy is the deadline for these confirmations; 0 for none.
	forgetBy Time
	// removing is set once all replicas are deleted or left behind, and the removal of the nodes has begun.
	removing bool
	// retryAt is the time of the next attempt; 0 if the deletion waits for something else.
	retryAt Time
	// without are the brokers whose offline replicas an operator does not want to wait for, see FinishDeletion.
	without []cluster.BrokerID
	// giveUpAt is the deadline for offline replicas; 0 for none.
	giveUpAt  Time
	attempts  int // failures so far
	lastError string
}

func (c *Core) tdm() topicDeletionManager { return topicDeletionManager{c, deletionClient{c}} }

// init queues all topics with a marker, at a failover (step 7). If deletion is disabled, it removes the markers, except
// those of deletions that an earlier controller began: such a topic would come back incomplete, as it does in Kafka.
func (m topicDeletionManager) init(markers []Marker) error {
	if m.c.cfg.DeleteTopicEnable {
		return m.queue(markers)
	}
	var begun, fresh []Marker
	for _, k := range markers {
		if m.hasBegun(m.c.ctx.topics[k.Topic], k) {
			m.c.note(Info, "topic deletion is disabled, but this deletion has begun and continues", k.Topic, "")
			begun = append(begun, k)
		} else {
			fresh = append(fresh, k)
		}
	}
	if err := m.refuse(fresh); err != nil {
		return err
	}
	return m.queue(begun)
}

// hasBegun reports whether an earlier controller has begun the deletion of a topic, according to the store. A deletion
// first removes every online replica from the leadership. So a partition then has no leader although a member of its
// ISR is online. If it has had no leader since before the marker, the member was offline then and has just returned. A
// topic without a node (nil) has little left to delete.
func (m topicDeletionManager) hasBegun(t *topicContext, k Marker) bool {
	if t == nil {
		return true
	}
	return slices.ContainsFunc(t.partitions, func(p *partitionContext) bool {
		return p.leadership != nil && p.leadership.Leader < 0 && p.changed >= k.Czxid &&
			slices.ContainsFunc(p.leadership.ISR, func(id cluster.BrokerID) bool { return m.c.ctx.isReplicaOnline(p, id) })
	})
}

// refuse removes markers while delete.topic.enable is false. A marker that cannot be removed now is not refused yet. It
// is checked again, and deletion may be enabled by then.
func (m topicDeletionManager) refuse(markers []Marker) error {
	for _, k := range markers {
		m.c.note(Warn, "topic deletion is disabled: removed the deletion marker", k.Topic, "")
	}
	removed, err := m.client.deleteMarkers(markers)
	if len(removed) > 0 {
		m.c.emit(DeletionsRefused{removed})
	}
	return err
}

// enqueue queues topics and starts the deletions that can start.
func (m topicDeletionManager) enqueue(markers []Marker) error {
	if err := m.queue(markers); err != nil {
		return err
	}
	return m.resume()
}

// queue adds topics. It reads them again, because a marker has only a name and may be for a later topic than the known
// one.
func (m topicDeletionManager) queue(markers []Marker) error {
	x := m.c.ctx
	markers = slices.DeleteFunc(slices.Clone(markers), func(k Marker) bool { return x.deletions[k.Topic] != nil })
	var known []string
	for _, k := range markers {
		if x.topics[k.Topic] != nil {
			known = append(known, k.Topic)
		}
	}
	if err := m.c.refreshTopics(known); err != nil {
		return err
	}
	markers, err := m.dropOutdated(markers)
	if err != nil {
		return err
	}
	var queued []string
	var topics []*topicContext
	for _, k := range markers {
		t := x.topics[k.Topic]
		d := &topicDeletion{name: k.Topic, topic: t, markerCzxid: k.Czxid, trash: k.Trash, queuedAt: m.c.now}
		x.deletions[k.Topic] = d
		if t != nil {
			t.deletion = d
			topics = append(topics, t)
		}
		queued = append(queued, k.Topic)
	}
	if len(queued) == 0 {
		return nil
	}
	m.c.emit(DeletionsQueued{queued})
	return m.c.dropReassignmentsOf(topics...) // W7: their reassignments end
}

// dropOutdated removes the markers of topics that are newer than their marker. A topic cannot be created while its name
// has a marker, so somebody replaced the topic by hand during its deletion. The new one stays. dropOutdated returns the
// other markers.
func (m topicDeletionManager) dropOutdated(markers []Marker) ([]Marker, error) {
	var outdated, valid []Marker
	for _, k := range markers {
		if t := m.c.ctx.topics[k.Topic]; t != nil && t.czxid > k.Czxid {
			m.c.note(Warn, "topic was created again during its deletion; keeping it", k.Topic, "")
			outdated = append(outdated, k)
		} else {
			valid = append(valid, k)
		}
	}
	if len(outdated) == 0 {
		return valid, nil
	}
	_, err := m.client.deleteMarkers(outdated)
	return valid, err
}

// resumeFor makes topics eligible again after a broker with one of their replicas has started, and continues all
// deletions.
func (m topicDeletionManager) resumeFor(topics []*topicContext) error {
	if len(topics) == 0 {
		return nil
	}
	for _, t := range topics {
		t.deletion.ineligible, t.deletion.retryAt = false, 0
		for _, r := range t.allReplicas() {
			if m.c.ctx.isReplicaOnline(r.partitionContext, r.id) {
				r.replica(r.id).offlineSince = 0
			}
		}
	}
	return m.resume()
}

// idle reports whether a replica could be deleted and is not. That happens if its broker came back while another
// broker's answer was pending, and that broker is gone now.
func (m topicDeletionManager) idle(d *topicDeletion) bool {
	return slices.ContainsFunc(d.topic.allReplicas(), func(r replicaRef) bool {
		s := r.replicaState(r.id)
		return s != ReplicaDeletionStarted && s != ReplicaDeletionSuccessful && m.c.ctx.isReplicaOnline(r.partitionContext, r.id)
	})
}

// retryDeletions runs when TimerDeletionRetry fires.
func (c *Core) retryDeletions() error {
	c.ctx.deletionTimerAt = 0
	for _, d := range c.ctx.deletions {
		if d.retryAt != 0 && d.retryAt <= c.now {
			d.ineligible, d.retryAt = false, 0
		}
	}
	return c.tdm().resume()
}

// failed handles replicas that a broker could not delete. They become Ineligible, and their topics are retried after a
// pause.
func (m topicDeletionManager) failed(rs []replicaRef, codes map[replicaRef]cluster.ErrorCode) error {
	if len(rs) == 0 {
		return nil
	}
	for _, r := range rs {
		entry := r.replica(r.id)
		entry.attempts++
		entry.lastError = codes[r]
	}
	if err := m.c.changeReplicaStates(rs, ReplicaDeletionIneligible); err != nil {
		return err
	}
	for _, t := range topicsOf(rs) {
		m.retryLater(t.deletion, "a replica could not be deleted")
	}
	return m.resume()
}

// lost handles replicas of queued topics that went offline with their broker or log dir. Replicas that are being
// deleted become Ineligible and block their topic until the broker returns. The others become Offline. A replica that
// is already deleted keeps its state and blocks nothing (W1).
func (m topicDeletionManager) lost(rs []replicaRef) error {
	var started, serving []replicaRef
	for _, r := range rs {
		switch r.replicaState(r.id) {
		case ReplicaDeletionStarted:
			started = append(started, r)
		case NewReplica, OnlineReplica:
			serving = append(serving, r)
		}
	}
	if err := m.c.changeReplicaStates(serving, OfflineReplica); err != nil {
		return err
	}
	if err := m.c.changeReplicaStates(started, ReplicaDeletionIneligible); err != nil {
		return err
	}
	for _, t := range topicsOf(started) {
		t.deletion.ineligible = true
	}
	m.noteOffline(rs)
	return m.resume()
}

// succeeded handles replicas that their broker has deleted.
func (m topicDeletionManager) succeeded(rs []replicaRef) error {
	if len(rs) == 0 {
		return nil
	}
	if err := m.c.changeReplicaStates(rs, ReplicaDeletionSuccessful); err != nil {
		return err
	}
	return m.resume()
}

// resume continues every queued topic (Kafka: resumeDeletions). It completes topics whose replicas are all deleted,
// moves failed replicas back to Offline, and starts eligible topics.
func (m topicDeletionManager) resume() error {
	x := m.c.ctx
	var complete, eligible []*topicDeletion
	var retry []replicaRef
	for _, name := range slices.Sorted(maps.Keys(x.deletions)) {
		d := x.deletions[name]
		m.waitNoLonger(d)
		switch t := d.topic; {
		case d.removing && d.retryAt != 0:
		case t == nil || m.finished(d):
			if t != nil && !d.started {
				m.announceDeletions([]*topicDeletion{d})
			}
			if len(d.toForget) == 0 {
				complete = append(complete, d)
			}
		case t.replicas[ReplicaDeletionStarted] == 0:
			if t.replicas[ReplicaDeletionIneligible] > 0 {
				retry = append(retry, replicasInState(t, ReplicaDeletionIneligible)...)
			}
			if !d.ineligible || d.retryAt == 0 && m.idle(d) {
				d.ineligible = false
				eligible = append(eligible, d)
			}
		}
	}
	if len(complete) > 0 {
		if err := m.complete(complete); err != nil {
			return err
		}
	}
	if err := m.c.changeReplicaStates(retry, OfflineReplica); err != nil {
		return err
	}
	if len(eligible) > 0 {
		if err := m.start(eligible); err != nil {
			return err
		}
		// If all replicas are on absent brokers and no broker must forget the topic, no answer will arrive to continue
		// it.
		ended := slices.DeleteFunc(eligible, func(d *topicDeletion) bool { return len(d.toForget) > 0 || !m.finished(d) })
		if len(ended) > 0 {
			if err := m.complete(ended); err != nil {
				return err
			}
		}
	}
	m.schedule()
	return nil
}

func replicasInState(t *topicContext, s ReplicaState) []replicaRef {
	return slices.DeleteFunc(t.allReplicas(), func(r replicaRef) bool { return r.replicaState(r.id) != s })
}

// start starts or continues the deletion of topics (Kafka: onTopicDeletion).
func (m topicDeletionManager) start(ds []*topicDeletion) error {
	ds, err := m.recordDeleted(ds)
	if err != nil {
		return err
	}
	var fresh []*partitionContext
	for _, d := range ds {
		if !d.started {
			fresh = append(fresh, d.topic.partitions...)
			m.c.note(Info, "topic deletion started", d.name, "")
		}
	}
	for _, target := range []PartitionState{OfflinePartition, NonExistentPartition} {
		if _, err := m.c.changePartitionStates(fresh, target, 0); err != nil {
			return err
		}
	}
	for _, d := range ds {
		// Set it after the transitions: until then the partitions count as offline.
		d.started = true
	}
	m.announceDeletions(ds)
	return m.deletePartitions(ds)
}

// announceDeletions makes all brokers remove topics from their caches.
func (m topicDeletionManager) announceDeletions(ds []*topicDeletion) {
	var all []*partitionContext
	for _, d := range ds {
		all = append(all, d.topic.partitions...)
	}
	if len(all) == 0 {
		return
	}
	for _, d := range ds {
		d.toForget, d.forgetBy = map[cluster.BrokerID]bool{}, 0
		for _, id := range m.c.ctx.brokerIDs() {
			if !m.c.ctx.silent[id] {
				d.toForget[id] = true
				d.forgetBy = m.c.now + forgetWaitMs
			}
		}
	}
	m.client.sendMetadataUpdate(all)
}

// forgetWaitMs is how long a deletion waits for brokers to confirm that they forgot the topic. An unreachable broker
// must not block the names of topics that it may never have known. It forgets them when it gets the message, or when it
// checks itself which topics exist (lifecycle.Reconciler).
const forgetWaitMs = 5_000

// waitNoLonger ends the wait for brokers that have not confirmed in time. Later deletions do not wait for such a broker
// until it answers again.
func (m topicDeletionManager) waitNoLonger(d *topicDeletion) {
	if len(d.toForget) == 0 {
		d.forgetBy = 0
	}
	if d.forgetBy == 0 || m.c.now < d.forgetBy {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(d.toForget)) {
		if !m.c.ctx.silent[id] {
			m.c.ctx.silent[id] = true
			m.c.noteBroker(Warn, "broker is registered but does not answer the controller: topic deletions no longer wait for it", id,
				"check that the controller reaches the address in its advertised.listeners")
		}
	}
	clear(d.toForget)
	d.forgetBy = 0
}

// forgotten records that a broker has forgotten topics, or that it is gone and will start with an empty cache. It
// reports whether a topic that waited only for this can continue.
func (m topicDeletionManager) forgotten(id cluster.BrokerID, which func(*topicDeletion) bool) (ready bool) {
	for _, d := range m.c.ctx.deletions {
		if d.toForget[id] && which(d) {
			delete(d.toForget, id)
			ready = ready || len(d.toForget) == 0 && m.finished(d)
		}
	}
	return ready
}

// handleUpdateMetadataReply records which topics a broker has forgotten.
func (c *Core) handleUpdateMetadataReply(ev UpdateMetadataReply) error {
	id := ev.Request.Target.Broker
	if !c.isCurrent(ev.Request.Target) {
		return nil
	}
	delete(c.ctx.silent, id)
	c.noteAnswer(id)
	if ev.Err != cluster.None {
		c.noteBroker(Warn, "broker refused UpdateMetadata", id, ev.Err.String())
	}
	if c.ctx.balancing[id] && ev.Err == cluster.None {
		delete(c.ctx.balancing, id)
		if err := c.balanceLeadersOf(id, ev.SilentLeaders); err != nil {
			return err
		}
	}
	told := map[TopicRef]bool{}
	for _, t := range ev.Request.Update.Topics {
		if len(t.Partitions) > 0 && t.Partitions[0].State.Leader == cluster.LeaderDuringDelete {
			told[t.TopicRef] = true
		}
	}
	if len(told) == 0 {
		return nil
	}
	if c.tdm().forgotten(id, func(d *topicDeletion) bool { return d.topic != nil && told[d.topic.TopicRef] }) {
		return c.tdm().resume()
	}
	return nil
}

// deletePartitions moves the replicas of topics to ReplicaDeletionStarted (Kafka: onPartitionDeletion). Offline ones
// become Ineligible. The others are first stopped, which removes them from their ISR, and then deleted.
func (m topicDeletionManager) deletePartitions(ds []*topicDeletion) error {
	var serving, dead, todo []replicaRef
	blocked := map[*topicDeletion]bool{}
	for _, d := range ds {
		d.removing = false // a broker came back although the deletion was already ending without it
		for _, r := range d.topic.allReplicas() {
			state := r.replicaState(r.id)
			switch {
			case state == ReplicaDeletionSuccessful:
				// It is deleted, even if its broker is dead (Kafka counts it as blocking then).
			case m.c.ctx.isReplicaOnline(r.partitionContext, r.id):
				r.replica(r.id).offlineSince = 0
				todo = append(todo, r)
			default:
				if state == NewReplica || state == OnlineReplica {
					serving = append(serving, r) // Online replicas become Ineligible only through Offline
				}
				dead = append(dead, r)
				blocked[d] = true
			}
		}
	}
	if err := m.c.changeReplicaStates(serving, OfflineReplica); err != nil {
		return err
	}
	m.noteOffline(dead)
	// Kafka also moves Ineligible replicas to Ineligible, and logs an invalid transition.
	dead = slices.DeleteFunc(dead, func(r replicaRef) bool { return r.replicaState(r.id) != OfflineReplica })
	for _, step := range []struct {
		replicas []replicaRef
		target   ReplicaState
	}{{dead, ReplicaDeletionIneligible}, {todo, OfflineReplica}, {todo, ReplicaDeletionStarted}} {
		if err := m.c.changeReplicaStates(step.replicas, step.target); err != nil {
			return err
		}
	}
	for _, d := range ds {
		if blocked[d] {
			d.ineligible = true
			if !m.finished(d) {
				m.c.note(Info, "topic deletion waits for offline replicas", d.name, m.whyItWaits(d))
			}
		}
		stuck := slices.ContainsFunc(d.topic.allReplicas(), func(r replicaRef) bool {
			switch r.replicaState(r.id) {
			case ReplicaDeletionStarted, ReplicaDeletionSuccessful:
				return false
			case ReplicaDeletionIneligible: // a live broker's replica stays so if its ISR cannot be written
				return m.c.ctx.isReplicaOnline(r.partitionContext, r.id)
			}
			return true
		})
		if stuck {
			m.retryLater(d, "a replica could not be stopped")
		}
	}
	// If nothing was started, no answer will arrive to continue the Ineligible replicas.
	var retry []replicaRef
	for _, d := range ds {
		if d.topic.replicas[ReplicaDeletionStarted] == 0 {
			retry = append(retry, replicasInState(d.topic, ReplicaDeletionIneligible)...)
		}
	}
	return m.c.changeReplicaStates(retry, OfflineReplica)
}

// complete removes the nodes of topics whose replicas are all deleted or left to their absent brokers, and forgets the
// topics (Kafka: completeDeleteTopic). It retries topics that cannot be removed now.
func (m topicDeletionManager) complete(ds []*topicDeletion) error {
	ds, err := m.leaveBehind(ds)
	if err != nil {
		return err
	}
	var replicas []replicaRef
	for _, d := range ds {
		if d.topic == nil {
			continue
		}
		m.client.mutePartitionModifications(d.name)
		replicas = append(replicas, replicasInState(d.topic, ReplicaDeletionSuccessful)...)
	}
	if err := m.c.changeReplicaStates(replicas, NonExistentReplica); err != nil {
		return err
	}
	reborn, err := m.client.deleteTopics(ds)
	if err != nil {
		return err
	}
	if len(reborn) == 0 {
		return nil
	}
	return m.c.addTopics(reborn)
}

// forget removes topics whose nodes are gone from the context.
func (m topicDeletionManager) forget(ds []*topicDeletion) {
	var names []string
	var refs []TopicRef
	for _, d := range ds {
		delete(m.c.ctx.deletions, d.name)
		names = append(names, d.name)
		if d.topic != nil {
			refs = append(refs, d.topic.TopicRef)
			m.c.ctx.removeTopic(d.topic)
		}
		m.c.note(Info, "topic deletion completed", d.name, "")
	}
	if len(refs) > 0 {
		m.c.emit(TopicsForgotten{refs})
	}
	if len(names) > 0 {
		m.c.emit(DeletionsEnded{names})
	}
}

// retryLater blocks a deletion until its next attempt.
func (m topicDeletionManager) retryLater(d *topicDeletion, why string) {
	if d.retryAt != 0 {
		return
	}
	d.attempts++
	d.ineligible = true
	d.retryAt = m.c.now + Time(m.c.backoff(d.attempts))
	level := Warn
	if d.lastError == why {
		level = Debug // the same reason was logged before; klamm deletion why shows it
	}
	d.lastError = why
	m.c.note(level, "could not complete the deletion of a topic, retrying later", d.name, fmt.Sprintf("%s, attempt %d", why, d.attempts))
}

// schedule sets the timer to the earliest retry or deadline for offline replicas and silent brokers.
func (m topicDeletionManager) schedule() {
	x := m.c.ctx
	var at Time
	for _, d := range x.deletions {
		d.giveUpAt = m.givesUpAt(d)
		at = earlier(at, earlier(d.forgetBy, earlier(d.retryAt, d.giveUpAt)))
	}
	switch {
	case at == x.deletionTimerAt:
	case at == 0:
		m.c.emit(CancelTimer{TimerDeletionRetry})
	default:
		m.c.emit(StartTimer{TimerDeletionRetry, max(int64(at-m.c.now), 0)})
	}
	x.deletionTimerAt = at
}

// topicsOf returns the topics of replicas, each once, in order of first appearance.
func topicsOf(rs []replicaRef) []*topicContext {
	var out []*topicContext
	seen := map[*topicContext]bool{}
	for _, r := range rs {
		if !seen[r.topic] {
			seen[r.topic] = true
			out = append(out, r.topic)
		}
	}
	return out
}

// handleTopicDeletion reads the markers and queues new topics (Kafka: processTopicDeletion).
func (c *Core) handleTopicDeletion(TopicDeletion) error {
	return c.withMarkers(c.enqueueAfterHandover)
}

// withMarkers calls f with the markers of known topics, unless deletion is disabled. It removes the other markers.
func (c *Core) withMarkers(f func([]Marker) error) error {
	r, err := query[MarkersRead](c, ReadDeletionMarkers{})
	if err != nil {
		return err
	}
	if !c.cfg.DeleteTopicEnable {
		return c.tdm().refuse(slices.DeleteFunc(r.Markers, func(k Marker) bool { return c.ctx.isQueued(k.Topic) }))
	}
	// The topic may be so new that its TopicChange has not been handled yet.
	if err := c.addTopics(c.unknownTopics(r.Markers)); err != nil {
		return err
	}
	var known, void []Marker
	for _, k := range r.Markers {
		if c.ctx.topics[k.Topic] == nil && !c.ctx.isQueued(k.Topic) {
			c.note(Warn, "removed a deletion marker for a topic that does not exist", k.Topic, "")
			void = append(void, k)
		} else {
			known = append(known, k)
		}
	}
	if _, err := c.tdm().client.deleteMarkers(void); err != nil {
		return err
	}
	return f(known)
}

// handleTopicDeletionEnable applies delete.topic.enable (KIP-688; Kafka reads it only at start). Queued deletions
// continue, even under the next controller, because brokers have already forgotten these topics, and a partial topic is
// useless. New markers are refused.
func (c *Core) handleTopicDeletionEnable(ev TopicDeletionEnable) error {
	if c.cfg.DeleteTopicEnable == ev.Enabled {
		return nil
	}
	c.cfg.DeleteTopicEnable = ev.Enabled
	if c.ctx == nil {
		return nil
	}
	detail := "topics can be deleted"
	if !ev.Enabled {
		detail = fmt.Sprintf("topics can no longer be deleted, %d deletions that have begun continue", len(c.ctx.deletions))
	}
	c.note(Info, "delete.topic.enable changed", "", detail)
	return nil
}

// unknownTopics returns the topics of markers that are neither known nor queued.
func (c *Core) unknownTopics(markers []Marker) []string {
	var unknown []string
	for _, k := range markers {
		if c.ctx.topics[k.Topic] == nil && !c.ctx.isQueued(k.Topic) {
			unknown = append(unknown, k.Topic)
		}
	}
	return unknown
}

// handleStopReplicaReply handles the answers to deletions (Kafka: TopicDeletionStopReplicaResponseReceived). The
// present state decides (W26): an answer from another term, registration or incarnation, or for a replica that is not
// being deleted, is ignored. If the request failed as a whole, or the answer leaves a partition out, the replica has
// failed and is retried.
func (c *Core) handleStopReplicaReply(ev StopReplicaReply) error {
	if !c.isCurrent(ev.Request.Target) {
		return nil
	}
	c.noteAnswer(ev.Request.Target.Broker)
	codes := map[cluster.TopicPartition]cluster.ErrorCode{}
	for _, p := range ev.Partitions {
		codes[p.TopicPartition] = p.Err
	}
	var ok, failed []replicaRef
	failures := map[replicaRef]cluster.ErrorCode{}
	for _, t := range ev.Request.Topics {
		for _, sp := range t.Partitions {
			p := c.ctx.partitionOf(t.TopicRef, sp.Partition)
			id := ev.Request.Target.Broker
			if code, answered := codes[cluster.TopicPartition{Topic: t.Name, Partition: sp.Partition}]; p != nil && sp.Delete && answered && code == cluster.None {
				p.removedFrom = without(p.removedFrom, id)
			}
			if p == nil || !sp.ForTopicDeletion || !p.queued() || p.replicaState(id) != ReplicaDeletionStarted {
				continue
			}
			code, answered := codes[p.TopicPartition]
			if ev.Err != cluster.None {
				code = ev.Err
			} else if !answered {
				code = cluster.UnknownServerError
			}
			if r := (replicaRef{p, id}); code == cluster.None {
				ok = append(ok, r)
			} else {
				failed = append(failed, r)
				failures[r] = code
			}
		}
	}
	if err := c.tdm().failed(failed, failures); err != nil {
		return err
	}
	return c.tdm().succeeded(ok)
}

// isCurrent reports whether a request was sent in this term to the broker's present registration.
func (c *Core) isCurrent(t Target) bool {
	b, known := c.ctx.brokers[t.Broker]
	return known && t.ControllerEpoch == c.ctx.epoch && t.BrokerEpoch == b.Epoch
}
