package topics

import (
	"context"
	"errors"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// ErrUnsettled means that a topic is being deleted, or that the store is ahead of the metadata.
var ErrUnsettled = errors.New("a topic is changing")

// AwaitingUndo returns the sorted names that have a topic in the trash, and either none outside or an auto-created one.
// ids has the id that each name has in the caller's metadata, or zero. former has that of the deleted topic, or zero
// for any of the name.
func (m *Manager) AwaitingUndo(ctx context.Context, ids, former map[string]cluster.TopicID) ([]string, error) {
	names := slices.Sorted(maps.Keys(ids))
	vacant, err := m.vacant(ctx, names, ids)
	if err != nil || len(vacant) == 0 {
		return nil, err
	}
	inTrash := map[string]bool{}
	err = coord.ScanTrash(ctx, m.Store, func(deleted []coord.TrashNode) error {
		for _, t := range deleted {
			isMeant := former[t.Topic].IsZero() || former[t.Topic] == t.TopicID
			if vacant[t.Topic] && isMeant && t.RestoredAs == "" && !t.Purging && t.Merged == nil {
				inTrash[t.Topic] = true
			}
		}
		return nil
	})
	if err == nil {
		_, err = m.vacant(ctx, names, ids) // a restore may have taken a topic from the trash since
	}
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(inTrash)), nil
}

// vacant returns the names that no topic has on purpose. A deletion that has ended has its record in the trash.
func (m *Manager) vacant(ctx context.Context, names []string, ids map[string]cluster.TopicID) (map[string]bool, error) {
	found, err := Read(ctx, m.Store, names)
	if err != nil {
		return nil, err
	}
	vacant := map[string]bool{}
	for name, t := range found {
		switch {
		case t.Marked || t.Topic.ID != ids[name]:
			return nil, ErrUnsettled
		case !t.Exists || t.isAutoCreated():
			vacant[name] = true
		}
	}
	return vacant, nil
}
