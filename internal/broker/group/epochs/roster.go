// Package epochs has what consumer groups and streams groups share. In both, the coordinator assigns the work, and a
// member only sends heartbeats with the epoch that it has reached. This package identifies and fences such members,
// keeps the places of static ones, runs their timers, loads their records, and decides whether they may commit.
package epochs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// The epochs of a heartbeat with a meaning of their own.
const (
	Join  = 0
	Leave = -1
	// Pause is sent by a static member that stops. Its assignment waits for it until its session ends.
	Pause = -2
)

// WaitingIntervalMs is the heartbeat interval of a member that waits for other members or for an assignment. With the
// usual one, free partitions would stand still for seconds.
const WaitingIntervalMs = 500

// Standing is what this package needs to know about a member.
type Standing struct {
	ID, Instance         string
	Epoch, PreviousEpoch int32
	Classic              bool // it uses the classic protocol
}

// Member is a pointer to the member of a kind. That embeds Deadlines.
type Member interface {
	comparable
	Standing() Standing
	Times() *Deadlines
	Reader() group.Reader
}

// Roster has the members of one group. Its kind enters and removes them.
type Roster[M Member] struct {
	Members map[string]M // by member id
	Static  map[string]M // by instance id

	host      group.Host
	groupType group.Type
	groupID   string
}

// NewRoster returns a roster without members.
func NewRoster[M Member](h group.Host, t group.Type, id string) Roster[M] {
	return Roster[M]{Members: map[string]M{}, Static: map[string]M{}, host: h, groupType: t, groupID: id}
}

// Sorted returns the members by id.
func (r *Roster[M]) Sorted() []M {
	all := slices.AppendSeq(make([]M, 0, len(r.Members)), maps.Values(r.Members))
	slices.SortFunc(all, func(a, b M) int { return cmp.Compare(a.Standing().ID, b.Standing().ID) })
	return all
}

// CountStatic enters the instance id of a member if it has one (by is 1), or takes it out (-1).
func (r *Roster[M]) CountStatic(m M, by int) {
	instance := m.Standing().Instance
	if instance != "" && by > 0 {
		r.Static[instance] = m
	} else if r.Static[instance] == m {
		delete(r.Static, instance)
	}
}

// Rename gives the place of a static member to its next process. The caller then changes the member's id.
func (r *Roster[M]) Rename(m M, id string) {
	delete(r.Members, m.Standing().ID)
	r.Members[id] = m
	*m.Times() = Deadlines{} // the running timers have the old name
}

// Identify returns the member with an id, after checking its instance id, which may be empty.
func (r *Roster[M]) Identify(id, instance string) (none M, _ *cluster.APIError) {
	m := r.Members[id]
	switch static := r.Static[instance]; {
	case instance != "" && static == none:
		return none, Refuse(cluster.UnknownMemberID, "Instance id %s is unknown.", instance)
	case instance != "" && static != m:
		return none, Refuse(cluster.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.",
			id, instance, static.Standing().ID)
	case m == none:
		return none, UnknownMember(id, r.groupID)
	}
	return m, nil
}

// Sender returns the member that sent a heartbeat, or the static member that it replaces. It returns nil for a new one.
// A member that has missed a response may send its previous epoch, if ownsOnlyAssigned confirms what it reports.
func (r *Roster[M]) Sender(id, instance string, epoch int32, ownsOnlyAssigned func(M) bool) (none M, _ *cluster.APIError) {
	if epoch == Join {
		return r.joiner(id, instance)
	}
	m, err := r.Identify(id, instance)
	if err != nil {
		return none, err
	}
	switch known := m.Standing(); {
	case known.Classic:
		return none, UnknownMember(id, r.groupID)
	case epoch > known.Epoch:
		return none, r.fenced("greater", epoch, known.Epoch)
	case epoch < known.Epoch && (epoch != known.PreviousEpoch || !ownsOnlyAssigned(m)):
		return none, r.fenced("smaller", epoch, known.Epoch)
	}
	return m, nil
}

func (r *Roster[M]) joiner(id, instance string) (none M, _ *cluster.APIError) {
	m, static := r.Members[id], r.Static[instance]
	if static == none || static == m {
		return m, nil
	}
	owner := static.Standing()
	if m != none || owner.Epoch != Pause && !owner.Classic {
		return none, Refuse(cluster.UnreleasedInstanceID, "Static member %s with instance id %s cannot join the group "+
			"because the instance id is owned by %s member.", id, instance, owner.ID)
	}
	return static, nil
}

func (r *Roster[M]) fenced(how string, given, known int32) *cluster.APIError {
	return Refuse(cluster.FencedMemberEpoch, "The %s group member has a %s member epoch (%d) than the one known by the "+
		"group coordinator (%d). The member must abandon all its partitions and rejoin.", r.groupType, how, given, known)
}

// Leaving returns the members that a LeaveGroup names, each once, and its result. Operators remove members with it.
func (r *Roster[M]) Leaving(e group.Leave) (leaving []M, _ group.LeaveResult) {
	result := group.LeaveResult{Members: make([]cluster.ErrorCode, len(e.Members))}
	found := map[M]bool{}
	for i, who := range e.Members {
		static, isStatic := r.Static[who.InstanceID]
		if who.MemberID == "" && isStatic {
			who.MemberID = static.Standing().ID
		}
		m, err := r.Identify(who.MemberID, who.InstanceID)
		if err != nil {
			result.Members[i] = err.Code
		} else if !found[m] {
			leaving, found[m] = append(leaving, m), true
		}
	}
	return leaving, result
}

// Refuse returns an error for a client.
func Refuse(code cluster.ErrorCode, format string, args ...any) *cluster.APIError {
	return &cluster.APIError{Code: code, Message: fmt.Sprintf(format, args...)}
}

// UnknownMember returns the error that makes a client join again.
func UnknownMember(member, id string) *cluster.APIError {
	return Refuse(cluster.UnknownMemberID, "Member %s is not a member of group %s.", member, id)
}

// NotFound returns the error for an id that has no group of a type.
func NotFound(h group.Host, t group.Type, id string) *cluster.APIError {
	if h.Find(id) == nil {
		return Refuse(cluster.GroupIDNotFound, "Group %s not found.", id)
	}
	return Refuse(cluster.GroupIDNotFound, "Group %s is not a %s group.", id, t)
}

// NoRoom returns the error for a member that Host.HasRoom has refused.
func NoRoom() *cluster.APIError {
	return Refuse(cluster.PolicyViolation, "The broker has no memory for more members; see klamm.state.memory.max.")
}

// Count changes a counter, and removes it at 0.
func Count[K comparable](counters map[K]int, key K, by int) {
	counters[key] += by
	if counters[key] == 0 {
		delete(counters, key)
	}
}
