package console

import (
	"slices"

	"klamm/internal/klammapi"
)

// States lists the states of a broker's replicas with their numbers.
func (d deletionRow) States(broker int32) string {
	var states klammapi.StateMachine
	for _, r := range d.Replicas {
		if r.Broker != broker {
			continue
		}
		at := slices.IndexFunc(states, func(s klammapi.MachineState) bool { return s.Name == r.State })
		if at < 0 {
			at, states = len(states), append(states, klammapi.MachineState{Name: r.State})
		}
		states[at].Count++
	}
	return states.String()
}

// cellsMax limits the cells of a broker in a deletion.
const cellsMax = 48

// Cells returns the replicas of a broker, or an even sample of them.
func (d deletionRow) Cells(broker int32) []klammapi.ReplicaDeletion {
	var all []klammapi.ReplicaDeletion
	for _, r := range d.Replicas {
		if r.Broker == broker {
			all = append(all, r)
		}
	}
	cells := make([]klammapi.ReplicaDeletion, min(len(all), cellsMax))
	for i := range cells {
		cells[i] = all[i*len(all)/len(cells)]
	}
	return cells
}

// Obstacle returns what the replicas of the broker wait for.
func (b brokerProgress) Obstacle() string { return klammapi.Obstacle(b.Waits) }
