package filter

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A filter reads JSON with a parser of its own, because encoding/json would take nearly all the time of a search. This
// one checks the whole value in one pass, and decodes only the fields that the filter uses. It accepts the same texts,
// and returns the same values, except that it rounds no numbers, and takes a wrapped value out of its wrapper.
//
// Its functions take the index of a token, and return the one after it, or notJSON.

const (
	notJSON    = -1
	maxNesting = 10_000 // the nesting that encoding/json accepts
)

// A record that was decoded by its schema can name its type in typeMember. An object with only these two members is a
// wrapper, which stands for the second.
const typeMember, valueMember = "@type", "@value"

// ones and tops have the lowest and the highest bit of each byte, for tests of eight bytes at once.
const ones, tops = 0x0101010101010101, 0x8080808080808080

// field is a node in the tree of the fields that a filter uses. The root stands for the value of a record.
type field struct {
	name     string
	children []*field
	whole    bool           // the filter uses all of it, and not only the children
	seen     bool           // a record has had it
	object   map[string]any // used again for each record
}

// add returns the field at a path below f, and creates it if necessary.
func (f *field) add(path []string) *field {
	for _, name := range path {
		child := f.child([]byte(name))
		if child == nil {
			child = &field{name: name}
			f.children = append(f.children, child)
		}
		f = child
	}
	return f
}

func (f *field) child(name []byte) *field {
	if f != nil {
		for _, child := range f.children {
			if child.name == string(name) {
				return child
			}
		}
	}
	return nil
}

// decode returns the used parts of a JSON text, nil for no data, and fieldless for other data. They are valid until the
// next call.
func (f *field) decode(data []byte) any {
	if len(data) == 0 {
		return nil
	}
	value, end := readValue(data, startOf(data), f, false, 0)
	if end == notJSON || len(bytes.TrimSpace(data[end:])) > 0 {
		return fieldless{}
	}
	return value
}

func decodeAll(data []byte) any { return (&field{whole: true}).decode(data) }

const byteOrderMark = "\ufeff"

// startOf returns the index of the first token. Programs on Windows put a byte order mark before it.
func startOf(data []byte) int {
	if len(data) >= len(byteOrderMark) && string(data[:len(byteOrderMark)]) == byteOrderMark {
		return skipSpace(data, len(byteOrderMark))
	}
	return skipSpace(data, 0)
}

// lookUp returns the field of a decoded value at a path.
func lookUp(value any, path []string) (_ any, exists bool) {
	for _, name := range path {
		object, _ := value.(map[string]any)
		if value, exists = object[name]; !exists {
			return nil, false
		}
	}
	return value, true
}

// readValue decodes what f selects, or everything if whole is set. f may be nil.
func readValue(data []byte, i int, f *field, whole bool, depth int) (value any, end int) {
	wanted := whole || f != nil
	switch byteAt(data, i) {
	case '{':
		return readObject(data, i, f, whole || f != nil && f.whole, depth+1)
	case '[':
		return readArray(data, i, whole || f != nil && f.whole, depth+1)
	case '"':
		end, isPlain := skipString(data, i)
		if end == notJSON || !wanted {
			return nil, end
		}
		return string(stringOf(data[i:end], isPlain)), end
	case 't':
		return true, skipLiteral(data, i, "true")
	case 'f':
		return false, skipLiteral(data, i, "false")
	case 'n':
		return nil, skipLiteral(data, i, "null")
	}
	if end = skipNumber(data, i); end == notJSON || !wanted {
		return nil, end
	}
	return parseNumber(string(data[i:end])), end
}

func readObject(data []byte, i int, f *field, whole bool, depth int) (any, int) {
	var object map[string]any
	switch {
	case depth > maxNesting:
		return nil, notJSON
	case whole || f != nil && f.object == nil:
		if object = map[string]any{}; !whole {
			f.object = object
		}
	case f != nil:
		object = f.object
		clear(object)
	}
	if i = skipSpace(data, i+1); byteAt(data, i) == '}' {
		return object, i + 1
	}
	var wrapped any
	var hasType, hasValue, hasOthers bool
	for byteAt(data, i) == '"' {
		end, isPlain := skipString(data, i)
		if end == notJSON {
			break
		}
		var name []byte
		if object != nil {
			name = stringOf(data[i:end], isPlain)
		}
		if i = skipSpace(data, end); byteAt(data, i) != ':' {
			break
		}
		child := f.child(name)
		var value any
		if i = skipSpace(data, i+1); string(name) == valueMember {
			value, end = readValue(data, i, cmp.Or(child, f), true, depth)
			wrapped, hasValue = value, true
		} else {
			value, end = readValue(data, i, child, whole, depth)
			isType := string(name) == typeMember
			hasType, hasOthers = hasType || isType, hasOthers || !isType
		}
		switch {
		case end == notJSON:
			return nil, notJSON
		case child != nil:
			object[child.name], child.seen = value, true
		case whole:
			object[string(name)] = value
		}
		if i = skipSpace(data, end); byteAt(data, i) == '}' {
			if hasType && hasValue && !hasOthers {
				return wrapped, i + 1
			}
			return object, i + 1
		}
		if byteAt(data, i) != ',' {
			break
		}
		i = skipSpace(data, i+1)
	}
	return nil, notJSON
}

// readArray returns an empty list unless whole is set.
func readArray(data []byte, i int, whole bool, depth int) (any, int) {
	if depth > maxNesting {
		return nil, notJSON
	}
	if i = skipSpace(data, i+1); byteAt(data, i) == ']' {
		return noItems, i + 1
	}
	var items []any
	for {
		item, end := readValue(data, i, nil, whole, depth)
		if end == notJSON {
			return nil, notJSON
		}
		if whole {
			items = append(items, item)
		}
		switch i = skipSpace(data, end); byteAt(data, i) {
		case ',':
			i = skipSpace(data, i+1)
		case ']':
			if !whole {
				return noItems, i + 1
			}
			return items, i + 1
		default:
			return nil, notJSON
		}
	}
}

var noItems any = []any{}

// byteAt returns 0 at the end of the data.
func byteAt(data []byte, i int) byte {
	if uint(i) < uint(len(data)) {
		return data[i]
	}
	return 0
}

func skipSpace(data []byte, i int) int {
	for i < len(data) && data[i] <= ' ' && (data[i] == ' ' || data[i] == '\n' || data[i] == '\t' || data[i] == '\r') {
		i++
	}
	return i
}

func skipLiteral(data []byte, i int, literal string) int {
	if end := i + len(literal); end <= len(data) && string(data[i:end]) == literal {
		return end
	}
	return notJSON
}

func skipNumber(data []byte, i int) int {
	if byteAt(data, i) == '-' {
		i++
	}
	if byteAt(data, i) == '0' {
		i++
	} else {
		i = skipDigits(data, i)
	}
	if byteAt(data, i) == '.' {
		i = skipDigits(data, i+1)
	}
	if c := byteAt(data, i); c == 'e' || c == 'E' {
		if i++; byteAt(data, i) == '+' || byteAt(data, i) == '-' {
			i++
		}
		i = skipDigits(data, i)
	}
	return i
}

// skipDigits needs at least one digit.
func skipDigits(data []byte, i int) int {
	start := i
	for byteAt(data, i)-'0' <= 9 {
		i++
	}
	if i == start {
		return notJSON
	}
	return i
}

// skipString also reports whether the string is plain: ASCII without escapes.
func skipString(data []byte, i int) (end int, isPlain bool) {
	isPlain = true
	for i++; i < len(data); i++ {
		if i+8 <= len(data) {
			// A subtraction sets the top bit of a byte that is less than its operand. So the lowest bit of special is in the
			// first byte that is a quote, a backslash, a control character, or not ASCII.
			w := binary.LittleEndian.Uint64(data[i:])
			special := ((w ^ '"'*ones - ones) | (w ^ '\\'*ones - ones) | (w - ' '*ones) | w) & tops
			if special == 0 {
				i += 7
				continue
			}
			i += bits.TrailingZeros64(special) / 8
		}
		switch c := data[i]; {
		case c == '"':
			return i + 1, isPlain
		case c < ' ':
			return notJSON, false
		case c == '\\':
			_, size := escapeAt(data[i:])
			if size == 0 {
				return notJSON, false
			}
			i, isPlain = i+size-1, false
		case c >= utf8.RuneSelf:
			for isPlain = false; byteAt(data, i+1) >= utf8.RuneSelf; {
				i++
			}
		}
	}
	return notJSON, false
}

// stringOf returns the content of a valid string in quotes.
func stringOf(quoted []byte, isPlain bool) []byte {
	if isPlain {
		return quoted[1 : len(quoted)-1]
	}
	if utf8.Valid(quoted) {
		return appendUnescaped(nil, quoted[1:len(quoted)-1])
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // it replaces the invalid bytes
	return []byte(text)
}

// escapeAt decodes the escape at the start of b. Its size is 0 if it is not valid.
func escapeAt(b []byte) (r rune, size int) {
	if byteAt(b, 0) != '\\' {
		return 0, 0
	}
	if i := strings.IndexByte(`"\/bfnrt`, byteAt(b, 1)); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2
	}
	if len(b) >= 6 && b[1] == 'u' {
		if n, err := strconv.ParseUint(string(b[2:6]), 16, 16); err == nil {
			return rune(n), 6
		}
	}
	return 0, 0
}

// appendUnescaped appends a text in which JSON's escapes are replaced. Other backslashes stay.
func appendUnescaped(out, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(out, text...)
		}
		r, size := escapeAt(text[i:])
		if size == 0 {
			r, size = '\\', 1
		} else if utf16.IsSurrogate(r) {
			low, more := escapeAt(text[i+size:])
			if r = utf16.DecodeRune(r, low); r != utf8.RuneError {
				size += more
			}
		}
		out, text = utf8.AppendRune(append(out, text[:i]...), r), text[i+size:]
	}
}
