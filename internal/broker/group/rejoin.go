package group

import (
	"cmp"

	"klamm/internal/protocol/cluster"
)

// Rejoin reports that a restored topic has its name back, which another topic has had meanwhile. Result: RejoinResult.
//
// Consumers keep their positions by the name of a topic. A member would continue the restored topic at an offset of the
// other one, and commit it. No request of the protocol moves a position, and a rebalance keeps it if the partition
// stays with its member. But a member that is removed gives up its positions, cannot commit them, and fetches the
// committed offsets after it has joined again.
type Rejoin struct {
	KindEvent
	Token Token
	Topic Topic
	// StandIn is the topic whose records are appended to the restored one, or zero.
	StandIn cluster.TopicID
}

// RejoinResult is the result of Rejoin. Without an error, the next coordinator will not know the removed members.
type RejoinResult struct {
	Err    cluster.ErrorCode
	Groups []string // whose members were removed
}

// GroupID implements Request.
func (Rejoin) GroupID() string { return "" }

// WithToken implements Request.
func (e Rejoin) WithToken(t Token) Request { e.Token = t; return e }

// ReplyToken implements KindRequest.
func (e Rejoin) ReplyToken() Token { return e.Token }

// Refusal implements KindRequest.
func (Rejoin) Refusal(code cluster.ErrorCode) any { return RejoinResult{Err: code} }

// Reason returns the text for the log about the removed members.
func (e Rejoin) Reason() string {
	return "topic " + e.Topic.Name + " was restored in place of another one, so the members must join again"
}

// NeverCommitted is the commit time of a restored offset that stands for the log start offset.
const NeverCommitted = 1

// rejoiningMs is the time after a Rejoin in which FetchOffsets does not check the member. A removed member finds out
// with its next heartbeat, and may fetch offsets before. Java's consumer would throw UNKNOWN_MEMBER_ID from poll. The
// offsets do no harm, because the member cannot commit.
const rejoiningMs = 60_000

func (c *Core) handleRejoin(e Rejoin) {
	c.removeReplaced(TopicsReplaced{IDs: map[string]cluster.TopicID{e.Topic.Name: e.Topic.ID}})
	if c.IsSaving(e.Topic.ID) || !e.StandIn.IsZero() && c.IsSaving(e.StandIn) {
		c.reply(e.Token, e.Refusal(cluster.CoordinatorLoadInProgress)) // the caller reads the saved offsets next
		return
	}
	c.outdatePositions(map[string]bool{e.Topic.Name: true})
	var result RejoinResult
	waiting := 1
	done := func(code cluster.ErrorCode) {
		result.Err = cmp.Or(result.Err, code)
		waiting--
		if waiting == 0 {
			c.reply(e.Token, result)
		}
	}
	for _, id := range sortedKeys(c.groups) {
		members := c.groups[id].Members()
		if members == nil {
			continue
		}
		waiting++
		if members.Rejoin(e, done) {
			result.Groups = append(result.Groups, id)
			c.rejoiningUntil = c.now + rejoiningMs
		}
	}
	done(cluster.None)
}

// A RestoreQuery asks whether a request must wait for the offsets of a restored topic. Its times are by clock.Nanos.
type RestoreQuery struct {
	Partition int32  // of __consumer_offsets
	Topic     string // "" for all topics
	// ReadsOffsets is set if the request needs the saved offsets. Other requests only wait for a Rejoin.
	ReadsOffsets bool
	AskedAt      int64 // when the request arrived
	LoadedAt     int64 // when the coordinator began to serve the partition
	// IsSaving is Core.IsSaving.
	IsSaving func(cluster.TopicID) bool
}
