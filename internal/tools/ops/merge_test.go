package ops

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestThePreviewOfAMergeTellsTheWaitAndWhereKeysMayBeSplit(t *testing.T) {
	const split = "a key may be in two partitions"
	for _, c := range []struct {
		merge  Merge
		want   string
		splits bool
	}{
		{Merge{Partitions: 6, Bytes: 2e9}, "wait about 21 s", false},
		{Merge{Partitions: 6, Bytes: 30e9}, "after 2 minutes by default", false},
		{Merge{Partitions: 6}, "for each GB", false},
		{Merge{Partitions: 1, Bytes: 1}, "sarama", true},
		{Merge{Partitions: 12, Bytes: 1}, "12 partitions instead of 6", true},
	} {
		preview := Restored{Topic: klammapi.Topic{Partitions: 6}, Replaced: &klammapi.RecordCount{}, Merge: &c.merge}
		text := strings.Join(preview.Warnings(), " ")
		if !strings.Contains(text, c.want) || strings.Contains(text, split) != c.splits {
			t.Errorf("%+v: %s", c.merge, text)
		}
	}
}
