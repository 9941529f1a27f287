package replica

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica can miss a deletion of records, an undo or a purge: it was away, has an older disk, or was filled from the
// backup. So it takes its start from the store before it leads (makeLeader). A follower serves no consumer until it has
// its leader's start (followerServes).

// StoredStarts returns the start of a partition for a leader of that epoch.
type StoredStarts func(id cluster.TopicID, partition int32, leaderEpoch cluster.LeaderEpoch) cluster.StoredStart

// findStarts gives the steps in which this broker leads the stored starts of their partitions.
func (m *Manager) findStarts(steps []step) error {
	reread := slices.ContainsFunc(steps, func(s step) bool { return s.leads(m.cfg.ID) && s.wasAway() })
	startOf, err := m.recovery.StoredStarts(reread)
	if err != nil {
		return fmt.Errorf("read the log start offsets: %w", err)
	}
	for i := range steps {
		s := &steps[i]
		if !s.leads(m.cfg.ID) {
			continue
		}
		if s.start = startOf(s.log.TopicID(), s.tp.Partition, s.leaderEpoch); !reread {
			s.start = cluster.StoredStart{Purged: s.start.Purged} // an undo may have followed any other deletion
		}
	}
	return nil
}

// wasAway reports whether a replica is elected without having followed the last leader in the ISR. Only then does an
// election wait for the store. In an ordinary failover, this broker has its start from the last leader.
func (s *step) wasAway() bool {
	leader, _ := s.p.leadership()
	return !s.isNew && (leader == cluster.NoBroker || s.chosen)
}
