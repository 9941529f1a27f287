package ops

import (
	"slices"
	"strings"
	"testing"
)

func TestAPlanMustFitOnTheDisks(t *testing.T) {
	plan := &Plan{Partitions: []Move{{From: Brokers{1}, Replicas: Brokers{2, 3}, Bytes: 2000}}}
	if err := checkSpace(plan, []Broker{{ID: 1}, {ID: 2, Free: 1200}, {ID: 3, Free: -1}}); err != nil {
		t.Error(err)
	}
	if err := checkSpace(plan, []Broker{{ID: 2, Free: 1200}, {ID: 3, Free: 1050}}); err == nil || !strings.Contains(err.Error(), "broker 3 would get") {
		t.Errorf("a disk that would be almost full: %v", err)
	}
}

func TestPartitionsThatLoseARackAreNamed(t *testing.T) {
	plan := &Plan{Shares: []Share{{Broker: 1, Rack: "a"}, {Broker: 2, Rack: "a"}, {Broker: 3, Rack: "b"}, {Broker: 4, Rack: "c"}},
		Partitions: []Move{{Topic: "t", From: Brokers{1, 4}, Replicas: Brokers{1, 3}}, {Topic: "t", Partition: 1, From: Brokers{1, 3, 4}, Replicas: Brokers{1, 3, 2}}}}
	if got := losingRacks(plan); !slices.Equal(got, []string{"t-1"}) {
		t.Error(got)
	}
}

func TestTheHandoverNamesABrokerWithoutAMember(t *testing.T) {
	members := []EtcdMember{{Broker: "1", Address: "a:2381", State: "runs"}, {Broker: "2", Address: "b:2381", State: "runs"}}
	steps := strings.Join(handover(1, members, []Broker{{ID: 2, Address: "b:9092"}, {ID: 4, Address: "d:9092"}}), "\n")
	if !strings.Contains(steps, "members add 4@d:2381 ") || !strings.HasSuffix(steps, "etcd.cluster=1@a:2381,2@b:2381,4@d:2381") {
		t.Error(steps)
	}
}
