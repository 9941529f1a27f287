package record_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
)

// BenchmarkValidateLZ4 uses many batches, because a processor would learn the branches of a single one.
func BenchmarkValidateLZ4(b *testing.B) {
	for _, payload := range recordtest.Payloads()[1:3] {
		for _, records := range []int{16, 256} {
			b.Run(fmt.Sprint(payload.Name, "/", records), func(b *testing.B) {
				rng := rand.New(rand.NewPCG(1, 2))
				var batches [][]byte
				for range 64 {
					batch := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: record.LZ4}})
					for range records {
						batch.Append(1000, nil, payload.Value(rng, 1024))
					}
					raw, _ := batch.Build()
					batches = append(batches, raw)
				}
				b.SetBytes(int64(records * 1024))
				for i := 0; b.Loop(); i++ {
					if err := produce(batches[i%len(batches)]); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
