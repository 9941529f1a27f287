package spelling

import (
	"strings"
	"testing"
)

func TestTheNearestNameDiffersByAThirdAtMost(t *testing.T) {
	long := strings.Repeat("a", nameMax+1)
	names := []string{"payments", "orders-2", "orders-1", long}
	for typed, want := range map[string]string{"paymnets": "payments", "orders-3": "orders-1", "order-2": "orders-2", "pay": "", "": "", long + "b": ""} {
		if got := Nearest(typed, names); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", typed, got, want)
		}
	}
}
