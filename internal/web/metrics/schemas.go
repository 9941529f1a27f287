package metrics

import "klamm/internal/broker/registry"

// Schemas covers the schema registry, on the broker that runs it.
func Schemas(stats func() (_ registry.Stats, ok bool)) Source {
	return func(e emitter) {
		s, ok := stats()
		if !ok {
			return
		}
		e.gauge("klamm_schema_registry_subjects", "subjects, also softly deleted ones", float64(s.Subjects))
		e.gauge("klamm_schema_registry_versions", "versions of all subjects, also softly deleted ones", float64(s.Versions))
		e.gauge("klamm_schema_registry_skipped_records", "records of _schemas that were not understood", float64(s.Skipped))
	}
}
