package metrics

import (
	"klamm/internal/base/budget"
	"klamm/internal/klammapi"
)

// Limits covers the limits for clients, and the state that the broker keeps for them.
func Limits(limits func() []klammapi.Limit, state *budget.State, changeDelays func() int64) Source {
	return func(e emitter) {
		for _, l := range limits() {
			e.gauge("klamm_limit_used_ratio", "used part of a limit; at 1, clients wait or are refused", l.Share(), "limit", l.Name)
			if l.IsNear() {
				e.gauge("klamm_limit_near", "1 for a limit of which 80 % are used, with what fills it", 1,
					"limit", l.Name, "kind", l.Kind, "client", l.Client, "remedy", l.Remedy)
			}
		}
		for k := range budget.Kinds {
			e.gauge("klamm_state_memory_bytes", "memory for the state that outlives requests, in bytes", float64(state.Of(k)), "kind", k.String())
		}
		e.gauge("klamm_state_memory_max_bytes", "klamm.state.memory.max", float64(state.Max()))
		e.counter("klamm_state_refusals_total", "requests refused because of klamm.state.memory.max", float64(state.Refusals()))
		e.counter("klamm_client_change_delays_total", "requests that waited because their client changes the cluster very often", float64(changeDelays()))
	}
}
