package coord_test

import (
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// A node that does not exist, one that is malformed and one with data are three different results.
func TestReadsDistinguishesAbsentFromMalformedNodes(t *testing.T) {
	store := memstore.New().Client()
	id := cluster.NewTopicID()
	for path, data := range map[string]string{coord.TopicPath("good"): string(coord.EncodeTopic(coord.Topic{ID: id})), coord.TopicPath("bad"): "{"} {
		if err := coord.CreateRecursive(t.Context(), store, path, []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	var reads coord.Reads
	good, bad, absent, marker := reads.Topic("good"), reads.Topic("bad"), reads.Topic("absent"), reads.DeletionMarker("good")
	if err := reads.Do(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	if !good.Exists() || !good.WasRead() || good.Err != nil || good.Value.ID != id || good.Path != coord.TopicPath("good") {
		t.Errorf("good: %+v", good)
	}
	if !bad.Exists() || !bad.WasRead() || !bad.Malformed || bad.Err == nil || bad.Stat.Czxid == 0 {
		t.Errorf("bad: %+v", bad)
	}
	if absent.Exists() || absent.WasRead() || absent.Malformed || absent.Path != coord.TopicPath("absent") || marker.Exists() {
		t.Errorf("absent: %+v, marker: %+v", absent, marker)
	}
}
