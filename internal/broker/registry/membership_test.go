package registry

import (
	"testing"

	"klamm/internal/config"
	"klamm/internal/protocol/record"
)

func TestASchemaMustHaveTheSubjectOfItsStrategy(t *testing.T) {
	r := newRig(t)
	const shop = `{"type":"record","name":"shop.Order","fields":[]}`
	r.want("POST /subjects/orders-value/versions", body(`"int"`), `"id":1`)
	r.want("POST /subjects/orders-key/versions", body(`"string"`), `"id":2`)
	r.want("POST /subjects/shop.Order/versions", body(shop), `"id":3`)
	r.want("POST /subjects/events-shop.Order/versions", body(shop), `"id":3`)
	r.want("POST /subjects/orders-eu-shop.Order/versions", body(shop), `"id":3`) // of topic orders-eu
	r.want("POST /subjects/orders-value2/versions", body(shop), `"id":3`)
	byGUID := record.SchemaRef{GUID: r.state.contentOf(1).hash, InHeader: true}
	want := func(topic string, strategy config.SubjectStrategy, ref record.SchemaRef, want bool) {
		t.Helper()
		got, err := r.state.Registered(t.Context(), []Use{{topic, strategy, ref}}, r.caller())
		if err != nil || got[0] != want {
			t.Errorf("%+v in %s by %s: got %v, %v, want %v", ref, topic, strategy, got, err, want)
		}
	}
	id := func(id int32) record.SchemaRef { return record.SchemaRef{ID: id} }
	want("orders", config.TopicNameStrategy, id(1), true)
	want("orders", config.TopicNameStrategy, byGUID, true)
	want("orders", config.TopicNameStrategy, record.SchemaRef{ID: 2, IsKey: true}, true)
	want("events", config.TopicNameStrategy, byGUID, false)
	want("orders", config.TopicNameStrategy, record.SchemaRef{GUID: [16]byte{1}}, false)
	for _, other := range []int32{2, 3, 4, -1} {
		want("orders", config.TopicNameStrategy, id(other), false)
	}
	want("any", config.RecordNameStrategy, id(3), true)
	want("orders", config.RecordNameStrategy, id(1), false)
	want("events", config.TopicRecordNameStrategy, id(3), true)
	want("orders", config.TopicRecordNameStrategy, id(3), false)
	want("orders", config.TopicRecordNameStrategy, id(1), false)

	r.want("DELETE /subjects/orders-value", "", "[1]")
	want("orders", config.TopicNameStrategy, id(1), true)
	r.want("DELETE /subjects/orders-value?permanent=true", "", "[1]")
	want("orders", config.TopicNameStrategy, id(1), false)
	want("orders", config.TopicNameStrategy, byGUID, false)
}
