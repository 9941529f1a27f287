package coordinator

import (
	"math"

	"klamm/internal/base/budget"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// report reports the change in the size of the groups.
func (s *groups) report() {
	now := s.core.Size()
	s.c.o.State.Change(s.client, budget.Offsets, int64(now.Offsets-s.reported.Offsets))
	s.c.o.State.Change(s.client, budget.Members, int64(now.Members-s.reported.Members))
	s.reported = now
}

// reserve counts some bytes at once, because other shards grow while this one computes. The next report corrects them.
func (s *groups) reserve(bytes int) bool {
	fits := s.c.o.State.Reserve(s.client, budget.Members, int64(bytes))
	if fits {
		s.reported.Members += bytes
	}
	return fits
}

// hasRoom reports whether the client of the present request may add state.
func (s *groups) hasRoom(g group.Growth) bool {
	kind := budget.Offsets
	if g == group.NewMember || g == group.LargerMember {
		kind = budget.Members
	}
	return s.c.o.State.Admits(s.client, kind, g == group.LargerMember || g == group.MoreOffsets)
}

// answerShare is the divisor of the clients' memory that yields the limit for the members of a group. The leader's
// answer is copied while it is encoded.
const answerShare = 3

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
	if answer := s.c.answerLimit(); s.codec != record.None || answer.Bytes != 0 && answer.Bytes < most {
		return answer
	}
	return group.SizeLimit{Bytes: most, Setting: "max.message.bytes of topic " + cluster.GroupOffsetsTopic}
}

// noteTooLarge logs the reason, because the answer to a member has only an error code.
func (s *groups) noteTooLarge(e classic.MemberTooLarge) {
	s.Log().Warn("refused a member, because the metadata of its group's members would be too large; raise the setting, or use smaller groups",
		"group", e.Group, "client", e.ClientID, "host", e.ClientHost, "bytes", e.Bytes, "max", e.Limit.Bytes, "setting", e.Limit.Setting)
}
