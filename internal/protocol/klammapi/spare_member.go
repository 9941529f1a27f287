package klammapi

import "strconv"

// VotersMin is the smallest number of etcd members that tolerates a failure.
const VotersMin = 3

// MemberOf reports whether a broker has an etcd member, and whether etcd tolerates a failure without it.
func MemberOf(members []EtcdMember, broker int32) (has, isSpare bool) {
	others := 0
	for _, m := range members {
		if m.Broker == strconv.Itoa(int(broker)) {
			has = true
		} else if m.Role != "learner" && m.State == "runs" {
			others++
		}
	}
	return has, others >= VotersMin
}
