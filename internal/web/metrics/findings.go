package metrics

// Finding is a problem in the cluster, by its code in docs/reference/findings.md.
type Finding struct{ Code, Severity string }

// Findings covers those findings of `klamm doctor` that this broker reports.
func Findings(find func() []Finding) Source {
	return func(e emitter) {
		counts := map[Finding]int{}
		for _, f := range find() {
			counts[f]++
		}
		for f, n := range counts {
			e.gauge("klamm_findings", "findings of klamm doctor, by code", float64(n), "code", f.Code, "severity", f.Severity)
		}
	}
}
