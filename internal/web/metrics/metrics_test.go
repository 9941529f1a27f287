package metrics

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Clients choose the names of groups and their ids, and may use any bytes. Prometheus only accepts UTF-8.
func TestANameThatIsNotUTF8OnlyLosesItsOwnMetrics(t *testing.T) {
	r := prometheus.NewRegistry()
	r.MustRegister(Collector{func(e emitter) {
		for _, group := range []string{"\xff", "\xfe", "billing"} {
			e.gauge("lag", "help", 1, "consumergroup", group)
		}
	}})
	families, err := r.Gather()
	if err != nil || len(families) != 1 || len(families[0].Metric) != 1 {
		t.Errorf("gathered %v, %v", families, err)
	}
}
