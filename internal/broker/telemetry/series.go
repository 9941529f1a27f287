package telemetry

import (
	"strings"
	"time"

	"klamm/internal/klammapi"
)

const (
	// seriesMax limits the applications with labels of their own in the metrics, because clients choose their ids.
	seriesMax = 200
	// seriesKeptFor is how long their counters outlast their last instance, so that a restart does not reset them.
	seriesKeptFor = time.Hour
)

// Labels name an application in the metrics. Anonymous clients with the same id share them. The zero value stands for
// all applications that have found no room.
type Labels struct{ User, ClientID string }

func labelsOf(key klammapi.ClientKey) Labels {
	return Labels{strings.TrimPrefix(key.Principal, "User:"), key.ID}
}

// counters has the events of an application.
type counters struct {
	owner   string
	events  Counts
	expires time.Time
}

// series has the counters of at most seriesMax applications, and those of the rest.
type series struct {
	named map[Labels]*counters
	owned map[string]int // the number of named ones for each owner
	rest  counters
}

// count adds the events of a push by an instance that expires at some time.
func (s *series) count(key klammapi.ClientKey, push Values, expires time.Time) {
	c := s.named[labelsOf(key)]
	if c == nil && s.makeRoom(ownerOf(key)) {
		key = cloneKey(key)
		c = &counters{owner: ownerOf(key)}
		s.named[labelsOf(key)] = c
		s.owned[c.owner]++
	}
	if c == nil {
		c = &s.rest
	}
	c.events.Add(push)
	if until := expires.Add(seriesKeptFor); until.After(c.expires) {
		c.expires = until
	}
}

// makeRoom reports whether an owner gets another series. If there is no room, it takes one from an owner that has at
// least two more. So invented ids cannot keep others out, and two owners do not take a series from each other in turn.
func (s *series) makeRoom(owner string) bool {
	if s.named == nil {
		s.named, s.owned = map[Labels]*counters{}, map[string]int{}
	}
	if len(s.named) < seriesMax {
		return true
	}
	largest, most := "", 0
	for name, n := range s.owned {
		if n > most {
			largest, most = name, n
		}
	}
	if most < s.owned[owner]+2 {
		return false
	}
	var victim Labels
	for labels, c := range s.named {
		if oldest := s.named[victim]; c.owner == largest && (oldest == nil || c.expires.Before(oldest.expires)) {
			victim = labels
		}
	}
	s.remove(victim)
	return true
}

func (s *series) remove(labels Labels) {
	owner := s.named[labels].owner
	delete(s.named, labels)
	s.owned[owner]--
	if s.owned[owner] == 0 {
		delete(s.owned, owner)
	}
}

func (s *series) expire(now time.Time) {
	for labels, c := range s.named {
		if now.After(c.expires) {
			s.remove(labels)
		}
	}
	if now.After(s.rest.expires) {
		s.rest = counters{}
	}
}
