package klammapi

// Standing is what a broker knows about its own place in the cluster. Its metadata cannot show that it is old.
type Standing struct {
	Broker int32 `json:"broker"`
	// Session reports whether the broker has a session with the metadata store.
	Session bool `json:"session"`
	// Controller is the controller as the store has it, or -1.
	Controller int32 `json:"controller"`
	// NotReady is the reason why the broker is not ready, and Next the next step. Both are empty if it is ready.
	NotReady string `json:"notReady,omitempty"`
	Next     string `json:"next,omitempty"`
	// Voters is empty unless the broker runs a member of etcd.cluster.
	Voters Voters `json:"voters"`
}

// ReadinessPath returns Broker, NotReady and Next of a Standing. A broker without metadata answers only this
// path and ClockPath.
const ReadinessPath = "/readiness"

// CutOff reports whether the broker has lost the metadata store, so that its metadata is old.
func (s Standing) CutOff() bool { return !s.Session || s.Voters.Spare() < 0 }

// Voters has the brokers whose etcd members vote, by whether one broker reaches these members.
type Voters struct {
	Reached Brokers `json:"reached,omitempty"`
	Missing Brokers `json:"missing,omitempty"`
	// Errors has the results of the attempts to reach the missing ones.
	Errors []Evidence `json:"errors,omitempty"`
}

// All returns the number of voters.
func (v Voters) All() int { return len(v.Reached) + len(v.Missing) }

// Spare returns how many more members may stop. It is negative without a majority, and 0 without voters.
func (v Voters) Spare() int {
	if v.All() == 0 {
		return 0
	}
	return len(v.Reached) - (v.All()/2 + 1)
}
