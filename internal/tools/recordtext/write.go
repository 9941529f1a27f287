// Package recordtext has the JSON and the YAML of whole records: klamm consume prints them, and klamm produce reads
// them back as the same records.
package recordtext

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/schemas"
)

// Record is a record whose key and value are JSON if they have a schema.
type Record struct {
	*kgo.Record
	KeySchema, ValueSchema *schemas.Schema // or nil
}

var (
	anyNames  = jsontext.AllowDuplicateNames(true)
	asWritten = jsontext.PreserveRawStrings(true)
)

// AppendJSON appends a record as one line. A key or a value that is JSON is included as such. The members after the
// headers only appear where those before could also be those of another record.
func AppendJSON(b []byte, r Record) []byte { return append(appendRecord(b, r, true), '\n') }

// appendRecord appends the JSON of a record. keepsSpelling says whether its reader will get the same text.
func appendRecord(b []byte, r Record, keepsSpelling bool) []byte {
	b = appendText(append(b, `{"topic":`...), []byte(r.Topic))
	b = strconv.AppendInt(append(b, `,"partition":`...), int64(r.Partition), 10)
	b = strconv.AppendInt(append(b, `,"offset":`...), r.Offset, 10)
	b = append(r.Timestamp.UTC().AppendFormat(append(b, `,"time":"`...), time.RFC3339Nano), '"')
	b, keyIsJSON := appendPayload(append(b, `,"key":`...), r.Key)
	b, valueIsJSON := appendPayload(append(b, `,"value":`...), r.Value)
	b = appendHeaders(b, r.Headers)
	if r.Value == nil {
		b = append(b, `,"tombstone":true`...)
	}
	// For partitioners and compaction, another spelling makes another key.
	mayChange := bytes.ContainsAny(r.Key, " \t") || !keepsSpelling && bytes.ContainsRune(r.Key, '\\')
	if keyIsJSON && (mayChange || isAmbiguous(r.Key)) {
		b = appendText(append(b, `,"rawKey":`...), r.Key)
	}
	if valueIsJSON && isAmbiguous(r.Value) {
		b = appendText(append(b, `,"rawValue":`...), r.Value)
	}
	b = appendSchema(b, `,"keySchema":`, r.KeySchema)
	return append(appendSchema(b, `,"valueSchema":`, r.ValueSchema), '}')
}

func hasLineBreak(b []byte) bool {
	return bytes.IndexByte(b, '\n') >= 0 || bytes.IndexByte(b, '\r') >= 0
}

// isAmbiguous reports whether valid JSON has white space that its line cannot keep, or looks like a result of
// appendText.
func isAmbiguous(b []byte) bool {
	return len(bytes.TrimSpace(b)) < len(b) || hasLineBreak(b) || b[0] == '"' || string(b) == "null" || isBase64Object(b)
}

func isBase64Object(b []byte) bool {
	return b[0] == '{' && bytes.HasPrefix(bytes.TrimSpace(b[1:]), []byte(`"base64"`))
}

// appendPayload appends bytes as they are if they are valid JSON, and otherwise like appendText.
func appendPayload(b, payload []byte) (_ []byte, isJSON bool) {
	switch {
	case len(payload) == 0 || !jsontext.Value(payload).IsValid(anyNames):
		return appendText(b, payload), false
	case hasLineBreak(payload):
		b, _ = jsontext.AppendFormat(b, payload, anyNames, asWritten) // it is valid
		return b, true
	}
	return append(b, bytes.TrimSpace(payload)...), true
}

// appendText appends bytes as a string if they are UTF-8, and otherwise as {"base64": ...}.
func appendText(b, text []byte) []byte {
	if text == nil {
		return append(b, "null"...)
	}
	if quoted, err := jsontext.AppendQuote(b, text); err == nil {
		return quoted
	}
	return append(base64.StdEncoding.AppendEncode(append(b, `{"base64":"`...), text), `"}`...)
}

// appendHeaders appends the last header of each name, and then all of them if that does not tell them.
func appendHeaders(b []byte, headers []kgo.RecordHeader) []byte {
	if len(headers) == 0 {
		return b
	}
	last := make(map[string]int, 8)
	for i, h := range headers {
		last[h.Key] = i
	}
	b = append(b, `,"headers":{`...)
	for i, h := range headers {
		if last[h.Key] == i { // both replace what is not UTF-8
			b, _ = jsontext.AppendQuote(b, h.Key)
			b, _ = jsontext.AppendQuote(append(b, ':'), h.Value)
			b = append(b, ',')
		}
	}
	b[len(b)-1] = '}'
	isNoText := func(h kgo.RecordHeader) bool {
		return h.Value == nil || !utf8.Valid(h.Value) || !utf8.ValidString(h.Key)
	}
	if len(last) == len(headers) && !slices.ContainsFunc(headers, isNoText) {
		return b
	}
	b = append(b, `,"allHeaders":[`...)
	for _, h := range headers {
		b = appendText(append(b, `{"key":`...), append([]byte{}, h.Key...))
		b = append(appendText(append(b, `,"value":`...), h.Value), "},"...)
	}
	b[len(b)-1] = ']'
	return b
}

func appendSchema(b []byte, member string, s *schemas.Schema) []byte {
	switch {
	case s == nil:
		return b
	case s.GUID != "":
		b = appendText(append(append(b, member...), `{"guid":`...), []byte(s.GUID))
	default:
		b = strconv.AppendInt(append(append(b, member...), `{"id":`...), int64(s.ID), 10)
	}
	b = append(append(b, `,"format":"`...), s.Format...)
	return append(append(append(b, `","fingerprint":"`...), s.Fingerprint...), `"}`...)
}
