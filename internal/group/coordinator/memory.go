package coordinator

import "klamm/internal/budget"

// count counts the state that counts for no client.
func (s *groups) count() { s.keeper.Count(s.items, s.core.Unclaimed()) }

// items returns the offsets and their groups.
func (s *groups) items(yield func(budget.Item) bool) {
	for o := range s.core.Offsets() {
		item := budget.OffsetItem(o.Group, o.Topic, o.Partition, o.Metadata)
		if o.IsStaged {
			item = budget.StagedOffsetItem(o.Producer, o.Group, o.Topic, o.Partition, o.Metadata)
		}
		if !yield(item) || !yield(budget.GroupItem(o.Group)) {
			return
		}
	}
}
