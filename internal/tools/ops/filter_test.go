package ops

import "testing"

func TestFiltersMatchFieldsAndKeys(t *testing.T) {
	r := &Record{Key: []byte("c-1"), Value: []byte(`{"total": 120, "tags": ["new"], "buyer": {"land": "DE"}}`)}
	for text, want := range map[string]bool{
		`total > 100 && key startsWith "c-"`: true, `total > 200`: false, `"new" in tags`: true, `buyer.land == "DE"`: true, `missing > 1`: false,
		`value matches "D[EF]"`: true, `len(value) > 10 and not (key == "x")`: true, `buyer?.land in ["AT", "DE"]`: true,
	} {
		keep, err := BoundedFilter(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if keep(r) != want {
			t.Errorf("%s is %v", text, !want)
		}
	}
}

// Each of these could keep a broker busy for hours, or take its memory.
func TestABrokerRefusesFiltersWithoutBounds(t *testing.T) {
	for _, text := range []string{
		`let x = 1..900000; all(x, all(x, true))`, `let a = value + value; let b = a + a; b == ""`, `replace(value, "", value) == ""`, `repeat(value, 1000) == ""`,
		`all(tags, value contains #)`, `reduce(tags, #acc + #acc) == ""`, `value + value == ""`, `value matches "(a{1000}){1000}"`, `value matches value`, `len(1..100000000) > 0`,
		`value matches "` + string(make([]byte, longestFilter)) + `"`,
	} {
		if _, err := BoundedFilter(text); err == nil {
			t.Errorf("%.40s is accepted", text)
		}
	}
}

func TestTheSearchForTextsSkipsNoMatch(t *testing.T) {
	for filter, value := range map[string]string{
		`name == "anna" && n > 1`: `{"name":"\u0061nna","n":2}`, `name == "bert" || n > 1`: `{"n":2}`, `!(name == "bert")`: `{}`, `key == "k"`: `{}`,
		`name not contains "b"`: `{"name":"anna"}`,
	} {
		keep, err := Filter(filter)
		if err != nil || !keep(&Record{Key: []byte("k"), Value: []byte(value)}) {
			t.Errorf("%s does not match %s: %v", filter, value, err)
		}
	}
}
