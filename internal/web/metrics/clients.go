package metrics

import (
	"slices"

	"klamm/internal/klammapi"
)

// Clients covers the applications that this broker has seen. Their names are no labels, because clients choose them.
func Clients(clients func() []klammapi.Client) Source {
	return func(e emitter) {
		all := clients()
		e.gauge("klamm_clients", "applications that this broker has seen in the last day", float64(len(all)))
		for _, kind := range klammapi.ProblemKinds() {
			n := 0
			for _, c := range all {
				if slices.ContainsFunc(c.Problems, func(p klammapi.Problem) bool { return p.Kind == kind }) {
					n++
				}
			}
			e.gauge("klamm_client_problems",
				"applications with a problem at this broker; only a single broker knows of unreachable and topic-misspelt",
				float64(n), "problem", string(kind))
		}
	}
}
