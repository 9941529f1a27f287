// Package rules has the decisions about the members of the brokers' etcd, as pure functions. Package etcdmember
// collects their facts and acts on their results. docs/internals/members.md has the reasons.
package rules

import (
	"cmp"
	"slices"
	"strings"
)

// Member is an entry of etcd's list.
type Member struct {
	ID      uint64
	Name    string // its broker's id; "" for an added member that has never run
	URL     string
	Learner bool // it has no vote yet
	HasRun  bool
}

// Addr returns the host:port in the URL.
func (m Member) Addr() string {
	_, addr, _ := strings.Cut(m.URL, "://")
	return strings.TrimSuffix(addr, "/")
}

// String returns the form that is used in etcd.cluster.
func (m Member) String() string { return cmp.Or(m.Name, "?") + "@" + m.Addr() }

// List is etcd's list of members.
type List []Member

// String returns the members, separated by commas.
func (l List) String() string {
	all := make([]string, len(l))
	for i, m := range l {
		all[i] = m.String()
	}
	return strings.Join(all, ", ")
}

func (l List) find(is func(Member) bool) (Member, bool) {
	if i := slices.IndexFunc(l, is); i >= 0 {
		return l[i], true
	}
	return Member{}, false
}

func (l List) without(is func(Member) bool) List { return slices.DeleteFunc(slices.Clone(l), is) }

// ByID returns the member with an id.
func (l List) ByID(id uint64) (Member, bool) {
	return l.find(func(m Member) bool { return m.ID == id })
}

// ByURL returns the member at a URL.
func (l List) ByURL(url string) (Member, bool) {
	return l.find(func(m Member) bool { return m.URL == url })
}

// ByName returns the member of a broker.
func (l List) ByName(name string) (Member, bool) {
	return l.find(func(m Member) bool { return m.Name == name && name != "" })
}

// Others returns all members but one.
func (l List) Others(id uint64) List { return l.without(func(m Member) bool { return m.ID == id }) }

// Voters returns the members that vote. Only these can take over the leadership.
func (l List) Voters() List { return l.without(func(m Member) bool { return m.Learner }) }

// IsQuorum reports whether the voters whose ids count are a majority of all voters.
func (l List) IsQuorum(counts func(id uint64) bool) bool {
	voters := l.Voters()
	return len(voters.without(func(m Member) bool { return !counts(m.ID) })) > len(voters)/2
}

// HasQuorumWithout reports whether the other voters are a majority while a member stays listed but does nothing.
func (l List) HasQuorumWithout(id uint64) bool {
	return l.IsQuorum(func(other uint64) bool { return other != id })
}

// CampaignTurn returns the place of a member among the voters that campaign after a crash of the leader, and their
// number. No two voters have the same place, so their votes do not split.
func (l List) CampaignTurn(self, leader uint64) (place, of int) {
	voters := l.Voters().Others(leader)
	return len(voters.without(func(m Member) bool { return m.ID >= self })), len(voters)
}
