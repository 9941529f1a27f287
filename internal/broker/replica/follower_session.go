package replica

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// followerSession is the follower's side of a fetch session (KIP-227, Kafka: FetchSessionHandler). It sends only the
// partitions that changed since the last request. Only the fetcher's goroutine uses it. The zero value has no session.
type followerSession struct {
	none    bool // do not open a session: every request is a full one
	id      int32
	epoch   int32
	started bool // the leader has the contents of sent, or will have them after the request in flight
	byID    bool
	sent    map[cluster.TopicPartition]FetchPartition // all partitions of the session, as of the last request
	names   map[cluster.TopicID]string                // of the topics in sent; may contain earlier ones
}

// reset makes the next request a full one. That request names an open session, so that the leader closes it.
func (s *followerSession) reset() { s.started = false }

// hasOtherName reports whether a topic was restored under a new name during the session, which must then begin again.
// The leader knows partitions by topic id, so it would forget the new ones with the old.
func (s *followerSession) hasOtherName(id cluster.TopicID, name string) bool {
	known, ok := s.names[id]
	return ok && known != name && !id.IsZero()
}

// fill adds the wanted partitions to the request, either all of them or the differences.
func (s *followerSession) fill(req *kmsg.FetchRequest, want []FetchPartition) {
	byID := req.Version >= firstFetchVersionByID
	for i := range want {
		byID = byID && !want[i].TopicID.IsZero()
		if s.hasOtherName(want[i].TopicID, want[i].TP.Topic) {
			s.reset()
		}
	}
	if !byID {
		req.Version = min(req.Version, firstFetchVersionByID-1)
	}
	if !s.started || s.byID != byID {
		s.started, s.byID, s.epoch = true, byID, InitialFetchEpoch
		if s.none {
			s.epoch = FinalFetchEpoch
		}
		s.sent, s.names = make(map[cluster.TopicPartition]FetchPartition, len(want)), map[cluster.TopicID]string{}
	}
	s.change(req, want, s.others(want))
}

// others returns the partitions of the session that are not wanted.
func (s *followerSession) others(want []FetchPartition) (unwanted []cluster.TopicPartition) {
	if len(s.sent) == 0 {
		return nil
	}
	wanted := make(map[cluster.TopicPartition]bool, len(want))
	for _, part := range want {
		wanted[part.TP] = true
	}
	for tp := range s.sent {
		if !wanted[tp] {
			unwanted = append(unwanted, tp)
		}
	}
	return unwanted
}

// change adds the differences of some partitions to the request. The other partitions of the session stay.
func (s *followerSession) change(req *kmsg.FetchRequest, want []FetchPartition, unwanted []cluster.TopicPartition) {
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	var changed, gone []FetchPartition
	for _, part := range want {
		old, known := s.sent[part.TP]
		if known && old == part {
			continue
		}
		if known && old.TopicID != part.TopicID {
			gone = append(gone, old) // the topic was created again: remove its predecessor from the session
		}
		s.sent[part.TP], s.names[part.TopicID] = part, part.TP.Topic
		changed = append(changed, part)
	}
	req.Topics = fetchTopics(changed)
	req.ForgottenTopics = forgottenTopics(s.forget(unwanted, gone))
}

// forget removes unwanted partitions from the session and appends them to gone.
func (s *followerSession) forget(unwanted []cluster.TopicPartition, gone []FetchPartition) []FetchPartition {
	for _, tp := range unwanted {
		if part, known := s.sent[tp]; known {
			gone = append(gone, part)
			delete(s.sent, tp)
		}
	}
	if len(s.names) > 2*len(s.sent)+100 {
		clear(s.names)
		for _, part := range s.sent {
			s.names[part.TopicID] = part.TP.Topic
		}
	}
	return gone
}

// asked returns the entry of the last request for a partition of the response.
func (s *followerSession) asked(topic *kmsg.FetchResponseTopic, partition int32, version int16) (FetchPartition, bool) {
	name := topic.Topic
	if version >= firstFetchVersionByID {
		name = s.names[topic.TopicID]
	}
	part, ok := s.sent[cluster.TopicPartition{Topic: name, Partition: partition}]
	return part, ok && (version < firstFetchVersionByID || part.TopicID == topic.TopicID)
}

// fetchTopics groups partitions by topic, keeping the order of first appearance.
func fetchTopics(parts []FetchPartition) []kmsg.FetchRequestTopic {
	var topics []kmsg.FetchRequestTopic
	at := map[string]int{}
	for _, part := range parts {
		i, known := at[part.TP.Topic]
		if !known {
			i = len(topics)
			at[part.TP.Topic] = i
			t := kmsg.NewFetchRequestTopic()
			t.Topic, t.TopicID = part.TP.Topic, part.TopicID
			topics = append(topics, t)
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.FetchOffset = part.TP.Partition, int32(part.CurrentLeaderEpoch), part.FetchOffset
		p.LastFetchedEpoch, p.LogStartOffset, p.PartitionMaxBytes = int32(part.LastFetchedEpoch), part.LogStartOffset, part.MaxBytes
		topics[i].Partitions = append(topics[i].Partitions, p)
	}
	return topics
}

// forgottenTopics groups partitions by topic and id, because they may belong to two topics of the same name.
func forgottenTopics(parts []FetchPartition) []kmsg.FetchRequestForgottenTopic {
	slices.SortFunc(parts, func(a, b FetchPartition) int {
		return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), slices.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.TP.Partition, b.TP.Partition))
	})
	var topics []kmsg.FetchRequestForgottenTopic
	for _, part := range parts {
		if n := len(topics); n == 0 || topics[n-1].Topic != part.TP.Topic || topics[n-1].TopicID != part.TopicID {
			t := kmsg.NewFetchRequestForgottenTopic()
			t.Topic, t.TopicID = part.TP.Topic, part.TopicID
			topics = append(topics, t)
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, part.TP.Partition)
	}
	return topics
}

// answered adopts the session of the response and reports whether to use the partitions in it.
func (s *followerSession) answered(resp *kmsg.FetchResponse) bool {
	if resp.ErrorCode != 0 {
		// Start a new session after FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH and similar errors.
		if cluster.ErrorCode(resp.ErrorCode) == cluster.FetchSessionIDNotFound {
			s.id = NoFetchSession
		}
		s.reset()
		return false
	}
	if resp.SessionID == NoFetchSession {
		s.id = NoFetchSession
		s.reset()
		return true
	}
	s.id = resp.SessionID
	s.epoch = nextFetchEpoch(s.epoch)
	return true
}
