package console

import (
	"testing"

	"klamm/internal/tools/ops"
)

// The command on the page selects the same records as the page.
func TestAFilterSelectsTheSameAsItsCommand(t *testing.T) {
	records := []*ops.Record{{Key: []byte("LM-880")}, {Value: []byte(`{"sku": "LM-880", "total": 12}`)}, {Value: []byte(`{"total": 7}`)}}
	for text, want := range map[string]int{"LM-880": 2, "total > 10": 1, "absent": 0} {
		page, err := filterOf(text)
		if err != nil {
			t.Fatal(err)
		}
		command, err := ops.Filter(expressionOf(text))
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for _, r := range records {
			if page(r) != command(r) {
				t.Errorf("%s: the page and the command differ for %s %s", text, r.Key, r.Value)
			}
			if page(r) {
				n++
			}
		}
		if n != want {
			t.Errorf("%s selects %d records, want %d", text, n, want)
		}
	}
}
