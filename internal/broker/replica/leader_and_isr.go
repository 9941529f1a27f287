package replica

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// HandleLeaderAndISR applies a LeaderAndIsr request, version 0 to 7 (Kafka: ReplicaManager.becomeLeaderOrFollower). The
// caller has checked the ClusterAction permission. If it returns nil, the caller must close the connection without a
// response. The request is then outdated (see admitLocked), or the controller must repeat it.
func (m *Manager) HandleLeaderAndISR(req *kmsg.LeaderAndISRRequest, on ControlConn) *kmsg.LeaderAndISRResponse {
	states := transitions(req)
	compares := comparesLogs(req)
	for i := range states {
		states[i].comparesLogs = compares
	}
	codes := make([]cluster.ErrorCode, len(states))
	start := time.Now()
	m.control.Lock()
	verdict, code := m.admitLocked(controlOrigin{"LeaderAndIsr", cluster.BrokerEpoch(req.BrokerEpoch), cluster.BrokerID(req.ControllerID),
		cluster.ControllerEpoch(req.ControllerEpoch), on})
	if verdict != admitted {
		m.control.Unlock()
		if verdict == superseded {
			return nil
		}
		return leaderAndISRRefused(req, states, codes, code)
	}
	change, err := m.applyLeaderAndISRLocked(states, codes, req.IsKRaftController)
	if err != nil {
		m.control.Unlock()
		m.log.Error("cannot begin to lead without the metadata store, so the controller must repeat its request", "err", err)
		return nil
	}
	change.wake = append(change.wake, m.applyHandovers(states)...)
	m.checkpointing.Store(true)
	m.control.Unlock()
	for _, tp := range change.wake {
		m.wakeAll(tp)
	}
	m.log.Info("applied a LeaderAndIsr request", "broker", req.ControllerID, "controller_epoch", req.ControllerEpoch,
		"partitions", len(states), "leaders", change.leaders, "followers", change.followers, "duration", time.Since(start))
	return leaderAndISRResponse(req, states, codes, cluster.None)
}

// BeginShutdown announces a controlled shutdown. The broker then does not begin to follow partitions whose ISR it has
// left. Their leaders would take it for a follower that is about to join, and wait for it after its end.
func (m *Manager) BeginShutdown() { m.isStopping.Store(true) }

// transitions lists the partitions of the request, in order.
func transitions(req *kmsg.LeaderAndISRRequest) []transition {
	if req.Version < 2 {
		out := make([]transition, len(req.PartitionStates))
		for i := range req.PartitionStates {
			p := &req.PartitionStates[i]
			out[i] = newTransition(p.Topic, cluster.TopicID{}, p)
		}
		return out
	}
	n := 0
	for i := range req.TopicStates {
		n += len(req.TopicStates[i].PartitionStates)
	}
	out := make([]transition, 0, n)
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		for j := range t.PartitionStates {
			out = append(out, newTransition(t.Topic, t.TopicID, &t.PartitionStates[j]))
		}
	}
	return out
}

func newTransition(topic string, id cluster.TopicID, p *kmsg.LeaderAndISRRequestTopicPartition) transition {
	// One array holds all four lists, because a large request has tens of thousands of them.
	ids := make([]cluster.BrokerID, 0, len(p.ISR)+len(p.Replicas)+len(p.AddingReplicas)+len(p.RemovingReplicas))
	take := func(in []int32) []cluster.BrokerID {
		from := len(ids)
		for _, id := range in {
			ids = append(ids, cluster.BrokerID(id))
		}
		return ids[from:len(ids):len(ids)]
	}
	return transition{
		tp: cluster.TopicPartition{Topic: topic, Partition: p.Partition}, topicID: id,
		leader: cluster.BrokerID(p.Leader), leaderEpoch: cluster.LeaderEpoch(p.LeaderEpoch),
		partitionEpoch: cluster.PartitionEpoch(p.ZKVersion), controllerEpoch: cluster.ControllerEpoch(p.ControllerEpoch),
		isr:        take(p.ISR),
		eligible:   wire.Eligible(&p.UnknownTags),
		assignment: cluster.ReplicaAssignment{Replicas: take(p.Replicas), Adding: take(p.AddingReplicas), Removing: take(p.RemovingReplicas)},
		isNew:      p.IsNew,
		chosen:     chosen(p),
		recovering: cluster.LeaderRecoveryState(p.LeaderRecoveryState) == cluster.Recovering,
		grounds:    groundsOf(p),
		handover:   wire.HasHandover(&p.UnknownTags),
	}
}

// controlChange holds the work that remains after a control request has released the control lock.
type controlChange struct {
	wake               []cluster.TopicPartition
	leaders, followers int
}

// step is an accepted transition and its result.
type step struct {
	*transition
	at       int // index in the request
	p        *Partition
	isHosted bool // p was hosted before the request
	log      *commitlog.Log
	out      outcome
	err      error
	orphan   bool // the leader that it should follow is not alive
	refused  bool // this broker should lead, but its log may lack records; see missing_records.go
	lost     bool // the replica is not new, and its log is a new one; see replacement
}

// leads reports whether this broker leads after the step, once its log is open.
func (s *step) leads(self cluster.BrokerID) bool {
	return s.err == nil && !s.refused && s.leader == self
}

func (m *Manager) applyLeaderAndISRLocked(states []transition, codes []cluster.ErrorCode, kraft bool) (controlChange, error) {
	steps := make([]step, 0, len(states))
	var refresh []*step // partitions whose fetchers need a new topic id
	for i := range states {
		s := step{transition: &states[i], at: i}
		var verdict decision
		if verdict, codes[i] = m.decide(&s, kraft); verdict == apply {
			steps = append(steps, s)
		} else if verdict == refreshTopicID {
			refresh = append(refresh, &s)
		}
	}
	var stop []cluster.TopicPartition
	for i := range steps {
		if steps[i].leader == m.cfg.ID {
			stop = append(stop, steps[i].tp)
		}
	}
	m.fetchers.remove(stop)
	image := m.metadata.Image()
	parallel(len(steps), func(i int) {
		s := &steps[i]
		s.orphan = s.leader != m.cfg.ID && !image.HasBroker(s.leader)
		m.openLog(s)
	})
	if err := m.findStarts(steps); err != nil {
		return controlChange{}, err
	}
	if err := m.enterLosses(steps); err != nil {
		return controlChange{}, err
	}
	now := time.Now()
	parallel(len(steps), func(i int) { m.takeStep(&steps[i], now) })
	m.noteLogs(steps)
	m.recordReplicas(steps)
	change := m.finishStepsLocked(steps, codes)
	for _, s := range refresh {
		m.fetchers.setTopicID(s.tp, s.topicID)
	}
	return change, nil
}

// decision is the result of the checks of epochs and topic ids for one partition of the request.
type decision uint8

const (
	ignore decision = iota
	apply
	refreshTopicID
)

// decide checks the epochs and the topic id of one partition. The order of the checks matters.
func (m *Manager) decide(s *step, kraft bool) (decision, cluster.ErrorCode) {
	p, state := m.Partition(s.tp)
	if lost := m.control.lost[s.tp]; state == HostedOffline && (!s.isNew || s.topicID.IsZero() || lost.IsZero() || lost == s.topicID) {
		return ignore, cluster.KafkaStorageError
	}
	// A different id belongs to a later topic of the same name, and the data in the failed dir is not its replica.
	// (Kafka refuses the partition.)
	local, log := cluster.NoLeaderEpoch, (*commitlog.Log)(nil)
	if p != nil {
		s.isHosted = true
		_, local = p.leadership()
		log = p.Log()
	} else {
		p = newPartition(s.tp, &m.env, nil)
		p.awaitsFullISR.Store(m.isUpgraded && !s.isNew)
	}
	if log == nil {
		log, _ = m.logs.Get(s.tp)
	}
	s.p = p
	var logID cluster.TopicID
	if log != nil {
		if logID = log.TopicID(); !s.topicID.IsZero() && !logID.IsZero() && s.topicID != logID && log.AssignTopicID(s.topicID) == nil {
			logID = s.topicID
		}
	}
	// A broker that registers again after a controlled shutdown follows again, as a new process would.
	resumes := p.stoppedIn != nil && *p.stoppedIn != m.control.registration.met && s.leader != m.cfg.ID
	switch {
	case !s.topicID.IsZero() && !logID.IsZero() && s.topicID != logID:
		m.noteReplacementLocked(s.transition)
		m.log.Error("the controller's topic id differs from the one in the log, ignoring the partition's new state", "topic", s.tp.Topic, "partition", s.tp.Partition, "id", s.topicID, "log_id", logID)
		return ignore, cluster.InconsistentTopicID
	case s.leaderEpoch > local || (kraft || resumes) && s.leaderEpoch == local:
		if !contains(s.assignment.Replicas, m.cfg.ID) {
			return ignore, cluster.UnknownTopicOrPartition
		}
		s.lost = m.control.replaced[s.tp] == replacement{id: s.topicID, lost: true}
		return apply, cluster.None
	}
	s.reportDoubt(m.cfg.ID, log) // the controller repeats a request to learn whether the log is complete now
	switch {
	case s.leaderEpoch < local:
		return ignore, cluster.StaleControllerEpoch
	case !s.topicID.IsZero() && logID.IsZero() && log != nil:
		if err := log.AssignTopicID(s.topicID); err != nil {
			return ignore, commitlog.Code(err)
		}
		return m.refreshUnlessLeader(s), cluster.None
	case s.topicID.IsZero() && !logID.IsZero() && s.leader != m.cfg.ID:
		return refreshTopicID, cluster.None
	default:
		return ignore, cluster.StaleControllerEpoch // a duplicate of an earlier request
	}
}

func (m *Manager) refreshUnlessLeader(s *step) decision {
	if s.leader == m.cfg.ID {
		return ignore
	}
	return refreshTopicID
}

// openLog opens the log of a step. Several goroutines call it, for different partitions.
func (m *Manager) openLog(s *step) {
	if s.err = m.takeUpKept(s); s.err != nil {
		return
	}
	if s.log, s.err = m.logs.GetOrCreate(s.tp, s.topicID, s.isNew); s.err != nil {
		return
	}
	if s.lost = s.lost && s.log.LogEndOffset() == 0; s.lost {
		s.log.SetLost()
	}
	s.refused = s.mustRefuse(m.cfg.ID)
}

// takeStep changes the partition. Several goroutines call it, for different partitions.
func (m *Manager) takeStep(s *step, now time.Time) {
	switch {
	case s.err != nil:
	case s.refused:
		s.p.adoptLog(s.log)
	case s.leader == m.cfg.ID:
		if s.err = s.log.GiveUpLostSegments(); s.err == nil {
			s.out, s.err = s.p.makeLeader(s.transition, s.log, now)
		}
	case s.orphan:
		s.out = s.p.awaitLeader(s.transition, s.log)
	default:
		s.out = s.p.makeFollower(s.transition, s.log)
	}
}

// recordReplicas records on disk which replicas the log dirs hold, before the controller learns that they are in use.
// Only then can a later start distinguish a replica without records from a lost one. Steps whose log dir fails here
// have failed.
func (m *Manager) recordReplicas(steps []step) {
	logs := make([]*commitlog.Log, 0, len(steps))
	for i := range steps {
		if steps[i].err == nil {
			logs = append(logs, steps[i].log)
		}
	}
	err := m.logs.RecordReplicas(logs)
	if err == nil {
		return
	}
	for i := range steps {
		if s := &steps[i]; s.err == nil && !m.logs.IsDirOnline(s.log.Dir()) {
			s.err = err
		}
	}
}

// takeUpKept handles a log that was kept because the metadata store was older than the log. A leader continues with
// it. A follower would truncate the records that its leader lacks, so its log is set aside and copied again. The log
// of a partition that is created again is set aside, too, because its leader epochs begin at 0.
func (m *Manager) takeUpKept(s *step) error {
	log, there := m.logs.Get(s.tp)
	if !there || !log.Kept() || s.orphan {
		return nil // without a leader, the log may be the only one with its records
	}
	if s.leader == m.cfg.ID && !s.isNew {
		return log.Release()
	}
	s.lost = s.lost || !s.isNew
	return m.logs.Delete([]cluster.TopicPartition{s.tp})[s.tp]
}

// publish makes new partitions visible to clients. The caller holds control.
func (m *Manager) publish(steps []step) {
	for i := range steps {
		if s := &steps[i]; s.err == nil && !s.isHosted {
			s.p.stats = m.topics.join(s.tp.Topic)
		}
	}
	m.hosted.Lock()
	for i := range steps {
		if s := &steps[i]; s.err == nil && !s.isHosted {
			m.hosted.partitions[s.tp] = s.p
		}
	}
	m.hosted.Unlock()
	image := m.metadata.Image()
	for i := range steps {
		s := &steps[i]
		if _, announced := image.Partition(s.tp); s.err == nil && !s.isHosted && !announced {
			m.unannounced.add(s.tp, s.topicID)
		}
	}
}

// finishStepsLocked publishes new partitions, takes failed ones offline, starts fetchers and moves between log dirs,
// and calls the hooks for coordinators.
func (m *Manager) finishStepsLocked(steps []step, codes []cluster.ErrorCode) controlChange {
	var change controlChange
	var failed, refetch []cluster.TopicPartition
	var follow []followStart
	var elected, resigned []PartitionEpoch
	orphans := 0
	m.publish(steps)
	for i := range steps {
		s := &steps[i]
		delete(m.control.orphans, s.tp)
		if s.err == nil {
			delete(m.control.replaced, s.tp)
		}
		switch {
		case s.err != nil:
			codes[s.at] = commitlog.Code(s.err)
			if codes[s.at] == cluster.KafkaStorageError {
				failed = append(failed, s.tp)
				m.control.lost[s.tp] = s.topicID
			}
		case s.refused:
			codes[s.at] = cluster.KafkaStorageError
		case s.orphan:
			orphans++
			if s.leader != cluster.NoBroker {
				m.control.orphans[s.tp] = *s.transition
			}
		case s.leader == m.cfg.ID:
			change.leaders++
			if s.recovering {
				s.p.reportRecovered()
			}
			change.wake = append(change.wake, s.tp) // waiting requests may name an older epoch
			if (s.out.changed || s.out.newEpoch) && cluster.IsInternalTopic(s.tp.Topic) {
				elected = append(elected, PartitionEpoch{s.tp, s.leaderEpoch})
			}
		case m.isStopping.Load() && !contains(s.isr, m.cfg.ID):
		case s.out.changed:
			change.followers++
			follow = append(follow, followStart{tp: s.tp, leader: s.leader, epoch: s.leaderEpoch, id: s.topicID, p: s.p, inSync: contains(s.isr, m.cfg.ID)})
		}
		if s.leader != m.cfg.ID && s.out.changed {
			refetch = append(refetch, s.tp)
			if cluster.IsInternalTopic(s.tp.Topic) {
				resigned = append(resigned, PartitionEpoch{s.tp, s.leaderEpoch})
			}
		}
	}
	m.logFailedSteps(steps, failed, orphans)
	if len(failed) > 0 {
		m.takeOfflineLocked(failed)
	}
	m.fetchers.remove(refetch)
	m.fetchers.add(follow)
	m.resumeMovesLocked()
	m.AnnounceLeaderships(elected, resigned)
	change.wake = slices.Concat(change.wake, refetch, failed)
	return change
}

func (m *Manager) logFailedSteps(steps []step, offline []cluster.TopicPartition, orphans int) {
	if orphans > 0 {
		m.log.Warn("cannot follow the leaders of partitions, waiting until they are alive", "partitions", orphans)
	}
	if len(offline) > 0 {
		m.log.Error("partitions are offline because their log dirs failed", "partitions", len(offline))
	}
	for i := range steps {
		if s := &steps[i]; s.err != nil && commitlog.Code(s.err) != cluster.KafkaStorageError {
			m.log.Error("cannot apply a partition's leader and ISR", "topic", s.tp.Topic, "partition", s.tp.Partition, "err", s.err)
		}
	}
}

func leaderAndISRRefused(req *kmsg.LeaderAndISRRequest, states []transition, codes []cluster.ErrorCode, code cluster.ErrorCode) *kmsg.LeaderAndISRResponse {
	for i := range codes {
		codes[i] = code
	}
	return leaderAndISRResponse(req, states, codes, code)
}

// leaderAndISRResponse names topics before version 5, and topic ids from then on.
func leaderAndISRResponse(req *kmsg.LeaderAndISRRequest, states []transition, codes []cluster.ErrorCode, top cluster.ErrorCode) *kmsg.LeaderAndISRResponse {
	resp := kmsg.NewPtrLeaderAndISRResponse()
	resp.Version, resp.ErrorCode = req.Version, int16(top)
	at := map[cluster.TopicID]int{}
	for i := range states {
		p := kmsg.NewLeaderAndISRResponseTopicPartition()
		p.Partition, p.ErrorCode = states[i].tp.Partition, int16(codes[i])
		if states[i].answer != nil {
			p.UnknownTags.Set(cluster.ReplicaLogTag, cluster.EncodeReplicaLog(*states[i].answer))
			p.UnknownTags.Set(cluster.ReplicaProofTag, cluster.EncodeReplicaProof(*states[i].answer))
		}
		if states[i].isAhead {
			p.UnknownTags.Set(cluster.HandoverTag, nil)
		}
		if req.Version < 5 {
			p.Topic = states[i].tp.Topic
			resp.Partitions = append(resp.Partitions, p)
			continue
		}
		t, known := at[states[i].topicID]
		if !known {
			t = len(resp.Topics)
			at[states[i].topicID] = t
			topic := kmsg.NewLeaderAndISRResponseTopic()
			topic.TopicID = states[i].topicID
			resp.Topics = append(resp.Topics, topic)
		}
		resp.Topics[t].Partitions = append(resp.Topics[t].Partitions, p)
	}
	return resp
}
