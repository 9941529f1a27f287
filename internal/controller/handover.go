package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A leader acknowledges records with acks=1 before its followers have them, so its successor may lack some. In a crash
// that is the producer's risk. But the controller also replaces leaders that work: in a preferred election, and when a
// reassignment ends or is cancelled. A handover comes before each of these. (Kafka has none, and loses the records.)
// It also comes before a deletion, because a restoration may have to elect a follower.
//
//  1. The controller repeats LeaderAndIsr to the leader, with the mark Handover. From then on the leader only
//     acknowledges records that its whole ISR has (see package replica).
//  2. The answer says whether the ISR also has all that the leader has acknowledged before. If not, the controller asks
//     again, for up to handoverWaitMs.
//  3. The controller elects the successor, or leaves the leader in place if the time is over.
//
// The handover lasts until the leader gets the partition's state without the mark: the election, the same state again,
// or the first request of another controller. No timer ends it, because the leader cannot know whether its successor
// has been elected. So nothing is stored, and no delay or failover can lose a record.
//
// Brokers that do not know the mark give no answer to it, and are replaced at once. A leader that stops, or whose disk
// is full or hangs, hands over by itself before it asks for a successor.

const (
	// handoverWaitMs limits the wait for a slow follower, which also delays the producers with acks=1.
	handoverWaitMs = 3000
	// The pauses between the questions to a leader double from handoverPollMs to handoverPollMaxMs.
	handoverPollMs, handoverPollMaxMs = 10, 500
	// handoverRetryMs is the pause before a reassignment tries again to replace a leader.
	handoverRetryMs = 10_000
)

// putOffReason says why a leader stays.
const putOffReason = "the leader has not confirmed in time that its in-sync replicas have all records with acks=1"

// HandoverID numbers the handovers of a term from 1. A late answer to an earlier one proves nothing, because the leader
// has gone on alone since.
type HandoverID int64

// handover is the state of a partition whose leader was asked to hand over.
type handover struct {
	id    HandoverID
	waits int // the handoverWaits that have it
	// isBehind is set from an answer that the ISR lacks records until the next question.
	isBehind bool
	// readyIn is the leader epoch for which the leader has answered that the ISR lacks nothing, or NoLeaderEpoch.
	readyIn cluster.LeaderEpoch
}

// handoverWait is the rest of an event, which continues when leaders have handed over, or at a time.
type handoverWait struct {
	handovers           []partitionHandover // without any, only the time counts
	began, askAt, until Time
	then                func() error
	// answer is Core.unanswered for then. owed is the change to handle again if the store refuses an operation of then.
	// Both may be nil.
	answer *Answer
	owed   Event
}

type partitionHandover struct {
	p *partitionContext
	*handover
}

// lasts reports whether neither an election nor a deletion has ended a handover.
func (c *Core) lasts(h partitionHandover) bool { return h.p.handover == h.handover && !c.isGone(h.p) }

// isGone reports whether the topic of a partition from an earlier event has been deleted or replaced.
func (c *Core) isGone(p *partitionContext) bool {
	return c.ctx.partition(p.TopicPartition) != p || p.forgotten()
}

// needsHandover reports whether the partition has a working leader whose replacement could lose records.
func (c *Core) needsHandover(p *partitionContext) bool {
	if p.state != OnlinePartition || !c.ctx.leaderOnline(p) || !c.ctx.brokers[p.leadership.Leader].Klamm {
		return false
	}
	return p.handover == nil || p.handover.readyIn != p.leadership.LeaderEpoch
}

// afterHandover calls w.then when the leaders of the partitions have handed over, or their time is over. That is at
// once if none has to. The leaders that w.then does not replace go on as before.
func (c *Core) afterHandover(ps []*partitionContext, w handoverWait) error {
	if !slices.ContainsFunc(ps, c.needsHandover) {
		return w.then()
	}
	if w.answer != nil {
		c.unanswered = nil
	}
	b := c.newBatch()
	for _, p := range ps {
		if p.handover == nil && c.needsHandover(p) {
			c.ctx.lastHandover++
			p.handover = &handover{id: c.ctx.lastHandover, readyIn: cluster.NoLeaderEpoch}
			b.repeatToLeader(p)
		}
		if p.handover != nil {
			p.handover.waits++
			w.handovers = append(w.handovers, partitionHandover{p, p.handover})
		}
	}
	b.send()
	w.began, w.askAt, w.until = c.now, c.now+handoverPollMs, c.now+handoverWaitMs
	c.ctx.handoverWaits = append(c.ctx.handoverWaits, &w)
	return nil
}

// noteHandovers takes the answers of a leader from its reply to LeaderAndIsr.
func (c *Core) noteHandovers(ev LeaderAndISRReply) {
	if len(c.ctx.handoverWaits) == 0 {
		return
	}
	isBehind := map[cluster.TopicPartition]bool{}
	for _, pe := range ev.Partitions {
		if pe.ISRIsBehind {
			isBehind[pe.TopicPartition] = true
		}
	}
	for _, t := range ev.Request.Topics {
		for _, asked := range t.Partitions {
			p := c.ctx.partitionOf(t.TopicRef, asked.Partition)
			if p == nil || p.handover == nil || p.handover.id != asked.Handover {
				continue
			}
			if p.handover.isBehind = isBehind[p.TopicPartition]; !p.handover.isBehind {
				p.handover.readyIn = asked.State.LeaderEpoch
			}
		}
	}
}

// askLeadersAgain runs when TimerHandover fires.
func (c *Core) askLeadersAgain() error {
	c.ctx.handoverTimerAt = 0
	b := c.newBatch()
	for _, w := range c.ctx.handoverWaits {
		if c.now < w.askAt || c.now >= w.until {
			continue
		}
		w.askAt = c.now + min(c.now-w.began, handoverPollMaxMs)
		for _, h := range w.handovers {
			if c.lasts(h) && h.isBehind {
				h.isBehind = false
				b.repeatToLeader(h.p)
			}
		}
	}
	b.send()
	return nil
}

// endHandoverWaits follows each event. It continues the events whose wait is over, each like an event of its own.
func (c *Core) endHandoverWaits() {
	for c.ctx != nil {
		i := slices.IndexFunc(c.ctx.handoverWaits, c.isOver)
		if i < 0 {
			c.setHandoverTimer()
			return
		}
		w := c.ctx.handoverWaits[i]
		c.ctx.handoverWaits = slices.Delete(c.ctx.handoverWaits, i, i+1)
		c.unanswered = w.answer
		if w.owed != nil {
			c.emit(Continued{w.owed})
		}
		c.conclude(w.owed, c.followUp(w.then()))
		if c.ctx != nil {
			c.releaseLeaders(w)
		}
	}
}

func (c *Core) isOver(w *handoverWait) bool {
	isAwaited := func(h partitionHandover) bool { return c.lasts(h) && c.needsHandover(h.p) }
	return c.now >= w.until || len(w.handovers) > 0 && !slices.ContainsFunc(w.handovers, isAwaited)
}

// releaseLeaders ends the handovers that have led to no election, unless another event waits for them.
func (c *Core) releaseLeaders(w *handoverWait) {
	b := c.newBatch()
	for _, h := range w.handovers {
		if h.waits--; h.waits == 0 && c.lasts(h) {
			h.p.handover = nil
			b.repeatToLeader(h.p)
		}
	}
	b.send()
}

func (c *Core) setHandoverTimer() {
	var at Time
	for _, w := range c.ctx.handoverWaits {
		at = earlier(at, min(w.askAt, w.until))
	}
	switch {
	case at == c.ctx.handoverTimerAt:
	case at == 0:
		c.emit(CancelTimer{TimerHandover})
	default:
		c.emit(StartTimer{TimerHandover, int64(max(at-c.now, 1))})
	}
	c.ctx.handoverTimerAt = at
}

// refuseHandoverWaits answers the waiting requests at the end of a term.
func (c *Core) refuseHandoverWaits() {
	for _, w := range c.ctx.handoverWaits {
		if w.answer != nil {
			c.emit(*w.answer)
		}
	}
}

// ---- the changes that need a handover

// toPrefer returns the partitions whose leader a preferred election would replace.
func (c *Core) toPrefer(tps []cluster.TopicPartition) []*partitionContext {
	return slices.DeleteFunc(c.ctx.partitionsNamed(tps), func(p *partitionContext) bool {
		if code, _ := c.checkElection(p, PreferredElection); code != cluster.None {
			return true
		}
		_, possible := electLeader(PreferredReplicaStrategy, c.candidates(p, PreferredReplicaStrategy))
		return !possible
	})
}

// dropsLeader reports whether a partition is led by a replica that its reassignment adds, and that a new target lacks.
// Such a replica goes at once.
func (p *partitionContext) dropsLeader(target []cluster.BrokerID) bool {
	return p != nil && p.leadership != nil && !p.forgotten() && slices.Contains(p.assignment.Adding, p.leadership.Leader) &&
		!slices.Contains(target, p.leadership.Leader)
}

// enqueueAfterHandover queues topics for deletion when their leaders have handed over, or their time is over. A
// deletion stops the followers, and the leader's broker may be down when the topic is restored. Until it is queued, the
// topic is like any other, so its leaders can be replaced.
func (c *Core) enqueueAfterHandover(markers []Marker) error {
	var ps []*partitionContext
	var newest int64
	for _, k := range markers {
		newest = max(newest, k.Czxid)
		if t := c.ctx.topics[k.Topic]; t != nil && t.deletion == nil && c.tdm().isRestorable(t, k.Trash) {
			ps = append(ps, t.partitions...)
		}
	}
	ps = slices.DeleteFunc(ps, func(p *partitionContext) bool {
		return p.leadership == nil || len(p.assignment.Replicas) < 2 || c.ctx.silent[p.leadership.Leader]
	})
	if !slices.ContainsFunc(ps, c.needsHandover) {
		return c.tdm().enqueue(markers)
	}
	return c.afterHandover(ps, handoverWait{owed: TopicDeletion{}, then: func() error {
		late := slices.DeleteFunc(ps, func(p *partitionContext) bool { return c.isGone(p) || !c.needsHandover(p) })
		if len(late) > 0 {
			c.note(Warn, "a deletion goes on, although "+putOffReason, late[0].Topic,
				aboutPartitions(len(late))+", among them "+late[0].String())
		}
		// Markers may have gone meanwhile. Newer ones have their own event.
		return c.withMarkers(func(markers []Marker) error {
			return c.tdm().enqueue(slices.DeleteFunc(markers, func(k Marker) bool { return k.Czxid > newest }))
		})
	}})
}

// completeAfterHandover postpones the end of those reassignments whose leader has to hand over, and returns the others.
func (c *Core) completeAfterHandover(ps []*partitionContext) (others []*partitionContext, _ error) {
	var postponed []*partitionContext
	for _, p := range ps {
		switch {
		case !c.needsHandover(p) || !slices.Contains(p.assignment.Removing, p.leadership.Leader):
			others = append(others, p)
		case !p.endIsPostponed:
			p.endIsPostponed = true
			c.watchState(p) // if the reassignment had nothing to copy, it was never announced
			postponed = append(postponed, p)
		}
	}
	if len(postponed) == 0 {
		return others, nil
	}
	return others, c.afterHandover(postponed, handoverWait{then: func() error { return c.completePostponed(postponed) }})
}

// completePostponed ends the reassignments whose leaders have handed over. The others try again after a pause.
func (c *Core) completePostponed(ps []*partitionContext) error {
	var ready, late []*partitionContext
	for _, p := range slices.DeleteFunc(ps, c.isGone) {
		if p.endIsPostponed = p.isReassigned() && c.needsHandover(p); p.endIsPostponed {
			late = append(late, p)
		} else {
			ready = append(ready, p)
		}
	}
	if len(late) > 0 {
		c.note(Warn, "the end of reassignments is put off, because "+putOffReason, late[0].Topic,
			aboutPartitions(len(late))+", among them "+late[0].String())
		at := c.now + handoverRetryMs
		c.ctx.handoverWaits = append(c.ctx.handoverWaits, &handoverWait{askAt: at, until: at, then: func() error {
			for _, p := range late {
				p.endIsPostponed = false
			}
			return c.completeWhatCan(slices.DeleteFunc(late, c.isGone))
		}})
	}
	return c.completeWhatCan(ready)
}
