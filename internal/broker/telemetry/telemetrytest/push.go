// Package telemetrytest builds the payloads of pushes for tests, with OpenTelemetry's own types.
package telemetrytest

import (
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"klamm/internal/klammapi"
)

// Points returns a point for each value.
func Points(values ...float64) (points []*otlp.NumberDataPoint) {
	for _, v := range values {
		points = append(points, &otlp.NumberDataPoint{Value: &otlp.NumberDataPoint_AsDouble{AsDouble: v}})
	}
	return points
}

// Gauge returns a gauge. Its name gets Kafka's prefix.
func Gauge(name string, values ...float64) *otlp.Metric {
	return &otlp.Metric{Name: klammapi.ClientMetricPrefix + name,
		Data: &otlp.Metric_Gauge{Gauge: &otlp.Gauge{DataPoints: Points(values...)}}}
}

// Delta returns a sum of the events since the last push. Its name gets Kafka's prefix.
func Delta(name string, values ...float64) *otlp.Metric {
	sum := &otlp.Sum{DataPoints: Points(values...), IsMonotonic: true,
		AggregationTemporality: otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA}
	return &otlp.Metric{Name: klammapi.ClientMetricPrefix + name, Data: &otlp.Metric_Sum{Sum: sum}}
}

// Payload encodes metrics as Java does, each with a resource of its own.
func Payload(metrics ...*otlp.Metric) []byte {
	var data otlp.MetricsData
	for _, m := range metrics {
		scope := &otlp.ScopeMetrics{Metrics: []*otlp.Metric{m}}
		data.ResourceMetrics = append(data.ResourceMetrics, &otlp.ResourceMetrics{ScopeMetrics: []*otlp.ScopeMetrics{scope}})
	}
	payload, err := proto.Marshal(&data)
	if err != nil {
		panic(err)
	}
	return payload
}
