package console

import (
	"strings"
	"testing"
)

func TestJSONIsIndentedAsItWasWritten(t *testing.T) {
	for text, want := range map[string]string{
		`{"id":12345678901234567890,"b":[1.50, {}],"a":"x, {\"y\"}" , "e": [ ]}`: `{
  "id": 12345678901234567890,
  "b": [
    1.50,
    {}
  ],
  "a": "x, {\"y\"}",
  "e": []
}`,
		`true`: `true`,
	} {
		if got := indented(text, 1000); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

// A record of 20 kB must not become a page of 200 MB.
func TestDeeplyNestedJSONIsCut(t *testing.T) {
	const depth = 10_000
	if got := indented(strings.Repeat("[", depth)+strings.Repeat("]", depth), 1000); len(got) > 2000 || !strings.HasSuffix(got, "…") {
		t.Errorf("%d bytes, ending in %q", len(got), got[len(got)-10:])
	}
}
