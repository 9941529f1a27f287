package coordinator

import (
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
)

// deletionLife is how long a broker remembers the deletion of a topic. The next coordinator of a group normally loads
// it within seconds.
const deletionLife = time.Hour

// seenDeletions has the recent deletions that this broker has learned of, whichever groups it coordinated then. Unlike
// the trash, it has the purged topics, and needs no metadata store. It is safe for concurrent use.
type seenDeletions struct {
	mu   sync.Mutex
	list []seenDeletion // the oldest first
}

type seenDeletion struct {
	topic string
	cluster.TopicDeletion
}

// add notes deletions at a time of day, and forgets the old ones.
func (s *seenDeletions) add(ids map[string]cluster.TopicID, ms int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.list) > 0 && s.list[0].AtMs < ms-deletionLife.Milliseconds() {
		s.list = s.list[1:]
	}
	for topic, id := range ids {
		s.list = append(s.list, seenDeletion{topic, cluster.TopicDeletion{ID: id, AtMs: ms}})
	}
}

// since returns the last deletion of each name, unless it was before a time of day.
func (s *seenDeletions) since(ms int64) map[string]cluster.TopicDeletion {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := map[string]cluster.TopicDeletion{}
	for _, d := range s.list {
		if d.AtMs >= ms {
			last[d.topic] = d.TopicDeletion
		}
	}
	return last
}
