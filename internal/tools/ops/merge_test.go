package ops

import (
	"strings"
	"testing"

	"klamm/internal/protocol/klammapi"
)

func TestThePreviewOfAMergeWarnsUnlessOnePartitionerExplainsAllKeys(t *testing.T) {
	for want, keys := range map[string]klammapi.KeyPlacement{
		"by Java's partitioner. Groups":   {Partitioner: "Java", Sampled: 50, Explained: 50},
		"only explains 48 of the last 50": {Partitioner: "Java", Sampled: 50, Explained: 48},
		"another one explains them, too":  {Partitioner: "Java", Sampled: 1, Explained: 1, Ambiguous: true},
		"Warning: no partitioner":         {Sampled: 50},
		"their partitioner is not known":  {},
	} {
		preview := Restored{Topic: Topic{Partitions: 2}, Replaced: &klammapi.RecordCount{}, Merge: &Merge{Keys: &keys}}
		if text := strings.Join(preview.Warnings(), " "); !strings.Contains(text, want) {
			t.Errorf("%+v: %s", keys, text)
		}
	}
}
