package clients

import "testing"

func TestASlipIsOneLetterAndNoNumber(t *testing.T) {
	for name, want := range map[string]bool{"oders": true, "ordres": true, "order": true, "Orders": true, "orderss": true,
		"orders": false, "orders2": false, "odres": false, "offers": false, "": false} {
		if got := isSlip(name, "orders"); got != want {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
	if isSlip("shard-1", "shard-2") || isSlip("a", "b") {
		t.Error("numbered or short names count as slips")
	}
}
