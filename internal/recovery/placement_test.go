package recovery_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestATopicThatWasDeletedDuringAReassignmentHasItsReplicationFactorAgain(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.Create("orders", []int32{1, 2})
	s.Stop(2)
	tools, ctx := s.Ops(), t.Context()
	plan := &ops.Plan{Partitions: []ops.Move{{Topic: "orders", From: klammapi.Brokers{1, 2}, Replicas: klammapi.Brokers{3, 2}}}}
	_, err := tools.StartPlan(ctx, plan)
	s.Check(err)
	const throttled = "follower.replication.throttled.replicas"
	_, err = s.Admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: throttled, Value: new("0:3")}}, "orders")
	s.Check(err)
	if moves, err := tools.Reassignments(ctx); err != nil || len(moves) != 1 || moves[0].Waits != "broker 2 to start" {
		t.Errorf("the reassignments are %+v, %v", moves, err)
	}
	s.AwaitFinding("reassignment-stuck", true)
	s.First().AwaitPage(t, "/api/v1/findings", "waits for broker 2")

	s.Delete("orders")
	s.Start(2)
	s.restore(ops.Restore{Topic: "orders"})
	s.Await("two replicas are left", func() bool {
		topic, err := coord.ReadTopic(ctx, s.Engine.Client(), "orders")
		return err == nil && len(topic.Partitions[0].Replicas) == 2
	})
	s.WantEnds("orders", 3)
	settings, err := s.Engine.Client().Get(ctx, coord.ConfigEntityPath(coord.TopicConfigs, "orders"))
	if err != nil || strings.Contains(string(settings.Data), throttled) {
		t.Errorf("the settings are %s, %v", settings.Data, err)
	}
}
