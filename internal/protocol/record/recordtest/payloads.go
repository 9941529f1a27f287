package recordtest

import (
	"fmt"
	"math/rand/v2"
)

// Payload is a kind of values that applications write.
type Payload struct {
	Name string
	// appendItem appends one event, line or block.
	appendItem func(b []byte, rng *rand.Rand) []byte
}

// Payloads returns kinds of values, from those that do not compress to those that shrink to a thousandth.
func Payloads() []Payload {
	return []Payload{
		{"encrypted", func(b []byte, rng *rand.Rand) []byte { return append(b, byte(rng.Uint32())) }},
		{"logs", func(b []byte, rng *rand.Rand) []byte {
			return fmt.Appendf(b, "10.0.%d.%d \"GET /api/orders/%d HTTP/1.1\" 200 %d \"Mozilla/5.0\" trace=%016x\n",
				rng.IntN(4), rng.IntN(256), rng.IntN(1e6), rng.IntN(5000), rng.Uint64())
		}},
		{"json", func(b []byte, rng *rand.Rand) []byte {
			status := [...]string{"new", "paid", "shipped"}[rng.IntN(3)]
			return fmt.Appendf(b, `{"id":%d,"status":%q,"currency":"EUR","gift":false}`, rng.IntN(1000), status)
		}},
		{"padded", func(b []byte, rng *rand.Rand) []byte {
			return append(fmt.Append(b, rng.IntN(10)), make([]byte, 4000)...)
		}},
	}
}

// Value returns a value of exactly size bytes, so its last item may be cut.
func (p Payload) Value(rng *rand.Rand, size int) []byte {
	b := make([]byte, 0, size)
	for len(b) < size {
		b = p.appendItem(b, rng)
	}
	return b[:size:size]
}
