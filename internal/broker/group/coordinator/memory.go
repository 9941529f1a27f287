package coordinator

import (
	"math"

	"klamm/internal/base/budget"
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// count counts the state that counts for no client.
func (s *groups) count() { s.keeper.Count(s.items, s.core.Unclaimed()) }

// items returns the offsets and their groups.
func (s *groups) items(yield func(budget.Item) bool) {
	for o := range s.core.Offsets() {
		item := budget.OffsetItem(o.Group, o.Topic, o.Partition, o.Metadata)
		if o.IsStaged {
			item = budget.StagedOffsetItem(o.Producer, o.Group, o.Topic, o.Partition, o.Metadata)
		}
		if !yield(item) || !yield(budget.GroupItem(o.Group)) {
			return
		}
	}
}

// answerShare is the divisor of the clients' memory that yields the limit for the members of a group. The leader's
// connection can get a sixth for its answer while state fills its half.
const answerShare = 8

// answerLimit returns the limit for the members in the answer to a leader.
func (c *Coordinator) answerLimit() group.SizeLimit {
	if c.o.Memory == nil {
		return group.SizeLimit{}
	}
	return group.SizeLimit{Bytes: int(min(c.o.Memory.Max()/answerShare, math.MaxInt32/4)), Setting: "klamm.client.memory.max"}
}

// sizeLimit returns the limit for the members of a group. The size of a compressed record is not known in advance.
func (s *groups) sizeLimit() group.SizeLimit {
	most := s.c.o.Config.LogConfig(cluster.GroupOffsetsTopic).MaxMessageBytes
	if s.codec != record.None || s.answerLimit.Bytes != 0 && s.answerLimit.Bytes < most {
		return s.answerLimit
	}
	return group.SizeLimit{Bytes: most, Setting: "max.message.bytes of topic " + cluster.GroupOffsetsTopic}
}

// noteTooLarge logs the reason, because the answer to a member has only an error code.
func (s *groups) noteTooLarge(e group.MemberTooLarge) {
	s.Log().Warn("refused a member, because the metadata of its group's members would be too large; raise the setting, or use smaller groups",
		"group", e.Group, "client", e.ClientID, "host", e.ClientHost, "bytes", e.Bytes, "max", e.Limit.Bytes, "setting", e.Limit.Setting)
}
