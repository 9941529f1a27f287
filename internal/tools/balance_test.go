package tools_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

func TestABrokerIsRemovedAndGetsItsShareAgain(t *testing.T) {
	t.Parallel()
	cluster, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	ctx := t.Context()
	c, err := ops.Open(ctx, cluster.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// settle completes the moves, and waits until the brokers have these numbers of copies.
	settle := func(plan func() (*ops.Balance, error), copies ...int) {
		t.Helper()
		var b *ops.Balance
		if !testcluster.Poll(t, func() bool {
			if moving, err := c.FinishBalance(ctx); err != nil || len(moving) > 0 {
				return false
			}
			b, err = plan()
			return err == nil && b.IsDone() && slices.EqualFunc(b.Shares, copies, func(s ops.Share, n int) bool { return s.Copies == n })
		}) {
			t.Fatalf("want %v copies: %+v, %v", copies, b, err)
		}
	}
	balance := func() (*ops.Balance, error) { return c.PlanBalance(ctx, 0) }
	_, err = c.CreateTopic(ctx, ops.NewTopic{Name: "old", Partitions: 6, Copies: 2}, false)
	must(err)
	settle(balance, 4, 4, 4)

	var r *ops.Retirement
	if !testcluster.Poll(t, func() bool {
		r, err = c.PlanRetirement(ctx, 3, ops.RetirementOptions{})
		return err == nil && len(r.Plan.Partitions) == 4
	}) {
		t.Fatalf("%+v, %v", r, err)
	}
	if c.FinishRetirement(ctx, r) == nil {
		t.Error("the removal of a broker with copies is complete")
	}
	must(c.StartRetirement(ctx, r, ops.DefaultThrottle))
	_, err = c.CreateTopic(ctx, ops.NewTopic{Name: "new", Partitions: 2, Copies: 2}, false)
	must(err)
	settle(balance, 8, 8, 0)
	_, err = c.GrowTopic(ctx, "old", 10, false)
	must(err)
	settle(balance, 12, 12, 0)
	if _, err := c.CreateTopic(ctx, ops.NewTopic{Name: "wide", Partitions: 1, Copies: 3}, false); err == nil {
		t.Error("a topic got a copy on the removed broker")
	}
	if _, err := c.PlanRetirement(ctx, 2, ops.RetirementOptions{}); err == nil || !strings.Contains(err.Error(), "2 replicas need 2 brokers") {
		t.Errorf("the removal of a second broker: %v", err)
	}

	must(c.CancelRetirement(ctx, 3))
	b, err := balance()
	must(err)

	// The throttle of the operator is back at the end.
	const rate, list = "leader.replication.throttled.rate", "leader.replication.throttled.replicas"
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...))
	must(err)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	_, err = adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: rate, Value: new("70000000")}}, 1)
	must(err)
	_, err = adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: list, Value: new("*")}}, "old")
	must(err)
	wantOwn := func() {
		t.Helper()
		var got []string
		if !testcluster.Poll(t, func() bool {
			brokers, _ := adm.DescribeBrokerConfigs(ctx, 1, 2, 3)
			topics, _ := adm.DescribeTopicConfigs(ctx, "old", "new")
			got = nil
			for _, r := range append(brokers, topics...) {
				for _, s := range r.Configs {
					if strings.Contains(s.Key, ".replication.throttled.") && s.Source != kmsg.ConfigSourceDefaultConfig {
						got = append(got, r.Name+" "+s.Key+"="+s.MaybeValue())
					}
				}
			}
			return slices.Equal(got, []string{"1 " + rate + "=70000000", "old " + list + "=*"})
		}) {
			t.Fatalf("the throttles are %q", got)
		}
	}
	wantOwn()
	must(c.StartBalance(ctx, b, ops.DefaultThrottle))
	settle(balance, 8, 8, 8)
	wantOwn()
}

// A tool of release 0.3.0 has an empty plan if ACLs hide the topic.
func TestOnlyTheControllerCallsABrokerEmpty(t *testing.T) {
	s := testbroker.NewCluster(t, 1, 2)
	s.Create("orders", []int32{2})
	tools, blind := s.Ops(), &ops.Retirement{Broker: 2, Balance: ops.Balance{Plan: &ops.Plan{}}}
	s.Check(tools.StartRetirement(t.Context(), blind, 0))
	if err := tools.FinishRetirement(t.Context(), blind); err == nil || !strings.Contains(err.Error(), "still has 1 replica") {
		t.Errorf("got %v", err)
	}
	s.AwaitFinding("decommission-incomplete", true)
	s.First().AwaitPage(t, "/api/v1/findings", "decommission-incomplete")
	s.Move("orders", 1)
	s.Check(tools.FinishRetirement(t.Context(), blind))
	s.AwaitFinding("decommission-incomplete", false)
}
