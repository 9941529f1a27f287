package schemas

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// maxDocumentDepth limits the nesting of a document. No record that can be decoded has a deeper one.
const maxDocumentDepth = maxAvroNesting + 2

// kind is the type of a JSON value.
type kind uint8

const (
	null kind = 1 << iota
	boolean
	number
	str
	array
	object
)

// node is a JSON value without those in it.
type node struct {
	name  []byte // in an object
	text  []byte // of a string without its escapes; the literal of a number or a boolean
	nodes int32  // of the value, with itself
	count int32  // of its elements or members
	kind  kind
}

// value is a JSON value. Its first node is the value itself, and the values in it follow in their order. So a document
// needs no allocation for each value, and an encoder can read it in the order of its schema.
type value []node

func (v value) kind() kind   { return v[0].kind }
func (v value) name() []byte { return v[0].name }
func (v value) text() []byte { return v[0].text }
func (v value) len() int     { return int(v[0].count) }

// children yields the elements of an array or the members of an object.
func (v value) children(yield func(value) bool) {
	for rest := v[1:]; len(rest) > 0 && yield(rest[:rest[0].nodes]); {
		rest = rest[rest[0].nodes:]
	}
}

// member returns the member of an object, or nil.
func (v value) member(name string) value {
	if v.kind() == object {
		for m := range v.children {
			if string(m.name()) == name {
				return m
			}
		}
	}
	return nil
}

// stringMember returns the text of a member, or "" if that is missing or no string.
func (v value) stringMember(name string) string {
	if m := v.member(name); m != nil && m.kind() == str {
		return string(m.text())
	}
	return ""
}

// without returns a copy of an object without a member.
func (v value) without(name string) value {
	out := append(make(value, 0, len(v)), v[0])
	out[0].count = 0
	for m := range v.children {
		if string(m.name()) != name {
			out = append(out, m...)
			out[0].count++
		}
	}
	out[0].nodes = int32(len(out))
	return out
}

// entries returns the members of an object that stands for a map, in their order or in that of their names.
func (v value) entries(sorted bool) ([]value, error) {
	all := slices.AppendSeq(make([]value, 0, v.len()), v.children)
	if len(all) < 2 {
		return all, nil
	}
	byName := all
	if !sorted {
		byName = slices.Clone(all)
	}
	slices.SortFunc(byName, func(a, b value) int { return bytes.Compare(a.name(), b.name()) })
	for i, m := range byName[1:] {
		if bytes.Equal(m.name(), byName[i].name()) {
			return nil, atField(string(m.name()), errTwice)
		}
	}
	return all, nil
}

func scalarOf(k kind, text []byte) value { return value{{kind: k, text: text, nodes: 1}} }

// documentReader parses JSON. Its values are valid until it parses again, and refer to the text.
type documentReader struct {
	text     []byte // the rest
	nodes    []node
	unquoted []byte // the strings that had escapes
}

// ErrNotJSON is the cause of the error for a document that is not JSON.
var ErrNotJSON = errors.New("it is not JSON")

func isNotJSON(err error) bool { return errors.Is(err, ErrNotJSON) }

var allowRepeatedNames = jsontext.AllowDuplicateNames(true) // the encoders notice them without a map

func (r *documentReader) parse(text []byte) (value, error) {
	if !jsontext.Value(text).IsValid(allowRepeatedNames) {
		return nil, whyInvalid(text)
	}
	r.text, r.nodes, r.unquoted = text, r.nodes[:0], r.unquoted[:0]
	if !r.value(nil, 0) {
		return nil, errTooDeep
	}
	return r.nodes, nil
}

func whyInvalid(text []byte) error {
	err := json.Unmarshal(text, new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("%w: %w, at byte %d", ErrNotJSON, err, syntax.Offset)
	}
	if !utf8.Valid(text) {
		return errors.New("it is not UTF-8")
	}
	return errors.New("it has an escape for half of a surrogate pair")
}

var isSeparator = [256]bool{' ': true, '\t': true, '\r': true, '\n': true, ',': true, ':': true}

// next skips white space and separators, and returns the first byte of the next token.
func (r *documentReader) next() byte {
	for isSeparator[r.text[0]] {
		r.text = r.text[1:]
	}
	return r.text[0]
}

// value adds the next value of valid JSON. It returns false if that is nested too deeply.
func (r *documentReader) value(name []byte, depth int) bool {
	n := node{name: name, nodes: 1, kind: kindAt(r.next())}
	switch n.kind {
	case array, object:
		return depth < maxDocumentDepth && r.container(n, depth)
	case str:
		n.text = r.string()
	default:
		end := 1
		for end < len(r.text) && !isSeparator[r.text[end]] && r.text[end] != ']' && r.text[end] != '}' {
			end++
		}
		n.text, r.text = r.text[:end], r.text[end:]
	}
	r.nodes = append(r.nodes, n)
	return true
}

// kindAt returns the kind of the value that begins with a byte.
func kindAt(first byte) kind {
	switch first {
	case '{':
		return object
	case '[':
		return array
	case '"':
		return str
	case 'n':
		return null
	case 't', 'f':
		return boolean
	}
	return number
}

func (r *documentReader) container(n node, depth int) bool {
	at := len(r.nodes)
	r.nodes, r.text = append(r.nodes, n), r.text[1:]
	for c := r.next(); c != ']' && c != '}'; c = r.next() {
		var name []byte
		if n.kind == object {
			name = r.string()
		}
		if !r.value(name, depth+1) {
			return false
		}
		n.count++
	}
	r.nodes[at].count, r.nodes[at].nodes, r.text = n.count, int32(len(r.nodes)-at), r.text[1:]
	return true
}

func (r *documentReader) string() []byte {
	text, end, hasEscapes := r.text, 1, false
	for ; text[end] != '"'; end++ {
		if text[end] == '\\' {
			end, hasEscapes = end+1, true
		}
	}
	if r.text = text[end+1:]; !hasEscapes {
		return text[1:end]
	}
	start := len(r.unquoted)
	r.unquoted, _ = jsontext.AppendUnquote(r.unquoted, text[:end+1]) // it is valid
	return r.unquoted[start:]
}
