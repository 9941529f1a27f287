package controller_test

import (
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// A machine starts with a clock that is hours ahead and fails to become controller. Then its clock is corrected.
func TestABrokerStandsForElectionAfterItsClockWentBackByHours(t *testing.T) {
	const ahead, right = 10 * 3600 * 1000, 1000
	c := controller.New(controller.Config{Broker: 1})
	elections := 0
	step := func(now controller.Time, ev controller.Event) (timer int64) {
		effects := c.Step(now, ev)
		for {
			var op *controller.Store
			for _, e := range effects {
				switch e := e.(type) {
				case controller.StartTimer:
					timer = e.AfterMs
				case controller.Store:
					op = &e
				}
			}
			if op == nil {
				return timer
			}
			r := controller.StoreResult{Token: op.Token, Outcome: controller.Applied}
			switch op.Op.(type) {
			case controller.ReadController:
				r.Value = controller.ControllerRead{Broker: cluster.NoBroker}
			case controller.ReadControllerEpoch:
				r.Value = controller.ControllerEpochRead{Exists: true}
			case controller.Elect:
				elections++
				r.Value = controller.ElectResult{Status: controller.ItemConflict}
			}
			effects = c.Step(now, r)
		}
	}
	step(ahead, controller.Startup{})
	now := controller.Time(right)
	for elections < 3 {
		pause := step(now, controller.TimerFired{Timer: controller.TimerElection})
		if now += controller.Time(max(pause, 1)); now > right+60_000 {
			t.Fatalf("%d elections in the minute after the clock went back, want 3", elections)
		}
	}
}
