package topics

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

// A client can send an assignment of any length. Checking it must not keep a worker busy for minutes.
func TestLongAssignmentsAreLookedAtInOnePass(t *testing.T) {
	ids := make([]cluster.BrokerID, 300_000)
	for i := range ids {
		ids[i] = cluster.BrokerID(i)
	}
	began := growth.CPUTime()
	if hasDuplicates(ids) || !hasDuplicates(append(ids, 7)) {
		t.Error("duplicates are not told")
	}
	got := unknownBrokers([][]cluster.BrokerID{ids, ids}, func(id cluster.BrokerID) bool { return id < 2 })
	if len(got) != len(ids)-2 || got[0] != 2 {
		t.Errorf("%d unknown brokers, the first %d", len(got), got[0])
	}
	if took := growth.CPUTime() - began; took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
}
