package telemetry

import (
	"iter"

	"klamm/internal/klammapi"
)

// Values has some metrics of klammapi.ClientMetrics. The zero value has none.
type Values struct {
	has uint32 // a bit for each index
	of  [len(klammapi.ClientMetrics)]float64
}

// valueMax is above every true value. It keeps the sums of invented ones finite.
const valueMax = 1e15

// join adds the value of the metric with an index. It ignores one that no client can have measured.
func (v *Values) join(i int, value float64) {
	if !(value >= 0 && value <= valueMax) { // also NaN, which Java sends for a time without samples
		return
	}
	if v.has&(1<<i) != 0 {
		value = min(klammapi.ClientMetrics[i].Join(v.of[i], value), valueMax)
	}
	v.has, v.of[i] = v.has|1<<i, value
}

// Join adds up the events of both, and keeps the worse of their other values.
func (v *Values) Join(other Values) {
	for i := range other.of {
		if other.has&(1<<i) != 0 {
			v.join(i, other.of[i])
		}
	}
}

// DropUnmeasured removes what a client with a software name pushes without having measured it. librdkafka, under the
// many names of its bindings, pushes an idle ratio of 0 for a time without samples, such as one long poll. Java's 0 is
// true: it counts whole milliseconds.
func (v *Values) DropUnmeasured(software string) {
	if i := indexOf[klammapi.ClientMetricPrefix+klammapi.PollIdleRatio]; v.of[i] == 0 && software != "apache-kafka-java" {
		v.has &^= 1 << i
	}
}

// gauges returns the values that are no events.
func (v Values) gauges() Values {
	v.has &^= eventBits
	clear(v.of[:klammapi.EventMetrics])
	return v
}

// Counts has the sums of the events in some pushes, in less memory than Values. The zero value has none.
type Counts struct {
	has uint32
	of  [klammapi.EventMetrics]float64
}

const eventBits = 1<<klammapi.EventMetrics - 1

// Add adds the events of a push.
func (c *Counts) Add(push Values) {
	push.Join(c.Values())
	c.has = push.has & eventBits
	copy(c.of[:], push.of[:])
}

// Values returns the sums.
func (c Counts) Values() Values {
	v := Values{has: c.has}
	copy(v.of[:], c.of[:])
	return v
}

// All returns the metrics that have a value.
func (v Values) All() iter.Seq2[klammapi.ClientMetric, float64] {
	return func(yield func(klammapi.ClientMetric, float64) bool) {
		for i, m := range klammapi.ClientMetrics {
			if v.has&(1<<i) != 0 && !yield(m, v.of[i]) {
				return
			}
		}
	}
}

// Reported returns the values by name, or nil if there are none.
func (v Values) Reported() klammapi.Reported {
	if v.has == 0 {
		return nil
	}
	out := klammapi.Reported{}
	for m, value := range v.All() {
		out[m.Name] = value
	}
	return out
}
