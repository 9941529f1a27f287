package klammapi

import (
	"fmt"
	"slices"
	"strconv"
)

// VotersMin is the smallest number of etcd members that tolerates a failure.
const VotersMin = 3

// MemberOf reports whether a broker has an etcd member, and whether etcd can do without it: three others vote, or it is
// one of two, which tolerate no more failures than one.
func MemberOf(members []EtcdMember, broker int32) (has, isSpare bool) {
	others := 0
	for _, m := range members {
		if m.Broker == strconv.Itoa(int(broker)) {
			has = true
		} else if m.Votes() {
			others++
		}
	}
	return has, others >= VotersMin || others == 1 && len(members) == 2
}

// RunsMember reports whether the etcd member of a broker answers, although the broker may not be registered.
func RunsMember(members []EtcdMember, broker int32) bool {
	return slices.ContainsFunc(members, func(m EtcdMember) bool { return m.Broker == strconv.Itoa(int(broker)) && m.State == "runs" })
}

// Votes reports whether a member runs and is no learner.
func (m EtcdMember) Votes() bool { return m.Role != "learner" && m.State == "runs" }

// Succession names the broker that starts an etcd member, so that the broker Leaving can give up its own.
type Succession struct {
	Leaving int32  `json:"leaving"`
	Broker  int32  `json:"broker"`
	Address string `json:"address"` // of the new member, host:port
}

// String returns the successor as its option has it.
func (s Succession) String() string { return fmt.Sprintf("%d@%s", s.Broker, s.Address) }

// Joining is the state of a broker's last attempt to start an etcd member.
type Joining struct {
	Host    string `json:"host"` // at which other brokers reach this one
	Runs    bool   `json:"runs"`
	Failure string `json:"failure,omitempty"`
}
