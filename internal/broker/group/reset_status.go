package group

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/cluster"
)

// DescribeReset asks how far the members of a group have followed its resets. Result: ResetStatus.
type DescribeReset struct {
	KindEvent
	Token Token
	Group string
}

// ResetStatus is the result of DescribeReset. The resets have ended if Waiting and Unfetched are empty.
type ResetStatus struct {
	Err cluster.ErrorCode
	// Waiting are the members that have not given up the partitions yet. It leaves out those that only wait for the
	// others to join.
	Waiting []WaitingMember
	// Unfetched are the partitions whose new offset no member has fetched yet. An application that stores its offsets
	// elsewhere never does. They are listed until a minute after the last member has given them up.
	Unfetched []cluster.TopicPartition
	// Removed are the members that left or were removed before they gave up the partitions of the latest reset.
	Removed []WaitingMember
	// FromStart are the partitions that the group is known to have read from offset 0, after the deletion of an earlier
	// topic with their name.
	FromStart []cluster.TopicPartition
	// SinceConsumerCommit is the age of the last commit if a consumer without membership has sent it, and 0 otherwise.
	SinceConsumerCommit Time
}

// WaitingMember is a member that owes a revocation.
type WaitingMember struct{ MemberID, InstanceID, ClientID, ClientHost string }

// GroupID implements Request.
func (e DescribeReset) GroupID() string { return e.Group }

// WithToken implements Request.
func (e DescribeReset) WithToken(t Token) Request { e.Token = t; return e }

// ReplyToken implements KindRequest.
func (e DescribeReset) ReplyToken() Token { return e.Token }

// Refusal implements KindRequest.
func (DescribeReset) Refusal(code cluster.ErrorCode) any { return ResetStatus{Err: code} }

func (c *Core) describeReset(id string) (s ResetStatus) {
	all, g := c.resets[id], c.groups[id]
	if g != nil && g.last.isOfConsumer {
		s.SinceConsumerCommit = g.sinceOwnCommit(c.now, g.Status().Members)
	}
	if all == nil {
		return s
	}
	var delayed []WaitingMember // by the others
	for m := range g.readers() {
		switch {
		case m.Proof >= all.latest:
		case m.IsJoining:
			delayed = append(delayed, m.WaitingMember)
		default:
			s.Waiting = append(s.Waiting, m.WaitingMember)
		}
	}
	if len(s.Waiting) == 0 {
		s.Waiting = delayed
	}
	slices.SortFunc(s.Waiting, func(a, b WaitingMember) int { return cmp.Compare(a.MemberID, b.MemberID) })
	s.Removed = slices.Clone(all.removed)
	for _, name := range sortedKeys(all.byTopic) {
		topic, _ := c.topics.ByName(name)
		for n := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: n}
			awaitsFetch := func(r *reset) bool { return r.awaitsFetch(n, c.now) }
			if g != nil && g.isReading(name) && slices.ContainsFunc(all.byTopic[name], awaitsFetch) {
				s.Unfetched = append(s.Unfetched, tp)
			}
			if g != nil && g.readsFromStart(tp) {
				s.FromStart = append(s.FromStart, tp)
			}
		}
	}
	return s
}
