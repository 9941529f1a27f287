package schema

import (
	"flag"
	"strings"
	"testing"

	"klamm/internal/testkit/jsongen"
	"klamm/internal/testkit/testsize"
)

var jsonFirstSeed = flag.Uint64("json.seed", 0, "the first seed of the generated JSON Schemas")

func TestJSONCompatibleReaderAcceptsTheWritersDocuments(t *testing.T) {
	t.Parallel()
	seeds := testsize.Pick[uint64](4000, 200_000)
	var compared, compatible, wider, refuted int
	for seed := *jsonFirstSeed; seed < *jsonFirstSeed+seeds; seed++ {
		pair := jsongen.New(seed, 100)
		var schemas []Schema
		for _, text := range pair.Schemas {
			s, err := Parse(JSON, text, nil, New)
			if err == nil {
				schemas = append(schemas, s)
			} else if !strings.Contains(err.Error(), "leads into a cycle") {
				t.Fatalf("-json.seed=%d: %s: %v", seed, text, err)
			}
		}
		if len(schemas) < 2 || pair.Schemas[0] == pair.Schemas[1] {
			continue
		}
		var only [2]string // a document that only this schema accepts
		for _, document := range pair.Documents {
			first, second := Validate(schemas[0], []byte(document)) == nil, Validate(schemas[1], []byte(document)) == nil
			if first && !second {
				only[0] = document
			} else if second && !first {
				only[1] = document
			}
		}
		for writer, reader := range []int{1, 0} {
			compared++
			problems := Problems(schemas[reader], schemas[writer])
			switch {
			case problems == nil && only[writer] != "":
				t.Fatalf("-json.seed=%d: compatible, but the reader refuses %s\nwriter %s\nreader %s", seed, only[writer],
					pair.Schemas[writer], pair.Schemas[reader])
			case problems == nil && only[reader] != "":
				compatible, wider = compatible+1, wider+1
			case problems == nil:
				compatible++
			case only[writer] != "":
				refuted++
			}
			for _, p := range problems {
				if strings.Contains(p.Reason, "accepts all that the writer does") {
					t.Fatalf("-json.seed=%d: %s", seed, p.Reason)
				}
			}
		}
	}
	t.Logf("of %d comparisons, %d are compatible, %d of them with a reader that accepts more; a document refutes %d of the others",
		compared, compatible, wider, refuted)
	// Otherwise the generator is too weak, or the comparison too cautious, for the test to mean much.
	if wider < compared/10 || refuted < (compared-compatible)*2/3 {
		t.Error("too few pairs have a document that tells them apart")
	}
}
