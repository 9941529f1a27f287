package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/textfile"
)

// maxStoredAvroDepth is the limit of the Go library, up to which the schemas of other registries can be decoded.
const maxStoredAvroDepth = 4000

// readAvroJSON decodes the JSON of a schema. Like Java, it accepts comments.
func readAvroJSON(text string, strictness Strictness) (tree any, err error) {
	limit := MaxDepth
	if strictness == Stored {
		limit = maxStoredAvroDepth
	}
	text = withoutBOM(text)
	data, err := blankAvroComments(text, limit)
	if err != nil {
		return nil, err
	}
	in := json.NewDecoder(bytes.NewReader(data))
	in.UseNumber()
	err = in.Decode(&tree)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, errorAtOffset(text, textfile.FaultAt(string(data), syntax), "invalid JSON: %v", err)
	}
	if err == io.EOF {
		return nil, errors.New("the schema is empty")
	}
	if err != nil {
		return nil, errorAtOffset(text, len(text), "the JSON ends too early; a bracket or a quote is missing")
	}
	rest := bytes.TrimLeft(data[in.InputOffset():], " \t\r\n")
	if len(rest) > 0 && strictness == New {
		return nil, errorAtOffset(text, len(data)-len(rest), "more text follows the schema")
	}
	return tree, nil
}

// WithoutAvroComments returns the text of an Avro schema as plain JSON. An invalid text may stay as it is.
func WithoutAvroComments(text string) string {
	data, err := blankAvroComments(text, maxStoredAvroDepth)
	if err != nil {
		return text
	}
	return string(data)
}

// blankAvroComments replaces comments with spaces, so that positions stay. It refuses a nesting above limit.
func blankAvroComments(text string, limit int) ([]byte, error) {
	data, depth := []byte(text), 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			if depth++; depth > limit {
				return nil, errorAtOffset(text, i, "more than %d brackets are open; define inner types as references", limit)
			}
		case '}', ']':
			depth--
		case '/':
			var length int
			switch rest := text[i:]; {
			case strings.HasPrefix(rest, "//"):
				if length = strings.IndexAny(rest, "\r\n"); length < 0 {
					length = len(rest)
				}
			case strings.HasPrefix(rest, "/*"):
				comment, _, closed := strings.Cut(rest[2:], "*/")
				if !closed {
					return nil, errorAtOffset(text, i, "the comment has no end")
				}
				length = len(comment) + 4
			default:
				continue
			}
			for j := range length {
				data[i+j] = ' '
			}
			i += length - 1
		}
	}
	return data, nil
}

// appendAvroJSON appends a decoded value as Java writes it, but with sorted keys.
func appendAvroJSON(b []byte, value any) []byte {
	switch v := value.(type) {
	case string:
		return appendJSONString(b, v)
	case json.Number:
		return appendAvroNumber(b, string(v))
	case bool:
		return strconv.AppendBool(b, v)
	case []any:
		b = append(b, '[')
		for _, item := range v {
			b = appendAvroJSON(appendAvroComma(b), item)
		}
		return append(b, ']')
	case map[string]any:
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = appendAvroJSON(appendAvroKey(b, key), v[key])
		}
		return append(b, '}')
	}
	return append(b, "null"...)
}

// appendAvroComma appends a comma, unless an object or an array has just begun.
func appendAvroComma(b []byte) []byte {
	if last := b[len(b)-1]; last == '{' || last == '[' {
		return b
	}
	return append(b, ',')
}

func appendAvroKey(b []byte, key string) []byte {
	return append(appendJSONString(appendAvroComma(b), key), ':')
}

// appendAvroNumber writes fractions like Java's Double.toString, so that 1e3 and 1000.0 are the same.
func appendAvroNumber(b []byte, literal string) []byte {
	if !strings.ContainsAny(literal, ".eE") {
		return append(b, literal...)
	}
	f, err := strconv.ParseFloat(literal, 64)
	if err != nil {
		return append(b, literal...)
	}
	format := byte('e')
	if size := math.Abs(f); size == 0 || size >= 1e-3 && size < 1e7 {
		format = 'f'
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, format, -1, 64), "e")
	if b = append(b, digits...); !strings.Contains(digits, ".") {
		b = append(b, ".0"...)
	}
	if n, err := strconv.Atoi(exponent); err == nil {
		b = fmt.Appendf(b, "E%d", n)
	}
	return b
}
