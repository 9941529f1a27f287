package chunk

import (
	"fmt"
	"testing"
)

func TestOnlyASingleItemExceedsTheLimit(t *testing.T) {
	for want, sizes := range map[string][]int{"[]": nil, "[[2 3] [1]]": {2, 3, 1}, "[[9] [1] [9] [0 5]]": {9, 1, 9, 0, 5}} {
		if got := fmt.Sprint(BySize(sizes, 5, func(n int) int { return n })); got != want {
			t.Errorf("%v: got %s, want %s", sizes, got, want)
		}
	}
}
