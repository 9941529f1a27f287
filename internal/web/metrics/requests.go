package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// The quantiles that the JMX exporter shows, and its labels for them.
var (
	quantiles      = []float64{0.5, 0.75, 0.95, 0.98, 0.99, 0.999}
	quantileLabels = []string{"0.50", "0.75", "0.95", "0.98", "0.99", "0.999"}
)

// Requests covers the number, the errors and the durations of requests, by API, like Kafka's RequestMetrics.
func Requests(server *wire.Server, apis *wire.APITable) Source {
	return func(e emitter) { e.requests(server.Stats(), apis) }
}

// phases are the parts of a request's time, with Kafka's metric and the label in klamm's histogram.
var phases = []struct {
	metric, label, help string
	of                  func(*wire.RequestTimes) *wire.Durations
}{
	{"requestqueuetimems", "queue", "time that requests waited for a worker", func(t *wire.RequestTimes) *wire.Durations { return &t.Queue }},
	{"localtimems", "local", "time that this broker worked on requests", func(t *wire.RequestTimes) *wire.Durations { return &t.Local }},
	{"remotetimems", "remote", "time that requests waited for other brokers or for data", func(t *wire.RequestTimes) *wire.Durations { return &t.Remote }},
	{"responsequeuetimems", "response_queue", "time that responses waited for earlier ones of their connection", func(t *wire.RequestTimes) *wire.Durations { return &t.Ready }},
	{"responsesendtimems", "response_send", "time to send responses", func(t *wire.RequestTimes) *wire.Durations { return &t.Response }},
	{"totaltimems", "total", "time from the arrival of a request until its response was sent", func(t *wire.RequestTimes) *wire.Durations { return &t.Total }},
}

// requests writes series only for the times and errors that have occurred. Like Kafka, it shows a fetch as
// Fetch, and again as FetchConsumer or FetchFollower. The histograms have each request once, so they can be summed.
func (e emitter) requests(s *wire.Stats, apis *wire.APITable) {
	for _, a := range apis.APIs(true) {
		name, k := wire.APIName(a.Key), s.Key(a.Key)
		parts := map[string]*wire.KeyStats{name: k}
		if name == "Fetch" {
			parts = map[string]*wire.KeyStats{"FetchConsumer": k, "FetchFollower": s.FollowerFetches()}
			e.request(name, a.Max, k, s.FollowerFetches())
		}
		errors := map[cluster.ErrorCode]int64{}
		for part, k := range parts {
			e.request(part, a.Max, k)
			e.histograms(part, k.Times())
			addCounts(errors, k.Errors())
		}
		for code, n := range errors {
			e.perSec("kafka_network_requestmetrics_errors", "error codes in responses", float64(n), "request", name, "error", code.String())
		}
	}
}

// request writes the number and the times of the requests of all parts together. The newest version always has a
// series, so that queries find each request.
func (e emitter) request(name string, newest int16, parts ...*wire.KeyStats) {
	versions := map[int16]int64{newest: 0}
	var times []*wire.RequestTimes
	for _, k := range parts {
		addCounts(versions, k.Versions())
		if t := k.Times(); t != nil {
			times = append(times, t)
		}
	}
	for v, n := range versions {
		e.perSec("kafka_network_requestmetrics_requests", "requests", float64(n), "request", name, "version", strconv.Itoa(int(v)))
	}
	if len(times) == 0 {
		return
	}
	for _, phase := range phases {
		var sum wire.Durations
		for _, t := range times {
			sum.Include(phase.of(t))
		}
		e.durations("kafka_network_requestmetrics_"+phase.metric, phase.help+", in milliseconds", &sum, "request", name)
	}
}

func addCounts[K comparable](sums, more map[K]int64) {
	for k, n := range more {
		sums[k] += n
	}
}

var requestDuration = prometheus.NewDesc("klamm_request_duration_seconds", "time of requests, by phase", []string{"request", "phase"}, nil)

// histograms writes the times of a request in buckets. Unlike quantiles, these can be summed over brokers.
func (e emitter) histograms(name string, times *wire.RequestTimes) {
	if times == nil {
		return
	}
	for _, phase := range phases {
		d := phase.of(times)
		upTo, count := d.Histogram()
		buckets := make(map[float64]uint64, len(upTo))
		for i, n := range upTo {
			buckets[wire.HistogramBounds[i].Seconds()] = uint64(n)
		}
		e.ch <- prometheus.MustNewConstHistogram(requestDuration, uint64(count), d.Sum().Seconds(), buckets, name, phase.label)
	}
}

// durations writes quantiles of the last minutes, and count and sum since the start.
func (e emitter) durations(name, help string, d *wire.Durations, labels ...string) {
	for i, v := range d.Quantiles(quantiles...) {
		e.gauge(name, help, v.Seconds()*1000, append(labels[:len(labels):len(labels)], "quantile", quantileLabels[i])...)
	}
	e.counter(name+"_count", help, float64(d.Count()), labels...)
	e.counter(name+"_sum", help, d.Sum().Seconds()*1000, labels...)
}
