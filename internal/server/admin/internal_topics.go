package admin

import (
	"context"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/internaltopic"
)

// Coordinator keeps its state in an internal topic.
type Coordinator interface {
	// Misplaced is like shard.Manager.Misplaced.
	Misplaced(ctx context.Context, partitions int) int
}

// coordinatorWait limits the time for which busy coordinators delay the status of a broker.
const coordinatorWait = 250 * time.Millisecond

// changedInternalTopics returns those that were changed past the guard: by Kafka, by an older release, or in the store.
func (s *Server) changedInternalTopics() (changed []klammapi.ChangedInternalTopic) {
	ctx, cancel := context.WithTimeout(context.Background(), coordinatorWait)
	defer cancel()
	for _, name := range internaltopic.Names() {
		topic, exists := s.Topics.Image().Topic(name)
		if !exists || s.Coordinators[name] == nil {
			continue
		}
		assumed := internaltopic.Of(name)
		c := klammapi.ChangedInternalTopic{Topic: name, Lacks: assumed.Lacks(assumed.Complete(s.Config.TopicOverrides(name))),
			Misplaced: s.Coordinators[name].Misplaced(ctx, len(topic.Partitions))}
		if c.Lacks != nil || c.Misplaced > 0 {
			changed = append(changed, c)
		}
	}
	return changed
}
