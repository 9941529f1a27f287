package sim

// Every deletion, every reassignment and every request of old tools ends once the brokers are back.

func (k *checks) everythingEnded() {
	s := k.w.store
	for name := range s.markers {
		k.w.failf("topic %s is still marked for deletion", name)
	}
	for path := range s.requests {
		k.w.failf("the request %s is left", path)
	}
	for name, t := range s.topics {
		for p, a := range t.partitions {
			if a.BeingReassigned() {
				k.w.failf("the reassignment of %s-%d has not ended: %v", name, p, a)
			}
		}
	}
	if len(s.notifications) > 0 {
		k.w.failf("notifications are left: %v", s.notifications)
	}
}
