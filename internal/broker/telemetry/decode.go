package telemetry

import (
	"errors"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// A push is a MetricsData of OpenTelemetry. This file walks over its bytes, because the generated types would allocate
// many times its size, for metrics that are then dropped.

// The numbers of the fields in OpenTelemetry's metrics.proto and common.proto.
const (
	dataResources   = 1
	resourceScopes  = 2
	scopeMetrics    = 2
	metricName      = 1
	metricGauge     = 5
	metricSum       = 7
	seriesPoints    = 1 // of a gauge or a sum
	sumTemporality  = 2
	pointDouble     = 4
	pointInt        = 6
	pointAttributes = 7
	attributeKey    = 1

	deltaTemporality = 1
)

// indexOf has the index in klammapi.ClientMetrics for each name in a push.
var indexOf = func() map[string]int {
	index := map[string]int{}
	for i, m := range klammapi.ClientMetrics {
		index[klammapi.ClientMetricPrefix+m.Name] = i
	}
	return index
}()

// Decode returns the values of the fixed set in the payload of a push, or Kafka's error. maxBytes also limits the size
// after decompression.
func Decode(payload []byte, codec record.Codec, maxBytes int) (Values, cluster.ErrorCode) {
	if codec != record.None && len(payload) > 0 {
		var err error
		payload, err = record.Decompress(nil, payload, codec, maxBytes)
		if e, ok := errors.AsType[*record.BatchError](err); ok && e.Code == cluster.MessageTooLarge {
			return Values{}, cluster.TelemetryTooLarge
		}
		if err != nil {
			return Values{}, cluster.InvalidRecord
		}
	}
	var d decoder
	d.each(payload, dataResources, func(resource []byte) {
		d.each(resource, resourceScopes, func(scope []byte) { d.each(scope, scopeMetrics, d.metric) })
	})
	if d.malformed {
		return Values{}, cluster.InvalidRecord
	}
	return d.values, cluster.None
}

type decoder struct {
	values    Values
	malformed bool
}

// A field has the content of a message or a string, or the encoding of a number.
type field struct {
	number protowire.Number
	kind   protowire.Type
	bytes  []byte
}

func (f field) is(number protowire.Number, kind protowire.Type) bool {
	return f.number == number && f.kind == kind
}

// fields visits the fields of a message, up to the first fault in the payload. An iterator would allocate.
func (d *decoder) fields(message []byte, visit func(field)) {
	for len(message) > 0 && !d.malformed {
		number, kind, tag := protowire.ConsumeTag(message)
		if tag < 0 || kind == protowire.StartGroupType { // OpenTelemetry has no groups, and nested ones cost stack
			d.malformed = true
			return
		}
		size := protowire.ConsumeFieldValue(number, kind, message[tag:])
		if size < 0 {
			d.malformed = true
			return
		}
		f := field{number, kind, message[tag : tag+size]}
		if kind == protowire.BytesType {
			f.bytes, _ = protowire.ConsumeBytes(f.bytes) // ConsumeFieldValue has checked it
		}
		message = message[tag+size:]
		visit(f)
	}
}

// each visits the messages or strings in the fields with a number.
func (d *decoder) each(message []byte, number protowire.Number, visit func([]byte)) {
	d.fields(message, func(f field) {
		if f.is(number, protowire.BytesType) {
			visit(f.bytes)
		}
	})
}

func (d *decoder) metric(metric []byte) {
	var name []byte
	var data field
	d.fields(metric, func(f field) {
		switch {
		case f.is(metricName, protowire.BytesType):
			name = f.bytes
		case f.is(metricGauge, protowire.BytesType), f.is(metricSum, protowire.BytesType):
			data = f
		}
	})
	i, isWanted := indexOf[string(name)]
	if !isWanted {
		return
	}
	// A client that sends its totals instead of deltas would have its events counted again with each push.
	if klammapi.ClientMetrics[i].Unit == klammapi.Events && (data.number != metricSum || !d.hasDeltas(data.bytes)) {
		return
	}
	d.each(data.bytes, seriesPoints, func(point []byte) { d.point(i, point) })
}

func (d *decoder) hasDeltas(sum []byte) (has bool) {
	d.fields(sum, func(f field) {
		if f.is(sumTemporality, protowire.VarintType) {
			temporality, _ := protowire.ConsumeVarint(f.bytes)
			has = temporality == deltaTemporality
		}
	})
	return has
}

// point adds a value of the metric with an index, unless it is only about one partition.
func (d *decoder) point(i int, point []byte) {
	value, ofPartition := math.NaN(), false
	d.fields(point, func(f field) {
		switch bits, _ := protowire.ConsumeFixed64(f.bytes); {
		case f.is(pointDouble, protowire.Fixed64Type):
			value = math.Float64frombits(bits)
		case f.is(pointInt, protowire.Fixed64Type):
			value = float64(int64(bits))
		case f.is(pointAttributes, protowire.BytesType):
			d.each(f.bytes, attributeKey, func(key []byte) { ofPartition = ofPartition || string(key) == "partition" })
		}
	})
	if !ofPartition {
		d.values.join(i, value)
	}
}
