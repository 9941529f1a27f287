package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	parser "klamm/internal/schema"
	"klamm/internal/testkit/fuzz"
)

// encoderOf returns the encoder for the schema with id 1.
func encoderOf(t testing.TB, r *Registry, s sr.Schema, message string) *Encoder {
	t.Helper()
	e, err := r.Encoder(t.Context(), sr.SubjectSchema{ID: 1, Schema: s}, message)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// value returns the bytes of a value without a dialect.
func (e *Encoder) value(document []byte) ([]byte, error) {
	f, err := e.Encode(ValuePart, document, AnyDialect)
	return f.data, err
}

func dataOf(d Decoded, err error) ([]byte, error) { return d.SelfContained(), err }

// roundTrip returns a document as it is decoded after it was encoded, or the error.
func roundTrip(t *testing.T, r *Registry, s sr.Schema, message, document string) string {
	t.Helper()
	data, err := encoderOf(t, r, s, message).value([]byte(document))
	if err == nil {
		data, err = dataOf(r.Decode(t.Context(), Field{data: data}))
	}
	if err != nil {
		return err.Error()
	}
	return string(data)
}

const orderInAvro = `{"type":"record","name":"shop.Order","fields":[
	{"name":"total","type":"long"},
	{"name":"note","type":["null","string"],"default":null},
	{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"NEW"},
	{"name":"tag","type":"bytes","default":"\u00ff"},
	{"name":"rate","type":"float","default":0.1},
	{"name":"extra","type":{"type":"map","values":"int"},"default":{"a":1}},
	{"name":"items","default":[],"type":{"type":"array","items":["null",{"type":"record","name":"Item","fields":[
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"},"default":0}]}]}}]}`

const orderInProtobuf = `syntax = "proto3"; package shop;
	import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
	message Order {
		int64 total_cents = 1; repeated Item items = 2; map<int32, string> names = 3; State state = 4;
		oneof payment { string card = 5; string iban = 6; }
		google.protobuf.Timestamp at = 7; google.protobuf.Value any = 8; uint32 count = 9;
		message Item { double price = 1; }
	}
	message Refund { message Item { bool whole = 1; } }
	enum State { NEW = 0; PAID = 1; }`

func TestDocumentsFitOrTheErrorNamesTheField(t *testing.T) {
	avroOrder, protobufOrder := sr.Schema{Schema: orderInAvro}, sr.Schema{Type: sr.TypeProtobuf, Schema: orderInProtobuf}
	jsonOrder := sr.Schema{Type: sr.TypeJSON, Schema: `{"required":["total"],"properties":{"total":{"type":"integer"}}}`}
	required := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto2"; message M { required int32 a = 1; optional M m = 2; }`}
	for _, c := range []struct {
		schema         sr.Schema
		document, want string
	}{
		{avroOrder, `{"total":1e3}`,
			`{"total":1000,"note":null,"state":"NEW","tag":{"base64":"/w=="},"rate":0.1,"extra":{"a":1},"items":[]}`},
		{avroOrder, `{"total":1,"note":{"string":"as Avro's JSON"}}`, `"note":"as Avro's JSON"`},
		{avroOrder, `{"total":1,"items":[{"shop.Item":{"price":-1.5}}]}`, `[{"price":-1.50,"at":"1970-01-01T00:00:00.000Z"}]`},
		{avroOrder, `{"total":1,"items":[{"price":1,"at":"2026-12-17T15:30:00+01:00"}]}`, `"at":"2026-12-17T14:30:00.000Z"`},
		{avroOrder, `{}`, "field total: it is missing, and has no default"},
		{avroOrder, `{"totl":1}`, "field totl: Order has no such field, but it has total"},
		{avroOrder, `{"total":1,"total":2}`, "field total: it occurs twice"},
		{avroOrder, `{"total":"1"}`, `field total: want an integer of 64 bits, not "1"`},
		{avroOrder, `{"total":1.5}`, "field total: want an integer"},
		{avroOrder, `{"total":9223372036854775808}`, "field total: want an integer"},
		{avroOrder, `{"total":1e999999999}`, "field total: want an integer"},
		{avroOrder, `{"total":1,"note":7}`, "field note: want a string, not 7"},
		{avroOrder, `{"total":1,"rate":1e39}`, "field rate: want a number that fits 32 bits"},
		{avroOrder, `{"total":1,"state":"LOST"}`, `field state: want one of NEW, PAID, not "LOST"`},
		{avroOrder, `{"total":1,"items":[null,{"price":1.234}]}`, "field items[1].price: want a number with at most 3 digits before the point and 2 after"},
		{avroOrder, `{"total":1,"items":[{"price":1000}]}`, "field items[0].price: want a number with at most 3 digits"},
		{avroOrder, `{"total":1,"items":[{"price":1,"at":"2026-12-17T14:30:00.0001Z"}]}`, "field items[0].at: want a timestamp-millis such as"},
		{avroOrder, `{"total":1,"items":[{"price":"12.50","at":"2026-12-17 14:30:00+00:00"}]}`, `{"price":12.50,"at":"2026-12-17T14:30:00.000Z"}`},
		{avroOrder, `{"total":1,"items":[{"price":1,"at":"2026-12-17T15:30+0100"}]}`, `"at":"2026-12-17T14:30:00.000Z"`},
		{avroOrder, `{"total":1,"items":[{"price":1,"at":"2026-12-17 14:30:00"}]}`, "want a timestamp-millis such as"},
		{avroOrder, `{"total":1,"items":[{"price":1,"at":"2026-12-17T14:30:00.0000000001Z"}]}`, "want a timestamp-millis such as"},
		{avroOrder, `{"@type":"Order","total":1}`, `{"total":1,`},
		{avroOrder, `{"@type":"Refund","total":1}`, `field @type: want "shop.Order", not "Refund"`},
		{avroOrder, `{"total":1} {}`, "it is not JSON: invalid character '{' after top-level value, at byte 13"},
		{avroOrder, "{\"total\":1,\"note\":\"\xff\"}", "it is not UTF-8"},
		{avroOrder, strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "nested too deeply"},
		{protobufOrder, `{"totalCents":"12","state":1,"card":null,"any":null}`,
			`{"@type":"shop.Order","total_cents":12,"items":[],"names":{},"state":"PAID","any":null,"count":0}`},
		{protobufOrder, `{"total":1}`, "field total: Order has no such field"},
		{protobufOrder, `{"totalCents":1,"total_cents":2}`, "field total_cents: it occurs twice"},
		{protobufOrder, `{"items":[{},{"price":true}]}`, "field items[1].price: want a number, not true"},
		{protobufOrder, `{"names":{"x":"y"}}`, `field names.x: want an integer of 32 bits, not "x"`},
		{protobufOrder, `{"count":-1}`, "field count: want an unsigned integer of 32 bits, not -1"},
		{protobufOrder, `{"card":"a","iban":"b"}`, "field iban: card is set, too, and the oneof payment takes one field"},
		{protobufOrder, `{"at":"noon"}`, "field at: want a timestamp such as"},
		{protobufOrder, `{"state":"LOST"}`, "field state: want one of NEW, PAID"},
		{required, `{"a":1,"m":{}}`, "field m.a: it is required"},
		{jsonOrder, "{ \"total\":\n 12, \"a\": \"<\" }", `{"total":12,"a":"<"}`},
		{jsonOrder, `{"total":"12"}`, "total"},
		{jsonOrder, `{"total":1`, "it is not JSON"},
	} {
		r, _ := serve(t, c.schema)
		if got := roundTrip(t, r, c.schema, "", c.document); !strings.Contains(got, c.want) {
			t.Errorf("%.100s: got %.300s\nwant %s", c.document, got, c.want)
		}
	}
}

func TestAnOddDefaultOnlyConcernsItsField(t *testing.T) {
	for _, odd := range []string{
		`"type":{"type":"enum","name":"E","symbols":["A"]},"default":"gone"`,
		`"type":"bytes","default":"€"`,
		`"type":{"type":"fixed","name":"F","size":1},"default":"two"`,
		`"type":"string","default":null`,
	} {
		s := sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"odd",` + odd + `},
			{"name":"n","type":["long","null"],"default":9007199254740993},{"name":"f","type":"double","default":"1.5"},
			{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2},"default":"2"}]}`}
		r := registryWith(t, s)
		if got := roundTrip(t, r, s, "", `{"odd":"A"}`); got != `{"odd":"A","n":9007199254740993,"f":1.5,"d":0.50}` {
			t.Errorf("%s: %s", odd, got)
		}
		if got := roundTrip(t, r, s, "", `{}`); !strings.HasPrefix(got, "field odd: it is missing, and its default does not fit") {
			t.Errorf("%s: %s", odd, got)
		}
	}
}

func TestAValueWithTwoReadingsNeedsItsDialect(t *testing.T) {
	inAvro := func(kind string) sr.Schema {
		return sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"v","type":` + kind + `}]}`}
	}
	inProtobuf := func(kind string) sr.Schema {
		return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "google/protobuf/any.proto";
			import "confluent/type/decimal.proto"; message M { ` + kind + ` v = 1; message N { int32 n = 1; }
			message V { V value = 1; } }`}
	}
	logical := func(base, name string) sr.Schema {
		return inAvro(fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name))
	}
	decimal := inAvro(`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`)
	events := inAvro(`[{"type":"record","name":"Placed","fields":[{"name":"id","type":"int"}]},
		{"type":"record","name":"Cancelled","fields":[{"name":"id","type":"int"}]}]`)
	const duration, anyType = `{"@type":"type.googleapis.com/google.protobuf.Duration","value":"3s"}`, "google.protobuf.Any"
	for _, c := range []struct {
		schema  sr.Schema
		value   string
		refusal string // without a dialect; "" if it has one reading
		dialect Dialect
		want    string
	}{
		{inProtobuf("confluent.type.Decimal"), `{"value":"BOI=","precision":4,"scale":2}`, "", AnyDialect, `12.50`},
		{inProtobuf("confluent.type.Decimal"), `"12.50"`, "", AnyDialect, `12.50`},
		{inProtobuf("bytes"), `"iVBORwD/"`, "can be a text, or base64", ProtoJSON, `{"base64":"iVBORwD/"}`},
		{inProtobuf("bytes"), `"iVBORwD/"`, "can be a text, or base64", Klamm, `"iVBORwD/"`},
		{inProtobuf("bytes"), `"plain text"`, "", AnyDialect, `"plain text"`},
		{inProtobuf(anyType), duration, "", AnyDialect, duration},
		{inProtobuf(anyType), `{"@type":"x/M.N","n":7}`, "", AnyDialect, `{"@type":"x/M.N","value":{"n":7}}`},
		{inProtobuf(anyType), `{"@type":"x/Other","value":"3s"}`, "lack the type x/Other", Klamm, `{"@type":"x/Other","value":"3s"}`},
		{inProtobuf(anyType), `{"@type":"x/M.V","value":{}}`, "content of an Any, or a field", ProtoJSON, `{"@type":"x/M.V","value":{"value":{}}}`},
		{logical("long", "timestamp-millis"), `1797517800000`, "", AnyDialect, `"2026-12-17T14:30:00.000Z"`},
		{logical("long", "timestamp-millis"), `1797517800`, `"2026-12-17T14:30:00.000Z" in seconds`, AvroJSON, `"1970-01-21T19:18:37.800Z"`},
		{logical("long", "timestamp-millis"), `1797517800000000`, "in microseconds", AvroJSON, `"+58931-01-27T04:00:00.000Z"`},
		{logical("int", "date"), `20261217`, `looks like "2026-12-17"`, AvroJSON, `"+57443-05-01"`},
		{logical("string", "uuid"), `"30313233343536373839616263646566"`, "", AnyDialect, `"30313233-3435-3637-3839-616263646566"`},
		{inAvro(`"bytes"`), `"\u00ff"`, "a letter for each byte", AvroJSON, `{"base64":"/w=="}`},
		{decimal, `"\u0004\u00e2"`, "is not a number", AvroJSON, `12.50`},
		{decimal, `"2"`, "a number in quotes, or the bytes", AvroJSON, `0.50`},
		{decimal, `"2"`, "a number in quotes, or the bytes", Klamm, `2.00`},
		{inAvro(`["string",{"type":"map","values":"string"}]`), `{"string":"x"}`, "name its branch", AvroJSON, `"x"`},
		{events, `{"Cancelled":{"id":7}}`, "", AnyDialect, `{"@type":"Cancelled","id":7}`},
		{events, `{"id":7}`, `fits both Placed and Cancelled; name one, as with "@type": "Cancelled"`, AnyDialect, ""},
		{inAvro(`["long","double"]`), `{"double":1}`, "", AnyDialect, `1.0`},
		{inAvro(`["int","long"]`), `{"long":1}`, "", AnyDialect, `{"@type":"long","@value":1}`},
	} {
		r, document := registryWith(t, c.schema), []byte(`{"v":`+c.value+`}`)
		e := encoderOf(t, r, c.schema, "")
		if _, err := e.value(document); isAmbiguity(err) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %v; want %q", c.value, err, c.refusal)
		}
		if c.want == "" {
			continue
		}
		f, err := e.Encode(ValuePart, document, c.dialect)
		if d, _ := r.Decode(t.Context(), f); err != nil || string(d.Data) != `{"v":`+c.want+`}` {
			t.Errorf("%s in the dialect %q: %s, %v; want %s", c.value, c.dialect, d.Data, err, c.want)
		}
	}
}

func TestAUnionTakesTheBranchThatKeepsTheValue(t *testing.T) {
	const (
		enum    = `{"type":"enum","name":"E","symbols":["A"]}`
		date    = `{"type":"int","logicalType":"date"}`
		record  = `{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}`
		decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	)
	for _, c := range []struct {
		branches, document string
		want               byte
	}{
		{`"double","long"`, `9007199254740993`, 1},
		{`"long","double"`, `1.0`, 1},
		{`"int","long"`, `2147483648`, 1},
		{`"float","double"`, `0.5`, 0},
		{`"float","double"`, `0.123456789012`, 1},
		{`"double",` + decimal, `12345678901234567890.12`, 1},
		{`"double","string"`, `"NaN"`, 1},
		{`"bytes","string"`, `"text"`, 1},
		{`"string","bytes"`, `{"base64":"/w=="}`, 1},
		{`"string",` + enum, `"A"`, 1},
		{enum + `,"string"`, `"B"`, 1},
		{`"string",` + date, `"2026-12-17"`, 1},
		{date + `,"long"`, `5`, 1},
		{`{"type":"map","values":"int"},` + record, `{"a":1}`, 1},
		{record + `,{"type":"map","values":"int"}`, `{"b":1}`, 1},
		{`"int","long"`, `{"long":1}`, 1},
	} {
		s := sr.Schema{Schema: "[" + c.branches + "]"}
		r, _ := serve(t, s)
		if data, err := encoderOf(t, r, s, "").value([]byte(c.document)); err != nil || data[5] != 2*c.want {
			t.Errorf("%s in %s: % x, %v; want branch %d", c.document, s.Schema, data, err, c.want)
		}
	}
}

// The decoder of this package could share a mistake with the encoder.
func TestTheLibrariesReadTheRecords(t *testing.T) {
	s := sr.Schema{Schema: orderInAvro}
	r, _ := serve(t, s)
	data, err := encoderOf(t, r, s, "").value([]byte(`{"total":-7,"note":"x","items":[null,{"price":-1.28,"at":"1969-12-31T23:59:59.999Z"}]}`))
	if err != nil || string(data[:5]) != "\x00\x00\x00\x00\x01" {
		t.Fatalf("% x, %v", data, err)
	}
	var order map[string]any
	if rest, err := avro.MustParse(orderInAvro).Decode(data[5:], &order); err != nil || len(rest) > 0 {
		t.Fatal(rest, err)
	}
	const want = "map[extra:map[a:1] items:[<nil> map[at:1969-12-31 23:59:59.999 +0000 UTC price:-32/25]] note:x rate:0.1 state:NEW tag:[255] total:-7]"
	if got := fmt.Sprint(order); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	const document = `{"totalCents":"-3","items":[{"price":0.5}],"names":{"7":"x"},"iban":"","at":"2026-12-17T14:30:00.500Z","any":{"a":[1,null]}}`
	data, err = encoderOf(t, r, sr.Schema{Type: sr.TypeProtobuf, Schema: orderInProtobuf}, "").value([]byte(document))
	parsed, _ := parser.Parse(parser.Protobuf, orderInProtobuf, nil, parser.New)
	compiled, _ := parser.CompiledProtobuf(parsed)
	file := compiled.File
	got, wanted := dynamicpb.NewMessage(file.Messages().Get(0)), dynamicpb.NewMessage(file.Messages().Get(0))
	if err != nil || data[5] != 0 || proto.Unmarshal(data[6:], got) != nil || protojson.Unmarshal([]byte(document), wanted) != nil ||
		!proto.Equal(got, wanted) {
		t.Errorf("got %v, %v; want %v", got, err, wanted)
	}
}

func TestAMessageIsChosenByTheEndOfItsName(t *testing.T) {
	s := sr.Schema{Type: sr.TypeProtobuf, Schema: orderInProtobuf}
	r, _ := serve(t, s)
	for name, want := range map[string]string{
		"": "\x00", "shop.Order": "\x00", "Refund": "\x02\x02", "Refund.Item": "\x04\x02\x00", "Order.Item": "\x04\x00\x00",
		"Item":  "it has several messages Item; choose one of shop.Order.Item, shop.Refund.Item",
		"Names": "it has no message Names; choose one of shop.Order, shop.Order.Item, shop.Refund, shop.Refund.Item",
	} {
		e, err := r.Encoder(t.Context(), sr.SubjectSchema{ID: 1, Schema: s}, name)
		got := fmt.Sprint(err)
		if err == nil {
			data, _ := e.value([]byte("{}"))
			got = string(data[5:])
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestAKeyNeedsNoQuotes(t *testing.T) {
	for _, c := range []struct{ schema, key, want string }{
		{`"string"`, `c-1`, "\x06c-1"}, {`"string"`, `"c-1"`, "\x06c-1"}, {`"string"`, `12`, "\x0412"}, {`"long"`, `12`, "\x18"},
		{`"long"`, `c-1`, `want an integer of 64 bits, not "c-1"`}, {`"string"`, `"c-1`, "it is not JSON"},
	} {
		s := sr.Schema{Schema: c.schema}
		r, _ := serve(t, s)
		data, err := encoderOf(t, r, s, "").Encode(KeyPart, []byte(c.key), AnyDialect)
		if err == nil && string(data.data[5:]) != c.want || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s as %s: %q, %v", c.key, c.schema, data.data, err)
		}
	}
}

func TestTheWorkForADocumentIsBounded(t *testing.T) {
	// Both records fit at each level, until their last field.
	twins := `{"type":"record","name":"A","fields":[{"name":"x","type":["null","A",
		{"type":"record","name":"B","fields":[{"name":"x","type":["null","A","B"]},{"name":"y","type":"int"}]}]},{"name":"y","type":"int"}]}`
	s := sr.Schema{Schema: twins}
	r, _ := serve(t, s)
	document := strings.Repeat(`{"x":`, 60) + "null" + strings.Repeat(`,"y":""}`, 60)
	if _, err := encoderOf(t, r, s, "").value([]byte(document)); err != errTooMuchWork {
		t.Errorf("got %.200v", err)
	}
}

// encodersOf returns the encoders for schemas with the ids from 1 on.
func encodersOf(t testing.TB, r *Registry, all []sr.Schema) (encoders []*Encoder) {
	for i, s := range all {
		e, err := r.Encoder(t.Context(), sr.SubjectSchema{ID: i + 1, Schema: s}, "")
		if err != nil {
			t.Fatal(err)
		}
		encoders = append(encoders, e)
	}
	return encoders
}

// FuzzDocuments encodes any text. What is accepted must decode, and that JSON must be accepted and stay the same.
func FuzzDocuments(f *testing.F) {
	all := []sr.Schema{{Schema: orderInAvro}, {Type: sr.TypeProtobuf, Schema: orderInProtobuf}}
	r, _ := serve(f, all...)
	encoders := encodersOf(f, r, all)
	f.Add(`{"total":1,"note":"x","tag":{"base64":"AA=="},"rate":"NaN","extra":{"":-1},"items":[null,{"price":-1.5e1,"at":"2026-12-17T14:30:00Z"}]}`, false)
	f.Add(`{"total_cents":"1","items":[{"price":1e-3}],"names":{"1":""},"state":7,"card":"","at":{"seconds":1},"any":{"a":[1,"",null,true]}}`, true)
	f.Fuzz(func(t *testing.T, document string, isProtobuf bool) {
		fuzz.LimitAllocations(t, 2*maxDecoded, len(document))
		e := encoders[0]
		if isProtobuf {
			e = encoders[1]
		}
		var printed [2]any
		text := []byte(document)
		for i := range printed {
			data, err := e.value(text)
			if err != nil && i == 0 && !strings.Contains(err.Error(), "runtime error") {
				return
			}
			if err == nil {
				text, err = dataOf(r.Decode(t.Context(), Field{data: data}))
			}
			if err != nil || json.Unmarshal(text, &printed[i]) != nil {
				t.Fatalf("%q: %v", text, err)
			}
		}
		if !reflect.DeepEqual(printed[0], printed[1]) {
			t.Errorf("%v became %v", printed[0], printed[1])
		}
	})
}

// FuzzPrintedRecords decodes any bytes. Their JSON must be accepted, and be printed in the same way again.
func FuzzPrintedRecords(f *testing.F) {
	logical := func(base, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name) }
	all := []sr.Schema{
		{Schema: `{"type":"array","items":["null","boolean","double","string",{"type":"map","values":["float","bytes"]},` +
			logical("long", "timestamp-nanos") + `,` + logical("int", "time-millis") + `,` + `{"type":"array","items":` + logical("bytes", "big-decimal") + `}]}`},
		{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "google/protobuf/timestamp.proto";
			import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto"; import "confluent/type/decimal.proto";
			import "google/type/date.proto"; import "google/type/timeofday.proto"; import "google/type/decimal.proto";
			enum E { A = 0; }
			message M { google.protobuf.Timestamp a = 1; google.protobuf.Duration b = 2; google.protobuf.BytesValue c = 3;
				confluent.type.Decimal d = 4; google.type.Date e = 5; google.type.TimeOfDay f = 6; google.type.Decimal g = 7;
				map<bool, E> h = 8; repeated float i = 9; optional uint64 j = 10; M k = 11; }`},
	}
	r, _ := serve(f, all...)
	f.Add("\x08\x04\x00\x00\x00\x00\x00\x00\xf8\x7f\x0a\x01\x0c\x02\x0e\x02\x08\x0409\x02\x00\x00", false)
	f.Add("\x02\x08\x02\x02k\x00\x00\x00\x80\x3f\x00\x00", false)
	f.Add("\x0a\x02\x08\x01\x12\x02\x10\x01\x1a\x03\x0a\x01\xff\x22\x05\x0a\x01\x80\x18\x02\x2a\x06\x08\x01\x10\x02\x18\x03", true)
	f.Add("\x32\x04\x08\x01\x20\x01\x3a\x03\x0a\x011\x42\x04\x08\x01\x10\x07\x4d\x00\x00\x80\x3f\x50\x01\x5a\x00", true)
	encoders := encodersOf(f, r, all)
	f.Fuzz(func(t *testing.T, data string, isProtobuf bool) {
		e := encoders[0]
		if isProtobuf {
			e = encoders[1]
		}
		if isProtobuf {
			data = "\x00" + data
		}
		printed, err := dataOf(r.Decode(t.Context(), Field{data: framed(byte(e.ID), data)}))
		if err != nil {
			return
		}
		again, err := e.value(printed)
		if err != nil && strings.HasSuffix(err.Error(), "it occurs twice") { // Avro lets a map repeat a key
			return
		}
		if err == nil {
			again, err = dataOf(r.Decode(t.Context(), Field{data: again}))
		}
		if err != nil || !bytes.Equal(printed, again) {
			t.Errorf("%s came back as %s, %v", printed, again, err)
		}
	})
}
