package metrics

import (
	"strconv"

	"klamm/internal/broker/registry"
)

// Schemas covers the schema registry. Only the broker that runs it knows its content.
func Schemas(stats func() (_ registry.Stats, ok bool), refusals func() map[int]int64) Source {
	return func(e emitter) {
		for status, n := range refusals() {
			e.counter("klamm_schema_registry_refusals_total", "requests at this broker's address that got an error other than 404",
				float64(n), "status", strconv.Itoa(status))
		}
		s, ok := stats()
		if !ok {
			return
		}
		e.gauge("klamm_schema_registry_subjects", "subjects, also softly deleted ones", float64(s.Subjects))
		e.gauge("klamm_schema_registry_versions", "versions of all subjects, also softly deleted ones", float64(s.Versions))
		e.gauge("klamm_schema_registry_skipped_records", "records of _schemas that were not understood", float64(s.Skipped))
	}
}
