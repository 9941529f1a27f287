package klammapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// LostByCoordinator is the cause of a Loss that only has aborted transactions.
const LostByCoordinator = "loss in __transaction_state"

// Loss says that a partition has lost acknowledged records, or may have.
type Loss struct {
	At        time.Time `json:"at"`
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Cause     string    `json:"cause"`
	Internal  bool      `json:"internal"` // the brokers write the topic
	// Offset is where the lost records began, and where the new ones do. It is -1 with LostByCoordinator.
	Offset int64 `json:"offset"`
	// Offsets is the number of offsets that are known to be lost. There may be more.
	Offsets int64                `json:"lostOffsets"`
	Groups  []string             `json:"groups,omitempty"` // that were moved back to Offset
	Aborted []AbortedTransaction `json:"aborted,omitempty"`
	// Reconciled is not set beside Kafka's brokers or for a leader change. Groups and transactions stay as they are.
	Reconciled bool `json:"reconciled"`
	Dismissed  bool `json:"dismissed"` // by an operator, or by its age
}

// AbortedTransaction is one that a leader has aborted, because nothing proved its commit.
type AbortedTransaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// IsCertain reports whether records are known to be lost.
func (l Loss) IsCertain() bool { return l.Offsets > 0 }

// HasEvidence reports whether records are known to be lost or were aborted.
func (l Loss) HasEvidence() bool { return l.IsCertain() || len(l.Aborted) > 0 }

// Compare puts the most serious loss first, and those of users' topics before the others.
func (l Loss) Compare(other Loss) int {
	first := func(is func(Loss) bool) int {
		switch {
		case is(l) == is(other):
			return 0
		case is(l):
			return -1
		}
		return 1
	}
	return cmp.Or(
		first(func(l Loss) bool { return !l.Dismissed }),
		first(Loss.HasEvidence),
		first(func(l Loss) bool { return !l.Internal }),
		cmp.Compare(l.Topic, other.Topic), cmp.Compare(l.Partition, other.Partition), other.At.Compare(l.At))
}

// What describes what is lost, and what was done about it.
func (l Loss) What() string {
	var parts []string
	switch {
	case l.IsCertain():
		parts = append(parts, fmt.Sprintf("at least %s from %d on", Plural(int(l.Offsets), "offset"), l.Offset))
	case l.Offset >= 0:
		parts = append(parts, fmt.Sprintf("records from offset %d on, if it had any", l.Offset))
	}
	if len(l.Aborted) > 0 {
		first := slices.MinFunc(l.Aborted, func(a, b AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		parts = append(parts, fmt.Sprintf("aborted %s from offset %d on", Plural(len(l.Aborted), "transaction"), first.FirstOffset))
	}
	if len(l.Groups) > 0 {
		parts = append(parts, "groups moved back: "+Some(l.Groups))
	}
	return strings.Join(parts, "; ")
}

// LossSummary describes losses for a finding.
type LossSummary struct {
	NotedDirs             // counts each partition once
	Certain      int      `json:"certain"` // partitions
	Causes       []string `json:"causes"`
	Unreconciled bool     `json:"unreconciled"`
}

// SummaryOf describes those of the sorted losses that are not dismissed, and pass a filter.
func SummaryOf(losses []Loss, passes func(Loss) bool) (s LossSummary) {
	counted := map[string]bool{}
	for _, l := range losses {
		tp := fmt.Sprint(l.Topic, "-", l.Partition)
		if l.Dismissed || counted[tp] || !passes(l) {
			continue
		}
		counted[tp] = true
		s.Add(tp, l.What())
		s.Unreconciled = s.Unreconciled || !l.Reconciled
		if l.IsCertain() {
			s.Certain++
		}
		if l.Cause != LostByCoordinator && !slices.Contains(s.Causes, l.Cause) {
			s.Causes = append(s.Causes, l.Cause)
		}
	}
	return s
}
