package share

import (
	"math"
	"slices"
	"testing"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

func TestTheEpochsOfASessionWrapAroundToOne(t *testing.T) {
	s := Session{last: math.MaxInt32 - 1}
	for _, step := range []struct {
		epoch int32
		ok    bool
	}{{1, false}, {math.MaxInt32, true}, {math.MinInt32, false}, {0, false}, {1, true}, {1, false}, {2, true}} {
		if code := s.Advance(step.epoch); (code == cluster.None) != step.ok {
			t.Errorf("epoch %d: %v", step.epoch, code)
		}
	}
}

func TestEachPartitionOfASessionComesFirstInTurn(t *testing.T) {
	var s Session
	for _, n := range []int32{0, 1, 2, 1, 3} {
		s.Add(state.Partition{Partition: n})
	}
	s.Forget([]state.Partition{{Partition: 2}, {Partition: 9}})
	var firsts []int32
	for epoch := range int32(4) {
		firsts = append(firsts, s.Partitions()[0].Partition)
		s.Advance(epoch + 1)
	}
	if !slices.Equal(firsts, []int32{0, 1, 3, 0}) || len(s.Partitions()) != 3 {
		t.Errorf("the requests begin with %v, of %v", firsts, s.Partitions())
	}
}
