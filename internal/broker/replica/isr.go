package replica

import (
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
)

// isrState is the in-sync replica set of a led partition: the set that the controller has confirmed, and at most one
// change that waits for confirmation (Kafka: CommittedPartitionState, PendingExpandIsr, PendingShrinkIsr).
type isrState struct {
	committed []cluster.BrokerID
	eligible  []cluster.BrokerID // see eligible.go
	pending   *isrChange
}

// isrChange is an ISR that was proposed to the controller. Its address identifies the proposal: a response for a change
// that is not the partition's pending one is outdated.
type isrChange struct {
	added    cluster.BrokerID // NoBroker for a shrink, or a release of eligible replicas
	proposed cluster.LeaderAndISR
	epochs   []cluster.BrokerEpoch // parallel to proposed.ISR
	// parked is set when nothing is in flight, because the controller refused the change with an error that normally
	// brings new metadata.
	parked bool
}

// inMaximal reports whether the broker is in the maximal ISR. That includes a proposed new member and the members whose
// removal is proposed, because it is always safe to count more replicas.
func (s *isrState) inMaximal(id cluster.BrokerID) bool {
	return contains(s.committed, id) || s.pending != nil && s.pending.added == id
}

// maximalSize is the number of members of the maximal ISR.
func (s *isrState) maximalSize() int {
	if s.pending != nil && s.pending.added != cluster.NoBroker {
		return len(s.committed) + 1
	}
	return len(s.committed)
}

// mayExpandLocked reports whether a follower with this log end offset should join the ISR. It must be alive and have
// reached both the high watermark and the first offset of this leadership. Without the latter, its election could lose
// records that were committed under the previous leader. The caller holds mu at least for reading.
func (p *Partition) mayExpandLocked(id cluster.BrokerID, endOffset int64) bool {
	return p.isLeaderLocked() && p.mu.isr.pending == nil && !contains(p.mu.isr.committed, id) &&
		!p.lacksPromisedLocked(endOffset) &&
		endOffset >= p.mu.log.HighWatermark() && endOffset >= p.mu.epochStart && p.env.metadata.Image().HasBroker(id)
}

// hasLostRecordsLocked reports whether a member of the ISR fetches records that it has acknowledged before. That
// happens if it lost its disk while all brokers were down. It must leave the ISR at once, because a reassignment to it
// would delete the complete replicas. (Kafka waits for replica.lag.time.max.ms.) The caller holds mu.
func (p *Partition) hasLostRecordsLocked(id cluster.BrokerID, endOffset int64) bool {
	return endOffset < p.mu.log.HighWatermark() && contains(p.mu.isr.committed, id)
}

// hasUnassignedMemberLocked reports whether the ISR contains a replica that is not in the assignment. At the end of a
// reassignment, the leader receives the target replicas before the controller shrinks the ISR. The removed replicas
// have stopped fetching, but the store still lists them in the assignment and the ISR, so a new controller can elect
// one. The high watermark must therefore wait until they have left the ISR. (Kafka's leader ignores them.) The caller
// holds mu at least for reading.
func (p *Partition) hasUnassignedMemberLocked() bool {
	for _, id := range p.mu.isr.committed {
		if !contains(p.mu.assignment.Replicas, id) {
			return true
		}
	}
	return false
}

// expandISR proposes the follower for the ISR if the conditions still hold.
func (p *Partition) expandISR(id cluster.BrokerID, endOffset int64) {
	p.mu.Lock()
	if !p.mayExpandLocked(id, endOffset) || !p.hasFollowerLocked(id) {
		p.mu.Unlock()
		return
	}
	isr := append(append(make([]cluster.BrokerID, 0, len(p.mu.isr.committed)+1), p.mu.isr.committed...), id)
	change := p.proposeLocked(isr, id)
	p.mu.Unlock()
	p.submit(change)
}

// checkISR checks a led partition periodically. It removes lagging followers from the ISR. It also repeats a change
// that the controller refused if no new metadata followed, so that the response of an outdated controller does not
// freeze the ISR.
//
// The high watermark advances if its obstacle is gone, for instance because a follower that was about to join has
// stopped fetching, or because min.insync.replicas was lowered. (Kafka waits for the next append or fetch.)
func (p *Partition) checkISR(now time.Time) {
	p.mu.RLock()
	p.noteFollowedISRLocked()
	if p.advanceHighWatermarkLocked(now) {
		defer p.env.highWatermarkMoved(p.tp) // runs after the locks below are released
	}
	hasOthers := len(p.mu.assignment.Replicas) > 1 || len(p.mu.isr.committed) > 1 || len(p.mu.isr.eligible) > 0
	led := p.isLeaderLocked() && hasOthers
	act := led && (p.mu.isr.pending != nil && p.mu.isr.pending.parked || p.mu.isr.pending == nil && len(p.laggingLocked(now)) > 0)
	p.mu.RUnlock()
	if !act {
		return
	}
	p.mu.Lock()
	var change *isrChange
	if pending := p.mu.isr.pending; pending != nil && pending.parked {
		pending.parked = false
		change = pending
	} else {
		change = p.proposeShrinkLocked(now)
	}
	p.mu.Unlock()
	if change != nil {
		p.submit(change)
	}
}

// shrinkISR removes lagging followers from the ISR, unless another change is pending.
func (p *Partition) shrinkISR(now time.Time) {
	p.mu.Lock()
	change := p.proposeShrinkLocked(now)
	p.mu.Unlock()
	if change != nil {
		p.submit(change)
	}
}

// proposeSameISR proposes the present ISR, to update the rest of the partition's state. It does nothing if another
// change is pending, or if isDueLocked returns false.
func (p *Partition) proposeSameISR(isDueLocked func() bool) {
	p.mu.Lock()
	if p.mu.isr.pending != nil || !isDueLocked() {
		p.mu.Unlock()
		return
	}
	change := p.proposeLocked(p.mu.isr.committed, cluster.NoBroker)
	p.mu.Unlock()
	p.submit(change)
}

// proposeShrinkLocked proposes the ISR without lagging followers, or returns nil. The caller holds mu for writing.
func (p *Partition) proposeShrinkLocked(now time.Time) *isrChange {
	if p.mu.isr.pending != nil || !p.isLeaderLocked() {
		return nil
	}
	lagging := p.laggingLocked(now)
	if len(lagging) == 0 {
		return nil
	}
	isr := slices.DeleteFunc(slices.Clone(p.mu.isr.committed), func(id cluster.BrokerID) bool { return contains(lagging, id) })
	return p.proposeLocked(isr, cluster.NoBroker)
}

// laggingLocked lists the ISR members that have not caught up within the allowed lag.
func (p *Partition) laggingLocked(now time.Time) []cluster.BrokerID {
	if len(p.mu.isr.committed) < 2 {
		return nil
	}
	end := p.mu.log.LogEndOffset()
	var lagging []cluster.BrokerID
	p.followers.Lock()
	defer p.followers.Unlock()
	for _, id := range p.mu.isr.committed {
		if id == p.env.self {
			continue
		}
		if i := p.followerIndexLocked(id); i < 0 || !p.followers.list[i].caughtUp(end, now, p.env.lagMax) {
			lagging = append(lagging, id)
		}
	}
	return lagging
}

// proposeLocked makes the ISR the pending one. The caller holds mu for writing.
func (p *Partition) proposeLocked(isr []cluster.BrokerID, added cluster.BrokerID) *isrChange {
	change := &isrChange{added: added, epochs: make([]cluster.BrokerEpoch, len(isr)), proposed: cluster.LeaderAndISR{
		Leader: p.env.self, LeaderEpoch: p.mu.leaderEpoch, ISR: isr, Recovery: cluster.Recovered,
		Eligible: p.eligibleWithLocked(isr), PartitionEpoch: p.mu.partitionEpoch, ControllerEpoch: p.mu.controllerEpoch,
	}}
	p.followers.Lock()
	for i, id := range isr {
		// Kafka's ZooKeeper brokers send -1 for all members. klamm sends the broker epochs that followers have in their
		// fetches.
		change.epochs[i] = cluster.NoBrokerEpoch
		if j := p.followerIndexLocked(id); j >= 0 {
			change.epochs[i] = p.followers.list[j].brokerEpoch
		}
	}
	p.followers.Unlock()
	p.mu.isr.pending = change
	return change
}

// submit passes the change to the sender. The caller holds no lock, because the sender may call done at once.
func (p *Partition) submit(change *isrChange) {
	p.mu.RLock()
	var id cluster.TopicID
	if p.mu.log != nil {
		id = p.mu.log.TopicID()
	}
	p.mu.RUnlock()
	p.env.isr.submit(&alterPartitionItem{
		tp: p.tp, topicID: id, proposed: change.proposed, epochs: change.epochs,
		shrinks: change.added == cluster.NoBroker && !change.resigns(),
		done:    func(s cluster.LeaderAndISR, code cluster.ErrorCode) { p.isrAnswered(change, s, code) },
	})
}

// isrAnswered applies the controller's response to a change.
func (p *Partition) isrAnswered(change *isrChange, answer cluster.LeaderAndISR, code cluster.ErrorCode) {
	var wake, again bool
	p.mu.Lock()
	switch {
	case p.mu.isr.pending != change:
		// A LeaderAndIsr request has changed the leadership or the ISR, so the response is outdated.
	case code == cluster.None:
		wake = p.commitISRLocked(change, answer)
	case change.resigns():
		if change.parked = code == cluster.NewLeaderElected; !change.parked {
			p.mu.isr.pending = nil // a late success does no harm, because every member of the ISR still counts
		}
	default:
		p.env.counters.failedISRUpdates.Add(1)
		again = p.isrRefusedLocked(change, code)
		// The refused follower does not hold back the high watermark any longer, unless it counts as caught up. Advance
		// the watermark here: if the other followers have fetched everything, no further fetch would do it. (Kafka
		// waits for the next append.)
		wake = p.mu.isr.pending == nil && p.advanceHighWatermarkLocked(time.Now())
	}
	p.mu.Unlock()
	if wake {
		p.env.highWatermarkMoved(p.tp)
	}
	if again {
		p.submit(change)
	}
}

// commitISRLocked adopts the stored state, and reports whether it has.
func (p *Partition) commitISRLocked(change *isrChange, answer cluster.LeaderAndISR) bool {
	releases := slices.Equal(change.proposed.ISR, p.mu.isr.committed)
	unreleased := releases && len(answer.Eligible) > len(change.proposed.Eligible) // version 0 has no error for that
	if answer.LeaderEpoch != p.mu.leaderEpoch || answer.PartitionEpoch < p.mu.partitionEpoch || unreleased {
		p.env.counters.failedISRUpdates.Add(1)
		change.parked = true
		return false
	}
	p.setISRLocked(answer.ISR, answer.Eligible)
	p.mu.partitionEpoch = answer.PartitionEpoch
	p.noteAbsentLocked()
	if change.added != cluster.NoBroker {
		p.env.counters.isrExpands.Add(1)
	} else if !releases {
		p.env.counters.isrShrinks.Add(1)
	}
	p.advanceHighWatermarkLocked(time.Now())
	return true
}

// isrRefusedLocked handles a refused change. It returns true if the caller should submit it again.
func (p *Partition) isrRefusedLocked(change *isrChange, code cluster.ErrorCode) bool {
	switch refusalOf(code) {
	case notApplied:
		p.mu.isr.pending = nil
		return false
	case outdated:
		// A LeaderAndIsr request normally follows. If none comes, checkISR repeats the change.
		change.parked = true
		return false
	default:
		return true
	}
}
