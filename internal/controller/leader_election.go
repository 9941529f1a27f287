package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// ElectionType is the kind of a requested election. The values are those of the protocol.
type ElectionType int8

// Election types.
const (
	// PreferredElection makes the first replica of the assignment the leader.
	PreferredElection ElectionType = 0
	// UncleanElection elects a leader for a partition without one, if necessary from outside the ISR.
	UncleanElection ElectionType = 1
)

// electionTrigger is the origin of an election. Only a request may elect uncleanly regardless of the topic's setting.
type electionTrigger uint8

const (
	electionByRequest electionTrigger = iota
	electionByNode
	electionAuto
)

// ElectLeaders is the request for elections (KIP-460). Reply: ElectLeadersResult.
type ElectLeaders struct {
	Type       ElectionType
	Partitions []cluster.TopicPartition
}

// ElectLeadersResult is the reply to ElectLeaders. It has one entry for each partition of the request, in order of
// topic and partition, or none if Err is set.
type ElectLeadersResult struct {
	Err        cluster.ErrorCode
	Partitions []PartitionElection
}

// PartitionElection is the outcome of the election for one partition. Leader is the leader afterwards, or NoBroker.
type PartitionElection struct {
	cluster.TopicPartition
	Err     cluster.ErrorCode
	Message string
	Leader  cluster.BrokerID
}

func (ElectLeaders) request()     {}
func (ElectLeadersResult) reply() {}

func (r ElectLeaders) detail() string { return aboutPartitions(len(r.Partitions)) }

// handleElectLeaders elects leaders by request. For each partition the first match is the answer:
//
//	unknown                                              UNKNOWN_TOPIC_OR_PARTITION
//	topic queued for deletion                            INVALID_TOPIC_EXCEPTION
//	preferred: led by the first replica                  ELECTION_NOT_NEEDED
//	unclean: led by a replica that is online             ELECTION_NOT_NEEDED
//	no leadership (W3: Kafka never answers), or the
//	  strategy finds nobody                              PREFERRED_LEADER_NOT_AVAILABLE, ELIGIBLE_LEADERS_NOT_AVAILABLE
//	the leader has not handed over in time               PREFERRED_LEADER_NOT_AVAILABLE
//	the state could not be written                       UNKNOWN_SERVER_ERROR
//
// A broker that is not the controller answers NOT_CONTROLLER (Kafka: ReplicaLeaderElection).
func (c *Core) handleElectLeaders(ev ElectLeaders) error {
	elect := func() error {
		results, err := c.electByRequest(ev.Partitions, ev.Type, electionByRequest)
		if err == nil {
			c.reply(ElectLeadersResult{Partitions: results})
		}
		return err
	}
	if ev.Type == UncleanElection {
		return elect()
	}
	return c.afterHandover(c.toPrefer(ev.Partitions), handoverWait{then: elect, answer: c.unanswered})
}

func (c *Core) electByRequest(tps []cluster.TopicPartition, kind ElectionType, by electionTrigger) ([]PartitionElection, error) {
	tps = slices.Clone(tps)
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	tps = slices.Compact(tps)
	results := make([]PartitionElection, len(tps))
	var able []*partitionContext
	var at []int
	for i, tp := range tps {
		p := c.ctx.partition(tp)
		results[i] = PartitionElection{TopicPartition: tp, Leader: cluster.NoBroker}
		if results[i].Err, results[i].Message = c.checkElection(p, kind); results[i].Err == cluster.None {
			able, at = append(able, p), append(at, i)
		}
	}
	strategy := PreferredReplicaStrategy
	if kind == UncleanElection {
		strategy = OfflineStrategy
		if by == electionByRequest {
			strategy = UncleanStrategy
		}
	}
	if _, err := c.changePartitionStates(able, OnlinePartition, strategy); err != nil {
		return nil, err
	}
	for k, p := range able {
		results[at[k]].Leader = p.leadership.Leader
		results[at[k]].Err, results[at[k]].Message = c.electionOutcome(p, kind, strategy)
	}
	return results, nil
}

// checkElection implements the table of handleElectLeaders up to the election itself.
func (c *Core) checkElection(p *partitionContext, kind ElectionType) (cluster.ErrorCode, string) {
	switch {
	case p == nil:
		return cluster.UnknownTopicOrPartition, "The partition does not exist."
	case p.queued():
		return cluster.InvalidTopicException, "The topic is being deleted"
	case p.leadership == nil:
		return noLeaderCode(kind), fmt.Sprintf("Partition %s has never had a leader: all its replicas %v are offline.", p, p.assignment.Replicas)
	case kind == PreferredElection && p.preferred() == p.leadership.Leader, kind == UncleanElection && c.ctx.leaderOnline(p):
		return cluster.ElectionNotNeeded, ""
	}
	return cluster.None, ""
}

func (c *Core) electionOutcome(p *partitionContext, kind ElectionType, s ElectionStrategy) (cluster.ErrorCode, string) {
	if kind == PreferredElection && p.leadership.Leader == p.preferred() || kind == UncleanElection && c.ctx.leaderOnline(p) {
		return cluster.None, ""
	}
	if kind == PreferredElection && p.recovery != nil {
		return noLeaderCode(kind), fmt.Sprintf("Partition %s waits for a more complete replica: %s.", p, c.explainRecovery(p))
	}
	if id := p.preferred(); kind == PreferredElection && c.ctx.unreachable[id] {
		return noLeaderCode(kind), fmt.Sprintf("The controller cannot reach broker %d, the preferred leader of partition %s.", id, p)
	}
	view := c.candidates(p, s)
	view.UncleanAllowed = true
	if _, possible := electLeader(s, view); possible && s != OfflineStrategy {
		if kind == PreferredElection && c.needsHandover(p) {
			return noLeaderCode(kind), fmt.Sprintf("Broker %d keeps partition %s, because %s. Try again later.", p.leadership.Leader, p, putOffReason)
		}
		return cluster.UnknownServerError, fmt.Sprintf("The state of partition %s could not be written.", p)
	}
	return noLeaderCode(kind), fmt.Sprintf("Failed to elect leader for partition %s under strategy %s", p, s)
}

func noLeaderCode(kind ElectionType) cluster.ErrorCode {
	if kind == PreferredElection {
		return cluster.PreferredLeaderNotAvailable
	}
	return cluster.EligibleLeadersNotAvailable
}

// preferred returns the first replica of the assignment, or NoBroker.
func (p *partitionContext) preferred() cluster.BrokerID {
	if len(p.assignment.Replicas) == 0 {
		return cluster.NoBroker
	}
	return p.assignment.Replicas[0]
}

func (c *Core) handlePreferredReplicaElection(PreferredReplicaElection) error {
	return c.electFromNode()
}

// electFromNode elects the leaders that old tools wrote into /admin/preferred_replica_election. It removes the node
// even if an election fails (W2: in Kafka one partition without leadership ends every term).
func (c *Core) electFromNode() error {
	r, err := query[PreferredElectionRead](c, ReadPreferredElection{})
	if err != nil || !r.Exists {
		return err
	}
	if r.Err != "" {
		c.note(Warn, "removed a request for preferred replica elections that cannot be decoded", "", r.Err)
	}
	return c.afterHandover(c.toPrefer(r.Partitions), handoverWait{then: func() error { return c.electAndRemoveNode(r) },
		owed: PreferredReplicaElection{}})
}

func (c *Core) electAndRemoveNode(r PreferredElectionRead) error {
	results, err := c.electByRequest(r.Partitions, PreferredElection, electionByNode)
	if err != nil {
		return err
	}
	for _, e := range results {
		if e.Err != cluster.None && e.Err != cluster.ElectionNotNeeded {
			c.note(Warn, "preferred replica was not elected", e.Topic, fmt.Sprintf("%s: %s %s", e.TopicPartition, e.Err, e.Message))
		}
	}
	// Remove it only at this version: a later request causes another event.
	items, err := c.remove(DeletePreferredElection{r.Version}, 1)
	if err == nil && items[0].Status == ItemFailed {
		c.note(Warn, "could not remove /admin/preferred_replica_election", "", items[0].Err)
	}
	return err
}

// leaderBalanceDelayMs is the time from a failover to the first check of the balance of leaders.
const leaderBalanceDelayMs = 5000

// scheduleLeaderBalance starts the timer for the balance of leaders, if auto.leader.rebalance.enable is set.
func (c *Core) scheduleLeaderBalance(afterMs int64) {
	if c.cfg.AutoLeaderRebalance {
		c.emit(StartTimer{TimerLeaderBalance, afterMs})
	}
}

// balanceLeaders looks for brokers of whose partitions too many are led by others. Such a broker gets its preferred
// leaderships back once it has answered a request: a leader that cannot learn of its leadership would be worse than the
// present one. (Kafka: AutoPreferredReplicaLeaderElection, checkAndTriggerAutoLeaderRebalance, which does not ask.)
func (c *Core) balanceLeaders() error {
	c.scheduleLeaderBalance(c.cfg.LeaderImbalanceCheckMs)
	clear(c.ctx.balancing)
	led := c.ledElsewhere()
	for _, id := range slices.Sorted(maps.Keys(led)) {
		switch {
		case len(led[id].movable) == 0:
		case c.ctx.unreachable[id]:
			c.noteBroker(Info, "broker does not get its preferred leaderships back, because the controller cannot reach it", id, led[id].String())
		default:
			c.ctx.balancing[id] = true
			c.sendUpdateMetadata([]cluster.BrokerID{id})
		}
	}
	return nil
}

// balanceLeadersOf elects a broker for the partitions that it should lead, if there are still too many. It leaves out a
// partition if the new leader cannot reach one of the in-sync replicas. That replica could not follow, and producers
// would wait until it has left the ISR.
func (c *Core) balanceLeadersOf(id cluster.BrokerID, cutOff []cluster.BrokerID) error {
	led := c.ledElsewhere()[id]
	all := len(led.movable)
	led.movable = slices.DeleteFunc(led.movable, func(tp cluster.TopicPartition) bool {
		return len(difference(cutOff, c.ctx.partition(tp).leadership.ISR)) < len(cutOff)
	})
	if left := all - len(led.movable); left > 0 {
		c.noteBroker(Info, "broker does not get all its preferred leaderships back, because it cannot reach their in-sync replicas", id, fmt.Sprintf("%d partitions with replicas on brokers %v", left, cutOff))
	}
	if len(led.movable) == 0 {
		return nil
	}
	c.noteBroker(Info, "moving leaderships to preferred replicas", id, led.String())
	return c.afterHandover(c.toPrefer(led.movable), handoverWait{then: func() error {
		_, err := c.electByRequest(led.movable, PreferredElection, electionAuto)
		return err
	}})
}

// imbalance is about the partitions whose preferred replica is on one broker.
type imbalance struct {
	total, elsewhere int                      // partitions, and those led by other brokers
	movable          []cluster.TopicPartition // those that the broker could lead now
}

func (i imbalance) String() string {
	return fmt.Sprintf("%d of %d partitions, %d led elsewhere", len(i.movable), i.total, i.elsewhere)
}

// ledElsewhere returns the brokers whose imbalance is above leader.imbalance.per.broker.percentage.
func (c *Core) ledElsewhere() map[cluster.BrokerID]imbalance {
	all := map[cluster.BrokerID]imbalance{}
	for p := range c.ctx.partitions() {
		id := p.preferred()
		if p.queued() || id == cluster.NoBroker {
			continue
		}
		i := all[id]
		i.total++
		if p.leadership != nil && p.leadership.Leader != id {
			i.elsewhere++
			if p.recovery == nil && c.ctx.isReplicaOnline(p, id) && slices.Contains(p.leadership.ISR, id) {
				i.movable = append(i.movable, p.TopicPartition)
			}
		}
		all[id] = i
	}
	maps.DeleteFunc(all, func(_ cluster.BrokerID, i imbalance) bool {
		return i.elsewhere*100 <= i.total*c.cfg.LeaderImbalancePercentage
	})
	return all
}
