package filter

import (
	"bytes"
	"strings"
)

// part is a key, a value or the value of a header. It is both its text and the JSON that this may be, and a comparison
// holds if it does for one of them. So the Avro key "c-1" is c-1 with and without its quotes. Null is also "".
type part struct {
	data  []byte
	isKey bool

	// These are computed once, because a part can be compared with each item of a long list.
	isRead, isDecoded bool
	plain             string
	json              any
}

// KeyText returns a key without the quotes and escapes of JSON, if it is a string or a wrapper.
func KeyText(key []byte) []byte {
	if text, ok := scalarText(key); ok {
		return []byte(text)
	}
	return key
}

// scalarText returns the string that a JSON text is, or the text of what it wraps. It decodes nothing else.
func scalarText(data []byte) (string, bool) {
	i := startOf(data)
	if byteAt(data, i) != '"' && (byteAt(data, i) != '{' || byteAt(data, skipSpace(data, i+1)+1) != '@' ||
		!bytes.Contains(data, []byte(valueMember))) {
		return "", false
	}
	return textOf((&field{}).decode(data))
}

// isComposite reports whether data begins like an object or a list.
func isComposite(data []byte) bool {
	c := byteAt(data, startOf(data))
	return c == '{' || c == '['
}

// text returns what the part is for functions such as len.
func (p *part) text() string {
	if !p.isRead {
		text, ok := scalarText(p.data)
		if !ok {
			text = string(p.data)
		}
		p.isRead, p.plain = true, text
	}
	return p.plain
}

// value returns nil, an object, a list, or else the text.
func (p *part) value() any {
	if !p.isDecoded && p.data != nil {
		p.isDecoded, p.json = true, p.text()
		if isComposite(p.data) {
			switch value := decodeAll(p.data); value.(type) {
			case map[string]any, []any:
				p.json = value
			}
		}
	}
	return p.json
}

// hasText reports whether a test holds for the text, as it is stored or without the escapes of JSON.
func (p *part) hasText(holds func(string) bool) bool {
	text := p.text()
	if len(text) != len(p.data) {
		return holds(text) || holds(string(p.data))
	}
	return holds(text) || strings.Contains(text, `\`) && holds(string(appendUnescaped(nil, p.data)))
}

// needsField reports whether the part is a key with fields, and a text can only be meant for one of those. Unlike
// values, the keys of a topic are all of one kind.
func (p *part) needsField(text string) bool {
	return p.isKey && bytes.HasPrefix(p.data, []byte(`{"`)) && text != "" && text[0] != '{' &&
		len(p.text()) == len(p.data)
}

func (p *part) equal(other any) verdict {
	switch o := other.(type) {
	case nil:
		return verdictOf(p.data == nil)
	case *part:
		return p.equal(o.text())
	case string:
		if string(p.data) == o || p.text() == o || isSameMoment(p.text(), o) {
			return yes
		}
		if isComposite(p.data) && strings.IndexAny(o, "{[") == 0 {
			return verdictOf(equal(p.value(), decodeAll([]byte(o))) == yes)
		}
		if p.needsField(o) {
			return unfit
		}
		return no
	}
	return equal(p.value(), other)
}
