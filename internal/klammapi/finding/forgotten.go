package finding

import (
	"fmt"
	"slices"
)

// aboutAbsent returns a finding that waits for a broker. If the operator has said that the broker will not return, its
// step is to finish the removal instead.
func (s State) aboutAbsent(id int32, f Finding) Finding {
	if !slices.Contains(s.Version.Gone(), id) {
		return f
	}
	if f.Code == "broker-down" {
		f.What = fmt.Sprintf("Broker %d is being removed.", id)
	}
	f.Ends, f.Next = "This clears when other brokers have taken over its replicas.",
		fmt.Sprintf("klamm broker forget %d --wait", id)
	return f
}
