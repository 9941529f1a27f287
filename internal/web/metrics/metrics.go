// Package metrics provides a broker's metrics for Prometheus. They have the names that Prometheus' JMX exporter gives
// to Kafka's MBeans, so that dashboards for Kafka work unchanged. The names of metrics that Kafka does not have begin
// with klamm_.
//
// Each function that returns a Source covers one part of the broker. To add a metric, add a line to the function of its
// part.
package metrics

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"klamm/internal/controller/driver"
)

// Source writes the present metrics of one part of the broker.
type Source func(emitter)

// New returns a registry of the sources, with the metrics of the Go runtime and of the process.
func New(sources ...Source) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(Collector(sources), Collector{jvm}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Collector collects from sources. It creates the descriptions for each collection, because topics and brokers change.
type Collector []Source

// Describe implements prometheus.Collector. It sends nothing, which makes the collector an unchecked one.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	e := emitter{ch, map[string]description{}}
	for _, write := range c {
		write(e)
	}
}

// emitter writes the metrics of one collection, on one goroutine.
type emitter struct {
	ch   chan<- prometheus.Metric
	last map[string]description // by the name of the metric
}

type description struct {
	labels []string
	*prometheus.Desc
}

// describe reuses the last description of a metric if the labels are the same. Most metrics have many series.
func (e emitter) describe(name, help string, labels []string) *prometheus.Desc {
	d, ok := e.last[name]
	if !ok || !slices.Equal(d.labels, labels) {
		d.labels = slices.Clone(labels)
		d.Desc = prometheus.NewDesc(name, help, d.labels, nil)
		e.last[name] = d
	}
	return d.Desc
}

// labelMax limits the value of a label. The name of a group is repeated for each of its partitions.
const labelMax = 1024

// send omits a metric whose labels are too long. It also omits one whose labels are not UTF-8, because Prometheus would
// refuse the whole page. Clients choose some labels. A repaired name could equal another one, and would escape the
// access rules for its name.
func (e emitter) send(kind prometheus.ValueType, name, help string, v float64, labels ...string) {
	names, values := make([]string, 0, 4), make([]string, 0, 4) // constant sizes stay on the stack
	for i := 0; i+1 < len(labels); i += 2 {
		if len(labels[i+1]) > labelMax || !utf8.ValidString(labels[i+1]) {
			return
		}
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	e.ch <- prometheus.MustNewConstMetric(e.describe(name, help, names), kind, v, values...)
}

func (e emitter) gauge(name, help string, v float64, labels ...string) {
	e.send(prometheus.GaugeValue, name, help, v, labels...)
}

func (e emitter) counter(name, help string, v float64, labels ...string) {
	e.send(prometheus.CounterValue, name, help, v, labels...)
}

// summary shows durations as the JMX exporter shows Kafka's histograms: quantiles in milliseconds, and a count.
func (e emitter) summary(name, help string, t driver.Timings, labels ...string) {
	ms := map[float64]float64{}
	for _, q := range quantiles {
		ms[q] = t.Quantile(q).Seconds() * 1000
	}
	var names, values []string
	for i := 0; i+1 < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	e.ch <- prometheus.MustNewConstSummary(prometheus.NewDesc(name, help, names, nil), t.Count, t.Sum.Seconds()*1000, ms, values...)
}

// perSec writes a counter under both names that rules of the JMX exporter give to a meter of Kafka's, such as
// BytesInPerSec.
func (e emitter) perSec(name, help string, v float64, labels ...string) {
	e.counter(name+"_total", help, v, labels...)
	e.counter(name+"persec", help, v, labels...)
}

func flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

func partitionLabel(p int32) string { return strconv.Itoa(int(p)) }
