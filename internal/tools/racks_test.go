package tools_test

import (
	"slices"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
)

func TestAClusterGetsItsRacksOneBrokerAtATime(t *testing.T) {
	s := testbroker.NewCluster(t, 1)
	s.Settings = map[string]string{"broker.rack": "a"}
	s.Start(2, 3)
	s.ToolPrints("topics --create --topic spread --partitions 6 --replication-factor 2", "Created")
	s.Create("close", []int32{2, 3})
	s.AwaitFinding("rack-at-risk", true)
	s.WantFindings("rack-at-risk", "1 partition of close would not stay fully available if one rack failed.")
	tools := s.Ops()
	s.Await("the broker finds the same", func() bool {
		var risks klammapi.TopicsAtRisk
		return tools.Conn.Ask(t.Context(), "/topics-at-risk", &risks) == nil && risks.Racks.Misplaced["close"] == 1
	})

	balance, err := tools.PlanBalance(t.Context(), 0)
	s.Check(err)
	s.Check(tools.StartBalance(t.Context(), balance, 0))
	s.Await("the reassignments have ended", func() bool {
		moving, err := tools.FinishBalance(t.Context())
		return err == nil && len(moving) == 0
	})
	s.AwaitFinding("rack-at-risk", false)

	s.Settings["broker.rack"] = "b"
	s.Start(4)
	s.Stop(4)
	s.ToolPrints("topics --create --topic later --partitions 1 --replication-factor 3", "Created")
	s.Await("the stopped rack has its replica", func() bool {
		parts, err := tools.Partitions(t.Context(), "later")
		return err == nil && len(parts) == 1 && slices.Contains(parts[0].Copies, 4)
	})
}
