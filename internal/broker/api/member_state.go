package api

import (
	"sync/atomic"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// memberStates counts the memory of joins and assignments for as long as their groups keep it. A member can stay in its
// group for any time with small requests. Only the group knows which of the member's requests it has kept.
type memberStates struct {
	groups Groups
	claims atomic.Uint64
}

// memberState is the state from one request of a member.
type memberState struct {
	groups   Groups
	holds    group.Holds
	answered atomic.Bool // the coordinator is done with the request
}

// memberCheck is the time between two checks whether a group still has the state.
const memberCheck = 10 * time.Second

// await waits until the client may add the state. Only the reader's goroutine may call it. It returns nil if that takes
// too long. Then the request is closed.
func (m *memberStates) await(r *wire.Request, groupID, member string, bytes int) *memberState {
	s := &memberState{groups: m.groups, holds: group.Holds{Group: groupID, MemberID: member, Claim: group.Claim(m.claims.Add(1))}}
	if !r.AwaitState(bytes, memberCheck, s.isKept) {
		return nil
	}
	return s
}

// isKept reports to answer whether the group still has the state. A coordinator that is too busy to answer may have it.
func (s *memberState) isKept(answer func(bool)) {
	if !s.answered.Load() {
		answer(true)
		return
	}
	askGroup(s.groups, "", s.holds, func(res group.ErrorResult) {
		answer(res.Err == cluster.None || res.Err == cluster.CoordinatorNotAvailable)
	})
}
