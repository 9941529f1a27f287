package controller

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A partition is reassigned in two phases (KIP-455; Kafka: onPartitionReassignment). The origin is the list of its
// former replicas, the target the list of its new ones. During the reassignment the assignment has both, with the
// target first, and lists the replicas to add and to remove.
//
//   - A: the topic node has the new assignment. Origin and new replicas get it with a new leader epoch, and the new
//     ones start to fetch.
//   - B: all target replicas are in the ISR, and one of them is online. The leader moves into the target. The removed
//     replicas leave the ISR and are deleted. The topic node has the target alone.
//
// Phase A ends with B, with another target, or with a cancellation, whose target is the origin. Both phases can be
// repeated from the beginning, as a new controller does. The deletion of a topic ends its reassignments (W7): a queued
// topic is neither reassigned nor listed.

// reassignment is one partition to reassign, and the outcome.
type reassignment struct {
	p       *partitionContext
	to      cluster.ReplicaAssignment
	err     cluster.ErrorCode
	message string
}

func (r *reassignment) fail(code cluster.ErrorCode, format string, args ...any) {
	r.err, r.message = code, fmt.Sprintf(format, args...)
}

// originOf returns the assignment without the replicas that are being added.
func originOf(a cluster.ReplicaAssignment) []cluster.BrokerID {
	return difference(a.Replicas, a.Adding)
}

// targetOf returns the assignment without the replicas that are being removed.
func targetOf(a cluster.ReplicaAssignment) []cluster.BrokerID {
	return difference(a.Replicas, a.Removing)
}

// reassignTo returns the assignment during a reassignment to the target.
func reassignTo(a cluster.ReplicaAssignment, target []cluster.BrokerID) cluster.ReplicaAssignment {
	origin := originOf(a)
	all := slices.Clone(target)
	all = append(all, difference(origin, target)...)
	return cluster.ReplicaAssignment{Replicas: all, Adding: difference(all, origin), Removing: difference(all, target)}
}

func difference(a, b []cluster.BrokerID) []cluster.BrokerID {
	return filter(a, func(id cluster.BrokerID) bool { return !slices.Contains(b, id) })
}

// isReassigned reports whether the partition is being reassigned. The deletion of its topic ends a reassignment.
func (p *partitionContext) isReassigned() bool {
	return p.assignment.BeingReassigned() && !p.forgotten()
}

// AlterPartitionReassignments is the request to start, replace or cancel reassignments (KIP-455). Reply:
// AlterPartitionReassignmentsResult.
type AlterPartitionReassignments struct {
	Partitions []PartitionReassignment
	// Stopped are brokers that may get replicas although they are not live. The reassignment then waits for them.
	Stopped []cluster.BrokerID
	// KeepsReplicationFactor refuses targets with another number of replicas (KIP-860).
	KeepsReplicationFactor bool
}

// PartitionReassignment names the new replicas of one partition; a nil Target cancels the reassignment in progress.
type PartitionReassignment struct {
	cluster.TopicPartition
	Target []cluster.BrokerID
	// TooFew is the error if Target has fewer replicas than replicas.min. It only applies if Target also lowers the
	// replication factor, so that a partition which breaks the rule can still move off a broker.
	TooFew cluster.APIError
}

// AlterPartitionReassignmentsResult is the reply to AlterPartitionReassignments. It has one entry for each partition of
// the request, in order of topic and partition, or none if Err is set.
type AlterPartitionReassignmentsResult struct {
	Err        cluster.ErrorCode
	Partitions []ReassignmentOutcome
}

// ReassignmentOutcome is the outcome for one partition.
type ReassignmentOutcome struct {
	cluster.TopicPartition
	Err     cluster.ErrorCode
	Message string
}

func (AlterPartitionReassignments) request()     {}
func (AlterPartitionReassignmentsResult) reply() {}

func (r AlterPartitionReassignments) detail() string { return aboutPartitions(len(r.Partitions)) }

// handleAlterPartitionReassignments starts, replaces and cancels reassignments. For each partition the first match is
// the answer:
//
//	target empty, with a broker twice or a negative id, or with a
//	  broker to add that is neither live nor stopped                 INVALID_REPLICA_ASSIGNMENT
//	another number of replicas, if the request forbids that          INVALID_REPLICATION_FACTOR
//	fewer replicas than before, and than a rule asks for             POLICY_VIOLATION
//	cancellation where nothing is in progress                        NO_REASSIGNMENT_IN_PROGRESS
//	topic queued for deletion, partition unknown                     UNKNOWN_TOPIC_OR_PARTITION
//	the state cannot be read                                         UNKNOWN_SERVER_ERROR
//	no member of the ISR would be left (Kafka loses the data)        INVALID_REPLICA_ASSIGNMENT
//	a replica to delete may have the only complete log               INVALID_REPLICA_ASSIGNMENT
//	a replica to delete leads, and has not handed over in time       REQUEST_TIMED_OUT
//	the topic node or the state could not be written                 UNKNOWN_SERVER_ERROR
//
// The answer comes once the reassignments have begun. A broker that is not the controller answers NOT_CONTROLLER.
func (c *Core) handleAlterPartitionReassignments(ev AlterPartitionReassignments) error {
	var leaving []*partitionContext
	for _, r := range ev.Partitions {
		if p := c.ctx.partition(r.TopicPartition); p.dropsLeader(r.Target) {
			leaving = append(leaving, p)
		}
	}
	return c.afterHandover(leaving, handoverWait{then: func() error { return c.alterReassignments(ev) }, answer: c.unanswered})
}

func (c *Core) alterReassignments(ev AlterPartitionReassignments) error {
	asked := map[cluster.TopicPartition]PartitionReassignment{} // the last entry for a partition counts
	var order []cluster.TopicPartition
	for _, r := range ev.Partitions {
		if _, again := asked[r.TopicPartition]; !again {
			order = append(order, r.TopicPartition)
		}
		asked[r.TopicPartition] = r
	}
	slices.SortFunc(order, cluster.TopicPartition.Compare)
	if err := c.prepareReassignments(order); err != nil {
		return err
	}
	all := make([]*reassignment, len(order))
	taken := map[cluster.TopicPartition]bool{}
	for i, tp := range order {
		all[i] = c.buildReassignment(asked[tp], ev)
		taken[tp] = all[i].err == cluster.None
	}
	// This request replaces one that old tools wrote.
	if err := c.removeFromReassignNode(func(t ReassignmentTarget) bool { return taken[t.TopicPartition] }); err != nil {
		return err
	}
	if err := c.reassign(all); err != nil {
		return err
	}
	result := AlterPartitionReassignmentsResult{Partitions: make([]ReassignmentOutcome, len(order))}
	for i, r := range all {
		result.Partitions[i] = ReassignmentOutcome{TopicPartition: order[i], Err: r.err, Message: r.message}
	}
	c.reply(result)
	return nil
}

// buildReassignment checks the request for one partition. A nil target cancels.
func (c *Core) buildReassignment(asked PartitionReassignment, ev AlterPartitionReassignments) *reassignment {
	r, target := &reassignment{p: c.ctx.partition(asked.TopicPartition)}, asked.Target
	current := cluster.ReplicaAssignment{}
	if r.p != nil {
		current = r.p.assignment
	}
	if target != nil {
		r.validateTarget(target)
		isUnknown := func(id cluster.BrokerID) bool { return !c.ctx.isLive(id) && !slices.Contains(ev.Stopped, id) }
		switch factor := len(targetOf(current)); {
		case r.err != cluster.None:
		case slices.ContainsFunc(difference(target, originOf(current)), isUnknown):
			r.fail(cluster.InvalidReplicaAssignment, "Replica assignment has brokers that are not alive. Replica list: %v",
				filter(difference(target, originOf(current)), isUnknown))
		case ev.KeepsReplicationFactor && r.p != nil && len(target) != factor:
			r.fail(cluster.InvalidReplicationFactor, "The replication factor is changed from %d to %d", factor, len(target))
		case asked.TooFew.Failed() && len(target) < len(originOf(current)):
			r.err, r.message = asked.TooFew.Code, asked.TooFew.Message
		}
	} else if !current.BeingReassigned() {
		r.err = cluster.NoReassignmentInProgress
	}
	c.settleTarget(r, current, target)
	return r
}

func (r *reassignment) validateTarget(target []cluster.BrokerID) {
	distinct := slices.Compact(slices.Sorted(slices.Values(target)))
	switch {
	case len(target) == 0:
		r.fail(cluster.InvalidReplicaAssignment, "Empty replica list specified in partition reassignment.")
	case len(distinct) != len(target):
		r.fail(cluster.InvalidReplicaAssignment, "Duplicate replica ids in partition reassignment replica list: %v", target)
	case distinct[0] < 0:
		r.fail(cluster.InvalidReplicaAssignment, "Invalid broker id in replica list: %v", target)
	}
}

// settleTarget sets the new assignment, unless there is an error already.
func (c *Core) settleTarget(r *reassignment, current cluster.ReplicaAssignment, target []cluster.BrokerID) {
	switch {
	case r.err != cluster.None:
	case r.p == nil:
		r.fail(cluster.UnknownTopicOrPartition, "The partition does not exist.")
	case r.p.queued():
		r.fail(cluster.UnknownTopicOrPartition, "The topic is being deleted.")
	case r.p.unread:
		r.fail(cluster.UnknownServerError, "The state of partition %s cannot be read.", r.p)
	default:
		if target == nil {
			target = originOf(current)
		}
		r.to = reassignTo(current, target)
		kept := func(id cluster.BrokerID) bool { return slices.Contains(r.to.Replicas, id) }
		if l := r.p.leadership; l != nil && !slices.ContainsFunc(l.ISR, kept) {
			r.fail(cluster.InvalidReplicaAssignment, "No in-sync replica of partition %s would be left: the ISR is %v.", r.p, l.ISR)
		}
		if id, found := c.neededReplica(r.p, difference(current.Replicas, r.to.Replicas), r.to.Replicas); found && r.err == cluster.None {
			r.fail(cluster.InvalidReplicaAssignment, "Broker %d may have the only complete log of partition %s. Try again when the other replicas are in sync.", id, r.p)
		}
		if r.err == cluster.None && r.p.dropsLeader(target) && c.needsHandover(r.p) {
			r.fail(cluster.RequestTimedOut, "Broker %d keeps partition %s, because %s. Try again later.", r.p.leadership.Leader, r.p, putOffReason)
		}
	}
}

// neededReplica returns one of the dropped replicas that may have the only complete log. That is any replica while logs
// are compared. While no kept member of the ISR is known to be complete, it is any other member, and any replica that
// may have records.
func (c *Core) neededReplica(p *partitionContext, dropped, kept []cluster.BrokerID) (cluster.BrokerID, bool) {
	unproven := p.leadership != nil && !c.hasComplete(p, kept)
	for _, id := range dropped {
		if p.recovery != nil || unproven && (slices.Contains(p.leadership.ISR, id) || !p.reportedEmpty(id)) {
			return id, true
		}
	}
	return cluster.NoBroker, false
}

// ListPartitionReassignments is the request for the reassignments in progress, all or those of the partitions. Reply:
// ListPartitionReassignmentsResult.
type ListPartitionReassignments struct {
	All        bool
	Partitions []cluster.TopicPartition
}

// ListPartitionReassignmentsResult is the reply to ListPartitionReassignments, in order of topic and partition.
type ListPartitionReassignmentsResult struct {
	Err        cluster.ErrorCode
	Partitions []OngoingReassignment
}

// OngoingReassignment is a reassignment in progress.
type OngoingReassignment struct {
	cluster.TopicPartition
	Assignment cluster.ReplicaAssignment
}

func (ListPartitionReassignments) request()     {}
func (ListPartitionReassignmentsResult) reply() {}

// handleListPartitionReassignments returns the reassignments in progress, all or those of the named partitions.
func (c *Core) handleListPartitionReassignments(ev ListPartitionReassignments) error {
	result := ListPartitionReassignmentsResult{}
	add := func(p *partitionContext) {
		if p.isReassigned() {
			result.Partitions = append(result.Partitions, OngoingReassignment{p.TopicPartition, p.assignment.Clone()})
		}
	}
	if ev.All {
		for p := range c.ctx.partitions() {
			add(p)
		}
	}
	tps := slices.Clone(ev.Partitions)
	slices.SortFunc(tps, cluster.TopicPartition.Compare)
	for _, tp := range slices.Compact(tps) {
		if p := c.ctx.partition(tp); p != nil {
			add(p)
		}
	}
	c.reply(result)
	return nil
}

// reassign starts reassignments and completes those with nothing to copy.
func (c *Core) reassign(all []*reassignment) error {
	rs := slices.DeleteFunc(slices.Clone(all), func(r *reassignment) bool { return r.err != cluster.None })
	if len(rs) == 0 {
		return nil
	}
	changed := slices.DeleteFunc(slices.Clone(rs), func(r *reassignment) bool { return r.to.Equal(r.p.assignment) })
	if err := c.changeAssignments(changed); err != nil {
		return err
	}
	settled := make([]*partitionContext, len(rs))
	for i, r := range rs {
		settled[i] = r.p
	}
	if err := c.refreshISRs(settled); err != nil {
		return err
	}
	var waiting, done []*partitionContext
	for _, r := range rs {
		switch {
		case r.err != cluster.None:
		case c.canComplete(r.p):
			done = append(done, r.p)
		default:
			waiting = append(waiting, r.p)
		}
	}
	if err := c.announceReassignments(waiting); err != nil {
		return err
	}
	return c.completeReassignments(done)
}

// changeAssignments writes the topic nodes of reassignments that change the assignment. If a reassignment is replaced
// or cancelled, the replicas that it was adding first leave the ISR. So the ISR never has a replica that is not
// assigned (Kafka does it the other way round).
func (c *Core) changeAssignments(rs []*reassignment) error {
	unneeded := map[*reassignment][]replicaRef{}
	var all []replicaRef
	for _, r := range rs {
		for _, id := range difference(r.p.assignment.Replicas, r.to.Replicas) {
			unneeded[r] = append(unneeded[r], replicaRef{r.p, id})
			all = append(all, replicaRef{r.p, id})
		}
	}
	if err := c.changeReplicaStates(all, OfflineReplica); err != nil {
		return err
	}
	targets := map[*partitionContext]cluster.ReplicaAssignment{}
	for _, r := range rs {
		if slices.ContainsFunc(unneeded[r], isNotOffline) {
			r.fail(cluster.UnknownServerError, "The ISR of partition %s could not be written.", r.p)
			c.armPartitionRetry()
			continue
		}
		targets[r.p] = r.to
	}
	failed, err := c.writeAssignments(targets)
	if err != nil {
		return err
	}
	var gone []replicaRef
	var leaderless []*partitionContext
	for _, r := range rs {
		if why, ok := failed[r.p.topic]; ok && r.err == cluster.None {
			r.fail(cluster.UnknownServerError, "%s", why)
		}
		if r.err == cluster.None {
			r.p.assignment = r.to
			gone = append(gone, unneeded[r]...)
		}
		if r.p.state == OnlinePartition && !c.ctx.leaderOnline(r.p) {
			leaderless = append(leaderless, r.p)
		}
	}
	if err := c.deleteReplicas(gone); err != nil {
		return err
	}
	// The leader was one of the replicas that the reassignment was adding.
	if _, err := c.changePartitionStates(leaderless, OfflinePartition, 0); err != nil {
		return err
	}
	_, err = c.changePartitionStates(leaderless, OnlinePartition, OfflineStrategy)
	return err
}

func isNotOffline(r replicaRef) bool {
	s := r.replicaState(r.id)
	return s != OfflineReplica && s != NonExistentReplica
}

// deleteReplicas makes brokers delete offline replicas that are no longer assigned. It does not wait for the answers. A
// broker that has not confirmed is asked again when it next registers. The offline replicas of klamm's brokers are
// recorded in the store (W20: in Kafka they stay for ever). A broker that cannot delete others now looks for unassigned
// replicas at its next start.
func (c *Core) deleteReplicas(rs []replicaRef) error {
	if err := c.leaveReplicas(rs); err != nil {
		return err
	}
	for _, r := range rs {
		if r.removedFrom = without(r.removedFrom, r.id); r.replicaState(r.id) != NonExistentReplica {
			r.removedFrom = append(r.removedFrom, r.id)
		}
	}
	for _, target := range []ReplicaState{ReplicaDeletionStarted, ReplicaDeletionSuccessful, NonExistentReplica} {
		rs = slices.DeleteFunc(slices.Clone(rs), func(r replicaRef) bool { return r.replicaState(r.id) == NonExistentReplica })
		if err := c.changeReplicaStates(rs, target); err != nil {
			return err
		}
	}
	return nil
}

// deleteAgain repeats the deletion of moved replicas that a broker has not confirmed, after it has registered again.
// The first request may have been for the former registration, and been refused or dropped.
func (c *Core) deleteAgain(ids []cluster.BrokerID) {
	b := c.newBatch()
	for p := range c.ctx.partitions() {
		for _, id := range p.removedFrom {
			if slices.Contains(ids, id) && !p.forgotten() && !slices.Contains(p.assignment.Replicas, id) {
				b.addStopReplica(p, id, true)
			}
		}
	}
	b.send()
}

// leaveReplicas records the replicas that klamm brokers must remove later, because they or their log dirs are offline.
func (c *Core) leaveReplicas(rs []replicaRef) error {
	type key struct {
		broker cluster.BrokerID
		topic  TopicRef
	}
	at := map[key]int{}
	var records []Leftover
	for _, r := range rs {
		if c.ctx.isReplicaOnlineOrShuttingDown(r.partitionContext, r.id) || !c.ctx.klamm[r.id] || r.topic.ID.IsZero() {
			continue
		}
		k := key{r.id, r.topic.TopicRef}
		if _, known := at[k]; !known {
			at[k] = len(records)
			records = append(records, Leftover{Broker: r.id, TopicRef: r.topic.TopicRef, At: c.now})
		}
		records[at[k]].Partitions = append(records[at[k]].Partitions, r.Partition)
	}
	return chunks(c, records, func(records []Leftover) error {
		items, err := c.remove(RecordLeftovers{records}, len(records))
		for i := range items {
			if items[i].Status != ItemOK {
				c.noteBroker(Warn, "could not record replicas that an absent broker must remove: they may stay on its disk", records[i].Broker, itemError(records[i].Name, items[i]))
			}
		}
		return err
	})
}

// prepareReassignments refreshes the state of partitions before their requests are checked.
func (c *Core) prepareReassignments(tps []cluster.TopicPartition) error {
	ps := c.ctx.partitionsNamed(tps)
	if err := c.learnLeaderships(ps); err != nil {
		return err
	}
	return c.refreshISRs(ps)
}

// learnLeaderships reads the state nodes of partitions without a leadership. They may exist: an earlier term wrote the
// node and this one could not read it, or the first write was applied and seemed to fail. Such a partition is not new,
// and treating it as new would move it away from its only data.
func (c *Core) learnLeaderships(ps []*partitionContext) error {
	var unknown []*partitionContext
	var tps []cluster.TopicPartition
	for _, p := range ps {
		if p.leadership == nil && !p.forgotten() {
			unknown, tps = append(unknown, p), append(tps, p.TopicPartition)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	results, err := c.readStates(tps)
	if err == nil {
		err = c.checkFenced(results)
	}
	if err != nil {
		return err
	}
	b := c.newBatch()
	var elections []*partitionContext
	for i, p := range unknown {
		switch r := results[i]; r.Status {
		case ItemOK:
			if c.adopt(b, p, r.State) {
				elections = append(elections, p)
			}
			p.unread = p.leadership == nil
		case ItemNoNode:
			p.unread = false
		default:
			p.unread = true
			c.partitionFailed(p, OnlinePartition, itemError("read the state", r))
			c.armPartitionRetry()
		}
	}
	if _, err := c.elect(b, elections, OfflineStrategy); err != nil {
		return err
	}
	b.send()
	return nil
}

// canComplete reports whether phase B can run: there is nothing to copy, or all target replicas are in sync and one of
// them can lead. While logs are compared, any replica may be the only complete one, so none is removed. Nor is one
// removed before a target replica is known to be complete.
func (c *Core) canComplete(p *partitionContext) bool {
	if !p.assignment.BeingReassigned() || p.leadership == nil {
		return !p.unread
	}
	if p.recovery != nil {
		return false
	}
	target := targetOf(p.assignment)
	inSync := func(id cluster.BrokerID) bool { return slices.Contains(p.leadership.ISR, id) }
	return len(filter(target, inSync)) == len(target) && c.hasComplete(p, target) &&
		slices.ContainsFunc(target, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) })
}

// announceReassignments is phase A. It sends a new leader epoch to all replicas, including new ones.
func (c *Core) announceReassignments(ps []*partitionContext) error {
	bumped, err := c.bumpLeaderEpochs(ps)
	if err != nil {
		return err
	}
	b := c.newBatch()
	for _, p := range bumped {
		// A member of the ISR has acknowledged records. As a new replica it would lead even if it has lost them.
		fresh := difference(p.assignment.Adding, p.leadership.ISR)
		b.addLeaderAndISR(p, difference(p.assignment.Replicas, fresh), false)
		b.addLeaderAndISR(p, fresh, true)
	}
	for _, p := range ps {
		for _, id := range p.assignment.Adding {
			c.bringUp(p, id)
		}
		c.watchState(p)
	}
	b.send()
	return nil
}

// bringUp sets the state of a replica that is being added: New, or Offline if its broker is absent.
func (c *Core) bringUp(p *partitionContext, id cluster.BrokerID) {
	p.removedFrom = without(p.removedFrom, id)
	r := replicaRef{p, id}
	online := c.ctx.isReplicaOnline(p, id)
	if p.replicaState(id) == NonExistentReplica {
		c.markReplica(r, NewReplica)
	}
	switch state := p.replicaState(id); {
	case state == NewReplica && !online:
		c.markReplica(r, OfflineReplica)
	case state == OfflineReplica && online:
		c.markReplica(r, OnlineReplica)
	}
}

// bumpLeaderEpochs writes the states of partitions with the next leader epoch and no other change. It returns the
// partitions that were written (Kafka: updateLeaderEpoch).
func (c *Core) bumpLeaderEpochs(ps []*partitionContext) (bumped []*partitionContext, err error) {
	remaining := slices.DeleteFunc(slices.Clone(ps), func(p *partitionContext) bool { return p.leadership == nil })
	for round := 0; len(remaining) > 0; round++ {
		if round == maxConflictRounds {
			c.armPartitionRetry()
			break
		}
		writes := make([]PartitionStateWrite, len(remaining))
		for i, p := range remaining {
			s := *p.leadership
			s.LeaderEpoch++
			s.ControllerEpoch = c.ctx.epoch
			writes[i] = PartitionStateWrite{p.TopicPartition, s}
		}
		results, err := c.setStates(writes)
		if err != nil {
			return nil, err
		}
		var again []*partitionContext
		for i, p := range remaining {
			switch r := results[i]; r.Status {
			case ItemOK:
				p.leadership = &r.State
				bumped = append(bumped, p)
			case ItemConflict:
				p.leadership = &r.State
				again = append(again, p)
			default:
				c.note(Warn, "could not write a leader epoch, retrying", p.Topic, itemError(p.String(), r))
				c.armPartitionRetry()
			}
		}
		remaining = again
	}
	sortPartitions(bumped)
	return bumped, nil
}

// completeReassignments is phase B.
func (c *Core) completeReassignments(ps []*partitionContext) error {
	ps, err := c.completeAfterHandover(ps)
	if err != nil || len(ps) == 0 {
		return err
	}
	former := map[*partitionContext]cluster.ReplicaAssignment{}
	var toElect, toTell []*partitionContext
	for _, p := range ps {
		former[p] = p.assignment
		for _, id := range p.assignment.Adding {
			c.bringUp(p, id)
			if p.replicaState(id) == NewReplica {
				c.markReplica(replicaRef{p, id}, OnlineReplica)
			}
		}
		p.assignment = cluster.ReplicaAssignment{Replicas: targetOf(p.assignment)}
		switch {
		case p.leadership != nil && slices.Contains(p.assignment.Replicas, p.leadership.Leader) && c.ctx.leaderOnline(p):
			toTell = append(toTell, p)
		case p.leadership == nil || slices.ContainsFunc(p.assignment.Replicas, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) }):
			toElect = append(toElect, p)
		}
	}
	if _, err := c.changePartitionStates(toElect, OnlinePartition, ReassignStrategy); err != nil {
		return err
	}
	if err := c.announceAssignments(toTell); err != nil {
		return err
	}
	return c.dropRemoved(ps, former)
}

// dropRemoved ends phase B. Replicas outside of the target leave the ISR and are deleted, and the topic node has the
// target alone. If a write fails, the partition stays in its reassignment, and the timer retries.
func (c *Core) dropRemoved(ps []*partitionContext, former map[*partitionContext]cluster.ReplicaAssignment) error {
	var removed []replicaRef
	stays := map[*partitionContext]bool{}
	for _, p := range ps {
		if l := p.leadership; l != nil && l.Leader != cluster.NoBroker && !slices.Contains(p.assignment.Replicas, l.Leader) {
			stays[p] = true // the election failed, so the leader must stay
			continue
		}
		for _, r := range p.replicas {
			if !slices.Contains(p.assignment.Replicas, r.id) {
				removed = append(removed, replicaRef{p, r.id})
			}
		}
	}
	if err := c.changeReplicaStates(removed, OfflineReplica); err != nil {
		return err
	}
	targets := map[*partitionContext]cluster.ReplicaAssignment{}
	for _, r := range removed {
		stays[r.partitionContext] = stays[r.partitionContext] || isNotOffline(r)
	}
	for _, p := range ps {
		switch {
		case stays[p]:
			p.assignment = former[p] // set it before the write, which writes the whole topic node
		case !former[p].Equal(p.assignment):
			targets[p] = p.assignment
		}
	}
	failed, err := c.writeAssignments(targets)
	if err != nil {
		return err
	}
	var gone []replicaRef
	var finished []*partitionContext
	ends := map[cluster.TopicPartition][]cluster.BrokerID{}
	for _, p := range ps {
		if _, unwritten := failed[p.topic]; unwritten || stays[p] {
			p.assignment = former[p]
			c.armPartitionRetry()
			continue
		}
		finished = append(finished, p)
		c.unwatchState(p)
		ends[p.TopicPartition] = p.assignment.Replicas
		if former[p].BeingReassigned() {
			c.note(Info, "reassignment completed", p.Topic, fmt.Sprintf("%s: %v", p, p.assignment.Replicas))
		}
	}
	for _, r := range removed {
		if !slices.Contains(r.assignment.Replicas, r.id) {
			gone = append(gone, r)
		}
	}
	if err := c.deleteReplicas(gone); err != nil {
		return err
	}
	if len(finished) > 0 {
		c.sendUpdateMetadata(c.ctx.brokerIDs(), finished...)
	}
	return c.removeFromReassignNode(func(t ReassignmentTarget) bool {
		replicas, finished := ends[t.TopicPartition]
		return finished && slices.Equal(replicas, t.Replicas)
	})
}

// completeWhatCan completes the reassignments that can end, after a possible change of the ISR.
func (c *Core) completeWhatCan(ps []*partitionContext) error {
	ps = slices.DeleteFunc(slices.Clone(ps), func(p *partitionContext) bool { return !p.isReassigned() })
	if err := c.refreshISRs(ps); err != nil {
		return err
	}
	return c.completeReassignments(slices.DeleteFunc(ps, func(p *partitionContext) bool { return !c.canComplete(p) }))
}

// completeAfterElections completes the reassignments that waited for an election, which changes the ISR without a
// request of the leader. It runs at the end of each event, because elections happen in the middle of other steps.
func (c *Core) completeAfterElections() error {
	if c.ctx == nil || len(c.ctx.electedInMove) == 0 {
		return nil
	}
	ps := slices.DeleteFunc(c.ctx.electedInMove, func(p *partitionContext) bool { return c.ctx.partition(p.TopicPartition) != p })
	c.ctx.electedInMove = nil
	sortPartitions(ps)
	return c.completeWhatCan(slices.Compact(ps))
}

// resumeReassignmentsOn continues reassignments to brokers that have just started. It starts them again with a new
// leader epoch, as Kafka does (onBrokerStartup).
func (c *Core) resumeReassignmentsOn(ids []cluster.BrokerID) error {
	return c.resumeSome(func(p *partitionContext) bool {
		return slices.ContainsFunc(targetOf(p.assignment), func(id cluster.BrokerID) bool { return slices.Contains(ids, id) })
	})
}

// resumeReassignments continues all reassignments, at a failover and after a failed write.
func (c *Core) resumeReassignments() error {
	return c.resumeSome(func(*partitionContext) bool { return true })
}

func (c *Core) resumeSome(wanted func(*partitionContext) bool) error {
	var rs []*reassignment
	var ps []*partitionContext
	for p := range c.ctx.partitions() {
		if p.isReassigned() && wanted(p) {
			rs, ps = append(rs, &reassignment{p: p, to: p.assignment}), append(ps, p)
		}
	}
	if err := c.learnLeaderships(ps); err != nil {
		return err
	}
	return c.reassign(rs)
}
