package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"sigs.k8s.io/yaml"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/records"
)

// jsonRecord is a record in JSON output. JSON values are included as JSON.
type jsonRecord struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Time      time.Time         `json:"time"`
	Key       any               `json:"key"`
	Value     any               `json:"value"`
	Headers   map[string]string `json:"headers,omitempty"`

	// These are only set if the fields above could also be those of another record.
	Tombstone  bool         `json:"tombstone,omitempty"`
	RawKey     string       `json:"rawKey,omitempty"`
	RawValue   string       `json:"rawValue,omitempty"`
	AllHeaders []jsonHeader `json:"allHeaders,omitempty"`
}

type jsonHeader struct {
	Key   any `json:"key"`
	Value any `json:"value"`
}

func recordAsJSON(r *kgo.Record) jsonRecord {
	out := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(),
		Key: payload(r.Key), Value: payload(r.Value), Tombstone: r.Value == nil, Headers: map[string]string{}}
	// For partitioners and compaction, white space makes another key.
	if key, isJSON := out.Key.(json.RawMessage); isJSON && (isAmbiguous(key) || bytes.ContainsAny(key, " \t\r\n")) {
		out.RawKey = string(key)
	}
	if value, isJSON := out.Value.(json.RawMessage); isJSON && isAmbiguous(value) {
		out.RawValue = string(value)
	}
	areText := true
	for _, h := range r.Headers {
		out.Headers[h.Key] = string(h.Value)
		areText = areText && h.Value != nil && utf8.Valid(h.Value) && utf8.ValidString(h.Key)
	}
	if !areText || len(out.Headers) < len(r.Headers) {
		for _, h := range r.Headers {
			out.AllHeaders = append(out.AllHeaders, jsonHeader{textOrBase64([]byte(h.Key)), textOrBase64(h.Value)})
		}
	}
	return out
}

// isAmbiguous reports whether valid JSON has white space around it, or looks like a result of textOrBase64.
func isAmbiguous(b []byte) bool {
	return len(bytes.TrimSpace(b)) < len(b) || b[0] == '"' || string(b) == "null" ||
		b[0] == '{' && bytes.HasPrefix(bytes.TrimSpace(b[1:]), []byte(`"base64"`))
}

// payload returns bytes as JSON if they are valid JSON, as text if they are valid UTF-8, and otherwise as {"base64":
// ...}.
func payload(b []byte) any {
	if json.Valid(b) && utf8.Valid(b) {
		return json.RawMessage(b)
	}
	return textOrBase64(b)
}

func textOrBase64(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return map[string][]byte{"base64": b}
}

// recordWriter returns the function that prints a record. Only the lines for people show its visibility.
func recordWriter(in *input, w io.Writer) (func(*kgo.Record, records.Visibility), error) {
	if format := in.str("format"); format != "" {
		f, err := kgo.NewRecordFormatter(kcatFormat(format))
		if err != nil {
			return nil, usage("--format %q: %v", format, err)
		}
		var buf []byte
		return func(r *kgo.Record, _ records.Visibility) {
			buf = f.AppendRecord(buf[:0], r)
			_, _ = w.Write(buf) // the writer keeps its error
		}, nil
	}
	if in.output == "json" || in.output == "yaml" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		encode := enc.Encode
		if in.output == "yaml" {
			encode = func(v any) error {
				text, err := yaml.Marshal(v)
				if err != nil { // a value is JSON that YAML cannot hold, and JSON itself is a document of YAML
					text, _ = json.Marshal(v)
				}
				_, err = fmt.Fprintf(w, "---\n%s\n", bytes.TrimSuffix(text, []byte("\n")))
				return err
			}
		}
		return func(r *kgo.Record, _ records.Visibility) {
			_ = encode(recordAsJSON(r)) // the writer keeps its error
		}, nil
	}
	if !in.Terminal && in.output == "table" {
		// Programs need the unchanged values.
		return func(r *kgo.Record, _ records.Visibility) {
			_, _ = w.Write(r.Value) // the writer keeps its error
			_, _ = w.Write([]byte{'\n'})
		}, nil
	}
	return func(r *kgo.Record, visibility records.Visibility) {
		line := fmt.Sprintf("%s  %d %s  ", r.Timestamp.Local().Format("15:04:05.000 MST"), r.Partition, klammapi.Count(r.Offset))
		if visibility != records.Visible {
			line += "(" + string(visibility) + ")  "
		}
		if len(r.Key) > 0 {
			line += onTerminal(r.Key) + "  "
		}
		if r.Value == nil {
			line += "(tombstone)"
		} else {
			line += onTerminal(r.Value)
		}
		fmt.Fprintln(w, line)
	}, nil
}

// onTerminal returns bytes as they are if a terminal can show them, and else in quotes with Go's escapes.
func onTerminal(b []byte) string {
	if text := string(b); shell.Clean(text) == text {
		return text
	}
	return strconv.Quote(string(b))
}

// kcatFormat converts kcat's letters to those of the client library: %s becomes %v, %T becomes %d.
func kcatFormat(format string) string {
	letters := map[byte]string{'t': "%t", 'p': "%p", 'o': "%o", 'k': "%k", 's': "%v", 'v': "%v", 'K': "%K", 'S': "%V", 'T': "%d", 'h': "%h{%k=%v,}", '%': "%%"}
	var out strings.Builder
	for i := 0; i < len(format); i++ {
		if format[i] == '%' && i+1 < len(format) && letters[format[i+1]] != "" {
			i++
			out.WriteString(letters[format[i]])
			continue
		}
		out.WriteByte(format[i])
	}
	return out.String()
}
