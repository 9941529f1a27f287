package planner

import (
	"math/rand/v2"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func rackRisksOf(sites []Site, minISR int, partitions ...[]int32) klammapi.RackRisks {
	var racks klammapi.Racks
	for _, s := range sites {
		racks.AddBroker(s.ID, s.Rack, false)
	}
	for _, replicas := range partitions {
		racks.AddPartition("t", replicas, len(replicas), minISR)
	}
	return racks.Risks
}

func TestNoPartitionIsMisplacedAfterItsCreationOrABalance(t *testing.T) {
	cured := 0
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var sites []Site
		var brokers []cluster.BrokerRack
		for id := range 2 + rng.Int32N(8) {
			rack := []string{"a", "a", "b", "c", ""}[rng.IntN(5)]
			sites = append(sites, Site{id, rack})
			brokers = append(brokers, cluster.BrokerRack{ID: cluster.BrokerID(id), Rack: rack})
		}
		factor, minISR := 1+rng.IntN(min(len(sites), 5)), 1+rng.IntN(3)
		lists, _ := cluster.AssignReplicas(brokers, 10, factor, cluster.RandomStart, rng.IntN)
		created, drawn := make([][]int32, len(lists)), make([]Partition, len(lists))
		for p, list := range lists {
			drawn[p] = Partition{Topic: "t", Copies: factor, Bytes: klammapi.Bytes(rng.IntN(1 << 30))}
			for i, id := range rng.Perm(len(sites))[:factor] {
				created[p], drawn[p].Replicas = append(created[p], int32(list[i])), append(drawn[p].Replicas, int32(id))
			}
			cured += rackRisksOf(sites, minISR, drawn[p].Replicas).Misplaced["t"]
		}
		for name, all := range map[string][][]int32{"creation": created, "balance": Place(sites, drawn, false)} {
			if len(rackRisksOf(sites, minISR, all...).Misplaced) > 0 {
				t.Fatalf("seed %d: the %s leaves %v on %v, with a minimum of %d", seed, name, all, sites, minISR)
			}
		}
	}
	if cured == 0 {
		t.Error("no drawn partition was misplaced")
	}
}
