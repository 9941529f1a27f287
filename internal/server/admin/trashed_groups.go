package admin

import (
	"context"
	"sync"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// trashedGroupsLife is how long a number of groups is used again. Brokers write the offsets within moments of a
// deletion.
const trashedGroupsLife = 30 * time.Second

// trashedGroups remembers how many groups have offsets in deleted topics.
type trashedGroups struct {
	mu      sync.Mutex
	at      time.Time
	byTopic map[cluster.TopicID]int
}

// groupsInTrash returns how many groups get their offsets back with each deleted topic, by topic id.
func (s *Server) groupsInTrash(r *request) (any, error) {
	var ids []cluster.TopicID
	err := coord.ScanTrash(r, s.Store, func(topics []coord.TrashNode) error {
		for _, t := range topics {
			if r.Sees(t.Topic) {
				ids = append(ids, t.TopicID)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.groups.mu.Lock()
	defer s.groups.mu.Unlock()
	if time.Since(s.groups.at) > trashedGroupsLife {
		s.groups.at, s.groups.byTopic = time.Now(), map[cluster.TopicID]int{}
	}
	out := map[string]int{}
	for _, id := range ids {
		n, known := s.groups.byTopic[id]
		if !known {
			if n, err = countTrashedGroups(r, s.Store, id); err != nil {
				return nil, err
			}
			s.groups.byTopic[id] = n
		}
		out[id.String()] = n
	}
	return out, nil
}

func countTrashedGroups(ctx context.Context, s coord.Store, id cluster.TopicID) (int, error) {
	groups := map[string]bool{}
	all := func(int32) bool { return true }
	err := coord.ScanTrashedOffsets(ctx, s, id, all, func(o coord.TrashedOffset) { groups[o.Group] = true })
	return len(groups), err
}
