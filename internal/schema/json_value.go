package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"klamm/internal/base/textfile"
)

// jsonKind is a set of the kinds of JSON values. Unlike the types of JSON Schema, kinds do not overlap.
type jsonKind uint8

const (
	jsonObject jsonKind = 1 << iota
	jsonArray
	jsonString
	jsonInteger  // also 1.0
	jsonFraction // any other number
	jsonBoolean
	jsonNull

	jsonNumeric = jsonInteger | jsonFraction
	jsonAnyKind = jsonNull<<1 - 1
)

func (k jsonKind) String() string {
	var names []string
	for _, c := range []struct {
		kind jsonKind
		name string
	}{
		{jsonObject, "an object"}, {jsonArray, "an array"}, {jsonString, "a string"}, {jsonNumeric, "a number"},
		{jsonInteger, "an integer"}, {jsonFraction, "a number with a fraction"}, {jsonBoolean, "a boolean"},
		{jsonNull, "null"},
	} {
		if k&c.kind == c.kind {
			names = append(names, c.name)
			k &^= c.kind
		}
	}
	if len(names) < 2 {
		return cmp.Or(strings.Join(names, ""), "nothing")
	}
	return strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
}

// jsonValue is a part of a schema or a document. Unlike the values of encoding/json, it keeps the order of keys and
// knows its place.
type jsonValue struct {
	kind      jsonKind
	unordered bool   // it is an array whose order has no meaning
	index     int32  // among the children of the parent
	literal   string // the JSON of a value that is neither an object nor an array
	name, key string // in an object; key is the JSON of the name
	parent    *jsonValue
	children  []*jsonValue
	byName    map[string]*jsonValue // only for a large object
}

func (v *jsonValue) text() string { return unquoteJSON(v.literal) }

// member returns the member of an object, or nil.
func (v *jsonValue) member(name string) *jsonValue {
	if v.byName != nil || v.kind != jsonObject {
		return v.byName[name]
	}
	for _, m := range v.children {
		if m.name == name {
			return m
		}
	}
	return nil
}

// pointer returns the place of v as a JSON pointer.
func (v *jsonValue) pointer() string {
	switch {
	case v.parent == nil:
		return ""
	case v.parent.kind == jsonArray:
		return v.parent.pointer() + "/" + strconv.Itoa(int(v.index))
	}
	name := strings.NewReplacer("~", "~0", "/", "~1").Replace(clipped(v.name))
	quoted := strconv.Quote(name) // keeps control characters out of messages
	return v.parent.pointer() + "/" + quoted[1:len(quoted)-1]
}

func (v *jsonValue) errorf(format string, args ...any) error {
	return fmt.Errorf("at %s: %s", cmp.Or(v.pointer(), "the top level"), fmt.Sprintf(format, args...))
}

// jsonSpelling is a way to write a value. None has white space.
type jsonSpelling uint8

const (
	jsonAsWritten jsonSpelling = iota
	jsonSorted                 // with sorted keys, and sorted arrays where the order has no meaning
	jsonCanonical              // the same for all values that JSON Schema calls equal, such as 1 and 1.0
)

func (v *jsonValue) spell(s jsonSpelling) string { return string(v.append(nil, s)) }

func (v *jsonValue) append(b []byte, s jsonSpelling) []byte {
	children, brackets := v.children, "[]"
	switch {
	case v.kind&jsonNumeric != 0 && s == jsonCanonical:
		return append(b, v.number().String()...)
	case v.kind == jsonObject:
		brackets = "{}"
		if s != jsonAsWritten {
			children = slices.Clone(children)
			slices.SortFunc(children, func(a, b *jsonValue) int {
				return strings.Compare(a.key[:len(a.key)-1], b.key[:len(b.key)-1])
			})
		}
	case v.kind != jsonArray:
		return append(b, v.literal...)
	case v.unordered && s == jsonSorted:
		items := make([]string, len(children))
		for i, c := range children {
			items[i] = c.spell(s)
		}
		slices.Sort(items)
		return append(b, "["+strings.Join(items, ",")+"]"...)
	}
	b = append(b, brackets[0])
	for i, c := range children {
		if i > 0 {
			b = append(b, ',')
		}
		if v.kind == jsonObject {
			b = append(append(b, c.key...), ':')
		}
		b = c.append(b, s)
	}
	return append(b, brackets[1])
}

// readJSONValue parses a text. With Stored, the last of two members with the same name counts.
func readJSONValue(text string, strictness Strictness) (*jsonValue, error) {
	r := jsonReader{text: withoutBOM(text), strictness: strictness}
	err := r.checkSyntax()
	if err != nil {
		return nil, err
	}
	return r.value(1)
}

// jsonReader builds the values of a text that encoding/json has found valid.
type jsonReader struct {
	text       string
	at         int
	strictness Strictness
	spare      []jsonValue // allocated together, because records have many small values
}

func (r *jsonReader) newValue(kind jsonKind, literal string) *jsonValue {
	if len(r.spare) == 0 {
		r.spare = make([]jsonValue, min(1+(len(r.text)-r.at)/16, 64))
	}
	v := &r.spare[0]
	v.kind, v.literal, r.spare = kind, literal, r.spare[1:]
	return v
}

func (r *jsonReader) errorf(at int, format string, args ...any) error {
	return errorAtOffset(r.text, at, format, args...)
}

func (r *jsonReader) checkSyntax() error {
	if utf8.ValidString(r.text) && json.Valid([]byte(r.text)) {
		return nil
	}
	for i, c := range r.text {
		if c == utf8.RuneError && !strings.HasPrefix(r.text[i:], string(utf8.RuneError)) {
			return r.errorf(i, "the text is not UTF-8")
		}
	}
	at := 0
	e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(r.text), new(json.RawMessage)))
	switch {
	case !ok:
	case strings.Contains(e.Error(), "exceeded max depth"):
		return nil // the text is valid up to there, and the reader stops earlier
	case strings.HasPrefix(e.Error(), "unexpected end"):
		at = len(strings.TrimRight(r.text, " \t\r\n"))
	default:
		at = textfile.FaultAt(r.text, e)
	}
	// textfile explains the usual mistakes, but names no column.
	return r.errorf(at, "%v", errors.Unwrap(textfile.JSON("", r.text, new(json.RawMessage))))
}

// next skips white space and separators, and returns the first byte of the next token.
func (r *jsonReader) next() byte {
	for c := r.text[r.at]; c <= ' ' || c == ',' || c == ':'; c = r.text[r.at] {
		r.at++
	}
	return r.text[r.at]
}

func (r *jsonReader) value(depth int) (*jsonValue, error) {
	first := r.next()
	switch first {
	case '{':
		return r.container(r.newValue(jsonObject, ""), '}', depth)
	case '[':
		return r.container(r.newValue(jsonArray, ""), ']', depth)
	case '"':
		return r.newValue(jsonString, r.string()), nil
	}
	start := r.at
	for ; r.at < len(r.text); r.at++ {
		if c := r.text[r.at]; c <= ' ' || c == ',' || c == ']' || c == '}' {
			break
		}
	}
	v := r.newValue(0, r.text[start:r.at])
	switch first {
	case 'n':
		v.kind = jsonNull
	case 't', 'f':
		v.kind = jsonBoolean
	default:
		n, err := parseJSONNumber(v.literal)
		if err != nil {
			return nil, r.errorf(start, "%v", err)
		}
		v.kind = n.kind()
	}
	return v, nil
}

func (r *jsonReader) container(v *jsonValue, end byte, depth int) (*jsonValue, error) {
	if depth > MaxDepth {
		return nil, r.errorf(r.at, "the JSON is nested more than %d levels deep", MaxDepth)
	}
	for r.at++; r.next() != end; {
		key, start := "", r.at
		if v.kind == jsonObject {
			key = r.string()
		}
		child, err := r.value(depth + 1)
		if err != nil {
			return nil, err
		}
		if key != "" {
			child.key, child.name = key, unquoteJSON(key)
		}
		if v.add(child) && r.strictness == New {
			return nil, r.errorf(start, "the object has the key %q twice; remove one", clipped(child.name))
		}
	}
	r.at++
	return v, nil
}

// add adds a child, and reports whether it has replaced a member with the same name.
func (v *jsonValue) add(child *jsonValue) (replaced bool) {
	const large = 16
	if v.children == nil {
		v.children = make([]*jsonValue, 0, 4)
	}
	child.parent, child.index = v, int32(len(v.children))
	if v.kind == jsonArray {
		v.children = append(v.children, child)
		return false
	}
	old := v.member(child.name)
	if old != nil {
		child.index = old.index
		v.children[old.index] = child
	} else {
		v.children = append(v.children, child)
	}
	switch {
	case v.byName != nil:
		v.byName[child.name] = child
	case len(v.children) > large:
		v.byName = map[string]*jsonValue{}
		for _, m := range v.children {
			v.byName[m.name] = m
		}
	}
	return old != nil
}

// string returns the next string as JSON, without needless escapes. Python's clients escape all but ASCII and others
// do not, and both must get the same id.
func (r *jsonReader) string() string {
	start, end, hasEscapes := r.at, r.at+1, false
	for ; r.text[end] != '"'; end++ {
		if r.text[end] == '\\' {
			end, hasEscapes = end+1, true
		}
	}
	r.at = end + 1
	literal := r.text[start:r.at]
	if !hasEscapes {
		return literal
	}
	text := unquoteJSON(literal)
	if strings.Count(text, "\uFFFD") > strings.Count(literal, "\uFFFD")+strings.Count(strings.ToLower(literal), `\ufffd`) {
		return literal // half of a surrogate pair, which only an escape can spell
	}
	return quoteJSON(text)
}

// appendJSONString escapes only what JSON demands. Package json escapes more, and in another spelling than Java.
func appendJSONString(b []byte, s string) []byte {
	const special, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	b = append(b, '"')
	for _, c := range []byte(s) {
		if c >= ' ' && c != '"' && c != '\\' {
			b = append(b, c)
		} else if i := strings.IndexByte(special, c); i >= 0 {
			b = append(b, '\\', letters[i])
		} else {
			b = fmt.Appendf(b, `\u%04X`, c)
		}
	}
	return append(b, '"')
}

func quoteJSON(text string) string { return string(appendJSONString(nil, text)) }

func unquoteJSON(literal string) string {
	if !strings.Contains(literal, `\`) {
		return literal[1 : len(literal)-1]
	}
	var text string
	_ = json.Unmarshal([]byte(literal), &text) // its syntax has been checked
	return text
}
