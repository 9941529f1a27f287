package share

import (
	"math"
	"slices"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// The epochs of requests that open and close a session. Those between count up from 1.
const (
	OpeningEpoch int32 = 0
	ClosingEpoch int32 = -1
)

// Session is the set of partitions that a member fetches from one broker, and the numbering of its requests (Kafka:
// ShareSession). The zero value is a session that was just opened.
type Session struct {
	last       int32 // epoch
	partitions []state.Partition
	has        map[state.Partition]bool
}

// Advance takes the epoch of a request after the opening one. After an error the session is as before.
func (s *Session) Advance(epoch int32) cluster.ErrorCode {
	if epoch != s.last%math.MaxInt32+1 {
		return cluster.InvalidShareSessionEpoch
	}
	s.last = epoch
	return cluster.None
}

// Has reports whether a partition is in the session.
func (s *Session) Has(p state.Partition) bool { return s.has[p] }

// Add adds a partition, and reports whether it is new.
func (s *Session) Add(p state.Partition) bool {
	if s.has[p] {
		return false
	}
	if s.has == nil {
		s.has = map[state.Partition]bool{}
	}
	s.has[p], s.partitions = true, append(s.partitions, p)
	return true
}

// Forget removes partitions.
func (s *Session) Forget(partitions []state.Partition) {
	for _, p := range partitions {
		delete(s.has, p)
	}
	if len(s.has) < len(s.partitions) {
		s.partitions = slices.DeleteFunc(s.partitions, func(p state.Partition) bool { return !s.has[p] })
	}
}

// Len returns the number of partitions.
func (s *Session) Len() int { return len(s.partitions) }

// Partitions returns the partitions for the last request. Each request begins with another one, so that none starves.
func (s *Session) Partitions() []state.Partition {
	if len(s.partitions) == 0 {
		return nil
	}
	first := int(s.last) % len(s.partitions)
	return slices.Concat(s.partitions[first:], s.partitions[:first])
}
