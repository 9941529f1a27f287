package clients

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// This file notes where consumers begin that have no committed offset. The coordinator sees them ask for one, and the
// leader sees whether they then read from the start of the log, which depends on their auto.offset.reset. Together that
// is the position of a group that fails at its first record.

const (
	startedGroupsMax = 500
	startedTopicsMax = 8 // of a group
	firstReadsMax    = 16384
)

// starts is safe for concurrent use.
type starts struct {
	mu     sync.Mutex
	groups map[string]*groupStart
	// firstReads has the last time at which a client has got the first records of a partition, by the hash of a
	// firstRead. When it is full, it replaces earlierReads.
	firstReads, earlierReads map[uint64]moment
}

type groupStart struct {
	klammapi.GroupStart
	first, last moment
}

type firstRead struct {
	client klammapi.ClientKey
	cluster.TopicPartition
}

var firstReadSeed = maphash.MakeSeed()

// noteOffsetFetch notes a member that has got no offset for a partition. Monitoring tools ask, too, but join no group.
func (w *watch) noteOffsetFetch(r *wire.Request, resp *kmsg.OffsetFetchResponse) {
	note := func(group, topic string) {
		w.with(r, func(s *seen, now moment) {
			if topic != "" && slices.ContainsFunc(s.groups, func(n usedName) bool { return n.name == group }) {
				w.g.starts.addGroup(group, topic, KeyOf(w.conn, r.ClientID), now)
			}
		})
	}
	for _, t := range resp.Topics {
		lacks := func(p kmsg.OffsetFetchResponseTopicPartition) bool { return p.ErrorCode == 0 && p.Offset < 0 }
		if slices.ContainsFunc(t.Partitions, lacks) {
			note(r.Msg.(*kmsg.OffsetFetchRequest).Group, t.Topic)
		}
	}
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			lacks := func(p kmsg.OffsetFetchResponseGroupTopicPartition) bool { return p.ErrorCode == 0 && p.Offset < 0 }
			if slices.ContainsFunc(t.Partitions, lacks) {
				note(g.Group, w.topicName(t.Topic, t.TopicID))
			}
		}
	}
}

func (s *starts) addGroup(group, topic string, client klammapi.ClientKey, now moment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[group]
	if g == nil {
		if len(s.groups) >= startedGroupsMax {
			s.removeOldestLocked()
		}
		g = &groupStart{first: now}
		s.groups[strings.Clone(group)] = g
	}
	if !slices.Contains(g.Topics, topic) && len(topic) <= nameMax {
		g.Topics = append(slices.Clone(g.Topics[max(len(g.Topics)+1-startedTopicsMax, 0):]), strings.Clone(topic))
	}
	client.ID = strings.Clone(client.ID)
	g.Client, g.Count, g.last = client, g.Count+1, max(g.last, now)
}

func (s *starts) removeOldestLocked() {
	oldest := ""
	for name, g := range s.groups {
		if oldest == "" || g.last < s.groups[oldest].last {
			oldest = name
		}
	}
	delete(s.groups, oldest)
}

// StartOf returns what this broker has seen of the members of a group that had no offset, or the zero value.
func (g *Registry) StartOf(group string) (start klammapi.GroupStart) {
	g.starts.mu.Lock()
	defer g.starts.mu.Unlock()
	if s := g.starts.groups[group]; s != nil {
		start = s.GroupStart
		start.Since = g.momentOf(time.Now()).ageOf(s.first)
	}
	return start
}

// NoteFirstRecords notes that a consumer gets the first records of a partition.
func NoteFirstRecords(r *wire.Request, tp cluster.TopicPartition) {
	w := watchOf(r)
	if w == nil {
		return
	}
	w.with(r, func(*seen, moment) {
		s, key := &w.g.starts, maphash.Comparable(firstReadSeed, firstRead{KeyOf(w.conn, r.ClientID), tp})
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.firstReads == nil || len(s.firstReads) >= firstReadsMax {
			s.firstReads, s.earlierReads = map[uint64]moment{}, s.firstReads
		}
		s.firstReads[key] = w.g.momentOf(time.Now())
	})
}

// startSlack covers the time for which the age of a start has travelled from its coordinator.
const startSlack = 5 * time.Second

// HasReadFirstRecords reports whether the client of a start has since got the first records of a partition here.
func (g *Registry) HasReadFirstRecords(start klammapi.GroupStart, tp cluster.TopicPartition) bool {
	s, key := &g.starts, maphash.Comparable(firstReadSeed, firstRead{start.Client, tp})
	s.mu.Lock()
	defer s.mu.Unlock()
	at := max(s.firstReads[key], s.earlierReads[key])
	return at != 0 && g.momentOf(time.Now()).since(at) <= start.Since.Duration()+startSlack
}
