package ops

import (
	"slices"
	"testing"
)

// A new broker must not become the preferred leader of every partition that it gets.
func TestAPlanGivesANewBrokerItsShareOfLeaderships(t *testing.T) {
	p := planner{live: []int32{1, 2, 3, 4}, load: map[int32]int{1: 12, 2: 12, 3: 12}, leads: map[int32]int{1: 4, 2: 4, 3: 4}}
	var leads, copies [4]int
	for n := range int32(12) {
		to := p.place([]int32{1 + n%3, 1 + (n+1)%3, 1 + (n+2)%3}, 3)
		leads[to[0]-1]++
		for _, b := range to {
			copies[b-1]++
		}
	}
	// Partitions are placed one by one, so a broker can be one away from its share of three.
	if slices.Min(leads[:]) < 2 || slices.Max(leads[:]) > 4 || copies != [4]int{9, 9, 9, 9} {
		t.Errorf("the brokers lead %v partitions and have %v copies", leads, copies)
	}
}
