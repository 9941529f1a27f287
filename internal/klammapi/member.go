package klammapi

import "time"

// The kinds of a MemberChange.
const (
	Elected   = "elected" // as the controller
	Joined    = "joined"
	Left      = "left"
	Restarted = "restarted" // left and joined before the controller noticed
)

// MemberChange is a broker that joined or left the cluster, or became its controller.
type MemberChange struct {
	At     time.Time `json:"at"`
	Kind   string    `json:"kind"`
	Broker int32     `json:"broker"`
	// Epoch is the controller epoch of an election; 0 if the broker that remembers it was not elected itself.
	Epoch int32 `json:"epoch,omitempty"`
	// Found is set if the broker that remembers it has only found this controller at its own start. The election was
	// before At.
	Found bool `json:"found,omitempty"`
	// Leaders is the number of partitions that got a leader because of the change, within Took.
	Leaders int           `json:"leaders,omitempty"`
	Took    time.Duration `json:"tookNs,omitempty"`
}
