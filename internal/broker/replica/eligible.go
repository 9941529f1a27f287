package replica

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// The controller may elect the eligible replicas of a partition although they are outside the ISR. So a leader commits
// nothing while its state lists any. It releases them, by a change of the state, when its ISR is large enough to
// commit records.

// keepsEligibleLocked reports whether the replicas outside an ISR can remain eligible. The caller holds mu.
func (p *Partition) keepsEligibleLocked(isr []cluster.BrokerID) bool {
	return len(isr) < p.minISRLocked() && p.env.hasEligible()
}

// eligibleWithLocked returns the eligible replicas to propose with an ISR. The caller holds mu.
func (p *Partition) eligibleWithLocked(isr []cluster.BrokerID) []cluster.BrokerID {
	if !p.keepsEligibleLocked(isr) {
		return nil
	}
	proven := slices.Concat(p.mu.isr.eligible, p.mu.isr.committed)
	return slices.DeleteFunc(proven, func(id cluster.BrokerID) bool { return contains(isr, id) })
}

// setISRLocked adopts a stored state. The caller holds mu for writing.
func (p *Partition) setISRLocked(isr, eligible []cluster.BrokerID) {
	p.mu.isr = isrState{committed: isr, eligible: eligible}
	p.noteISRLocked(len(isr))
}

func (p *Partition) mustReleaseLocked() bool {
	return len(p.mu.isr.eligible) > 0 && p.mu.isr.pending == nil && !p.keepsEligibleLocked(p.mu.isr.committed)
}

// reviewEligibleLocked has the eligible replicas released soon, if that is due. The caller holds mu at least for
// reading.
func (p *Partition) reviewEligibleLocked() {
	if p.mustReleaseLocked() {
		p.env.isr.releaseSoon(p)
	}
}

// releaseEligible proposes the present ISR without eligible replicas, if that is still due.
func (p *Partition) releaseEligible() { p.proposeSameISR(p.mustReleaseLocked) }

// releaseSoon makes the run goroutine call releaseEligible, which needs the partition's lock for writing.
func (a *alterPartitions) releaseSoon(p *Partition) {
	a.mu.Lock()
	a.mu.releasing[p.tp] = p
	a.mu.Unlock()
	a.wake.Set()
}

func (a *alterPartitions) proposeReleases() {
	a.mu.Lock()
	due := a.mu.releasing
	a.mu.releasing = map[cluster.TopicPartition]*Partition{}
	a.mu.Unlock()
	for _, p := range due {
		p.releaseEligible()
	}
}
