package node

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/coord"
	"klamm/internal/tools/ops"
)

// A tool of release 0.3.0 has an empty plan if ACLs hide the topic.
func TestOnlyTheControllerCallsABrokerEmpty(t *testing.T) {
	s := newSite(t, 1, 2)
	s.create("orders", []int32{2})
	tools, blind := s.tools(), &ops.Retirement{Broker: 2, Balance: ops.Balance{Plan: &ops.Plan{}}}
	s.check(tools.StartRetirement(t.Context(), blind, 0))
	if err := tools.FinishRetirement(t.Context(), blind); err == nil || !strings.Contains(err.Error(), "still has 1 replica") {
		t.Errorf("got %v", err)
	}
	s.awaitFinding("decommission-incomplete", true)
	s.first().getWith(t, "/api/v1/findings", "decommission-incomplete")
	s.move("orders", 1)
	s.check(tools.FinishRetirement(t.Context(), blind))
	s.awaitFinding("decommission-incomplete", false)
}

func TestATopicThatWasDeletedDuringAReassignmentHasItsReplicationFactorAgain(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.create("orders", []int32{1, 2})
	s.stop(2)
	tools, ctx := s.tools(), t.Context()
	plan := &ops.Plan{Partitions: []ops.Move{{Topic: "orders", From: ops.Brokers{1, 2}, Replicas: ops.Brokers{3, 2}}}}
	_, err := tools.StartPlan(ctx, plan)
	s.check(err)
	const throttled = "follower.replication.throttled.replicas"
	_, err = s.admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: throttled, Value: new("0:3")}}, "orders")
	s.check(err)
	if moves, err := tools.Reassignments(ctx); err != nil || len(moves) != 1 || moves[0].Waits != "broker 2 to start" {
		t.Errorf("the reassignments are %+v, %v", moves, err)
	}
	s.awaitFinding("reassignment-stuck", true)
	s.first().getWith(t, "/api/v1/findings", "waits for broker 2")

	s.delete("orders")
	s.start(2)
	s.restore(ops.Restore{Topic: "orders"})
	s.await("two replicas are left", func() bool {
		topic, err := coord.ReadTopic(ctx, s.engine.Client(), "orders")
		return err == nil && len(topic.Partitions[0].Replicas) == 2
	})
	s.wantEnds("orders", 3)
	settings, err := s.engine.Client().Get(ctx, coord.ConfigEntityPath(coord.TopicConfigs, "orders"))
	if err != nil || strings.Contains(string(settings.Data), throttled) {
		t.Errorf("the settings are %s, %v", settings.Data, err)
	}
}
