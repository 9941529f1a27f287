package sim

import (
	"fmt"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// failoverCost counts the effects of controllers.
type failoverCost struct{ requests, storeWrites, states int }

func (c *failoverCost) count(e controller.Effect) []controller.Effect {
	switch e := e.(type) {
	case controller.SendLeaderAndISR, controller.SendUpdateMetadata, controller.SendStopReplica:
		c.requests++
	case controller.Store:
		if e.Fenced {
			c.storeWrites++
		}
		if set, ok := e.Op.(controller.SetPartitionStates); ok {
			c.states += len(set.States)
		}
	}
	return []controller.Effect{e}
}

// ledByEach is enough for each of 30 brokers to share partitions with all others.
const ledByEach = 30

func costOfFailover(t *testing.T, brokers int, fail func(*World)) (cost failoverCost) {
	w := New(Options{Brokers: brokers, Filter: cost.count})
	defer w.Close()
	w.StartAll()
	w.Settle()
	var assignment [][]cluster.BrokerID
	for i := range brokers * ledByEach {
		id := func(shift int) cluster.BrokerID { return cluster.BrokerID((i+shift)%brokers + 1) }
		round := i / brokers
		assignment = append(assignment, []cluster.BrokerID{id(0), id(1 + round%(brokers-1)), id(1 + (round+1)%(brokers-1))})
	}
	w.CreateTopic("t", assignment...)
	w.Settle()
	cost = failoverCost{}
	fail(w)
	w.ExpireDead()
	w.Settle()
	w.CheckLeadersWithoutTheDead()
	if failures := w.Failures(); len(failures) > 0 {
		t.Fatal(failures)
	}
	return cost
}

func TestAFailoverGrowsNoFasterThanTheCluster(t *testing.T) {
	another := func(w *World) cluster.BrokerID { return w.Active().id%3 + 1 }
	for name, fail := range map[string]func(*World){
		"a broker dies":       func(w *World) { w.Kill(another(w)) },
		"the controller dies": func(w *World) { w.Kill(w.Active().id) },
		"a broker stops": func(w *World) {
			id := another(w)
			w.Request(id, func(epoch cluster.BrokerEpoch) controller.Request {
				return controller.ControlledShutdown{Broker: id, BrokerEpoch: epoch}
			})
			w.Settle()
			w.Kill(id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			few, many := costOfFailover(t, 3, fail), costOfFailover(t, 30, fail)
			report := fmt.Sprintf("%+v with 3 brokers, and %+v with 30", few, many)
			t.Log(report)
			if many.storeWrites > few.storeWrites || many.states != 3*ledByEach {
				t.Errorf("want the same writes, and one state for each replica of the broker: %s", report)
			}
			if many.requests*2 > few.requests*29 {
				t.Errorf("each remaining broker gets more requests: %s", report)
			}
		})
	}
}
