package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/wait"
)

func wantJSON(t *testing.T, s sr.Schema, data, want string) {
	t.Helper()
	r, _ := serve(t, s)
	if got, err := dataOf(r.Decode(t.Context(), Field{data: framed(1, data)})); err != nil || string(got) != want {
		t.Errorf("%.300s: got %.300s, %v; want %.300s", s.Schema, got, err, want)
	}
	if got := roundTrip(t, r, s, "", want); got != want {
		t.Errorf("%.300s: %.300s came back as %.300s", s.Schema, want, got)
	}
}

func TestAvroShowsItsValues(t *testing.T) {
	logical := func(base, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name) }
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	for _, c := range []struct{ kind, data, want string }{
		{decimal, "\x0409", `123.45`},
		{decimal, "\x02\xfb", `-0.05`},
		{decimal, "\x12\x01" + strings.Repeat("\x00", 8), `184467440737095516.16`},
		{`["null",` + decimal + `]`, "\x02\x0409", `123.45`},
		{`{"type":"fixed","name":"D","size":2,"logicalType":"decimal","precision":4}`, "\xff\x00", `-256`},
		{logical("bytes", "big-decimal"), "\x08\x0409\x02", `1234.5`},
		{logical("int", "date"), "\x01", `"1969-12-31"`},
		{logical("int", "time-millis"), "\x02", `"00:00:00.001"`},
		{logical("long", "time-micros"), "\x01", `-1`},
		{logical("long", "timestamp-millis"), "\x01", `"1969-12-31T23:59:59.999Z"`},
		{logical("long", "timestamp-millis"), "\xfe" + strings.Repeat("\xff", 8) + "\x01", `"+292278994-08-17T07:12:55.807Z"`},
		{logical("long", "local-timestamp-nanos"), "\x02", `"1970-01-01T00:00:00.000000001"`},
		{logical("long", "date"), "\x02", `1`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "0123456789abcdef",
			`"30313233-3435-3637-3839-616263646566"`},
		{`{"type":"fixed","name":"T","size":12,"logicalType":"duration"}`, strings.Repeat("\x01\x00\x00\x00", 3),
			`{"months":1,"days":1,"milliseconds":1}`},
		{`"bytes"`, "\x08€<", `"€<"`},
		{`"bytes"`, "\x06ü<", `"ü<","@json":"klamm"`},
		{`"bytes"`, "\x04\xff\x01", `{"base64":"/wE="}`},
		{`"string"`, "\x04\xff\x01", `{"base64":"/wE="}`},
		{`"float"`, "\x00\x00\xc0\x7f", `"NaN"`},
		{`{"type":"array","items":"int"}`, "\x03\x04\x02\x04\x02\x06\x00", `[1,2,3]`},
	} {
		schema := `{"type":"record","name":"R","fields":[{"name":"v","type":` + c.kind + `}]}`
		wantJSON(t, sr.Schema{Schema: schema}, c.data, `{"v":`+c.want+`}`)
	}
}

func TestAvroReadsWhatALibraryWrites(t *testing.T) {
	const schema = `{"type":"record","name":"a.R","fields":[
		{"name":"a","type":{"type":"enum","name":"E","symbols":["A"]}},
		{"name":"b","type":{"type":"record","name":"R","namespace":"b","fields":[
			{"name":"c","type":{"type":"enum","name":"E","symbols":["B"]}},
			{"name":"d","type":"E"}, {"name":"e","type":"a.E"}]}},
		{"name":"f","type":{"type":"map","values":["null","E","b.R"]}},
		{"name":"g","type":"float"}, {"name":"h","type":"double"}, {"name":"i","type":"boolean"}]}`
	const text = `{"a":"A","b":{"c":"B","d":"B","e":"A"},"f":{"k":"A"},"g":0.1,"h":-2.5,"i":true}`
	s := avro.MustParse(schema)
	var value any
	if err := s.DecodeJSON([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	data, err := s.Encode(value)
	if err != nil {
		t.Fatal(err)
	}
	wantJSON(t, sr.Schema{Schema: schema}, string(data), text)
}

func TestProtobufShowsItsValues(t *testing.T) {
	const head = `syntax = "proto3"; import "google/protobuf/wrappers.proto"; import "google/protobuf/any.proto";
		import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto"; import "google/type/date.proto";
		import "google/type/decimal.proto"; enum E { NEW = 0; } `
	const nested = `message Created { string id = 1; } message Paid { string receipt = 1; }`
	for _, c := range []struct{ fields, data, want string }{
		{`map<string,string> tags = 1; ` + nested, "\x04\x00\x02\x0a\x02r7", `{"@type":"M.Paid","receipt":"r7"}`},
		{`repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }` +
			nested, "\x04\x00\x04\x0a\x02r7", `{"@type":"M.Paid","receipt":"r7"}`},
		{`int32 a = 1;`, "\x00\x38\x05\x08\x01\x42\x02hi", `{"a":1,"@unknown":[{"number":7,"varint":5},{"number":8,"bytes":"hi"}]}`},
		{`M m = 1; int32 a = 2; int32 b = 3;`, "\x00\x0a\x02\x10\x01\x10\x01\x0a\x02\x18\x02\x10\x03", `{"m":{"a":1,"b":2},"a":3,"b":0}`},
		{`oneof o { M m = 1; int32 a = 2; } int32 b = 3;`, "\x00\x0a\x02\x18\x01\x10\x01\x0a\x00", `{"m":{"b":0},"b":0}`},
		{`repeated int32 v = 1; map<string,int32> m = 2;`, "\x00\x08\x01\x0a\x02\x02\x03\x12\x02\x10\x01\x12\x02\x10\x02", `{"v":[1,2,3],"m":{"":2}}`},
		{`int64 total = 1;`, "\x00\x08\x78", `{"total":120}`},
		{`fixed64 v = 1;`, "\x00\x09" + strings.Repeat("\xff", 8), `{"v":18446744073709551615}`},
		{`bool paid = 1; E e = 2; string s = 3; repeated M l = 4; map<int32,M> m = 5; bytes b = 6;`, "\x00",
			`{"paid":false,"e":"NEW","s":"","l":[],"m":{},"b":""}`},
		{`optional bool a = 1; M b = 2; oneof o { int32 c = 3; int32 d = 4; }`, "\x00\x18\x00", `{"c":0}`},
		{`E v = 1;`, "\x00\x08\x07", `{"v":7}`},
		{`repeated bytes v = 1;`, "\x00\x0a\x02ü\x0a\x02\xff\x01", `{"v":["ü",{"base64":"/wE="}]}`},
		{`google.protobuf.Int64Value v = 1;`, "\x00\x0a\x02\x08\x78", `{"v":120}`},
		{`google.protobuf.Duration v = 1;`, "\x00\x0a\x02\x08\x78", `{"v":"120s"}`},
		{`google.protobuf.Struct v = 1;`, "\x00\x0a\x09\x0a\x07\x0a\x01k\x12\x02\x08\x00", `{"v":{"k":null}}`},
		{`google.type.Date v = 1;`, "\x00\x0a\x07\x08\xea\x0f\x10\x03\x18\x01", `{"v":"2026-03-01"}`},
		{`google.type.Decimal v = 1;`, "\x00\x0a\x05\x0a\x032.5", `{"v":2.5}`},
		{`google.protobuf.Any v = 1; int32 n = 2;`, "\x00\x0a\x09\x0a\x03x/M\x12\x02\x10\x01",
			`{"v":{"@type":"x/M","value":{"n":1}},"n":0}`},
		{`google.protobuf.Any v = 1;`, "\x00\x0a\x09\x0a\x03x/N\x12\x02\x10\x01",
			`{"v":{"@type":"x/N","value":{"base64":"EAE="}}}`},
	} {
		wantJSON(t, sr.Schema{Type: sr.TypeProtobuf, Schema: head + "message M {" + c.fields + "}"}, c.data, c.want)
	}
	const proto2 = `syntax = "proto2"; message M { optional int32 a = 1 [default = 5]; optional int32 b = 2; }`
	wantJSON(t, sr.Schema{Type: sr.TypeProtobuf, Schema: proto2}, "\x00", `{"a":5,"@unset":["a"]}`)
}

func TestOnlyABrokerLimitsTheSizeOfARecord(t *testing.T) {
	s := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message M { string text = 1; }`}
	r, document := registryWith(t, s), `{"text":"`+strings.Repeat("x", maxDecoded)+`"}`
	if got := roundTrip(t, r, s, "", document); got != document {
		t.Errorf("got %.100s", got)
	}
	f, _ := encoderOf(t, r, s, "").Encode(ValuePart, []byte(document), AnyDialect)
	if _, err := r.DecodeWithin(t.Context(), f, func(int) error { return nil }); !strings.Contains(fmt.Sprint(err), "more than 16 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestDefaultsReserveTheirMemoryUpToALimit(t *testing.T) {
	var fields strings.Builder
	for i := range 500 {
		fmt.Fprintf(&fields, "bool field_%d = %d;", i, i+2)
	}
	schema := `syntax = "proto3"; message M { repeated M m = 1;` + fields.String() + "}"
	r, _ := serve(t, sr.Schema{Type: sr.TypeProtobuf, Schema: schema})
	for messages, fits := range map[int]bool{0: true, 100: true, 20_000: false} {
		reserved := 0
		field := Field{data: framed(1, "\x00"+strings.Repeat("\x0a\x00", messages))}
		got, err := dataOf(r.DecodeWithin(t.Context(), field, func(n int) error { reserved += n; return nil }))
		if (err == nil) != fits || len(got) > reserved || reserved > maxDecoded {
			t.Errorf("%d messages: %d bytes, %d reserved, %v", messages, len(got), reserved, err)
		}
	}
}

// slowRegistry has a schema with 30 references, which were deleted softly.
type slowRegistry struct{ delay time.Duration }

func (s slowRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	if !wait.Sleep(r.Context(), s.delay) {
		return nil, r.Context().Err()
	}
	w, schema := httptest.NewRecorder(), sr.Schema{Schema: `["E0","E29"]`}
	switch {
	case r.URL.Path == "/schemas/ids/1":
		for i := range 30 {
			ref := sr.SchemaReference{Name: fmt.Sprint("E", i), Subject: "s", Version: i}
			schema.References = append(schema.References, ref)
		}
	case r.URL.Query().Get("deleted") == "true":
		schema.Schema = `{"type":"enum","symbols":["A"],"name":"E` + path.Base(r.URL.Path) + `"}`
	default:
		w.WriteHeader(http.StatusNotFound)
	}
	err := json.NewEncoder(w).Encode(schema)
	return w.Result(), err
}

func TestDeletedReferencesAreReadFromASlowRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, works := range map[time.Duration]bool{100 * time.Millisecond: true, time.Hour: false} {
			r, err := NewRegistry("http://127.0.0.1", slowRegistry{delay}, NewCache())
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			got, err := dataOf(r.Decode(t.Context(), Field{data: framed(1, "\x02\x00")}))
			if (string(got) == `{"@type":"E29","@value":"A"}`) != works || time.Since(began) > requestTimeout {
				t.Errorf("%v for each response: %q after %v, %v", delay, got, time.Since(began), err)
			}
		}
	})
}
