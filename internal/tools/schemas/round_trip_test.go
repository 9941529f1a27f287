package schemas

import (
	"flag"
	"math/rand/v2"
	"testing"

	"klamm/internal/testkit/schemagen"
)

var seeds = flag.Uint64("seeds", 400, "the number of generated schemas of each format")

func TestWhatIsPrintedIsEncodedAsTheSameRecord(t *testing.T) {
	for format, generate := range schemagen.Formats {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			for seed := range *seeds {
				s := generate(rand.New(rand.NewPCG(seed, 0)))
				r := registryWith(t, s.Schema)
				e := encoderOf(t, r, s.Schema, "")
				for range 30 {
					record := s.Record()
					d, err := r.Decode(t.Context(), Field{data: framed(1, string(record))})
					if err != nil {
						t.Fatalf("seed %d: %s\n% x: %v", seed, s.Schema.Schema, record, err)
					}
					for dialect, text := range map[Dialect][]byte{AnyDialect: d.SelfContained(), Klamm: d.Data} {
						if again, err := e.Encode(ValuePart, text, dialect); err != nil || !s.Same(record, again.data[5:]) {
							t.Fatalf("seed %d: %s\n%s in the dialect %q: %v\nwas     % x\nbecame % x", seed, s.Schema.Schema, text,
								dialect, err, framed(1, string(record)), again.data)
						}
					}
				}
			}
		})
	}
}
