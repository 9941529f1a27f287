package metrics

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/protocol/cluster"
)

// gather returns the values of the series that a source writes, by name.
func gather(t *testing.T, s Source) map[string][]float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(Collector{s})
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string][]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			values[f.GetName()] = append(values[f.GetName()], m.GetGauge().GetValue())
		}
	}
	return values
}

func TestANameThatIsNotUTF8HidesNoOtherSeries(t *testing.T) {
	orders := cluster.TopicPartition{Topic: "orders"}
	got := gather(t, func(e emitter) {
		e.lag([]groupLag{{group: "a\xff", tp: orders, next: 1, end: 9}, {group: "b", tp: orders, next: 2, end: 9}})
	})
	if lags := got["kafka_consumergroup_lag"]; len(lags) != 1 || lags[0] != 7 {
		t.Errorf("the lags are %v, want only that of group b", lags)
	}
}

func TestAVeryLongNameHasNoSeries(t *testing.T) {
	orders, longest := cluster.TopicPartition{Topic: "orders"}, strings.Repeat("g", labelMax)
	got := gather(t, func(e emitter) {
		e.lag([]groupLag{{group: longest, tp: orders, next: 2, end: 9}, {group: longest + "g", tp: orders, next: 1, end: 9}})
	})
	if lags := got["kafka_consumergroup_lag"]; len(lags) != 1 || lags[0] != 7 {
		t.Errorf("the lags are %v, want only that of the shorter name", lags)
	}
}

func TestOffsetsOfManyPartitionsAreOnlySummed(t *testing.T) {
	var lags []groupLag
	for p := range int32(20_003) {
		lags = append(lags, groupLag{group: "g", tp: cluster.TopicPartition{Topic: "orders", Partition: p}, end: 1})
	}
	got := gather(t, func(e emitter) { e.lag(lags) })
	if n := len(got["kafka_consumergroup_lag"]); n != 20_000 {
		t.Fatalf("%d partitions have a series", n)
	}
	if sum, left := got["kafka_consumergroup_lag_sum"][0], got["klamm_metrics_offsets_left_out"][0]; sum != 20_003 || left != 3 {
		t.Errorf("the sum is %v, and %v offsets are left out", sum, left)
	}
}
