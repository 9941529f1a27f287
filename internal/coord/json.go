package coord

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The encoders write the same JSON as Kafka 3.9. Keys that are data, such as partitions and settings, are sorted; no
// reader depends on their order.

// appendString appends a JSON string as Jackson does: it only escapes quotes, backslashes and control characters.
// It replaces bytes that are not UTF-8, because they would make the whole node invalid.
func appendString(b []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	s = strings.ToValidUTF8(s, string(utf8.RuneError))
	b = append(b, '"')
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c == '\b':
			b = append(b, `\b`...)
		case c == '\f':
			b = append(b, `\f`...)
		case c == '\n':
			b = append(b, `\n`...)
		case c == '\r':
			b = append(b, `\r`...)
		case c == '\t':
			b = append(b, `\t`...)
		case c < 0x20:
			b = append(b, `\u00`...)
			b = append(b, hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

func appendInt[T ~int | ~int8 | ~int32 | ~int64](b []byte, n T) []byte {
	return strconv.AppendInt(b, int64(n), 10)
}

// appendKey appends `"key":`, with a comma before it unless it is the first key of its object.
func appendKey(b []byte, key string) []byte {
	if b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	b = appendString(b, key)
	return append(b, ':')
}

func appendInts[T ~int32](b []byte, list []T) []byte {
	b = append(b, '[')
	for i, n := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendInt(b, n)
	}
	return append(b, ']')
}

func appendStrings(b []byte, list []string) []byte {
	b = append(b, '[')
	for i, s := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, s)
	}
	return append(b, ']')
}

// decodeJSON decodes an object into v. It ignores unknown keys. Data after the object is an error.
func decodeJSON(what string, data []byte, v any) error {
	if !utf8.Valid(data) {
		return fmt.Errorf("decode %s: not UTF-8", what)
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("decode %s: %w", what, err)
	}
	return nil
}

// withValidText replaces bytes that are not UTF-8. Earlier versions stored them as clients had sent them, beside
// settings and rules that must stay in force.
func withValidText(data []byte) []byte {
	return bytes.ToValidUTF8(data, []byte(string(utf8.RuneError)))
}

// looseInt is a number that older versions write in quotes.
type looseInt int64

// UnmarshalJSON accepts 12 and "12".
func (n *looseInt) UnmarshalJSON(b []byte) error {
	s := string(b)
	if len(s) >= 2 && s[0] == '"' {
		s = s[1 : len(s)-1]
	}
	v, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return fmt.Errorf("%q is not a whole number", s)
	}
	*n = looseInt(v)
	return nil
}
