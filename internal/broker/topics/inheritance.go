package topics

import (
	"context"

	"klamm/internal/config/topicrule"
	"klamm/internal/coord"
)

// inheritPartitions gives auto-created topics the numbers of partitions that somebody had chosen for deleted topics of
// their names. Running producers then place each key as before, and a merge can append partition for partition.
//
// found must be read first. A deletion that it shows as ended has its record in the trash.
func (m *Manager) inheritPartitions(ctx context.Context, items []*Creation, found map[string]*Stored) error {
	var names []string
	for _, c := range items {
		if t := found[c.Name]; c.inherits && t != nil && !t.Exists && !t.Marked {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	chosen, err := m.Recovery.ChosenPartitions(ctx, names)
	for _, c := range items {
		if n := chosen[c.Name]; c.inherits && n > 0 && m.limit(&c.NewTopic, topicrule.PartitionsMax).Allows(int64(n)) {
			c.Partitions = int32(n)
			m.noteDefault(c, coord.InheritedPartitions)
		}
	}
	return err
}

// noteDefault stores with a new topic that its creator has left the number of partitions to the broker.
func (m *Manager) noteDefault(c *Creation, partitions int) {
	if m.Recovery.Merges() {
		c.origin.DefaultPartitions = partitions
	}
}
