package console

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// sessionsShare is the divisor of the clients' memory that yields the limit for all sessions.
	sessionsShare = 8
	// sessionCost is the approximate memory of a session's client with its connections.
	sessionCost = 128 << 10
)

// measure returns the bytes that a session keeps between its pages.
func (se *session) measure() int {
	return sessionCost + se.answers.Cached() + se.records.Cached() + se.registry.Cached() + se.intents.size()
}

func (se *session) lastUse() time.Time {
	se.mu.Lock()
	defer se.mu.Unlock()
	return se.mu.used
}

// weigh counts a session again. While all sessions together exceed their limit, it ends those of the user who has the
// most memory, the least recently used first.
func (s *sessions) weigh(se *session) {
	if s.memory == nil {
		return
	}
	for _, ended := range s.resize(se, se.measure()) {
		s.o.Log.Warn("ended a session of the console, because the sessions use all their memory. To allow more, raise klamm.client.memory.max", "user", ended.user)
		ended.client.Close()
	}
}

func (s *sessions) resize(se *session, size int) (ended []*session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if size == se.size {
		return nil
	}
	se.size = size
	limit := s.o.Memory.Max() / sessionsShare
	if s.recountLocked() > limit {
		for _, other := range s.allLocked() { // timelines can be read again
			other.records.Forget()
			other.size = other.measure()
		}
	}
	for s.recountLocked() > limit {
		spare := oldestOfLargestUser(s.allLocked())
		maps.DeleteFunc(s.mu.byKey, func(_ string, other *session) bool { return other == spare })
		if spare == s.mu.shared {
			s.mu.shared = nil
		}
		ended = append(ended, spare)
	}
	return ended
}

func (s *sessions) allLocked() []*session {
	if s.mu.shared != nil {
		return []*session{s.mu.shared}
	}
	return slices.Collect(maps.Values(s.mu.byKey))
}

// recountLocked updates the budget, and returns the memory of all sessions.
func (s *sessions) recountLocked() (total int64) {
	for _, se := range s.allLocked() {
		total += int64(se.size)
	}
	if s.memory != nil {
		before := s.memory.Used()
		s.memory.Add(max(total-before, 0))
		s.memory.Give(max(before-total, 0))
	}
	return total
}

func oldestOfLargestUser(all []*session) *session {
	byUser := map[string]int{}
	for _, se := range all {
		byUser[se.user] += se.size
	}
	return slices.MaxFunc(all, func(a, b *session) int {
		return cmp.Or(cmp.Compare(byUser[a.user], byUser[b.user]), b.lastUse().Compare(a.lastUse()))
	})
}
