package rules

import (
	"cmp"
	"errors"
	"fmt"
)

// Newcomer is a member that starts without data. It must never continue under an id that has run before, because it
// would vote without knowing its earlier votes.
type Newcomer struct {
	Name, URL  string
	FoundingID uint64 // that it has as a founder of the cluster
	Peers      int    // the configured members, including this one
	Former     bool   // the broker's other data belongs to a cluster
	Replace    bool   // it may change the list
	Founders   int    // the members that must be without data to found a cluster with Replace; 0 for all
}

// Step is what a Newcomer does next.
type Step string

// The steps of a Newcomer.
const (
	Found             Step = "found the cluster with the configured members"
	Join              Step = "join under the listed entry"
	Replace           Step = "change the list, as Replacement says"
	AwaitCluster      Step = "wait until a member answers"
	AwaitFounders     Step = "wait until a member answers, or enough are without data"
	RefuseUnlisted    Step = "refuse, because it was not added"
	RefuseLostVotes   Step = "refuse, because its entry has run before"
	RefuseLostCluster Step = "refuse, because the data of the only member is gone"
)

// Agreed returns the first of the peers' lists if all have the same entry for the newcomer. Each peer answers from its
// own copy, which can be behind. An empty list stands for no answer.
func (n Newcomer) Agreed(answers []List) (first List, ok bool) {
	for _, l := range answers {
		switch {
		case len(l) == 0:
		case first == nil:
			first = l
		case n.Entry(l) != n.Entry(first):
			return nil, false
		}
	}
	return first, true
}

// Entry describes all facts of the newcomer's entry that Next decides by.
func (n Newcomer) Entry(l List) string {
	switch m, ok := l.ByURL(n.URL); {
	case !ok:
		return "not a member"
	case m.HasRun:
		return fmt.Sprintf("member %x, has run before", m.ID)
	default:
		return fmt.Sprintf("member %x, has never run", m.ID)
	}
}

// Next returns the step for the agreed list. empty is the number of other members that have said that they have no
// data. It only matters if the step for 0 is AwaitFounders.
func (n Newcomer) Next(l List, empty int) Step {
	if len(l) == 0 {
		return n.withoutCluster(empty)
	}
	remove, add := n.Replacement(l)
	switch own, isListed := l.ByURL(n.URL); {
	case n.Replace && (add || len(remove) > 0):
		return Replace
	case !isListed:
		return RefuseUnlisted
	case own.HasRun:
		return RefuseLostVotes
	case own.ID == n.FoundingID:
		return Found
	}
	return Join
}

func (n Newcomer) withoutCluster(empty int) Step {
	switch {
	case n.Former && n.Peers <= 1:
		return RefuseLostCluster
	case n.Former:
		return AwaitCluster
	case n.Replace && empty+1 < n.FoundersNeeded():
		return AwaitFounders
	}
	return Found
}

// FoundersNeeded returns the number of members that must be without data, including this one.
func (n Newcomer) FoundersNeeded() int { return cmp.Or(n.Founders, n.Peers) }

// Replacement returns the entries of the broker that the newcomer cannot take, and whether it needs a new one.
func (n Newcomer) Replacement(l List) (remove List, add bool) {
	add = true
	for _, m := range l {
		switch {
		case m.URL == n.URL && !m.HasRun:
			add = false
		case m.URL == n.URL || m.Name == n.Name:
			remove = append(remove, m)
		}
	}
	return remove, add
}

// Data says whose data a directory has.
type Data string

// The kinds of Data.
const (
	Own     Data = "of the broker's listed member, which continues with it"
	Removed Data = "of a removed member, and is set aside"
	Foreign Data = "of another broker or cluster, and stays untouched"
)

// DataOf judges the data that a running broker has when it starts a member. id is that in its write-ahead log. isLone
// is set if it has never been part of a cluster, like a restored backup.
func (l List) DataOf(broker string, id uint64, isLone bool) Data {
	switch m, isListed := l.ByID(id); {
	case isLone || m.Name != "" && m.Name != broker:
		return Foreign
	case isListed:
		return Own
	}
	return Removed
}

// Withdrawal returns what undoes a failed attempt to join at a URL, which began without data. A learner would keep
// other members from joining. A voter stays, and the next attempt needs its data.
func (l List) Withdrawal(url string) (removeEntry, removeData bool) {
	m, isListed := l.ByURL(url)
	return m.Learner, m.Learner || !isListed
}

// The reasons why a member that the running cluster does not list cannot start.
var (
	ErrRemoved  = errors.New("it was removed from the etcd cluster")
	ErrNotAdded = errors.New("the etcd cluster has no member")
)

// BecomesClient reports whether a broker uses the other members after its own has failed to start. If its file names a
// member that was never added, the operator has left out a step.
func BecomesClient(err error, isInFile bool) bool {
	return errors.Is(err, ErrRemoved) || errors.Is(err, ErrNotAdded) && !isInFile
}
