package controller

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// AlterPartition is the request of a leader to change the ISR of its partitions (KIP-497). Reply: AlterPartitionResult.
type AlterPartition struct {
	Broker      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	Version     int16 // of the request: from 2 on, topics are named by id
	Topics      []AlterPartitionTopic
	// Conn numbers the connections to this broker in the order in which they were opened. 0 is an unknown connection.
	Conn uint64
}

// AlterPartitionTopic is one topic of an AlterPartition. Name is used below version 2, ID from 2 on.
type AlterPartitionTopic struct {
	Name       string
	ID         cluster.TopicID
	Partitions []AlterPartitionPartition
}

// AlterPartitionPartition is one partition of an AlterPartition.
type AlterPartitionPartition struct {
	Partition   int32
	LeaderEpoch cluster.LeaderEpoch
	ISR         []cluster.BrokerID
	// BrokerEpochs are the epochs of the ISR's members as the leader knows them, NoBrokerEpoch for an unknown one. It
	// is nil if the request has none.
	BrokerEpochs   []cluster.BrokerEpoch
	Recovery       cluster.LeaderRecoveryState
	PartitionEpoch cluster.PartitionEpoch
	// Eligible are the replicas without which the leader promises to commit nothing, see eligible_replicas.go.
	Eligible []cluster.BrokerID
}

// AlterPartitionResult is the reply to AlterPartition. Topics is empty if Err is set.
type AlterPartitionResult struct {
	Err    cluster.ErrorCode
	Topics []AlterPartitionTopicResult
}

// AlterPartitionTopicResult is one topic of an AlterPartitionResult, named as in the request.
type AlterPartitionTopicResult struct {
	Name       string
	ID         cluster.TopicID
	Partitions []AlterPartitionPartitionResult
}

// AlterPartitionPartitionResult is one partition of an AlterPartitionResult. State is valid if Err is None.
type AlterPartitionPartitionResult struct {
	Partition int32
	Err       cluster.ErrorCode
	State     cluster.LeaderAndISR
}

func (AlterPartition) request()     {}
func (AlterPartitionResult) reply() {}

func (r AlterPartition) detail() string {
	return fmt.Sprintf("broker %d, %d topics", r.Broker, len(r.Topics))
}

// handleAlterPartition lets a leader change the ISR of its partitions. The whole request fails with NOT_CONTROLLER if
// this broker is not the controller, and with STALE_BROKER_EPOCH if the sender is not registered or has another epoch.
// It fails with NETWORK_EXCEPTION if the sender has replaced its connection; see isSuperseded.
// For each partition the first match is the answer:
//
//	topic id unknown (v2+)                                    UNKNOWN_TOPIC_ID
//	no leadership known                                       UNKNOWN_TOPIC_OR_PARTITION
//	partition epoch or leader epoch greater than known        NOT_CONTROLLER
//	leader epoch smaller                                      FENCED_LEADER_EPOCH
//	leader, leader epoch, ISR and recovery equal,
//	  no eligible replica is released,
//	  partition epoch not greater than known                  success with the known state
//	partition epoch smaller                                   INVALID_UPDATE_VERSION
//	the leader resigns                                        NEW_LEADER_ELECTED, or OPERATION_NOT_ATTEMPTED
//	RECOVERING with more than one ISR member                  INVALID_REQUEST
//	known RECOVERED, requested RECOVERING                     INVALID_REQUEST
//	ISR names another broker that is not live (shutting
//	  down is not live), or one that has registered again
//	  since the leader heard from it (KIP-903; Kafka: KRaft
//	  only)                                                   INELIGIBLE_REPLICA, below v2 OPERATION_NOT_ATTEMPTED
//	ISR without the sender, or with a broker that is not
//	  assigned (as KRaft's controller)                        INVALID_REQUEST
//	write at the partition epoch: conflict                    INVALID_UPDATE_VERSION
//	write failed                                              UNKNOWN_SERVER_ERROR
//
// In v0 the last refusals are answered with success and the known state, see refusal.
//
// The partitions with a new state are then announced to all brokers. The leader epoch does not change. Topics queued
// for deletion are not refused (Kafka: processAlterPartition).
//
// Kafka also announces the others. But a leader repeats a refused change, as after each fetch of a follower whose
// broker is shutting down. The announcements would pile up for a slow broker, and delay its real changes.
//
// A sender with outdated information is corrected. In Kafka it retries in vain until the next leader epoch:
//
//	its leader epoch is behind: it missed a LeaderAndIsr              the sender alone gets LeaderAndIsr again
//	its partition epoch is behind, or it names a broker that is not
//	  assigned: it missed a change of the state, because the
//	  controller died, or an answer was lost and a late copy of its
//	  request applied, or the node was written by other means         all replicas get it with a new leader epoch
//
// The second case needs a new leader epoch, because brokers ignore LeaderAndIsr with an epoch that they have seen.
// Later requests with the old epoch are then the first case, so a partition costs only one write.
func (c *Core) handleAlterPartition(ev AlterPartition) error {
	if b, known := c.ctx.brokers[ev.Broker]; !known || b.Epoch != ev.BrokerEpoch {
		c.reply(AlterPartitionResult{Err: cluster.StaleBrokerEpoch})
		return nil
	}
	if c.isSuperseded(ev) {
		c.reply(AlterPartitionResult{Err: cluster.NetworkException})
		return nil
	}
	result := AlterPartitionResult{Topics: make([]AlterPartitionTopicResult, len(ev.Topics))}
	var asked, able []*partitionContext
	var behind senderBehind
	var resigned resignations
	var writes []PartitionStateWrite
	var answers []*AlterPartitionPartitionResult // of the writes
	for i, t := range ev.Topics {
		topic, unknown := c.alterPartitionTopic(t, ev.Version)
		result.Topics[i] = AlterPartitionTopicResult{Name: t.Name, ID: t.ID, Partitions: make([]AlterPartitionPartitionResult, len(t.Partitions))}
		for j, req := range t.Partitions {
			answer := &result.Topics[i].Partitions[j]
			answer.Partition = req.Partition
			if topic == nil {
				answer.Err = unknown
				continue
			}
			p := topic.partition(req.Partition)
			if p == nil || p.leadership == nil {
				answer.Err = cluster.UnknownTopicOrPartition
				continue
			}
			asked = append(asked, p)
			if req.resigns(*p.leadership, ev.Broker) {
				c.noteResignation(&resigned, p, answer)
				continue
			}
			state, code, write := c.checkAlterPartition(p, req, ev)
			answer.Err, answer.State = code, state
			if code == cluster.InvalidRequest || code == cluster.IneligibleReplica {
				*answer = p.refusal(code, ev.Version)
			}
			behind.note(p, code, req, ev.Broker)
			if write {
				able, answers = append(able, p), append(answers, answer)
				writes = append(writes, PartitionStateWrite{p.TopicPartition, state})
			}
		}
	}
	results, err := c.setStates(writes)
	if err != nil {
		return err
	}
	var changed []*partitionContext
	for i, p := range able {
		switch r := results[i]; r.Status {
		case ItemOK:
			p.leadership = &r.State
			changed = append(changed, p)
			answers[i].State = r.State
		case ItemConflict:
			p.leadership = &r.State
			changed = append(changed, p)
			*answers[i] = AlterPartitionPartitionResult{Partition: p.Partition, Err: cluster.InvalidUpdateVersion}
			behind.conflicted(p, writes[i].State, ev.Broker)
		default:
			*answers[i] = p.refusal(cluster.UnknownServerError, ev.Version)
		}
	}
	if err := c.acceptResignations(resigned, ev.Broker); err != nil {
		return err
	}
	if len(changed) > 0 {
		c.sendUpdateMetadata(c.ctx.brokerIDs(), changed...)
	}
	c.reply(result)
	if err := c.putRight(behind, ev.Broker); err != nil {
		return err
	}
	return c.completeWhatCan(asked)
}

// senderBehind are the partitions of an AlterPartition about which the sender has outdated information, see
// handleAlterPartition.
type senderBehind struct {
	leaderEpoch []*partitionContext
	state       []*partitionContext
}

// note adds a partition if its answer shows that the sender is behind.
func (s *senderBehind) note(p *partitionContext, code cluster.ErrorCode, req AlterPartitionPartition, sender cluster.BrokerID) {
	if p.queued() || !slices.Contains(p.assignment.Replicas, sender) {
		return
	}
	switch {
	case code == cluster.FencedLeaderEpoch:
		s.leaderEpoch = append(s.leaderEpoch, p)
	case code == cluster.InvalidUpdateVersion, code == cluster.InvalidRequest && !p.assigns(req.ISR):
		s.state = append(s.state, p)
	}
}

// conflicted adds a partition whose node had been changed without the controller's knowledge.
func (s *senderBehind) conflicted(p *partitionContext, tried cluster.LeaderAndISR, sender cluster.BrokerID) {
	code := cluster.InvalidUpdateVersion
	if p.leadership.LeaderEpoch > tried.LeaderEpoch {
		code = cluster.FencedLeaderEpoch
	}
	s.note(p, code, AlterPartitionPartition{}, sender)
}

func (c *Core) putRight(s senderBehind, sender cluster.BrokerID) error {
	if err := c.announceAssignments(s.state); err != nil {
		return err
	}
	b := c.newBatch()
	for _, p := range s.leaderEpoch {
		b.addLeaderAndISR(p, []cluster.BrokerID{sender}, false)
	}
	b.send()
	return nil
}

// announceAssignments sends LeaderAndIsr with a new leader epoch to the replicas of partitions. Brokers ignore
// LeaderAndIsr with an epoch that they have seen, even if the assignment differs.
func (c *Core) announceAssignments(ps []*partitionContext) error {
	bumped, err := c.bumpLeaderEpochs(ps)
	if err != nil {
		return err
	}
	b := c.newBatch()
	for _, p := range bumped {
		b.addLeaderAndISR(p, p.assignment.Replicas, false)
	}
	b.send()
	return nil
}

func (c *Core) alterPartitionTopic(t AlterPartitionTopic, version int16) (*topicContext, cluster.ErrorCode) {
	if version < 2 {
		return c.ctx.topics[t.Name], cluster.UnknownTopicOrPartition
	}
	return c.ctx.topics[c.ctx.topicNames[t.ID]], cluster.UnknownTopicID
}

// checkAlterPartition implements the table of handleAlterPartition. write reports whether the state must be written.
func (c *Core) checkAlterPartition(p *partitionContext, req AlterPartitionPartition, ev AlterPartition) (_ cluster.LeaderAndISR, _ cluster.ErrorCode, write bool) {
	known := *p.leadership
	keepsISR := ev.Broker == known.Leader && slices.Equal(req.ISR, known.ISR)
	releases := len(difference(known.Eligible, req.Eligible)) > 0
	switch {
	case req.PartitionEpoch > known.PartitionEpoch || req.LeaderEpoch > known.LeaderEpoch:
		return cluster.LeaderAndISR{}, cluster.NotController, false
	case req.LeaderEpoch < known.LeaderEpoch:
		return cluster.LeaderAndISR{}, cluster.FencedLeaderEpoch, false
	case keepsISR && req.Recovery == known.Recovery && !releases:
		return known, cluster.None, false
	case req.PartitionEpoch < known.PartitionEpoch:
		return cluster.LeaderAndISR{}, cluster.InvalidUpdateVersion, false
	case req.Recovery == cluster.Recovering && len(req.ISR) > 1,
		req.Recovery == cluster.Recovering && known.Recovery == cluster.Recovered:
		return cluster.LeaderAndISR{}, cluster.InvalidRequest, false
	case !(keepsISR && releases) && !c.membersAreLive(req, ev.Broker):
		return cluster.LeaderAndISR{}, cluster.IneligibleReplica, false
	case !p.assigns(req.ISR) || !slices.Contains(req.ISR, ev.Broker):
		return cluster.LeaderAndISR{}, cluster.InvalidRequest, false
	}
	// Kafka makes the sender the leader, even if the controller has another one.
	return cluster.LeaderAndISR{
		Leader: ev.Broker, LeaderEpoch: known.LeaderEpoch, ISR: slices.Clone(req.ISR), Recovery: req.Recovery,
		PartitionEpoch: req.PartitionEpoch, ControllerEpoch: c.ctx.epoch,
		Eligible: req.Eligible,
	}, cluster.None, true
}

// refusal returns the answer that leaves the ISR unchanged. Leaders of Kafka 2.7 to 3.1 send v0. Those of 2.8 do not
// know these errors: their retry fails, the proposed ISR stays pending, and they propose no other until the next
// election. If the answer is a success, they use the ISR in it, whatever they had proposed.
func (p *partitionContext) refusal(code cluster.ErrorCode, version int16) AlterPartitionPartitionResult {
	switch {
	case version == 0:
		return AlterPartitionPartitionResult{Partition: p.Partition, State: *p.leadership}
	case version == 1 && code == cluster.IneligibleReplica:
		code = cluster.OperationNotAttempted
	}
	return AlterPartitionPartitionResult{Partition: p.Partition, Err: code}
}

// membersAreLive reports whether all members of a proposed ISR are live, in the registrations in which they were found
// in sync. A member that has registered again may have lost its disk. The broker may also read an old copy of a refused
// request from a broken connection. The copy must not succeed, because the leader would not know.
//
// The sender itself may be shutting down. Its leadership can only move when a follower has joined the ISR. (Kafka
// refuses every change of such a leader, which then leads until its shutdown gives up.)
func (c *Core) membersAreLive(req AlterPartitionPartition, sender cluster.BrokerID) bool {
	for i, id := range req.ISR {
		if id != sender && !c.ctx.isLive(id) {
			return false
		}
		if req.BrokerEpochs != nil && req.BrokerEpochs[i] != cluster.NoBrokerEpoch && req.BrokerEpochs[i] != c.ctx.brokers[id].Epoch {
			return false
		}
	}
	return true
}

// assigns reports whether all brokers are replicas of the partition.
func (p *partitionContext) assigns(ids []cluster.BrokerID) bool {
	return len(difference(ids, p.assignment.Replicas)) == 0
}

// handleISRChangeNotification reads the leaderships that leaders with an old inter-broker protocol wrote themselves,
// and announces them (Kafka: IsrChangeNotification).
func (c *Core) handleISRChangeNotification(ISRChangeNotification) error {
	r, err := query[ISRChangesRead](c, ReadISRChanges{})
	if err != nil || len(r.Changes) == 0 {
		return err
	}
	var names []string
	var ps []*partitionContext
	var tps []cluster.TopicPartition
	seen := map[cluster.TopicPartition]bool{}
	for _, change := range r.Changes {
		names = append(names, change.Name)
		for _, tp := range change.Partitions {
			if p := c.ctx.partition(tp); p != nil && !seen[tp] {
				seen[tp] = true
				ps, tps = append(ps, p), append(tps, tp)
			}
		}
	}
	states, err := c.readStates(tps)
	if err != nil {
		return err
	}
	for i, p := range ps {
		if s := states[i]; s.Status == ItemOK {
			p.leadership = &s.State
		}
	}
	if len(ps) > 0 {
		c.sendUpdateMetadata(c.ctx.brokerIDs(), ps...)
	}
	if err := c.completeWhatCan(ps); err != nil {
		return err
	}
	_, err = c.remove(DeleteISRChanges{names}, 1)
	return err
}

// isSuperseded reports whether the sender has used a newer connection, and otherwise remembers this one.
//
// A leader repeats a request on a new connection when the old one breaks. If the controller refuses the new member of
// the ISR, the leader acknowledges records without it. The first copy can still arrive after that, when the member is
// live again. (Kafka applies it. Broker epochs do not prevent it, because Kafka's ZooKeeper brokers send none.)
func (c *Core) isSuperseded(ev AlterPartition) bool {
	newest := c.ctx.leaderConns[ev.Broker]
	c.ctx.leaderConns[ev.Broker] = max(newest, ev.Conn)
	return ev.Conn != 0 && ev.Conn < newest
}
