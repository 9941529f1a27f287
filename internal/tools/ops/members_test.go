package ops

import "testing"

func TestPartitionsOfAMemberAreListedAsSpans(t *testing.T) {
	for want, numbers := range map[string][]int32{"": nil, "3": {3}, "0 to 5, 8": {8, 0, 1, 2, 5, 4, 3}, "1, 3, 5 to 6": {1, 3, 5, 6}} {
		if got := spans(numbers); got != want {
			t.Errorf("%v: got %q, want %q", numbers, got, want)
		}
	}
}
