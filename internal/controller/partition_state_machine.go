package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// PartitionState is a partition's state in the controller (Kafka: PartitionState).
type PartitionState uint8

// The partition states with their valid previous states; this table is validPreviousPartitionStates.
//
//	target                valid previous              effects
//	NonExistentPartition  Offline                     none
//	NewPartition          NonExistent                 none
//	OnlinePartition       New, Online, Offline        from New: first state written; else: leader elected; both announced
//	OfflinePartition      New, Online, Offline        none
const (
	NonExistentPartition PartitionState = iota
	NewPartition
	OnlinePartition
	OfflinePartition

	partitionStates = iota
)

var validPreviousPartitionStates = [partitionStates][]PartitionState{
	NonExistentPartition: {OfflinePartition},
	NewPartition:         {NonExistentPartition},
	OnlinePartition:      {NewPartition, OnlinePartition, OfflinePartition},
	OfflinePartition:     {NewPartition, OnlinePartition, OfflinePartition},
}

// String returns Kafka's name of the state.
func (s PartitionState) String() string {
	return [...]string{"NonExistentPartition", "NewPartition", "OnlinePartition", "OfflinePartition"}[s]
}

// changePartitionStates moves partitions to a state and sends the resulting requests. Invalid transitions and failed
// elections are recorded and skipped; the others take place. It returns the number of elected leaders. Only
// OnlinePartition needs a strategy.
func (c *Core) changePartitionStates(ps []*partitionContext, target PartitionState, s ElectionStrategy) (int, error) {
	if len(ps) == 0 {
		return 0, nil
	}
	valid := make([]*partitionContext, 0, len(ps))
	for _, p := range ps {
		if !slices.Contains(validPreviousPartitionStates[target], p.state) {
			c.partitionFailed(p, target, "invalid transition")
			continue
		}
		valid = append(valid, p)
	}
	if target != OnlinePartition {
		for _, p := range valid {
			c.markPartition(p, target)
		}
		return 0, nil
	}
	b := c.newBatch()
	elections := filterPartitions(valid, OnlinePartition, OfflinePartition)
	adopted, err := c.initialise(b, filterPartitions(valid, NewPartition))
	if err != nil {
		return 0, err
	}
	elections = append(elections, adopted...)
	sortPartitions(elections)
	n, err := c.elect(b, elections, s)
	if err != nil {
		return 0, err
	}
	b.send()
	return n, nil
}

func filterPartitions(ps []*partitionContext, states ...PartitionState) []*partitionContext {
	var out []*partitionContext
	for _, p := range ps {
		if slices.Contains(states, p.state) {
			out = append(out, p)
		}
	}
	return out
}

func (c *Core) markPartition(p *partitionContext, to PartitionState) {
	t := Transition{TopicPartition: p.TopicPartition, Replica: cluster.NoBroker, From: p.state.String(), To: to.String()}
	if to == OnlinePartition {
		t.State = p.leadership
	}
	c.transitions = append(c.transitions, t)
	p.state = to
}

func (c *Core) partitionFailed(p *partitionContext, to PartitionState, why string) {
	c.transitions = append(c.transitions, Transition{
		TopicPartition: p.TopicPartition, Replica: cluster.NoBroker, From: p.state.String(), To: to.String(), Err: why,
	})
}

// markElected is markPartition after an election.
func (c *Core) markElected(p *partitionContext, s ElectionStrategy) {
	c.markPartition(p, OnlinePartition)
	c.transitions[len(c.transitions)-1].Strategy = s
}

// electionFailed is partitionFailed for an election.
func (c *Core) electionFailed(p *partitionContext, s ElectionStrategy, why string) {
	c.partitionFailed(p, OnlinePartition, why)
	c.transitions[len(c.transitions)-1].Strategy = s
}

// initialise writes the first state of new partitions. The leader is the first online replica, the ISR are the online
// replicas, and all epochs are 0. Partitions of restored topics get the state that the restoration decided, even if no
// replica is online. It returns the partitions whose state node exists and has a leader that is not online. They are
// OfflinePartition now and need an election (Kafka: initializeLeaderAndIsrForPartitions).
func (c *Core) initialise(b *requestBatch, ps []*partitionContext) (elections []*partitionContext, err error) {
	writes := make([]PartitionStateWrite, 0, len(ps))
	able := make([]*partitionContext, 0, len(ps))
	for _, p := range ps {
		if p.first != nil {
			state := *p.first
			state.ControllerEpoch = c.ctx.epoch
			able, writes = append(able, p), append(writes, PartitionStateWrite{p.TopicPartition, state})
			continue
		}
		live := filter(p.assignment.Replicas, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) })
		if len(live) == 0 {
			c.partitionFailed(p, OnlinePartition, "no replica is online")
			b.addUpdateMetadata(c.ctx.brokerIDs(), p)
			continue
		}
		able = append(able, p)
		leader, _ := firstReachable(live, c.ctx.unreachable, func(cluster.BrokerID) bool { return true })
		writes = append(writes, PartitionStateWrite{p.TopicPartition, cluster.LeaderAndISR{Leader: leader, ISR: live, ControllerEpoch: c.ctx.epoch}})
	}
	results, err := c.createStates(writes)
	if err != nil {
		return nil, err
	}
	for i, p := range able {
		switch r := results[i]; {
		case r.Status == ItemOK && p.first == nil:
			p.leadership = &r.State
			b.addLeaderAndISR(p, r.State.ISR, true)
			c.markPartition(p, OnlinePartition)
		case r.Status == ItemOK, r.Status == ItemExists:
			if c.adopt(b, p, r.State) {
				elections = append(elections, p)
			}
		default:
			c.partitionFailed(p, OnlinePartition, itemError("write the first state", r))
			c.armPartitionRetry()
		}
	}
	return elections, nil
}

// adopt uses a state node that already exists, written by an earlier term or by a write whose answer was lost (W5). It
// reports whether the partition needs an election.
func (c *Core) adopt(b *requestBatch, p *partitionContext, state cluster.LeaderAndISR) bool {
	if state.ControllerEpoch > c.ctx.epoch {
		c.partitionFailed(p, OnlinePartition, "state node was written by a later controller")
		return false
	}
	p.leadership = &state
	if foreign := p.dropForeignISR(); foreign || !c.ctx.leaderOnline(p) {
		c.markPartition(p, OfflinePartition)
		return true
	}
	online := filter(p.assignment.Replicas, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) })
	b.addLeaderAndISR(p, online, state.ControllerEpoch == c.ctx.epoch && p.first == nil)
	c.markPartition(p, OnlinePartition)
	return false
}

// dropForeignISR removes brokers that are not assigned from the known ISR, and reports whether there were any. Such a
// state belongs to another assignment, from before the topic was replaced by hand. An election must follow.
func (p *partitionContext) dropForeignISR() bool {
	assigned := func(id cluster.BrokerID) bool { return slices.Contains(p.assignment.Replicas, id) }
	isr := filter(p.leadership.ISR, assigned)
	if len(isr) == len(p.leadership.ISR) {
		return false
	}
	if len(isr) == 0 {
		isr = p.assignment.Replicas
	}
	state := *p.leadership
	if state.ISR = isr; !assigned(state.Leader) {
		state.Leader = cluster.NoBroker
	}
	p.leadership = &state
	return true
}

// elect elects leaders by a strategy. It writes a state on condition of the cached partition epoch. After a conflict it
// decides again with the fresh state. A failed partition does not delay the others (Kafka: doElectLeaderForPartitions).
func (c *Core) elect(b *requestBatch, ps []*partitionContext, s ElectionStrategy) (n int, err error) {
	if err := c.refreshISRs(ps); err != nil {
		return 0, err
	}
	remaining, err := c.readMissingLeadership(ps, s)
	if err != nil {
		return 0, err
	}
	for round := 0; len(remaining) > 0; round++ {
		if round == maxConflictRounds {
			for _, p := range remaining {
				c.electionFailed(p, s, "another writer keeps changing the state node")
			}
			c.armPartitionRetry()
			return n, nil
		}
		if s == OfflineStrategy {
			if err := c.turnToEligible(b, remaining); err != nil {
				return n, err
			}
		}
		able, decided, err := c.decide(remaining, s)
		if err != nil {
			return n, err
		}
		writes := make([]PartitionStateWrite, len(able))
		for i, p := range able {
			writes[i] = PartitionStateWrite{p.TopicPartition, c.electedState(p, decided[i])}
		}
		results, err := c.setStates(writes)
		if err != nil {
			return n, err
		}
		remaining = nil
		var byEligible []*partitionContext
		for i, p := range able {
			switch r := results[i]; r.Status {
			case ItemOK:
				if !decided[i].Chosen && !slices.Contains(p.leadership.ISR, r.State.Leader) {
					byEligible = append(byEligible, p)
				}
				p.leadership, p.returned, p.unproven, p.recovery, p.chosen = &r.State, nil, false, nil, 0
				if decided[i].Chosen {
					p.chosen = r.State.LeaderEpoch
					p.grounds = decided[i].grounds()
				}
				p.forgetLogReports()
				p.handover = nil
				if p.isReassigned() {
					c.ctx.electedInMove = append(c.ctx.electedInMove, p)
				}
				c.countUnclean(p, decided[i])
				b.addLeaderAndISR(p, decided[i].Recipients, false)
				c.markElected(p, s)
				n++
			case ItemConflict:
				p.leadership = &r.State
				remaining = append(remaining, p)
			default:
				c.electionFailed(p, s, itemError("write the elected state", r))
				c.retryIfTransient(r)
			}
		}
		c.noteEligibleLeaders(byEligible)
	}
	return n, nil
}

// readMissingLeadership reads unknown leaderships and removes the partitions that have none.
func (c *Core) readMissingLeadership(ps []*partitionContext, s ElectionStrategy) ([]*partitionContext, error) {
	var missing []*partitionContext
	var tps []cluster.TopicPartition
	for _, p := range ps {
		if p.leadership == nil {
			missing = append(missing, p)
			tps = append(tps, p.TopicPartition)
		}
	}
	if len(missing) == 0 {
		return ps, nil
	}
	results, err := c.readStates(tps)
	if err != nil {
		return nil, err
	}
	for i, p := range missing {
		if r := results[i]; r.Status == ItemOK {
			p.leadership = &r.State
		} else {
			c.electionFailed(p, s, itemError("read the state", r))
			c.retryIfTransient(r)
		}
	}
	return slices.DeleteFunc(slices.Clone(ps), func(p *partitionContext) bool { return p.leadership == nil }), nil
}

// decide applies the strategy to each partition and removes those without a possible leader.
func (c *Core) decide(ps []*partitionContext, s ElectionStrategy) ([]*partitionContext, []elected, error) {
	var recovering []*partitionContext
	if s == OfflineStrategy || s == UncleanStrategy {
		recovering = slices.DeleteFunc(slices.Clone(ps), func(p *partitionContext) bool { return p.recovery == nil })
		ps = slices.DeleteFunc(slices.Clone(ps), func(p *partitionContext) bool { return p.recovery != nil })
	}
	able, decided, err := c.decideByLogs(recovering, s)
	if err != nil {
		return nil, nil, err
	}
	allowed := map[string]string{}
	if s == OfflineStrategy {
		var topics []string
		for _, p := range ps {
			if c.candidates(p, s).needsUnclean() && (len(topics) == 0 || topics[len(topics)-1] != p.Topic) {
				topics = append(topics, p.Topic)
			}
		}
		slices.Sort(topics)
		var err error
		if allowed, err = c.uncleanAllowed(slices.Compact(topics)); err != nil {
			return nil, nil, err
		}
	}
	able = slices.Grow(able, len(ps))
	decided = slices.Grow(decided, len(ps))
	for _, p := range ps {
		if p.leadership.ControllerEpoch > c.ctx.epoch {
			c.electionFailed(p, s, "state node was written by a later controller")
			continue
		}
		if p.recovery != nil { // its ISR does not show which replica has all records
			c.electionFailed(p, s, "the logs of its replicas are being compared")
			continue
		}
		view := c.candidates(p, s)
		if view.UncleanAllowed = s == UncleanStrategy || allowed[p.Topic] == uncleanYes; view.UncleanAllowed {
			view.MostComplete = c.bestForUnclean(p, view.Online)
		}
		e, ok := electLeader(s, view)
		if !ok {
			c.electionFailed(p, s, noLeaderReason(s, allowed[p.Topic]))
			continue
		}
		if (s == PreferredReplicaStrategy || s == ReassignStrategy) && c.needsHandover(p) {
			c.electionFailed(p, s, putOffReason)
			continue
		}
		able, decided = append(able, p), append(decided, e)
	}
	return able, decided, nil
}

const (
	uncleanYes = "unclean election is allowed"
	uncleanNo  = "unclean election is not allowed"
)

func noLeaderReason(s ElectionStrategy, unclean string) string {
	if unclean != "" {
		return fmt.Sprintf("no replica is eligible by strategy %s, %s", s, unclean)
	}
	return fmt.Sprintf("no replica is eligible by strategy %s", s)
}

func (c *Core) candidates(p *partitionContext, s ElectionStrategy) candidates {
	assignment := p.assignment.Replicas
	if s == ReassignStrategy {
		assignment = filter(assignment, func(id cluster.BrokerID) bool { return !slices.Contains(p.assignment.Removing, id) })
	}
	v := candidates{Assignment: assignment, ISR: p.isrInSync(), Unreachable: c.ctx.unreachable}
	if s == ResignationStrategy {
		v.ISR = difference(v.ISR, []cluster.BrokerID{p.leadership.Leader})
	}
	for _, id := range assignment {
		switch {
		case c.ctx.isReplicaOnline(p, id):
			v.Online = append(v.Online, id)
		case c.ctx.isReplicaOnlineOrShuttingDown(p, id):
			v.ShuttingDown = append(v.ShuttingDown, id)
		}
	}
	return v
}

// uncleanAllowed reads unclean.leader.election.enable of topics, with the broker default. It returns uncleanYes,
// uncleanNo, or the reason why the setting is unreadable, which counts as no.
func (c *Core) uncleanAllowed(topics []string) (map[string]string, error) {
	out := make(map[string]string, len(topics))
	err := chunks(c, topics, func(topics []string) error {
		r, err := query[TopicConfigsRead](c, ReadTopicConfigs{Topics: topics})
		for _, t := range r.Topics {
			switch {
			case t.Err != "":
				out[t.Topic] = "its configuration cannot be read: " + t.Err
			case t.Unclean != nil && *t.Unclean, t.Unclean == nil && c.cfg.UncleanLeaderElectionEnable:
				out[t.Topic] = uncleanYes
			default:
				out[t.Topic] = uncleanNo
			}
		}
		return err
	})
	return out, err
}

// electedState returns the next value of the state node: the next leader epoch, and the cached partition epoch as the
// expected version.
func (c *Core) electedState(p *partitionContext, e elected) cluster.LeaderAndISR {
	s := *p.leadership
	s.Leader, s.ISR, s.LeaderEpoch, s.ControllerEpoch, s.Restored = e.Leader, e.ISR, s.LeaderEpoch+1, c.ctx.epoch, false
	s.Eligible = nil // the others will truncate their logs to one that may lack records
	if !e.Chosen {
		s.Eligible = c.eligibleWith(p, e.ISR)
	}
	if e.Unclean && c.cfg.UseLeaderRecoveryState {
		s.Recovery = cluster.Recovering
	}
	return s
}

func (c *Core) countUnclean(p *partitionContext, e elected) {
	if e.Unclean {
		c.uncleanElections++
		c.note(Warn, "unclean leader election: records may be lost", p.Topic, fmt.Sprintf("%s leader %d", p, e.Leader))
	}
}

func itemError(what string, r ItemResult) string {
	switch r.Status {
	case ItemNoNode:
		return what + ": the node is gone"
	case ItemFailed:
		return what + ": " + r.Err
	}
	return fmt.Sprintf("%s: unexpected result %d", what, r.Status)
}

// electOfflineAndNew retries elections for New and Offline partitions, except those of queued topics (Kafka:
// triggerOnlinePartitionStateChange).
func (c *Core) electOfflineAndNew(topics []*topicContext) (int, error) {
	var ps []*partitionContext
	for _, t := range topics {
		if t.deletion == nil {
			ps = append(ps, filterPartitions(t.partitions, NewPartition, OfflinePartition)...)
		}
	}
	return c.changePartitionStates(ps, OnlinePartition, OfflineStrategy)
}

// startPartitions sets the states of all partitions at a failover. It first elects leaders where they are missing, with
// one write and one request. Then it announces the others.
func (c *Core) startPartitions() error {
	for p := range c.ctx.partitions() {
		switch {
		case p.leadership == nil:
			p.state = NewPartition
		case p.dropForeignISR(), !c.ctx.leaderOnline(p):
			p.state = OfflinePartition
		case p.ledByReturned(), c.mustCompare(p):
			p.state = OfflinePartition
		default:
			p.state = OnlinePartition
		}
	}
	var leaderless []*partitionContext
	for p := range c.ctx.partitions() {
		if !p.queued() && p.state != OnlinePartition {
			c.doubtAll(p)
			leaderless = append(leaderless, p)
		}
	}
	if err := c.compareLogs(leaderless); err != nil {
		return err
	}
	if _, err := c.changePartitionStates(leaderless, OnlinePartition, OfflineStrategy); err != nil {
		return err
	}
	elected := map[*partitionContext]bool{}
	for _, p := range leaderless {
		elected[p] = p.state == OnlinePartition
	}
	if _, err := c.dropReturned(); err != nil {
		return err
	}
	if err := c.renewEligible(); err != nil {
		return err
	}
	return c.announceReplicas(elected)
}

// armPartitionRetry starts the timer that retries failed partitions and replicas (W5, W8 for partitions).
func (c *Core) armPartitionRetry() {
	if c.ctx.partitionRetryArmed {
		return
	}
	c.ctx.partitionRetryArmed = true
	c.ctx.partitionRetryAttempts++
	c.emit(StartTimer{TimerPartitionRetry, c.backoff(c.ctx.partitionRetryAttempts)})
}

func (c *Core) retryIfTransient(r ItemResult) {
	if r.Status == ItemFailed {
		c.armPartitionRetry()
	}
}

// retryPartitions runs when TimerPartitionRetry fires. It removes offline replicas from their ISRs, elects leaders for
// partitions without one, and replaces logs of earlier incarnations, where that has failed before.
func (c *Core) retryPartitions() error {
	c.ctx.partitionRetryArmed = false
	c.ctx.leadersUnconfirmed = c.ctx.leadersUnconfirmed || len(c.ctx.unreachable) > 0 // their replacement may have failed
	if err := c.retryOwedEvents(); err != nil {
		return err
	}
	if c.ctx.markersLeft {
		c.ctx.markersLeft = false
		if err := c.handleTopicDeletion(TopicDeletion{}); err != nil {
			return err
		}
	}
	if err := c.retryTopicIDs(); err != nil {
		return err
	}
	var stuck []replicaRef
	strays := map[cluster.BrokerID][]replicaRef{}
	for p := range c.ctx.partitions() {
		for _, r := range p.replicas {
			serving := r.state == NewReplica || r.state == OnlineReplica || r.state == ReplicaDeletionIneligible
			if !p.queued() && serving && !c.ctx.isReplicaOnlineOrShuttingDown(p, r.id) {
				stuck = append(stuck, replicaRef{p, r.id})
			}
			if r.stray && !p.queued() && p.leadership != nil {
				strays[r.id] = append(strays[r.id], replicaRef{p, r.id})
			}
		}
	}
	if err := c.changeReplicaStates(stuck, OfflineReplica); err != nil {
		return err
	}
	if err := c.retryRecoveries(); err != nil {
		return err
	}
	if _, err := c.electOfflineAndNew(c.ctx.sorted()); err != nil {
		return err
	}
	if err := c.retryReturned(); err != nil {
		return err
	}
	if err := c.resumeReassignments(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(strays)) {
		c.recreate(id, strays[id])
	}
	if !c.ctx.partitionRetryArmed && len(strays) == 0 {
		c.ctx.partitionRetryAttempts = 0
	}
	return nil
}
