package klammapi

import (
	"fmt"
	"strconv"
	"time"
)

// ClientMetricPrefix begins the names of the metrics that clients push (KIP-714).
const ClientMetricPrefix = "org.apache.kafka."

// A ClientMetric is a value that only a client can measure.
type ClientMetric struct {
	Name  string // without ClientMetricPrefix
	Unit  MetricUnit
	Label string // for people
}

// MetricUnit is the unit in which clients push a metric. It also tells how the values of instances are joined.
type MetricUnit uint8

// The units.
const (
	Milliseconds MetricUnit = iota // the highest is the worst
	Seconds                        // likewise
	IdleRatio                      // from 0 to 1; the lowest is the worst
	Events                         // since the last push; they add up
)

// The metrics that code refers to.
const (
	RecordsGivenUp      = "producer.record.error.total"
	ProducerConnections = "producer.connection.creation.total"
	ConsumerConnections = "consumer.connection.creation.total"
	PollIdleRatio       = "consumer.poll.idle.ratio.avg"
)

// ClientMetrics is the fixed set that brokers keep, in the order in which tools show it. It must not be changed.
var ClientMetrics = [...]ClientMetric{
	{RecordsGivenUp, Events, "records given up"},
	{"producer.record.retry.total", Events, "records sent again"},
	{"producer.buffer.exhausted.total", Events, "records without room in the buffer"},
	{ProducerConnections, Events, "connections opened by producers"},
	{ConsumerConnections, Events, "connections opened by consumers"},
	{"producer.request.latency.avg", Milliseconds, "request latency, mean"},
	{"producer.request.latency.max", Milliseconds, "request latency, longest"},
	{"producer.record.queue.time.avg", Milliseconds, "wait before sending, mean"},
	{"producer.record.queue.time.max", Milliseconds, "wait before sending, longest"},
	{PollIdleRatio, IdleRatio, "time idle in poll"},
	{"consumer.time.between.poll.max", Milliseconds, "time between polls, longest"},
	{"consumer.last.poll.seconds.ago", Seconds, "time since the last poll"},
	{"consumer.fetch.manager.fetch.latency.avg", Milliseconds, "fetch latency, mean"},
	{"consumer.coordinator.commit.latency.avg", Milliseconds, "commit latency, mean"},
	{"consumer.coordinator.rebalance.latency.avg", Milliseconds, "rebalance latency, mean"},
}

// EventMetrics is the number of ClientMetrics that are Events. They come first.
const EventMetrics = 5

// Join returns the value for two instances, or for two pushes of events.
func (m ClientMetric) Join(a, b float64) float64 {
	switch m.Unit {
	case Events:
		return a + b
	case IdleRatio:
		return min(a, b)
	}
	return max(a, b)
}

// Format returns a value with its unit.
func (m ClientMetric) Format(v float64) string {
	if m.Unit == Seconds {
		v *= 1000
	}
	switch {
	case m.Unit == Events:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case m.Unit == IdleRatio:
		return fmt.Sprintf("%.0f %%", 100*v)
	case v < 10 && m.Unit == Milliseconds:
		return fmt.Sprintf("%.1f ms", v)
	case v < 1000 && m.Unit == Milliseconds:
		return fmt.Sprintf("%.0f ms", v)
	case v < 60_000:
		return strconv.FormatFloat(float64(int(v/100))/10, 'f', -1, 64) + " s"
	}
	const longest = 100 * 365 * 24 * time.Hour // a Duration cannot hold much more
	return Duration(time.Duration(min(v, float64(longest.Milliseconds()))) * time.Millisecond)
}

// Reported has the values that an application has pushed, by ClientMetric.Name. No broker has checked them. Events are
// counted since the application was first seen. The others are the worst of its instances at their last push.
type Reported map[string]float64

// Join returns the values of both. It changes neither, and returns nil if both are empty.
func (r Reported) Join(other Reported) Reported {
	if len(r)+len(other) == 0 {
		return nil
	}
	joined := Reported{}
	for _, m := range ClientMetrics {
		a, hasA := r[m.Name]
		b, hasB := other[m.Name]
		if hasA && hasB {
			joined[m.Name] = m.Join(a, b)
		} else if hasA || hasB {
			joined[m.Name] = a + b // the other one is 0
		}
	}
	return joined
}

// A ReportedLine is a value in words.
type ReportedLine struct{ Label, Value string }

// Lines returns the values in the order of ClientMetrics.
func (r Reported) Lines() (lines []ReportedLine) {
	for _, m := range ClientMetrics {
		if v, ok := r[m.Name]; ok {
			lines = append(lines, ReportedLine{m.Label, m.Format(v)})
		}
	}
	return lines
}
