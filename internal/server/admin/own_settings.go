package admin

import (
	"context"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// ownSettingsTimeout limits the wait for the store, so that topics are also listed while it is down.
const ownSettingsTimeout = time.Second

// ownSettings are the settings of topics that only klamm knows. Brokers do not follow them.
type ownSettings struct {
	mzxid  int64 // of their parent node, which every change writes
	topics map[string]coord.TopicSettings
}

// topicSettings returns the settings that only klamm knows, by topic. It returns the last known ones if the store does
// not answer.
func (s *Server) topicSettings(ctx context.Context) map[string]coord.TopicSettings {
	last := s.settings.Load()
	if last == nil {
		last = &ownSettings{}
	}
	ctx, cancel := context.WithTimeout(ctx, ownSettingsTimeout)
	defer cancel()
	parent, err := s.Store.Get(ctx, coord.OwnTopicConfigsPath)
	if err != nil || parent.Stat.Mzxid == last.mzxid {
		return last.topics
	}
	names, err := coord.List(ctx, s.Store, coord.OwnTopicConfigsPath)
	var reads coord.Reads
	found := make([]*coord.Found[coord.TopicSettings], len(names))
	for i, name := range names {
		found[i] = reads.TopicSettings(name)
	}
	if err != nil || reads.Do(ctx, s.Store) != nil {
		return last.topics
	}
	now := &ownSettings{mzxid: parent.Stat.Mzxid, topics: make(map[string]coord.TopicSettings, len(names))}
	for i, name := range names {
		now.topics[name] = found[i].Value
	}
	s.settings.Store(now)
	return now.topics
}

func (s *Server) held(r *request) (any, error) { return s.heldTopics(r.Sees), nil }

// heldTopics returns the topics that keep all their records and pass sees.
func (s *Server) heldTopics(sees func(topic string) bool) klammapi.HeldTopics {
	unknown, earlier := s.Held()
	hidden := func(topic string) bool { return !sees(topic) }
	return klammapi.HeldTopics{Unknown: slices.DeleteFunc(unknown, hidden), Earlier: slices.DeleteFunc(earlier, hidden)}
}
