package console

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func TestTheChosenOrTheNewestEventMarksItsArrows(t *testing.T) {
	event := func(at int64, step klammapi.Step) klammapi.HandledEvent {
		return klammapi.HandledEvent{At: time.Unix(at, 0), Name: "BrokerChange", Steps: []klammapi.Step{step}}
	}
	events := []klammapi.HandledEvent{
		event(3, klammapi.Step{From: "Offline", To: "Online", Error: "no replica"}),
		event(2, klammapi.Step{From: "Online", To: "Offline"}),
		event(1, klammapi.Step{From: "Offline", To: "Online"}),
	}
	machine := klammapi.StateMachine{{Name: "Online", ValidPrevious: []string{"Offline"}},
		{Name: "Offline", ValidPrevious: []string{"Online"}}}
	for key, want := range map[string]string{"": "Offline", "forgotten": "Offline", eventKey(events[2]): "Online"} {
		p := transitionsView{Events: events, Machines: []machineDrawing{drawMachine("Partitions", machine)}}
		p.mark(key)
		marked := slices.DeleteFunc(p.Machines[0].Arrows, func(a stateArrow) bool { return !a.IsMarked })
		if len(marked) != 1 || marked[0].To != want {
			t.Errorf("event %q marks %v, want the arrow to %s", key, marked, want)
		}
	}
}
