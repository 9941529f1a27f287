package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

func TestSchemasAsConfluentsRegistryAndSerializersWriteThem(t *testing.T) {
	const proto3 = `syntax = "proto3"; package shop; `
	var everything strings.Builder
	for name := range strings.FieldsSeq(`calendar_period color date datetime dayofweek decimal expr fraction interval latlng
		money month phone_number postal_address quaternion timeofday`) {
		fmt.Fprintf(&everything, `import "google/type/%s.proto"; `, name)
	}
	for name, c := range map[string]struct {
		kind               sr.SchemaType
		schema, data, want string
	}{
		"a map as a message": {sr.TypeProtobuf, proto3 + `message Order { repeated .shop.Order.ItemCountsEntry item_counts = 1;
			message ItemCountsEntry { option map_entry = true;
				string key = 1; int32 value = 2; } }`, "\x00\x0a\x05\x0a\x01a\x10\x02", `{"item_counts":{"a":2}}`},
		"a map with another name": {sr.TypeProtobuf, proto3 + `message Order { repeated Pair counts = 1;
			message Pair { option map_entry = true; string key = 1; int32 value = 2; } }`, "\x00\x0a\x05\x0a\x01a\x10\x02", `{"counts":[{"key":"a","value":2}]}`},
		"a map": {sr.TypeProtobuf, proto3 + `message Order { map<string, int32> counts = 1; }`, "\x00\x0a\x05\x0a\x01a\x10\x02", `{"counts":{"a":2}}`},
		"ksqlDB's date and decimal": {sr.TypeProtobuf, proto3 + `import "confluent/meta.proto"; import "confluent/type/decimal.proto";
			import "google/type/date.proto"; message ConnectDefault1 { google.type.Date DAY = 1;
			confluent.type.Decimal PRICE = 2 [(confluent.field_meta) = { params: [ { key: "scale", value: "2" } ] }]; }`,
			"\x00\x0a\x02\x10\x03\x12\x05\x0a\x01\x07\x18\x02", `{"DAY":{"year":0,"month":3,"day":0},"PRICE":0.07}`},
		"all of Google's types": {sr.TypeProtobuf, proto3 + everything.String() + `message M { google.type.Month m = 1; }`, "\x00\x08\x05", `{"m":"MAY"}`},
		"options": {sr.TypeProtobuf, proto3 + `option php_generic_services = true; option (unknown) = 1;
			message M { optional E e = 1 [json_name = "x"]; } enum E { option allow_alias = true; A = 0; B = 1; C = 1; }`, "\x00\x08\x01", `{"e":"B"}`},
		"names that Java accepts": {sr.TypeAvro, `{"type":"record","name":"Größe","namespace":"db-server.shop","fields":[{"name":"höhe","type":"int"}]}`, "\x02", `{"höhe":1}`},
		"a wrong default":         {sr.TypeAvro, `{"type":"record","name":"R","fields":[{"name":"default","type":"string","default":null}]}`, "\x02a", `{"default":"a"}`},
		"bytes without a length":  {sr.TypeAvro, `"bytes"`, "abc", `"abc"`},
	} {
		r, _ := serve(t, sr.Schema{Type: c.kind, Schema: c.schema})
		if got, err := dataOf(r.Decode(t.Context(), Field{data: framed(1, c.data)})); err != nil || string(got) != c.want {
			t.Errorf("%s: %q, %v; want %s", name, got, err, c.want)
		}
	}
}

// The answers are those that the page "Schema Contexts" and the API reference of Confluent describe.
func TestASchemaIsFoundByTheSubjectOrAHeader(t *testing.T) {
	const guid = "07070707-0707-0707-0707-070707070707"
	record := func(field, kind string) string {
		return fmt.Sprintf(`{"type":"record","name":"R%s","fields":[{"name":%q,"type":%q}]}`, field, field, kind)
	}
	part := []sr.SchemaReference{{Name: "Rpart", Subject: "part", Version: 1}}
	answers := map[string]any{
		"/schemas/ids/1":                               sr.Schema{Schema: record("default", "int")},
		"/schemas/ids/1?subject=orders-value":          sr.Schema{Schema: record("value", "int")},
		"/schemas/ids/1?subject=orders-key":            sr.Schema{Schema: record("key", "int")},
		"/schemas/ids/1?subject=linked-value":          sr.Schema{Schema: record("whole", "Rpart"), References: part},
		"/schemas/ids/1/versions?subject=linked-value": []sr.SubjectVersion{{Subject: ":.eu:linked-value", Version: 1}},
		"/subjects/:.eu:part/versions/1?deleted=true":  sr.Schema{Schema: record("part", "int")},
		"/schemas/guids/" + guid:                       map[string]any{"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }`},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[strings.TrimSuffix(r.URL.Path+"?"+r.URL.RawQuery, "?")]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = map[string]any{"error_code": 40403, "message": "Schema not found"}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	defer server.Close()
	r, err := NewRegistry(server.URL, http.DefaultTransport, NewCache())
	if err != nil {
		t.Fatal(err)
	}
	one, byGUID := framed(1, "\x02"), "\x01"+strings.Repeat("\x07", 16)
	withHeader := func(header, value string) Field {
		return ValuePart.Of(&kgo.Record{Topic: "orders", Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte(header)}}})
	}
	for _, c := range []struct {
		field Field
		want  string
	}{
		{ValuePart.Of(&kgo.Record{Topic: "orders", Value: one}), `{"value":1}`},
		{KeyPart.Of(&kgo.Record{Topic: "orders", Key: one}), `{"key":1}`},
		{ValuePart.Of(&kgo.Record{Topic: "without-a-subject", Value: one}), `{"default":1}`},
		{ValuePart.Of(&kgo.Record{Topic: "linked", Value: one}), `{"whole":{"part":1}}`},
		{withHeader(string(framed(1, "")), "\x04"), `{"value":2}`},
		{withHeader(byGUID, "\x08\x05"), `{"@type":"A","a":5}`},
		{withHeader(byGUID+"\x02\x02", "\x08\x05"), `{"@type":"B","b":5}`},
		{withHeader("something else", string(one)), `{"value":1}`},
		{Field{header: []byte(byGUID)}, ""}, // a tombstone
	} {
		if got, err := dataOf(r.Decode(t.Context(), c.field)); err != nil || string(got) != c.want {
			t.Errorf("%+v: %q, %v; want %s", c.field, got, err, c.want)
		}
	}
}
