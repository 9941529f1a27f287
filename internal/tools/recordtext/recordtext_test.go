package recordtext

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRecordsAsJSONReadBack(t *testing.T) {
	type jsonRecord struct {
		Topic      string
		Partition  int32
		Offset     int64
		Time       time.Time
		Key, Value any
		Headers    map[string]string
		Tombstone  bool
		RawValue   string
	}
	at := time.Date(2026, 12, 17, 12, 14, 20, 958e6, time.UTC)
	for _, c := range []struct {
		value []byte
		want  any
	}{
		{nil, nil}, {[]byte{}, ""}, {[]byte("a <b>\r"), "a <b>\r"}, {[]byte("{\n\"total\": 12}"), map[string]any{"total": 12.0}},
		{[]byte{0xff}, map[string]any{"base64": "/w=="}},
	} {
		line := AppendJSON(nil, Record{Record: &kgo.Record{Topic: "orders", Partition: 7, Offset: 1 << 60, Timestamp: at, Key: []byte("c-1"), Value: c.value,
			Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("test")}}}})
		want := jsonRecord{Topic: "orders", Partition: 7, Offset: 1 << 60, Time: at, Key: "c-1", Value: c.want, Headers: map[string]string{"source": "test"}}
		if want.Tombstone = c.value == nil; bytes.ContainsRune(c.value, '\n') {
			want.RawValue = string(c.value)
		}
		var got jsonRecord
		dec := json.NewDecoder(bytes.NewReader(line))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&got); err != nil || !reflect.DeepEqual(got, want) || bytes.Count(line, []byte("\n")) != 1 {
			t.Errorf("%s read back as %+v, %v", line, got, err)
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
		line := AppendJSON(nil, Record{Record: r})
		if !json.Valid(line) || seen[string(line)] || !utf8.Valid(line) {
			t.Errorf("key %q, value %q, headers %q: ambiguous or invalid: %s", r.Key, r.Value, r.Headers, line)
		}
		seen[string(line)] = true
	}
}

func TestYAMLHasBlocksAndAllDigits(t *testing.T) {
	r := Record{Record: &kgo.Record{Topic: "orders", Timestamp: time.Unix(0, 0), Key: []byte("no"),
		Value: []byte(`{"total":9999999999999999.9998,"items":[{"a":[],"b":"12"},[1,2]],"at":"2026-12-17"}`)}}
	const want = `---
topic: orders
partition: 0
offset: 0
time: "1970-01-01T00:00:00Z"
key: "no"
value:
  total: 9999999999999999.9998
  items:
    - a: []
      b: "12"
    - - 1
      - 2
  at: "2026-12-17"
`
	if got := new(YAMLWriter).Append(nil, r); string(got) != want {
		t.Errorf("got %s", got)
	}
}

func TestARecordThatJQHasChangedIsTakenAsItIsNow(t *testing.T) {
	for line, want := range map[string]string{
		`{"value":{"a":2},"key":"k"}`:                        `"k" "{\"a\":2}"`,
		`{"key":{"a":1},"rawKey":"{\"a\": 1}","value":null}`: `"{\"a\": 1}" ""`,
		`{"key":{"a":2},"rawKey":"{\"a\": 1}","value":null}`: "its key differs from its raw text",
		`{"key":"k"}`:                   `no field "value"`,
		`{"value":1,"tombstone":true}`:  "is a tombstone, but has a value",
		`{"value":1,"headers":{"a":1}}`: `its header "a" is neither`,
	} {
		r, err := ParseJSON([]byte(line))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q %q", r.Key, r.Value)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// FuzzRecords prints any key, value and header. JSON must keep their bytes, and YAML all but the spelling of a value.
func FuzzRecords(f *testing.F) {
	f.Add(`{"a": "\u00e9"}`, `{"a":[1e400,"\u0085: #",{}],"":null}`, "\xff")
	f.Add("~", `"\ud83d\ude00"`, "---")
	f.Fuzz(func(t *testing.T, key, value, header string) {
		r := Record{Record: &kgo.Record{Key: []byte(key), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: header, Value: []byte(header)}}}}
		fromJSON, err := ParseJSON(AppendJSON(nil, r))
		if err != nil || string(fromJSON.Key) != key || string(fromJSON.Value) != value || !reflect.DeepEqual(fromJSON.Headers, r.Headers) {
			t.Fatalf("%s: %+v, %v", AppendJSON(nil, r), fromJSON.Record, err)
		}
		text := new(YAMLWriter).Append(nil, r)
		fromYAML, err := ParseYAML(text)
		if err != nil || string(fromYAML.Key) != key || string(fromYAML.Value) != value && !isSameJSON(fromYAML.Value, r.Value) ||
			!reflect.DeepEqual(fromYAML.Headers, r.Headers) {
			t.Fatalf("%s: %+v, %v", text, fromYAML.Record, err)
		}
	})
}
