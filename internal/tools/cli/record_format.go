package cli

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/records"
	"klamm/internal/tools/recordtext"
)

// recordWriter returns the function that prints a record. Only the lines for people show its visibility.
func recordWriter(in *input, w *bufio.Writer) (func(decoded, records.Visibility), error) {
	appendRecord, err := recordFormat(in)
	return func(r decoded, visibility records.Visibility) {
		_, _ = w.Write(appendRecord(w.AvailableBuffer(), r, visibility)) // the writer keeps its error
	}, err
}

func recordFormat(in *input) (func([]byte, decoded, records.Visibility) []byte, error) {
	whole := func(r decoded) recordtext.Record {
		return recordtext.Record{Record: r.Record, KeySchema: r.key.Schema, ValueSchema: r.value.Schema}
	}
	switch format := in.str("format"); {
	case format != "":
		f, err := kgo.NewRecordFormatter(kcatFormat(format))
		if err != nil {
			return nil, usage("--format %q: %v", format, err)
		}
		return func(b []byte, r decoded, _ records.Visibility) []byte {
			r.Key, r.Value = r.key.SelfContained(), r.value.SelfContained()
			return f.AppendRecord(b, r.Record)
		}, nil
	case in.output == "json":
		return func(b []byte, r decoded, _ records.Visibility) []byte { return recordtext.AppendJSON(b, whole(r)) }, nil
	case in.output == "yaml":
		var yaml recordtext.YAMLWriter
		return func(b []byte, r decoded, _ records.Visibility) []byte { return yaml.Append(b, whole(r)) }, nil
	case !in.Terminal && in.output == "table": // programs need the unchanged values
		return func(b []byte, r decoded, _ records.Visibility) []byte {
			return append(append(b, r.value.SelfContained()...), '\n')
		}, nil
	}
	return func(b []byte, r decoded, visibility records.Visibility) []byte {
		return appendHeaders(appendForPeople(b, r.Record, visibility), r.Headers, in.output == "wide")
	}, nil
}

func appendForPeople(b []byte, r *kgo.Record, visibility records.Visibility) []byte {
	b = fmt.Appendf(b, "%s  %d %s  ", r.Timestamp.Local().Format("15:04:05.000 MST"), r.Partition, klammapi.Count(r.Offset))
	if visibility != records.Visible {
		b = fmt.Appendf(b, "(%s)  ", visibility)
	}
	if len(r.Key) > 0 {
		b = append(append(b, onTerminal(r.Key)...), "  "...)
	}
	if r.Value == nil {
		return append(b, "(tombstone)\n"...)
	}
	return append(append(b, onTerminal(r.Value)...), '\n')
}

// headerShown is the length from which a header is cut. Those of dead letters have whole stack traces.
const headerShown = 200

// appendHeaders appends a line for each header, with NAME=VALUE, or only the name if the value is null.
func appendHeaders(b []byte, headers []kgo.RecordHeader, isWide bool) []byte {
	for _, h := range headers {
		b = append(append(b, "    "...), onTerminal([]byte(h.Key))...)
		switch value := onTerminal(h.Value); {
		case h.Value == nil:
		case len(value) > headerShown && !isWide:
			b = fmt.Appendf(b, "=%s… (-o wide shows all)", strings.ToValidUTF8(value[:headerShown], ""))
		default:
			b = append(append(b, '='), value...)
		}
		b = append(b, '\n')
	}
	return b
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
