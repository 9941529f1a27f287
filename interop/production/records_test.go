//go:build interop

package production

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 3
	keys       = 47 // that repeat in a stream
)

// stream is what one producer writes to one partition.
type stream struct {
	client, codec string
	partition     int32
}

// orderSchema has the id 1 in the schema registry.
const orderSchema = `{"type": "record", "name": "Order", "fields": [
	{"name": "id", "type": "long"}, {"name": "city", "type": "string"}, {"name": "cents", "type": "long"}]}`

var cities = []string{"Zürich", "São Paulo", "東京", "Reykjavík", "Austin"}

// key returns the key of the nth record. Most keys come again soon, and some never.
func (s stream) key(n int) []byte {
	if n%101 != 0 {
		n %= keys
	}
	return fmt.Appendf(nil, "%s-%s-%d", s.client, s.codec, n)
}

// record returns the nth record of a stream. Its header "id" has both, so a reader can make it again.
func (s stream) record(n int) *kgo.Record {
	id := fmt.Sprintf("%s/%s/%d/%d", s.client, s.codec, s.partition, n)
	random := rand.New(rand.NewChaCha8(sha256.Sum256([]byte(id))))
	r := &kgo.Record{Partition: s.partition, Key: s.key(n)}
	kind := "application/json"
	switch draw := random.IntN(20); {
	case n%1000 == 7 && s.partition == 0:
		r.Value = appendOrder(nil, random, 4000+random.IntN(10_000)) // 230 to 810 kB
	case draw == 0:
		kind = "tombstone"
	case draw < 8:
		r.Value = appendOrder(nil, random, 1+random.IntN(5))
	case draw < 14:
		kind, r.Value = "text/plain", appendLogLine(nil, random)
	default:
		kind, r.Value = "avro/binary", appendAvro(nil, random)
	}
	r.Headers = []kgo.RecordHeader{{Key: "id", Value: []byte(id)}, {Key: "content-type", Value: []byte(kind)}}
	return r
}

func appendOrder(b []byte, r *rand.Rand, items int) []byte {
	b = fmt.Appendf(b, `{"id":%d,"status":"paid","city":%q,"items":[`, r.Int32(), cities[r.IntN(len(cities))])
	for range items {
		b = fmt.Appendf(b, `{"sku":"A-%04d","count":%d,"cents":%d,"currency":"EUR"},`, r.IntN(300), r.IntN(9), r.IntN(9999))
	}
	return append(b[:len(b)-1], "]}"...)
}

func appendLogLine(b []byte, r *rand.Rand) []byte {
	b = fmt.Appendf(b, "INFO [http-%d] GET /orders/%d 200 %d ms trace=%016x", r.IntN(8), r.Int32(), r.IntN(900), r.Uint64())
	if r.IntN(10) == 0 {
		for range 30 {
			b = fmt.Appendf(b, "\n\tat shop.Checkout.step%d(Checkout.java:%d)", r.IntN(9), r.IntN(400))
		}
	}
	return b
}

// appendAvro appends a value of orderSchema behind Confluent's header. Go's varints are those of Avro.
func appendAvro(b []byte, r *rand.Rand) []byte {
	city := cities[r.IntN(len(cities))]
	b = binary.AppendVarint(append(b, 0, 0, 0, 0, 1), int64(r.Int32()))
	b = append(binary.AppendVarint(b, int64(len(city))), city...)
	return binary.AppendVarint(b, r.Int64N(99999))
}

// identify returns the place of a record that was read. It fails unless the record is equal to the written one.
func identify(got *kgo.Record) (s stream, n int, err error) {
	if len(got.Headers) == 0 {
		return s, 0, fmt.Errorf("%s-%d has a record without headers at offset %d", got.Topic, got.Partition, got.Offset)
	}
	id := bytes.ReplaceAll(got.Headers[0].Value, []byte("/"), []byte(" "))
	_, err = fmt.Sscan(string(id), &s.client, &s.codec, &s.partition, &n)
	want := s.record(n)
	sameHeader := func(a, b kgo.RecordHeader) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	if err != nil || got.Partition != want.Partition || !bytes.Equal(got.Key, want.Key) ||
		!bytes.Equal(got.Value, want.Value) || (got.Value == nil) != (want.Value == nil) ||
		!slices.EqualFunc(got.Headers, want.Headers, sameHeader) {
		return s, n, fmt.Errorf("%s-%d has a changed record %s at offset %d", got.Topic, got.Partition, id, got.Offset)
	}
	return s, n, nil
}
