package console

import (
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestAPlanShowsItsEffectOnEachBroker(t *testing.T) {
	p := planPage{Without: "3"}
	plan := &ops.Plan{Partitions: []ops.Move{{Topic: "orders", From: klammapi.Brokers{1, 3}, Replicas: klammapi.Brokers{1, 2}, Bytes: 7}, {Topic: "orders", Partition: 1, From: klammapi.Brokers{3}, Replicas: klammapi.Brokers{2}, Bytes: 5}}}
	p.fill([]klammapi.Broker{{ID: 1, Copies: 1}, {ID: 2}, {ID: 3, Copies: 2}}, plan)
	for i, want := range []plannedBroker{{1, false, 1, 1}, {2, false, 0, 2}, {3, true, 2, 0}} {
		if p.Brokers[i] != want {
			t.Errorf("%+v, want %+v", p.Brokers[i], want)
		}
	}
	if p.Count != 2 || p.Bytes != 12 {
		t.Errorf("%d moves, %d bytes", p.Count, p.Bytes)
	}
	p.Plan = "{}"
	wantText(t, rendered(t, "plan", p, true), "Reassign all replicas of broker 3", `action="/moves/start"`)
}
