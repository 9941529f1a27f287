package ops

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Present replicas send and new ones receive. A partition that only loses a replica copies nothing.
func TestAThrottleAppliesToTheReplicasThatCopy(t *testing.T) {
	th := ThrottledOf(nil)
	th.Add("orders", 0, []int32{1, 2}, []int32{3})
	th.Add("orders", 4, []int32{1}, []int32{2, 3})
	th.Add("payments", 0, []int32{4, 5}, nil)
	if diff := cmp.Diff(map[string][]string{"orders": {"0:1", "0:2", "4:1"}}, th.leaders); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[string][]string{"orders": {"0:3", "4:2", "4:3"}}, th.followers); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[int32]bool{1: true, 2: true, 3: true}, th.Brokers); diff != "" {
		t.Error(diff)
	}
}

func TestAThrottleKeepsTheReplicasOfRunningMoves(t *testing.T) {
	all := ThrottledOf(kadm.ListPartitionReassignmentsResponses{"t": {0: {Topic: "t", Replicas: []int32{2, 1}, AddingReplicas: []int32{2}}}})
	all.Add("t", 1, []int32{1}, []int32{1, 3})
	if s := all.Settings("t"); *s[0].Value != "0:1,1:1" || *s[1].Value != "0:2,1:3" {
		t.Errorf("leaders %s, followers %s", *s[0].Value, *s[1].Value)
	}
}

func TestAListOfReplicasThatNoRequestCanCarryBecomesAWildcard(t *testing.T) {
	th := ThrottledOf(nil)
	for n := range int32(2000) {
		th.Add("orders", n, []int32{1, 2, 3}, []int32{1, 2, 4})
	}
	if s := th.Settings("orders"); *s[0].Value != "*" || (*s[1].Value)[:8] != "0:4,1:4," {
		t.Errorf("the leaders are %.20s, and the followers %.20s", *s[0].Value, *s[1].Value)
	}
}
