package schemagen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// JSON returns a JSON Schema.
func JSON(r *rand.Rand) Schema {
	text, value := jsonType(r, 3)
	return Schema{sr.Schema{Type: sr.TypeJSON, Schema: text}, func() []byte { return []byte(value()) }, sameJSON}
}

// sameJSON compares the tokens of two documents, and numbers by their digits.
func sameJSON(a, b []byte) bool {
	x, y := json.NewDecoder(bytes.NewReader(a)), json.NewDecoder(bytes.NewReader(b))
	x.UseNumber()
	y.UseNumber()
	for {
		s, errX := x.Token()
		t, errY := y.Token()
		if s != t || errX != nil || errY != nil {
			return s == t && errX == errY
		}
	}
}

func jsonType(r *rand.Rand, depth int) (schema string, value func() string) {
	quoted := func(s string) string {
		b, _ := json.Marshal(s) // it takes every string
		return string(b)
	}
	switch kind := r.IntN(7); {
	case kind >= 5 && depth > 0, depth == 3 && kind > 1:
		var properties []string
		var members []func() string
		for i := range r.IntN(4) {
			name := quoted(pick(r, text(r), "@json", "id") + strings.Repeat("_", i))
			schema, value := jsonType(r, depth-1)
			properties, members = append(properties, name+":"+schema), append(members, func() string {
				return name + ": " + value()
			})
		}
		return `{"type":"object","additionalProperties":false,"properties":{` + strings.Join(properties, ",") + "}}",
			func() string {
				var texts []string
				for _, member := range members {
					texts = append(texts, member())
				}
				return "{" + strings.Join(texts, pick(r, ",", ",\n ")) + "}"
			}
	case kind == 4 && depth > 0:
		items, item := jsonType(r, depth-1)
		return `{"type":"array","items":` + items + "}",
			func() string { return pick(r, "[]", "["+item()+"]", "["+item()+","+item()+"]") }
	case kind%4 == 0:
		return `{"type":"integer"}`, func() string { return fmt.Sprint(integer(r, 64), pick(r, "", ".0")) }
	case kind%4 == 1:
		return `{"type":["number","null","boolean"]}`, func() string {
			return pick(r, "12.50", "-0", "1e400", "1E+2", "9999999999999999.9998", "123456789012345678901234567890",
				"null", "false")
		}
	}
	return `{"type":"string"}`, func() string { return quoted(text(r)) }
}
