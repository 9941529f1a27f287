package cli

import (
	"strings"
	"testing"
)

// Sentences break between words. A command at the end stays on one line, so that it can be copied.
func TestSentencesFitTheTerminal(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"short", "short"},
		{"Created orders: 12 partitions, 3 copies each. Write to it: klamm produce orders", "Created orders: 12 partitions, 3 copies|each. Write to it: klamm produce orders"},
		{"  keeps     7 days, 12 GB a partition (retention.ms of this topic)", "  keeps     7 days, 12 GB a partition|            (retention.ms of this topic)"},
		{"Undo: klamm topic set orders retention.ms=604800000", "Undo:|klamm topic set orders retention.ms=604800000"},
		{"averyveryverylongwordthatisnotbrokenwhereveritstands", "averyveryverylongwordthatisnotbrokenwhereveritstands"},
	} {
		if got := strings.Join(fold(c.line, 40), "|"); got != c.want {
			t.Errorf("%q\nbecame %q\nwant   %q", c.line, got, c.want)
		}
	}
}
