package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/testkit/fuzz"
)

// serve returns the client of a registry with schemas from id 1 on, and the number of its requests.
func serve(t testing.TB, all ...sr.Schema) (*Registry, *atomic.Int32) {
	fake, requests := srfake.New(), new(atomic.Int32)
	t.Cleanup(fake.Close)
	for i, s := range all {
		fake.SeedSchema(fmt.Sprint("s", i+1), 1, i+1, s)
	}
	fake.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if user, password, _ := r.BasicAuth(); user != "anna" || password != "secret" {
			t.Errorf("logged in as %q with %q", user, password)
		}
		requests.Add(1)
		return false
	})
	r, err := NewRegistry(strings.Replace(fake.URL(), "://", "://anna:secret@", 1)+"/", http.DefaultTransport, NewCache())
	if err != nil {
		t.Fatal(err)
	}
	return r, requests
}

// registryWith is serve for one schema, without a server.
func registryWith(t testing.TB, s sr.Schema) *Registry {
	r, err := NewRegistry("http://127.0.0.1", transportFunc(func(*http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		err := json.NewEncoder(w).Encode(s)
		return w.Result(), err
	}), NewCache())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func framed(id byte, data string) []byte { return append([]byte{0, 0, 0, 0, id}, data...) }

var shop = []sr.Schema{
	{Schema: `{"type":"record","name":"shop.Card","fields":[{"name":"number","type":"string"}]}`},
	{Schema: `{"type":"record","name":"shop.Order","fields":[{"name":"total","type":"long"},{"name":"card","type":["null","Card"]},{"name":"parts","type":{"type":"array","items":"Order"}}]}`,
		References: []sr.SchemaReference{{Name: "shop.Card", Subject: "s1", Version: 1}}},
	{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Card { string card_number = 1; }`},
	{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "card.proto"; import "google/protobuf/timestamp.proto";
		message Order { int32 total = 1; Card card = 2; message Sent { google.protobuf.Timestamp at = 1; } }`,
		References: []sr.SchemaReference{{Name: "card.proto", Subject: "s3", Version: 1}}},
	{Type: sr.TypeJSON, Schema: `{}`},
}

func TestRecordsBecomeJSONOrStayUnchanged(t *testing.T) {
	r, _ := serve(t, shop...)
	for _, c := range []struct {
		data       []byte
		json, says string
	}{
		{framed(2, "\x18\x02\x0441\x00"), `{"total":12,"card":{"number":"41"},"parts":[]}`, "Avro schema 2"},
		{framed(2, "\x01\x00\x02\x02\x00\x00\x00"), `{"total":-1,"card":null,"parts":[{"total":1,"card":null,"parts":[]}]}`, "Avro schema 2"},
		{framed(4, "\x00\x08\x0c\x12\x04\x0a\x0241"), `{"total":12,"card":{"card_number":"41"}}`, "Protobuf schema 4"},
		{framed(4, "\x04\x00\x00\x0a\x02\x08\x3c"), `{"@type":"Order.Sent","at":"1970-01-01T00:01:00Z"}`, "Protobuf schema 4"},
		{framed(5, `{"a":1}`), `{"a":1}`, "JSON schema 5"},
		{framed(2, "\x18\x02\x7e"), "", "cannot decode with Avro schema 2"},
		{framed(1, "\x00more"), "", "4 bytes are left over"},
		{framed(4, "\x02\x06"), "", "no message at position [3]"},
		{framed(9, ""), "", "cannot use schema 9"},
		{framed(0, "\x00\x00\x07"), "", "<nil>"},
		{[]byte("plain text"), "", "<nil>"},
	} {
		d, err := r.Decode(t.Context(), Field{data: c.data})
		got, description := d.Data, ""
		if d.Schema != nil {
			description = d.Schema.String()
		}
		if c.json == "" {
			c.json = string(c.data)
		}
		if says := fmt.Sprint(description, err); string(got) != c.json || !strings.Contains(says, c.says) || strings.Contains(says, "secret") {
			t.Errorf("%q: %q, %s; want %q, %s", c.data, got, says, c.json, c.says)
		}
	}
}

func TestRecordsCannotFloodTheRegistry(t *testing.T) {
	r, requests := serve(t, shop[0])
	for id := range byte(200) {
		if _, err := dataOf(r.Decode(t.Context(), Field{data: framed(1, "\x00")})); err != nil {
			t.Fatal(err)
		}
		if _, err := dataOf(r.Decode(t.Context(), Field{data: framed(2+id, "")})); err == nil {
			t.Fatal("an unknown schema was used")
		}
	}
	if got := requests.Load(); got != 2+maxFailures {
		t.Errorf("%d requests", got)
	}
}

func TestTheSchemasOfATopicAreFetchedOnce(t *testing.T) {
	common := `syntax = "proto3";`
	for i := range 800 {
		common += fmt.Sprintf("message Common%d { string a_long_name = 1; }\n", i)
	}
	all := []sr.Schema{{Type: sr.TypeProtobuf, Schema: common}}
	for i := range 400 {
		s := sr.Schema{Schema: fmt.Sprintf(`{"type":"record","name":"E%d","fields":[{"name":"n","type":"int"}]}`, i)}
		if i < 40 {
			s = sr.Schema{Type: sr.TypeProtobuf, References: []sr.SchemaReference{{Name: "common.proto", Subject: "s1", Version: 1}},
				Schema: fmt.Sprintf(`syntax = "proto3"; import "common.proto"; message E%d { Common%[1]d c = 1; }`, i)}
		}
		all = append(all, s)
	}
	r, requests := serve(t, all...)
	r.compiled = NewBrokerCache() // the smaller one
	for round := range 2 {
		requests.Store(0)
		for id := 2; id <= len(all); id++ {
			if _, err := r.Decode(t.Context(), Field{data: []byte{0, 0, 0, byte(id >> 8), byte(id), 0}}); err != nil {
				t.Fatal(err)
			}
		}
		if round == 1 && requests.Load() > 0 {
			t.Errorf("%d requests for known schemas", requests.Load())
		}
	}
}

func TestHostileSchemasAreRefusedWithLittleMemory(t *testing.T) {
	doubling := func(levels int) string {
		text := `{"type":"record","name":"R0","fields":[]}`
		for i := range levels {
			text = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, text, i)
		}
		return text
	}
	long, many := strings.Repeat("x", 50_000), "\xc0\xb8\x02"+strings.Repeat("\x00", 20_001)
	for name, c := range map[string]struct {
		kind         sr.SchemaType
		schema, data string
	}{
		"empty records":     {sr.TypeAvro, doubling(24), ""},
		"endless recursion": {sr.TypeAvro, `{"type":"record","name":"E","fields":[{"name":"a","type":` + doubling(11) + `},{"name":"e","type":"E"}]}`, ""},
		"arrays of null":    {sr.TypeAvro, `{"type":"array","items":{"type":"array","items":"null"}}`, strings.Repeat("\x02\x80\x40\x00", 2000) + "\x00"},
		"long symbols":      {sr.TypeAvro, `{"type":"array","items":["int",{"type":"enum","name":"E","symbols":["` + long + `"]}]}`, strings.Repeat("\x02\x02\x00", 5000) + "\x00"},
		"long fields":       {sr.TypeAvro, `{"type":"array","items":{"type":"record","name":"R","fields":[{"name":"` + long + `","type":"int"}]}}`, many},
		"long enum values":  {sr.TypeProtobuf, `syntax = "proto3"; enum E { ` + long + ` = 0; } message M { repeated E e = 1; }`, "\x00" + strings.Repeat("\x08\x00", 5000)},
		"long message":      {sr.TypeProtobuf, `syntax = "proto3"; message ` + long + `{` + strings.Repeat("int32 a = 1;", 10_000) + "}", "\x00"},
		"deep messages":     {sr.TypeProtobuf, `syntax = "proto3";` + strings.Repeat("message M{", 80_000) + strings.Repeat("}", 80_000), "\x00"},
		"deep options":      {sr.TypeProtobuf, `syntax = "proto3"; option a = {` + strings.Repeat("a{", 40_000) + strings.Repeat("}", 40_001) + ";", "\x00"},
		"a local file":      {sr.TypeProtobuf, `syntax = "proto3"; import "registry.go"; message M { Registry r = 1; }`, "\x00"},
	} {
		r, _ := serve(t, sr.Schema{Type: c.kind, Schema: c.schema})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := dataOf(r.Decode(t.Context(), Field{data: framed(1, c.data)}))
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > 4*maxDecoded {
			t.Errorf("%s: %d bytes allocated, error %.200v", name, used, err)
		}
	}
}

func FuzzRecordsWithSchemas(f *testing.F) {
	r, _ := serve(f, shop...)
	f.Add(byte(1), "\x18\x02\x0441\x00")
	f.Add(byte(3), "\x00\x08\x0c\x12\x04\x0a\x0241")
	f.Fuzz(func(t *testing.T, id byte, data string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(data))
		checkDecoding(t, r, 1+id%byte(len(shop)), data)
	})
}

// checkDecoding decodes a record as a broker does. It must become JSON within the memory that it has reserved.
func checkDecoding(t *testing.T, r *Registry, id byte, data string) {
	reserved := 0
	d, err := r.DecodeWithin(t.Context(), Field{data: framed(id, data)}, func(n int) error { reserved += n; return nil })
	switch {
	case err != nil && strings.Contains(err.Error(), "runtime error"):
		t.Error(err)
	case err == nil && (len(d.Data) > reserved || reserved > maxDecoded || !json.Valid(d.Data)):
		t.Errorf("%d bytes became %d, with %d reserved: %.200s", len(data), len(d.Data), reserved, d.Data)
	}
}

// FuzzSchemas compiles any text as a schema and decodes a record with it. Clients choose both.
func FuzzSchemas(f *testing.F) {
	f.Add(shop[0].Schema, "\x0441", false)
	f.Add(`{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"map","values":["null","R",{"type":"enum","name":"E","symbols":["x"]}]}},
		{"name":"b","type":{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2,"scale":1},"default":"a"},
		{"name":"c","type":{"type":"array","items":{"type":"long","logicalType":"timestamp-millis"}}}]}`, "\x00\x01\x02\x02\x00", false)
	f.Add(shop[2].Schema, "\x00\x0a\x0241", true)
	f.Add(`syntax = "proto2"; package p; enum E { A = 0; } message M { map<string, M> m = 1; oneof o { E e = 2; bytes b = 3; }
		repeated sint64 r = 4 [packed = true]; optional group G = 5 { optional double d = 6 [default = 1]; } }`, "\x00\x10\x00\x22\x01\x01", true)
	f.Fuzz(func(t *testing.T, text, data string, isProtobuf bool) {
		fuzz.LimitAllocations(t, 3*maxDecoded, len(text)+len(data))
		s := sr.Schema{Schema: text}
		if isProtobuf {
			s.Type = sr.TypeProtobuf
		}
		checkDecoding(t, registryWith(t, s), 1, data)
	})
}

func TestABadAddressIsExplainedWithoutItsPassword(t *testing.T) {
	for address, want := range map[string]string{
		"https://key:top/secret@registry": "needs escapes",
		"http://a:8081,http://b:8081":     "several addresses",
		"registry:8081":                   "must look like",
	} {
		_, err := NewRegistry(address, nil, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", address, err)
		}
	}
}
