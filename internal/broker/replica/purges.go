package replica

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica can miss a purge: it was away, has an older disk, or was filled from the backup. So a replica takes its
// start from the stored purge before it leads (makeLeader). A follower serves no consumer until it has its leader's
// start (followerServes).

// findPurges gives the steps in which this broker leads the last purges of their partitions.
func (m *Manager) findPurges(steps []step) error {
	reread := slices.ContainsFunc(steps, func(s step) bool { return s.leads(m.cfg.ID) && s.wasAway() })
	purgeOf, err := m.recovery.Purges(reread)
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
