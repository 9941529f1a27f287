package replica

import (
	"context"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// A leader that works must lose no record to its successor, also with acks=1. So it hands over before it is replaced:
// from then on it only acknowledges records that its whole ISR has, and it waits until the ISR has the earlier ones.
// After that, any member can be elected at any time.
//
// At first it does not even append records with acks=1. Their producers are not idempotent, so a record that reaches
// the successor without a response would be there twice. That pause is short, and safety does not depend on it: the
// leader cannot know when the election comes, and must not stand still while the controller fails over.
//
// A leader hands over when the controller asks for it (see package controller), when its broker stops or withdraws, and
// when it resigns because of a full disk. The last three work with every controller.

const (
	// handoverPoll is the time between two looks at a handover.
	handoverPoll = 10 * time.Millisecond
	// handoverPause is the time from the start of a handover in which requests with acks=1 wait for its end.
	handoverPause = time.Second
	// handoverLag is the time after which HandOver takes the followers that still lack records out of the ISR.
	handoverLag = 3 * time.Second
)

// handsOverLocked reports whether records with acks=1 wait for the ISR. The caller holds mu at least for reading.
func (p *Partition) handsOverLocked() bool {
	return p.askedToHandOver.Load() || p.env.handsOverAll.Load() || p.mu.isr.pending != nil && p.mu.isr.pending.resigns()
}

// beginPause precedes a handover.
func (m *Manager) beginPause() { m.pausedUntil.Store(new(time.Now().Add(handoverPause))) }

// awaitHandovers holds a request with acks=1 back while one of its partitions is about to get another leader.
func (m *Manager) awaitHandovers(req *AppendRequest) {
	until := m.pausedUntil.Load()
	for until != nil && time.Now().Before(*until) && slices.ContainsFunc(req.Partitions, m.awaitsSuccessor) {
		time.Sleep(handoverPoll)
	}
}

func (m *Manager) awaitsSuccessor(part AppendPartition) bool {
	p, code := m.lookup(part.TP)
	if code != cluster.None {
		return false
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.isLeaderLocked() && p.handsOverLocked() && len(p.mu.isr.committed) > 1
}

// promiseLocked reports whether the records before an offset may be acknowledged with acks=1, as far as followers are
// concerned. If so, the next handover waits for them. The caller holds mu at least for reading.
func (p *Partition) promiseLocked(end int64, now time.Time) bool {
	// The lock orders this with isAheadLocked, which either sees the new offset or follows the start of the handover.
	p.followers.Lock()
	defer p.followers.Unlock()
	if p.handsOverLocked() && p.followersEndLocked(now) < end {
		return false
	}
	p.followers.promised = max(p.followers.promised, end)
	return true
}

// isAheadLocked reports whether a leader has promised records that a follower lacks, or that still wait for their
// flush. The caller holds mu at least for reading.
func (p *Partition) isAheadLocked(now time.Time) bool {
	if !p.isLeaderLocked() || len(p.mu.assignment.Replicas) < 2 {
		return false
	}
	p.followers.Lock()
	end, promised := max(p.followersEndLocked(now), 0), p.followers.promised
	p.followers.Unlock()
	return end < promised || p.mu.log.AwaitsFlush(promised)
}

// lacksPromisedLocked reports whether a follower with this log end offset must stay out of the ISR, because it would
// undo a handover. The caller holds mu at least for reading.
func (p *Partition) lacksPromisedLocked(endOffset int64) bool {
	p.followers.Lock()
	defer p.followers.Unlock()
	return p.handsOverLocked() && endOffset < p.followers.promised
}

// applyHandovers begins or ends the handover of each partition in LeaderAndIsr, also if its state is not new. It
// returns the partitions whose producers no longer wait. The caller holds control.
func (m *Manager) applyHandovers(states []transition) (ended []cluster.TopicPartition) {
	now := time.Now()
	for i := range states {
		t := &states[i]
		p, _ := m.Partition(t.tp)
		if p == nil {
			continue
		}
		switch was := p.askedToHandOver.Load(); {
		case t.handover && !was:
			m.beginPause()
		case was && !t.handover:
			ended = append(ended, t.tp)
		}
		p.askedToHandOver.Store(t.handover)
		if t.handover {
			p.mu.RLock()
			t.isAhead = p.isAheadLocked(now)
			p.mu.RUnlock()
		}
	}
	return ended
}

// HandOver hands all leaderships over, also later ones, until EndWithdrawal. It returns when no member of an ISR lacks
// an acknowledged record, or with the error of ctx. A follower that is too slow leaves the ISR, so that it is not
// elected.
func (m *Manager) HandOver(ctx context.Context) error {
	m.beginPause()
	m.env.handsOverAll.Store(true)
	done := make(chan struct{})
	go func() { // a disk that hangs can hold the lock of a partition
		ahead, _ := m.online()
		for began := time.Now(); ; {
			isLate := time.Since(began) >= handoverLag
			if ahead = slices.DeleteFunc(ahead, func(p *Partition) bool { return p.hasHandedOver(isLate) }); len(ahead) == 0 {
				close(done)
				return
			}
			if !wait.Sleep(ctx, handoverPoll) {
				return
			}
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hasHandedOver reports whether any member of the ISR can lead. If not, and if isLate is set, the followers that are
// the reason no longer count as caught up.
func (p *Partition) hasHandedOver(isLate bool) bool {
	now := time.Now()
	p.mu.RLock()
	isAhead := p.isAheadLocked(now)
	p.mu.RUnlock()
	if isAhead && isLate {
		p.followers.Lock()
		for i := range p.followers.list {
			if f := &p.followers.list[i]; f.endOffset < p.followers.promised {
				f.caughtUpTime = time.Time{}
			}
		}
		p.followers.Unlock()
		p.shrinkISR(now)
	}
	return !isAhead
}
