package console

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestKeysAndHeadersThatDifferLookDifferent(t *testing.T) {
	m := messageOf(&shownRecord{Record: kgo.Record{Key: []byte{0, 0xfe}, Headers: []kgo.RecordHeader{
		{Key: "a", Value: []byte{0xff, 1}}, {Key: "a", Value: []byte(`"\xff\x01"`)}, {Key: "a", Value: []byte("ü")},
		{Key: "a", Value: []byte{}}, {Key: "a"}, {Key: "a="},
	}}}, valueOpened, "")
	want := []string{`a="\xff\x01"`, `a="\"\\xff\\x01\""`, "a=ü", `a=""`, "a", `"a="`}
	if m.Key != `"\x00\xfe"` || !slices.Equal(m.Headers, want) {
		t.Errorf("key %s, headers %v", m.Key, m.Headers)
	}
}
