package ops

import "testing"

func TestAQuotaKeepsItsFraction(t *testing.T) {
	for want, l := range map[string]Limits{
		"requests=0.5%":     {"request_percentage": .5},
		"requests=12.25%":   {"request_percentage": 12.25},
		"requests=33.33%":   {"request_percentage": 100.0 / 3},
		"requests=0.004%":   {"request_percentage": .004},
		"requests=0%":       {"request_percentage": 0},
		"requests=1,200%":   {"request_percentage": 1199.999},
		"changes=1,000.5/s": {"controller_mutation_rate": 1000.5},
		"connections=2.5/s": {"connection_creation_rate": 2.5},
	} {
		if got := l.String(); got != want {
			t.Errorf("%v is shown as %s, want %s", map[string]float64(l), got, want)
		}
	}
}
