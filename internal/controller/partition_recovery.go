package controller

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// After a power cut, or with a new disk, a broker's log may lack records that the broker acknowledged. The broker
// then refuses to lead the partition. So an ordinary start needs no check, and a refusal costs two writes. The
// partition has no leader meanwhile. All replicas get this state, and answer with the end of their log. This file
// collects the answers until chooseByLogs finds a leader. (KIP-966 plans the same for unclean elections: a recovery
// manager that sends GetReplicaLogInfo.)
//
// A replica that lacks records leaves the ISR while another member is in it, so that a later controller does not
// consider it complete.

// recovery is the search for the leader of a partition whose in-sync replicas may lack records, or are all away.
type recovery struct {
	// lateAt is when the wait for answers and for killed processes ends, see logView.
	lateAt Time
	// outcome is the last result of chooseByLogs; its Leader is NoBroker.
	outcome logChoice
	// minISR is the least min.insync.replicas since the recovery began.
	minISR int
	// unasked is set if the state without a leader could not be written, so that the replicas were not asked.
	unasked bool
	// refused has the brokers that have refused to lead.
	refused []cluster.BrokerID
}

// stoppedWaitMs is the further time for which an eligible replica waits for a last leader that has stopped cleanly. The
// machines of a cluster do not start in the same second.
const stoppedWaitMs = 25_000

// stoppedLateAt returns when that wait ends.
func (p *partitionContext) stoppedLateAt() Time {
	if len(p.leadership.Eligible) == 0 || cluster.IsInternalTopic(p.Topic) { // coordinators never use acks=1
		return p.recovery.lateAt
	}
	return p.recovery.lateAt + stoppedWaitMs
}

// provenBy returns the min.insync.replicas that the partition's records were acknowledged with, as far as it is known.
// now is the present value, or 0 if it cannot be read. If somebody raises it while the partition waits for its leader,
// that says nothing about the records that exist.
func (r *recovery) provenBy(now int) int {
	if now > 0 && (r.minISR == 0 || now < r.minISR) {
		r.minISR = now
	}
	return min(now, r.minISR)
}

func (c *Core) newRecovery() *recovery {
	return &recovery{lateAt: c.now + Time(c.cfg.ReplicaWaitMs)}
}

// logReport is a broker's report about its log of a partition.
type logReport struct {
	*partitionContext
	refused bool
}

// takeLogReport records a broker's report about its log of a partition. It returns false if the answer has none. asked
// is the partition in the request.
func (c *Core) takeLogReport(p *partitionContext, id cluster.BrokerID, pe PartitionError, asked *LeaderAndISRPartition) (logReport, bool) {
	if asked == nil || asked.State.Leader != cluster.NoBroker && (pe.Log == nil || pe.Err != cluster.KafkaStorageError) {
		return logReport{}, false // the log of a follower changes, so its end says nothing
	}
	if asked.State.LeaderEpoch < p.electedAt {
		return logReport{}, false // the replica may have followed a leader since
	}
	if pe.Err == cluster.InconsistentTopicID {
		return logReport{}, false // the log belongs to another topic; the broker is asked again when it has replaced it
	}
	r := p.replica(id)
	r.answered, r.log = true, pe.Log
	if pe.Err == cluster.KafkaStorageError && pe.Log == nil {
		return logReport{}, false // its log dir is offline
	}
	refused := pe.Err == cluster.KafkaStorageError && p.leadership != nil && p.leadership.Leader == id && p.leadership.LeaderEpoch == asked.State.LeaderEpoch
	return logReport{p, refused}, refused || pe.Log != nil || p.recovery != nil
}

// forgetLogReports is called after an election. The replicas follow the new leader, so their logs change.
func (p *partitionContext) forgetLogReports() {
	p.electedAt = p.leadership.LeaderEpoch
	for i := range p.replicas {
		p.replicas[i].answered, p.replicas[i].log = false, nil
	}
}

// askedOf returns a partition of the request.
func (e SendLeaderAndISR) askedOf(ref TopicRef, partition int32) *LeaderAndISRPartition {
	for _, t := range e.Topics {
		if t.TopicRef != ref {
			continue
		}
		i, ok := slices.BinarySearchFunc(t.Partitions, partition, func(p LeaderAndISRPartition, n int32) int { return int(p.Partition) - int(n) })
		if ok {
			return &t.Partitions[i]
		}
	}
	return nil
}

// handleLogReports continues with the partitions that a broker has reported on. If the broker refused to lead, the
// recovery begins. Other partitions may now have enough reports for a leader.
func (c *Core) handleLogReports(id cluster.BrokerID, reports []logReport) error {
	var refused, waiting []*partitionContext
	for _, h := range reports {
		switch {
		case h.queued():
		case h.refused:
			refused = append(refused, h.partitionContext)
		case h.recovery != nil && h.state == OfflinePartition:
			waiting = append(waiting, h.partitionContext)
		}
	}
	if len(refused) > 0 {
		c.noteBroker(Warn, "broker may lack records of partitions that it should lead; comparing the logs of all replicas", id,
			fmt.Sprintf("%d partitions, among them %s: %s", len(refused), refused[0], refused[0].replica(id).log))
		if err := c.beginRecovery(id, refused); err != nil {
			return err
		}
	}
	return c.continueRecovery(append(waiting, refused...))
}

// beginRecovery takes the leadership from a broker that has refused to lead, and tells the partitions' replicas.
func (c *Core) beginRecovery(id cluster.BrokerID, ps []*partitionContext) error {
	if _, err := c.changePartitionStates(ps, OfflinePartition, 0); err != nil {
		return err
	}
	writes := make([]PartitionStateWrite, len(ps))
	for i, p := range ps {
		s := *p.leadership
		s.Leader, s.LeaderEpoch, s.ControllerEpoch = cluster.NoBroker, s.LeaderEpoch+1, c.ctx.epoch
		if p.replica(id).log.Missing > cluster.EndUnproven && len(s.ISR) > 1 {
			s.ISR = without(s.ISR, id)
		}
		writes[i] = PartitionStateWrite{p.TopicPartition, s}
		if p.recovery == nil {
			p.recovery = c.newRecovery()
		}
		p.recovery.refused = append(without(p.recovery.refused, id), id)
	}
	results, err := c.setStates(writes)
	if err != nil {
		return err
	}
	b := c.newBatch()
	for i, p := range ps {
		switch r := results[i]; r.Status {
		case ItemOK:
			p.leadership = &r.State
			b.addLeaderAndISR(p, p.assignment.Replicas, false)
		case ItemConflict:
			p.leadership, p.recovery.unasked = &r.State, true
			c.armPartitionRetry()
		default:
			p.recovery.unasked = true
			c.partitionFailed(p, OfflinePartition, itemError("take the leadership back", r))
			c.armPartitionRetry()
		}
	}
	b.send()
	c.emit(StartTimer{TimerPartitionRecovery, c.cfg.ReplicaWaitMs})
	return nil
}

// mustCompare reports whether logs must be compared before a leader is elected. That is so if an in-sync replica is
// absent, and those that are present have restarted since the partition had a leader. Electing one of them at once
// would remove the absent one from the ISR, which may be the only complete one.
//
// If the store was put back to an earlier state, all replicas are compared, because the ISR is unknown.
func (c *Core) mustCompare(p *partitionContext) bool {
	switch {
	case p.leadership == nil || p.queued():
		return false
	case p.leadership.Restored:
		return len(p.assignment.Replicas) > 1 && !slices.ContainsFunc(p.assignment.Replicas, func(id cluster.BrokerID) bool {
			b, here := c.ctx.brokers[id]
			return here && !b.Klamm
		})
	case !p.unproven:
		return false
	}
	away, here := false, false
	for _, id := range p.leadership.ISR {
		switch {
		case !c.ctx.isReplicaOnline(p, id):
			away = true
		case !c.ctx.brokers[id].Klamm:
			return false // it cannot report its log
		default:
			here = true
		}
	}
	return away && here
}

// compareLogs starts the recovery of partitions whose logs must be compared. It removes former leaders from the state.
// The caller must tell the replicas, which then report their logs.
func (c *Core) compareLogs(ps []*partitionContext) error {
	var begun []*partitionContext
	for _, p := range ps {
		if p.recovery == nil && c.mustCompare(p) {
			p.recovery, begun = c.newRecovery(), append(begun, p)
		}
	}
	return c.removeLeaders(begun)
}

// removeLeaders writes states without a leader for partitions in recovery, and starts the wait for their replicas.
func (c *Core) removeLeaders(ps []*partitionContext) error {
	if len(ps) == 0 {
		return nil
	}
	var led []*partitionContext
	var writes []PartitionStateWrite
	for _, p := range ps {
		p.recovery.lateAt = c.now + Time(c.cfg.ReplicaWaitMs)
		if s := *p.leadership; s.Leader != cluster.NoBroker {
			s.Leader, s.LeaderEpoch, s.ControllerEpoch = cluster.NoBroker, s.LeaderEpoch+1, c.ctx.epoch
			led, writes = append(led, p), append(writes, PartitionStateWrite{p.TopicPartition, s})
		}
	}
	c.emit(StartTimer{TimerPartitionRecovery, c.cfg.ReplicaWaitMs})
	results, err := c.setStates(writes)
	if err != nil {
		return err
	}
	for i, p := range led {
		if r := results[i]; r.HasState {
			p.leadership = &r.State
		}
		if results[i].Status != ItemOK {
			p.recovery.unasked = true
			c.armPartitionRetry()
		}
	}
	return nil
}

// retryRecoveries repeats the start of recoveries whose write has failed. Replicas only report their logs when they
// learn that the partition has no leader.
func (c *Core) retryRecoveries() error {
	var ps []*partitionContext
	for p := range c.ctx.partitions() {
		if p.recovery != nil && p.recovery.unasked && !p.queued() {
			p.recovery.unasked, ps = false, append(ps, p)
		}
	}
	if err := c.removeLeaders(ps); err != nil {
		return err
	}
	c.askForLogs(ps)
	return nil
}

// askForLogs tells the replicas of partitions in recovery that there is no leader. They answer with their logs.
func (c *Core) askForLogs(ps []*partitionContext) {
	if len(ps) == 0 {
		return
	}
	b := c.newBatch()
	b.addLogQuestions(ps)
	b.send()
}

func (b *requestBatch) addLogQuestions(ps []*partitionContext) {
	for _, p := range ps {
		if p.recovery != nil && !p.recovery.unasked {
			b.addLeaderAndISR(p, p.assignment.Replicas, false)
		}
	}
}

// noteStarted records that in-sync replicas of partitions without a leader are back.
func (c *Core) noteStarted(rs []replicaRef) error {
	var ps []*partitionContext
	for _, r := range rs {
		if r.state == OfflinePartition && r.leadership != nil && slices.Contains(r.leadership.ISR, r.id) {
			r.unproven = true
			ps = append(ps, r.partitionContext)
		}
	}
	return c.compareLogs(ps)
}

// maxWaitNotes limits the partitions whose wait one event logs. While a cluster starts, all of them may wait.
const maxWaitNotes = 20

// continueRecovery elects leaders if the reports allow it, and logs the reason why other partitions wait.
func (c *Core) continueRecovery(ps []*partitionContext) error {
	if len(ps) == 0 {
		return nil
	}
	before := make([]waitReason, len(ps))
	for i, p := range ps {
		before[i] = p.recovery.outcome.Reason
	}
	if _, err := c.changePartitionStates(ps, OnlinePartition, OfflineStrategy); err != nil {
		return err
	}
	var waiting []*partitionContext
	for i, p := range ps {
		if r := p.recovery; r != nil && r.outcome.Reason != before[i] && !r.outcome.Reason.passes() {
			waiting = append(waiting, p)
		}
	}
	for _, p := range waiting[:min(len(waiting), maxWaitNotes)] {
		c.note(Warn, "partition has no leader: it waits for a more complete replica. An unclean leader election would lose records",
			p.Topic, fmt.Sprintf("%s: %s", p, c.explainRecovery(p)))
	}
	if more := len(waiting) - maxWaitNotes; more > 0 {
		c.note(Warn, "more partitions have no leader: see klamm partition list --offline", "", aboutPartitions(more))
	}
	return nil
}

// waitForReturned gives restarted brokers time to report their logs.
func (c *Core) waitForReturned(ids []cluster.BrokerID) {
	waits := false
	for _, r := range c.ctx.replicasOn(ids) {
		if r.recovery != nil {
			r.recovery.lateAt = c.now + Time(c.cfg.ReplicaWaitMs)
			waits = true
		}
	}
	if waits {
		c.emit(StartTimer{TimerPartitionRecovery, c.cfg.ReplicaWaitMs})
	}
}

// recoverLate continues with partitions whose wait for absent replicas is over.
func (c *Core) recoverLate() error {
	var ps []*partitionContext
	next := Time(0)
	for p := range c.ctx.partitions() {
		switch {
		case p.recovery == nil || p.queued() || p.state != OfflinePartition:
		case p.stoppedLateAt() <= c.now:
			ps = append(ps, p)
		case p.recovery.lateAt <= c.now:
			ps, next = append(ps, p), earlier(next, p.stoppedLateAt())
		default:
			next = earlier(next, p.recovery.lateAt)
		}
	}
	if next != 0 {
		c.emit(StartTimer{TimerPartitionRecovery, int64(next - c.now)})
	}
	return c.continueRecovery(ps)
}

// recoveryRules are the settings of a topic that matter for a recovery.
type recoveryRules struct {
	unclean  bool
	minISR   int
	inherits bool // the topic has no min.insync.replicas of its own
	// ofBrokers is TopicConfigsRead.BrokerMinISR. Operators lower the value during an outage, sometimes for one broker,
	// so the controller's own value proves nothing.
	ofBrokers map[cluster.BrokerID]int
}

func (c *Core) recoveryRules(ps []*partitionContext) (map[string]recoveryRules, error) {
	var topics []string
	var brokers []cluster.BrokerID
	for _, p := range ps {
		topics, brokers = append(topics, p.Topic), append(brokers, p.assignment.Replicas...)
	}
	slices.Sort(topics)
	slices.Sort(brokers)
	topics, brokers = slices.Compact(topics), slices.Compact(brokers)
	out := make(map[string]recoveryRules, len(topics))
	err := chunks(c, topics, func(topics []string) error {
		r, err := query[TopicConfigsRead](c, ReadTopicConfigs{topics, brokers})
		for _, t := range r.Topics {
			rules := recoveryRules{unclean: c.cfg.UncleanLeaderElectionEnable, minISR: t.MinInSyncReplicas, inherits: t.MinInSyncReplicas <= 0, ofBrokers: r.BrokerMinISR}
			if t.Unclean != nil {
				rules.unclean = *t.Unclean
			}
			if t.Err != "" {
				rules = recoveryRules{}
			}
			out[t.Topic] = rules
		}
		return err
	})
	return out, err
}

// leastMinISR returns the least min.insync.replicas that a leader of the partition applies, or 0 if it is unknown. The
// store does not show a value from a broker's file, which also applies if the broker cannot use its stored settings. So
// each broker reports its own. For one that has not, the controller's file stands in.
func (c *Core) leastMinISR(p *partitionContext, topic recoveryRules) int {
	least := len(p.assignment.Replicas)
	for _, id := range p.assignment.Replicas {
		n, stored := topic.minISR, true
		if topic.inherits {
			n, stored = topic.ofBrokers[id]
		}
		if !stored {
			n = c.cfg.MinInSyncReplicas
		}
		if r := p.replica(id); r != nil && r.log != nil && r.log.MinISR > 0 {
			n = min(n, r.log.MinISR)
		}
		least = min(least, n)
	}
	return least
}

// decideByLogs is decide for partitions in recovery.
func (c *Core) decideByLogs(ps []*partitionContext, s ElectionStrategy) (able []*partitionContext, decided []elected, err error) {
	if len(ps) == 0 {
		return nil, nil, nil
	}
	rules, err := c.recoveryRules(ps)
	if err != nil {
		return nil, nil, err
	}
	for _, p := range ps {
		view := c.logView(p)
		view.Unclean = rules[p.Topic].unclean || s == UncleanStrategy
		view.Late = view.Late || s == UncleanStrategy
		hasList := c.cfg.Eligibility(p.Topic).Enabled && !view.Restored // which also holds if the setting was raised
		if !p.assignment.BeingReassigned() && !hasList {
			view.MinISR = p.recovery.provenBy(c.leastMinISR(p, rules[p.Topic]))
		}
		choice := chooseByLogs(view)
		p.recovery.outcome = choice
		if choice.Leader == cluster.NoBroker {
			c.electionFailed(p, s, string(choice.Reason))
			continue
		}
		recipients := filter(p.assignment.Replicas, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) })
		able = append(able, p)
		decided = append(decided, elected{Leader: choice.Leader, ISR: choice.ISR, Recipients: recipients,
			Unclean: choice.Unclean, Chosen: choice.Chosen, Proven: view.proves(choice.Leader)})
	}
	return able, decided, nil
}

func (c *Core) logView(p *partitionContext) logView {
	v := logView{Restored: p.leadership.Restored}
	if r := p.recovery; r != nil {
		v.Late = r.lateAt <= c.now && !r.unasked
		v.AwaitsStopped = c.now < p.stoppedLateAt()
	}
	eligible := c.eligibleReplicas(p)
	for _, id := range p.assignment.Replicas {
		r := replicaView{ID: id, InSync: slices.Contains(p.leadership.ISR, id), Online: c.ctx.isReplicaOnline(p, id), Left: leftAt(p.leadership, id)}
		r.Refused = p.recovery != nil && slices.Contains(p.recovery.refused, id)
		r.Eligible = slices.Contains(eligible, id)
		r.Stopped = !c.ctx.isLive(id) && !c.ctx.crashed[id]
		if known := p.replica(id); known != nil {
			r.Answered, r.Log = known.answered, known.log
		}
		v.Replicas = append(v.Replicas, r)
	}
	return v
}

// bestForUnclean returns the replica for an unclean election: the most complete one that has reported its log, or else
// the first.
func (c *Core) bestForUnclean(p *partitionContext, online []cluster.BrokerID) cluster.BrokerID {
	var here []replicaView
	for _, r := range c.logView(p).Replicas {
		if slices.Contains(online, r.ID) {
			here = append(here, r)
		}
	}
	if len(here) == 0 {
		return cluster.NoBroker
	}
	return mostComplete(here).ID
}

// WaitingPartition is a partition without a leader, because its in-sync replicas may lack records.
type WaitingPartition struct {
	cluster.TopicPartition
	// Detail explains the reason for the wait, and which records an unclean election would lose.
	Detail string
}

// WaitingPartitions returns the partitions that wait for a more complete replica, or for an unclean election by
// request.
func (c *Core) WaitingPartitions() []WaitingPartition {
	if c.ctx == nil {
		return nil
	}
	var out []WaitingPartition
	for p := range c.ctx.partitions() {
		if p.recovery != nil && p.state == OfflinePartition && !p.queued() {
			out = append(out, WaitingPartition{p.TopicPartition, c.explainRecovery(p)})
		}
	}
	return out
}

func (c *Core) explainRecovery(p *partitionContext) string {
	o := p.recovery.outcome
	text := string(o.Reason)
	if o.Reason == waitsForRestart {
		return text
	}
	if len(o.For) > 0 {
		text += ". Start " + brokerNames(o.For)
	} else {
		text += ". Bring back the log dirs of " + brokerNames(p.leadership.ISR)
	}
	var here []replicaView
	for _, r := range c.logView(p).Replicas {
		if r.Eligible && !r.Online && !slices.Contains(o.For, r.ID) {
			text += fmt.Sprintf(". Or start broker %d, which is eligible: it had every committed record", r.ID)
		}
		if r.Online && r.Log != nil {
			here = append(here, r)
		}
	}
	if len(here) > 0 {
		best := mostComplete(here)
		text += fmt.Sprintf(". Or elect broker %d by an unclean leader election. That keeps its records (%s) and loses all later ones", best.ID, best.Log)
	}
	return text
}

// brokerNames returns a text such as "broker 2 and broker 3".
func brokerNames(ids []cluster.BrokerID) string {
	var names []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		names = append(names, fmt.Sprint("broker ", id))
	}
	return strings.Join(names, " and ")
}
