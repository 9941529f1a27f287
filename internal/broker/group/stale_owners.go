package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rejoin and Rewind remove members, so that they give up their positions. But a cooperative consumer may learn of its
// removal from the response to a JoinGroup. franz-go then joins as a new member, and keeps its partitions, positions
// and fetched records. Its next commit would skip the new records at these offsets.
//
// Such a join has no member id, and yet lists owned partitions. It gets ILLEGAL_GENERATION, after which the client
// gives them up. Kafka accepts it, so the rule only holds for rejoiningMs, and no client can be locked out for longer.

// outdatePositions begins that time for some topics. It does not depend on the members, which a lost end of
// __consumer_offsets may have taken.
func (c *Core) outdatePositions(topics map[string]bool) {
	maps.DeleteFunc(c.outdatedUntil, func(_ string, until Time) bool { return until <= c.now })
	for topic := range topics {
		c.outdatedUntil[topic] = c.now + rejoiningMs
	}
}

// keepsOutdatedPositions reports whether a new member owns partitions of such a topic.
func (c *Core) keepsOutdatedPositions(e *Join) bool {
	if len(c.outdatedUntil) == 0 || e.MemberID != "" || e.ProtocolType != ConsumerProtocol || len(e.Protocols) == 0 {
		return false
	}
	var subscription kmsg.ConsumerMemberMetadata
	if subscription.ReadFrom(e.Protocols[0].Metadata) != nil {
		return false
	}
	return slices.ContainsFunc(subscription.OwnedPartitions, func(owned kmsg.ConsumerMemberMetadataOwnedPartition) bool {
		return len(owned.Partitions) > 0 && c.now < c.outdatedUntil[owned.Topic]
	})
}
