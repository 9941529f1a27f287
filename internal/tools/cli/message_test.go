package cli

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/records"
)

func TestRecordsAsJSONReadBack(t *testing.T) {
	in := &input{flags: pflag.NewFlagSet("consume", pflag.ContinueOnError), globals: globals{output: "json"}}
	in.flags.String("format", "", "")
	var out bytes.Buffer
	write, err := recordWriter(in, &out)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 12, 17, 12, 14, 20, 958e6, time.UTC)
	for _, c := range []struct {
		value []byte
		want  any
	}{
		{nil, nil}, {[]byte{}, ""}, {[]byte("a <b>\r"), "a <b>\r"}, {[]byte("{\n\"total\": 12}"), map[string]any{"total": 12.0}},
		{[]byte{0xff}, map[string]any{"base64": "/w=="}},
	} {
		out.Reset()
		write(&kgo.Record{Topic: "orders", Partition: 7, Offset: 1 << 60, Timestamp: at, Key: []byte("c-1"), Value: c.value,
			Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("test")}}}, records.Visible)
		want := jsonRecord{Topic: "orders", Partition: 7, Offset: 1 << 60, Time: at, Key: "c-1", Value: c.want, Headers: map[string]string{"source": "test"}}
		want.Tombstone = c.value == nil
		var got jsonRecord
		dec := json.NewDecoder(bytes.NewReader(out.Bytes()))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&got); err != nil || !reflect.DeepEqual(got, want) || bytes.Count(out.Bytes(), []byte("\n")) != 1 {
			t.Errorf("%s read back as %+v, %v", &out, got, err)
		}
	}
}

func TestDifferentRecordsPrintDifferently(t *testing.T) {
	fields := [][]byte{nil}
	for _, s := range []string{"", "null", "a", `"a"`, `""`, "1", "1 ", "1.0", `"1"`, "\xff", "\xfe", "\ufffd", "\"\xff\"",
		`{"base64":"/w=="}`, `{ "base64": "/w=="}`, `{"a":1}`} {
		fields = append(fields, []byte(s))
	}
	key := []byte("k")
	records := []*kgo.Record{{Key: []byte(`{"a": 1}`)}}
	for _, b := range fields {
		records = append(records, &kgo.Record{Key: b}, &kgo.Record{Key: key, Value: b},
			&kgo.Record{Headers: []kgo.RecordHeader{{Key: "h", Value: b}}},
			&kgo.Record{Headers: []kgo.RecordHeader{{Key: "h", Value: b}, {Key: "h", Value: key}}})
	}
	seen := map[string]bool{}
	for _, r := range records {
		line, err := json.Marshal(recordAsJSON(r))
		if err != nil || seen[string(line)] || !utf8.Valid(line) {
			t.Errorf("key %q, value %q, headers %q: ambiguous or invalid: %s, %v", r.Key, r.Value, r.Headers, line, err)
		}
		seen[string(line)] = true
	}
}

func TestACarriageReturnBelongsToTheRecord(t *testing.T) {
	if line, err := newLines(t.Context(), bytes.NewBufferString("a\r\nb")).next(); err != nil || string(line) != "a\r" {
		t.Errorf("%q, %v", line, err)
	}
}
