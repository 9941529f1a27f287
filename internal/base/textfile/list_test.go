package textfile

import (
	"slices"
	"strings"
	"testing"
)

func TestListsAsPeoplePasteThem(t *testing.T) {
	for _, items := range [][]string{{"a:9092", "-b"}, {"[::1]", "[::2]"}, {"1", "2"}} {
		for _, form := range []string{"A,B", " A , B, ", "A B", "A\tB", "A;B", "A\nB\n", BOM + "A\r\n\r\nB\r", "A,\nB",
			"[A, B]", "[\n \"A\",\n \"B\"\n]", "“A”,\u00a0'B'", "# ours\n - A # the first\n - B",
			"---\n- A\n- B\n", "# ours\r\n--- # hosts\r\n  - A\r\n  - B\r\n...\r\n", "---\n[A, B]"} {
			text := strings.NewReplacer("A", items[0], "B", items[1]).Replace(form)
			if got, err := List(text), CheckList(text); err != nil || !slices.Equal(got, items) {
				t.Errorf("%q: %q, %v", text, got, err)
			}
		}
	}
	for _, text := range []string{"a,,b", ",a", "[]", " ", "a, b and c", "10.0.0.1 a\n10.0.0.2 b"} {
		if CheckList(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
