package replica

// minISRLocked returns min.insync.replicas, but at most the number of replicas, because a larger value can never be
// reached. Replicas that a reassignment is adding do not raise the default: a partition that grows from one replica to
// three would take no writes until they had copied it.
func (p *Partition) minISRLocked() int {
	settings, a := p.mu.log.Config(), &p.mu.assignment
	n := settings.MinInSyncReplicas
	if p.env.minISR != nil && !p.awaitsFullISR.Load() {
		n = p.env.minISR(settings, a.ReplicationFactor())
	}
	return min(n, max(len(a.Replicas), 1))
}

// noteISRLocked ends the wait for a full ISR, given the size of the present one.
//
// Before release 0.7.0, the default min.insync.replicas was 1. The upgrade must not stop the producers of a partition
// that has been living with a single replica in sync. So in the broker's first run after the upgrade, an existing
// partition gets the present default once its ISR is full. The caller holds mu at least for reading.
func (p *Partition) noteISRLocked(size int) {
	if size >= len(p.mu.assignment.Replicas) && size > 0 {
		p.awaitsFullISR.Store(false)
	}
}

// noteFollowedISRLocked is noteISRLocked for a follower, which only learns of the ISR from the metadata.
func (p *Partition) noteFollowedISRLocked() {
	if !p.awaitsFullISR.Load() {
		return
	}
	if known, ok := p.env.metadata.Image().Partition(p.tp); ok {
		p.noteISRLocked(len(known.ISR))
	}
}
