package sim

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

// suspicions are scenarios in which peers take a broker for crashed.
func suspicions() []scenario {
	four := Options{Brokers: 4}
	topics := inTurn(creates("a", brokers(1, 2), brokers(4, 3)), creates("b", brokers(4, 1)))
	return []scenario{
		{name: "a broker is evicted after its crash", opts: four, before: topics, acts: does(all(isKilled(4), evicts(4)), starts(4))},
		{name: "the controller is evicted after its crash", opts: four, before: topics, acts: does(all(isKilled(1), evicts(1)), starts(1))},
		{name: "a broker is back before its eviction", opts: four, before: topics, acts: does(all(isKilled(4), suspects(4), starts(4), suspects(4), answers(4)), (*World).EndSuspicions)},
		{name: "a leader is evicted by mistake and goes on", opts: four, before: topics, acts: does(evicts(4), func(w *World) { w.Produce(partition("b", 0)) }, answers(4))},
		{name: "the controller is evicted by mistake in the middle of a deletion", opts: four, before: topics, acts: does(all(deletes("a"), half(8), evicts(1)), answers(1))},
	}
}

func isKilled(id cluster.BrokerID) func(w *World) {
	return func(w *World) {
		if w.nodes[id].up {
			w.Kill(id)
		}
	}
}

func suspects(id cluster.BrokerID) func(w *World) { return func(w *World) { w.Suspect(id) } }
func answers(id cluster.BrokerID) func(w *World)  { return func(w *World) { w.AnswerSuspicion(id) } }
func evicts(id cluster.BrokerID) func(w *World)   { return all(suspects(id), (*World).EndSuspicions) }

func TestASuspicionCostsAtMostAChangeOfLeaders(t *testing.T) {
	for name, tc := range map[string]struct {
		opts Options
		act  func(w *World)
		want string
	}{
		"a crash":        {Options{}, all(isKilled(1), evicts(1)), "leader 2, 2 brokers, controller epoch 2"},
		"another one":    {Options{}, all(isKilled(3), evicts(3)), "leader 1, 2 brokers, controller epoch 1"},
		"an answer":      {Options{}, all(suspects(1), answers(1), (*World).EndSuspicions), "leader 1, 3 brokers, controller epoch 1"},
		"a later mark":   {Options{}, all(suspects(1), answers(1), suspects(1), func(w *World) { w.endSuspicion(0) }), "leader 1, 3 brokers, controller epoch 1"},
		"a late answer":  {Options{}, inTurn(evicts(1), answers(1)), "leader 2, 3 brokers"},
		"Kafka's broker": {Options{Kafka: brokers(1)}, evicts(1), "leader 1, 3 brokers, controller epoch 1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := New(tc.opts)
			defer w.Close()
			w.StartAll()
			w.Settle()
			w.CreateTopic("a", brokers(1, 2, 3))
			w.Settle()
			w.Produce(partition("a", 0))
			tc.act(w)
			w.SettleFor(settleMs)
			got := fmt.Sprintf("leader %d, %d brokers, controller epoch %d", w.Leader(partition("a", 0)), len(w.store.brokers), w.store.epoch)
			if !strings.HasPrefix(got, tc.want) {
				t.Errorf("%s, want %s", got, tc.want)
			}
			w.Heal()
			w.Settle()
			w.CatchUp()
			w.Final()
			verify(t, w)
		})
	}
}
