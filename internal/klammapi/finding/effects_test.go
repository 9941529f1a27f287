package finding

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestOneBrokerThatIsDownIsOneProblem(t *testing.T) {
	s := State{
		Brokers:   []klammapi.Broker{{ID: 1, Controller: true}, {ID: 2}, {ID: 3, Address: klammapi.AwayAddress}},
		Standings: []klammapi.Standing{{Voters: klammapi.Voters{Reached: []int32{1, 2}, Missing: []int32{3}}}},
	}
	all := []Finding{{Code: "no-leader"}, {Code: "broker-down"}, {Code: "one-copy-left"}, {Code: "store-at-risk"}}
	check := func(want int) {
		t.Helper()
		if problems, effects := s.SplitEffects(all); len(problems) != want || len(effects) != len(all)-want {
			t.Errorf("problems %v and effects %v, want %d problems", problems, effects, want)
		}
	}
	check(1)
	s.Brokers[1].Dirs = "/failed"
	check(3)
	s.Brokers[1].Address = klammapi.AwayAddress
	check(4)
}
