package console

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A form cannot hold every record: browsers change line ends, a line has one header, and an empty field does not tell
// empty from null. Such a record is written with escapes, which a tick turns on.

const escapesHint = `\r, \n, \t, \xFF and \\ stand for bytes. \e is an empty key, and \N a header's null value.`

// recordFields are the fields with the content of a new record.
type recordFields struct{ key, value, headers, tombstone, escapes *field }

// record returns the record that the fields describe.
func (f recordFields) record() (rec kgo.Record, err error) {
	read := func(what, text string) []byte {
		if !f.escapes.IsOn() {
			return []byte(text)
		}
		b, bad := unescaped(text)
		if bad != nil {
			err = cmp.Or(err, badInput(escapesHint, "the %s has %v", what, bad))
		}
		return b
	}
	if f.key.Value != "" {
		rec.Key = read("key", f.key.Value)
	}
	switch {
	case !f.tombstone.IsOn():
		rec.Value = read("value", f.value.Value)
	case f.value.text() != "":
		return rec, badInput("Clear the value, or untick the tombstone.", "a tombstone has no value")
	case rec.Key == nil:
		return rec, badInput("", "a tombstone needs the key that it deletes")
	}
	for line := range strings.Lines(f.headers.Value) {
		name, value, ok := strings.Cut(line, "=")
		switch name, value = strings.TrimSpace(name), strings.TrimSpace(value); {
		case !ok && name == "":
		case !ok:
			return rec, badInput("", "the header %q is not NAME=VALUE", cut(name, valueShown))
		case value == `\N` && f.escapes.IsOn():
			rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: string(read("name of a header", name))})
		default:
			rec.Headers = append(rec.Headers,
				kgo.RecordHeader{Key: string(read("name of a header", name)), Value: read("value of a header", value)})
		}
	}
	return rec, err
}

func unescaped(text string) ([]byte, error) {
	out := []byte{}
	for {
		plain, rest, hasEscape := strings.Cut(text, `\`)
		if out = append(out, plain...); !hasEscape {
			return out, nil
		}
		if strings.HasPrefix(rest, "e") {
			text = rest[1:]
			continue
		}
		r, isRune, tail, err := strconv.UnquoteChar(`\`+rest, 0)
		switch text = tail; {
		case err != nil:
			return nil, fmt.Errorf(`an unknown escape at \%s`, cut(rest, 8))
		case isRune:
			out = utf8.AppendRune(out, r)
		default:
			out = append(out, byte(r))
		}
	}
}

// escaped is the inverse of unescaped. With lines it keeps LF, for a field that has several.
func escaped(b []byte, lines bool) string {
	var out strings.Builder
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == '\n' && lines:
			out.WriteByte('\n')
		case r == '\\', r == '\n', r == '\r', r == '\t':
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		case r == utf8.RuneError && size == 1, unicode.IsControl(r):
			for _, c := range b[:size] {
				fmt.Fprintf(&out, `\x%02X`, c)
			}
		default:
			out.WriteRune(r)
		}
		b = b[size:]
	}
	return out.String()
}

// isPlain reports whether a field with several lines keeps some bytes.
func isPlain(b []byte) bool {
	isLost := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	return utf8.Valid(b) && !bytes.ContainsFunc(b, isLost)
}

// needsEscapes reports whether a line of the form would change a header.
func needsEscapes(h kgo.RecordHeader) bool {
	isWord := func(b []byte) bool {
		return isPlain(b) && !bytes.ContainsRune(b, '\n') && len(bytes.TrimSpace(b)) == len(b)
	}
	return h.Value == nil || !isWord([]byte(h.Key)) || !isWord(h.Value) || strings.Contains(h.Key, "=")
}

// typedHeader returns a header as a line of the form.
func typedHeader(h kgo.RecordHeader, escapes bool) string {
	if !escapes {
		return h.Key + "=" + string(h.Value)
	}
	word := func(b []byte) string {
		text := escaped(b, false)
		if strings.TrimSpace(text) != text { // the form ignores spaces around a name and a value
			return `\e` + text + `\e`
		}
		return text
	}
	name := strings.ReplaceAll(word([]byte(h.Key)), "=", `\x3D`)
	if h.Value == nil {
		return name + `=\N`
	}
	return name + "=" + word(h.Value)
}

// againMax limits the bytes of a record in an address.
const againMax = 2000

// againOf returns the address of the form for a new record that is filled in with one, or "" if that is too large.
func againOf(rec *kgo.Record) string {
	size := len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		size += len(h.Key) + len(h.Value) + len("=\n")
	}
	if size > againMax {
		return ""
	}
	fields := map[string]string{editParameter: "1", "key": string(rec.Key), "value": string(rec.Value)}
	isEmptyKey := rec.Key != nil && len(rec.Key) == 0
	escapes := isEmptyKey || !isPlain(rec.Key) || bytes.ContainsRune(rec.Key, '\n') || !isPlain(rec.Value) ||
		slices.ContainsFunc(rec.Headers, needsEscapes)
	if escapes {
		fields["escapes"], fields["key"], fields["value"] = "1", escaped(rec.Key, false), escaped(rec.Value, true)
	}
	if isEmptyKey {
		fields["key"] = `\e`
	}
	if rec.Value == nil {
		fields["tombstone"] = "1"
	}
	for _, h := range rec.Headers {
		fields["headers"] += typedHeader(h, escapes) + "\n"
	}
	return topicPath(rec.Topic) + "/record?" + queryOf(fields)
}
