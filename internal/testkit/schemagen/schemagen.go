// Package schemagen makes random schemas with records, for tests. The values are chosen to be hard: they look like
// those of other types, or lie at the ends of their ranges. It shares no code with klamm's encoders.
package schemagen

import (
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/sr"
)

// Schema is a schema with a source of records.
type Schema struct {
	sr.Schema
	// Record returns a new record without the id of its schema.
	Record func() []byte
	// Same reports whether two such records are the same for their readers.
	Same func(a, b []byte) bool
}

// Formats has a generator for each format.
var Formats = map[string]func(*rand.Rand) Schema{"Avro": Avro, "Protobuf": Protobuf, "JSON": JSON}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// text returns valid UTF-8.
func text(r *rand.Rand) string {
	return pick(r, "", "a", "A", "B", "test", "iVBORwD/", "é", "ÿ€", "12", "12.50", "NaN", "null", "2026-12-17",
		"14:30:00.000", "2026-12-17T14:30:00.000Z", "3s", "two\nlines", "a|b", " yes ", "no", "\x00\x7f\u0085\u2028",
		`"\`, "😀", "string", "base64",
		"@type", "@value", "value", "map", "- x: #", "30313233-3435-3637-3839-616263646566", "30313233343536373839616263646566")
}

func binary(r *rand.Rand) []byte { return []byte(pick(r, text(r), text(r), "\xff\x01", "\x00")) }

func integer(r *rand.Rand, bits int) int64 {
	n := pick(r, 0, 1, -1, 12, 1797517800, 1797517800000, 20261217, 1<<53+1, math.MaxInt64, math.MinInt64,
		r.Int64()>>r.IntN(64))
	if bits == 32 {
		return int64(pick(r, int32(n), int32(n>>32)))
	}
	return n
}

func float(r *rand.Rand) float64 {
	nan := math.Float64frombits(0x7ff8 << 48)
	return pick(r, 0, math.Copysign(0, -1), 1, 12, 0.1, 0.5, 1e21, 1e-7, 1<<53, nan, math.Inf(1), math.Inf(-1),
		math.MaxFloat64, math.SmallestNonzeroFloat64, r.NormFloat64())
}

// unscaled returns the shortest bytes of a number in two's complement.
func unscaled(r *rand.Rand) []byte {
	b := []byte{byte(r.IntN(256))}
	if r.IntN(3) > 0 {
		b[0] = byte(1 + r.IntN(254))
		for range r.IntN(14) {
			b = append(b, byte(r.IntN(256)))
		}
	}
	return b
}
