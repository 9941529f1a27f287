package node

import (
	"slices"
	"testing"

	"klamm/internal/protocol/klammapi"
)

func TestAClusterGetsItsRacksOneBrokerAtATime(t *testing.T) {
	s := newSite(t, 1)
	s.settings = map[string]string{"broker.rack": "a"}
	s.start(2, 3)
	s.wantOf("topics --create --topic spread --partitions 6 --replication-factor 2", "Created")
	s.create("close", []int32{2, 3})
	s.awaitFinding("rack-at-risk", true)
	s.wantFindingsAbout("rack-at-risk", "1 partition of close would not stay fully available without one rack.")
	tools := s.tools()
	s.await("the broker finds the same", func() bool {
		var risks klammapi.TopicsAtRisk
		return tools.Ask(t.Context(), "/topics-at-risk", &risks) == nil && risks.Racks.Misplaced["close"] == 1
	})

	balance, err := tools.PlanBalance(t.Context())
	s.check(err)
	s.check(tools.StartBalance(t.Context(), balance, 0))
	s.await("the reassignments have ended", func() bool {
		moving, err := tools.FinishBalance(t.Context())
		return err == nil && len(moving) == 0
	})
	s.awaitFinding("rack-at-risk", false)

	s.settings["broker.rack"] = "b"
	s.start(4)
	s.stop(4)
	s.wantOf("topics --create --topic later --partitions 1 --replication-factor 3", "Created")
	s.await("the stopped rack has its replica", func() bool {
		parts, err := tools.Partitions(t.Context(), "later")
		return err == nil && len(parts) == 1 && slices.Contains(parts[0].Copies, 4)
	})
}
