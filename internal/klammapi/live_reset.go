package klammapi

import "klamm/internal/base/shell"

// LiveResetMember is the member id of an OffsetCommit that resets the offsets of a group while it has members. Its
// generation is -1. A coordinator without live resets answers UNKNOWN_MEMBER_ID.
const LiveResetMember = "klamm-live-reset"

// ResetPath asks a group's coordinator for a ResetProgress. Its body is a ResetQuery.
const ResetPath = "/reset"

// ResetQuery is the body of a request to ResetPath.
type ResetQuery struct {
	Group string `json:"group"`
}

// ResetProgress says how far the members of a group have followed a reset of its positions.
type ResetProgress struct {
	// Waiting are the members that have not given up the partitions yet.
	Waiting []ResetMember `json:"waiting,omitempty"`
	// Unfetched are the partitions whose new offsets no member has fetched yet.
	Unfetched []string `json:"unfetched,omitempty"`
	// Removed are the members that left or were removed before they gave up the partitions.
	Removed []ResetMember `json:"removed,omitempty"`
	// FromStart are the partitions that the group is known to have read from offset 0. A merge does not repeat those.
	FromStart []string `json:"fromStart,omitempty"`
	// ConsumerCommitted is the time since a consumer without membership has committed, or 0. No reset reaches it.
	ConsumerCommitted Age `json:"consumerCommittedMs,omitempty"`
}

// IsDone reports whether all members read from the new offsets.
func (p ResetProgress) IsDone() bool { return len(p.Waiting) == 0 && len(p.Unfetched) == 0 }

// ResetMember is a member in a ResetProgress.
type ResetMember struct {
	ID   string `json:"id"`
	Name string `json:"name"` // its instance id, or else its client id
	Host string `json:"host"`
}

// LiveSeekCommand is like SeekCommand for a group that has members.
func LiveSeekCommand(group, to string) string {
	return shell.Command("klamm group reset-offsets", group, shell.Option("--live"), shell.Option("--to", to))
}
