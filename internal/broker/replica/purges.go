package replica

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica can miss a purge: it was away, has an older disk, or was filled from the backup. So a replica takes its
// start from the stored purge before it leads (makeLeader). A follower serves no consumer until it has its leader's
// start (followerServes).

// Purges returns a function with the last purge of each partition. With reread it has all that were stored before the
// call. Otherwise it may lack those of the last moments, and the call neither blocks nor fails.
type Purges func(reread bool) (func(cluster.TopicID, int32) cluster.Purge, error)

// findPurges gives the steps in which this broker leads the last purges of their partitions.
func (m *Manager) findPurges(steps []step) error {
	if m.purges == nil {
		return nil
	}
	purgeOf, err := m.purges(slices.ContainsFunc(steps, func(s step) bool { return s.leads(m.cfg.ID) && s.wasAway() }))
	if err != nil {
		return fmt.Errorf("read the purges: %w", err)
	}
	for i := range steps {
		if s := &steps[i]; s.leads(m.cfg.ID) {
			s.purge = purgeOf(s.log.TopicID(), s.tp.Partition)
		}
	}
	return nil
}

// wasAway reports whether a replica is elected without having followed the last leader in the ISR. Only then does an
// election wait for the store. In an ordinary failover, the purge has reached this broker by its watch or its leader.
func (s *step) wasAway() bool {
	leader, _ := s.p.leadership()
	return !s.isNew && (leader == cluster.NoBroker || s.chosen)
}
