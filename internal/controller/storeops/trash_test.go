package storeops

import (
	"testing"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A migration gives the marker of an unfinished deletion another creation id. A broker that goes on reporting its
// records for the former marker counts as silent, and the topic cannot be restored.
func TestBrokersSeeThatTheRecordOfADeletedTopicWasReplaced(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		h := newStoreHarness(t, "3.9")
		topic := controller.DeletedTopic{TopicRef: controller.TopicRef{Name: "t", ID: cluster.TopicID{1}}, Marker: 1}
		var cache coord.TrashCache
		record := func() {
			h.run(controller.RecordDeletedTopics{Topics: []controller.DeletedTopic{topic}})
			if got, _, err := cache.Read(t.Context(), h.store); err != nil || len(got) != 1 || got[0].Marker != topic.Marker {
				t.Errorf("with a crash: %v. A broker reads %+v, %v; want marker %d", crashes, got, err, topic.Marker)
			}
		}
		record()
		topic.Marker = 2
		if crashes { // an earlier controller has replaced the record, and done nothing else
			replace := coord.Set(coord.TrashedTopicPath(topic.ID), coord.EncodeTrashedTopic(h.op.trashedTopic(topic)), coord.AnyVersion)
			if _, err := h.store.Multi(t.Context(), replace); err != nil {
				t.Fatal(err)
			}
		}
		record()
	}
}
