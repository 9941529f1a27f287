package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// mask is an entry of web.mask. Both parts are patterns.
type mask struct{ topic, field string }

func parseMasks(entries []string) (out []mask, err error) {
	for _, entry := range entries {
		topic, field, _ := strings.Cut(entry, ":")
		if topic == "" || field == "" {
			return nil, fmt.Errorf("web.mask: %q names no topic and field; write it like orders:card.*", entry)
		}
		out = append(out, mask{topic, field})
	}
	return out, nil
}

// hiddenFields has patterns for the paths of JSON fields, such as card.number. Arrays add nothing to a path.
type hiddenFields []string

// hiddenFields returns the fields of a topic that the user of a session must not see.
func (s *Server) hiddenFields(ctx context.Context, se *session, topic string) (fields hiddenFields) {
	for _, m := range s.masks {
		if klammapi.Matches(m.topic, topic) {
			fields = append(fields, m.field)
		}
	}
	if fields != nil && s.o.NeedsLogin && se.client.Allows(ctx, topic, "alter") {
		return nil
	}
	return fields
}

// hiddenDepth is the depth from which all fields are hidden. It limits the work for the paths of one record.
const hiddenDepth = 32

// apply replaces the hidden fields in the value of a record. It hides a value completely if that is not a JSON object
// or array. It must run before a filter, which would otherwise reveal the fields.
func (h hiddenFields) apply(rec *kgo.Record, format schemas.Format) {
	if h == nil || rec.Value == nil {
		return
	}
	var value any
	in := json.NewDecoder(bytes.NewReader(rec.Value))
	in.UseNumber()
	if len(rec.Value) < valueOpened {
		_ = in.Decode(&value) // it stays nil after an error
	}
	switch value.(type) {
	case map[string]any, []any:
		var out bytes.Buffer
		enc := json.NewEncoder(&out)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(h.hide(value, "", 0, format)) // decoded values have no errors
		rec.Value = bytes.TrimSpace(out.Bytes())
	default:
		rec.Value = []byte(ops.HiddenValue)
	}
}

func (h hiddenFields) matches(path string) bool {
	return slices.ContainsFunc(h, func(pattern string) bool { return klammapi.Matches(pattern, path) })
}

func (h hiddenFields) hide(value any, path string, depth int, format schemas.Format) any {
	if depth > hiddenDepth || path != "" && h.matches(path[1:]) {
		return ops.HiddenValue
	}
	if format == schemas.Protobuf && path != "" {
		for _, part := range schemas.FoldedFields(value) {
			if h.matches(path[1:] + "." + part) {
				return ops.HiddenValue
			}
		}
	}
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			switch {
			case format == schemas.Protobuf && name == schemas.UnknownMember: // they have no names that a mask could match
				v[name] = ops.HiddenValue
			case format == schemas.Avro && name == schemas.ValueMember && len(v) == 2 &&
				!h.matches(strings.TrimPrefix(path+"."+name, ".")):
				v[name] = h.hide(field, path, depth+1, format) // the value of a union
			default:
				v[name] = h.hide(field, path+"."+name, depth+1, format)
			}
		}
	case []any:
		for i, item := range v {
			v[i] = h.hide(item, path, depth+1, format)
		}
	}
	return value
}
