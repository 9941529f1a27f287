package ops

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestAPlanMustFitOnTheDisks(t *testing.T) {
	plan := &Plan{Partitions: []Move{{From: klammapi.Brokers{1}, Replicas: klammapi.Brokers{2, 3}, Bytes: 2000}}}
	if err := checkSpace(plan, []klammapi.Broker{{ID: 1}, {ID: 2, Free: 1200}, {ID: 3, Free: -1}}); err != nil {
		t.Error(err)
	}
	if err := checkSpace(plan, []klammapi.Broker{{ID: 2, Free: 1200}, {ID: 3, Free: 1050}}); err == nil || !strings.Contains(err.Error(), "broker 3 would get") {
		t.Errorf("a disk that would be almost full: %v", err)
	}
}

func TestPartitionsThatLoseARackAreNamed(t *testing.T) {
	plan := &Plan{Shares: []Share{{Broker: 1, Rack: "a"}, {Broker: 2, Rack: "a"}, {Broker: 3, Rack: "b"}, {Broker: 4, Rack: "c"}},
		Partitions: []Move{{Topic: "t", From: klammapi.Brokers{1, 4}, Replicas: klammapi.Brokers{1, 3}}, {Topic: "t", Partition: 1, From: klammapi.Brokers{1, 3, 4}, Replicas: klammapi.Brokers{1, 3, 2}}}}
	if got := losingRacks(plan); !slices.Equal(got, []string{"t-1"}) {
		t.Error(got)
	}
}

func TestASuccessorKeepsTheNumberOfEtcdMembers(t *testing.T) {
	// A member is the id of its broker, followed by l for a learner or d if it does not answer.
	members := func(list string) (out []klammapi.EtcdMember) {
		for _, m := range strings.Fields(list) {
			member := klammapi.EtcdMember{Broker: m[:1], Address: "host" + m[:1] + ":2380", Role: "voter", State: "runs"}
			if strings.Contains(m, "l") {
				member.Role = "learner"
			}
			if strings.Contains(m, "d") {
				member.State = "does not answer"
			}
			out = append(out, member)
		}
		return out
	}
	staying := []klammapi.Broker{{ID: 2, Rack: "b"}, {ID: 3, Rack: "c"}, {ID: 4, Rack: "b"}, {ID: 5, Rack: "a"}}
	for _, tc := range []struct {
		members, wanted string
		brokers         int
		want            string
	}{
		{"1 2 3", "", 4, "5@"}, // in the rack without a member
		{"1d 2 3", "", 3, "4@"},
		{"1 2 3", "4@there:1", 4, "4@there:1"},
		{"1 2 3 ?ld", "", 3, "4@"},
		{"1 2 3 4l", "", 4, "4@host4:2380"},
		{"1 2 3 4d", "", 4, "4@host4:2380"},
		{"1 2 3 4", "", 4, "none"},
		{"1 2 3 4 5", "", 4, "none"},
		{"1", "", 1, "2@"},
		{"1 2", "", 4, "none"},
		{"2 3 4", "", 4, "none"},
		{"2 3", "4", 4, "4@"},
		{"", "4", 4, "none"},
		{"1 2 3", "", 2, "no other broker can take over"},
		{"1 2 3", "2", 4, "must be a running broker"},
		{"1 2 9d", "", 4, "host9:2380 is not a voter"},
	} {
		got := "none"
		s, err := successorOf(1, members(tc.members), staying[:tc.brokers], tc.wanted)
		if s != nil {
			got = fmt.Sprintf("%d@%s", s.Broker, s.Address)
		}
		if err != nil && !strings.Contains(err.Error(), tc.want) || err == nil && got != tc.want {
			t.Errorf("members %q, successor %q: %s, %v; want %s", tc.members, tc.wanted, got, err, tc.want)
		}
	}
	if a, b := memberAddress("host2", members("1 2")), memberAddress("::1", members("1 2")); a != "host2:2381" || b != "[::1]:2380" {
		t.Errorf("the addresses are %s and %s", a, b)
	}
}
