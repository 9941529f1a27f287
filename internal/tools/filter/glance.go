package filter

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/expr-lang/expr/ast"
)

// A glance looks at the text of a value, and returns false only if an expression cannot hold for it. That is several
// times faster than parsing, and decides most records of a search. The expression itself decides the others.
//
// A comparison such as address.zip > 100 needs a place in the text where "zip" is followed by a colon and such a value.
// The glance does not know in which object that place is, or whether the text is JSON. So it errs only towards true.
type glance func(value []byte) bool

// glanceAt returns the glance for an expression, or nil if each value must be parsed.
func glanceAt(node ast.Node) glance {
	n, ok := node.(*ast.BinaryNode)
	switch {
	case !ok:
		return nil
	case isAnd(n):
		return both(glanceAt(n.Left), glanceAt(n.Right))
	case isOr(n):
		left, right := glanceAt(n.Left), glanceAt(n.Right)
		if left == nil || right == nil {
			return nil
		}
		return func(value []byte) bool { return left(value) || right(value) }
	}
	path, isField := inValue(pathOf(n.Left))
	constant := constantOf(n.Right)
	if !isField || len(path) == 0 || constant == nil {
		return nil
	}
	return glanceAtField(path[len(path)-1], n.Operator, constant)
}

// both takes nil for a glance that is always true.
func both(a, b glance) glance {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return func(value []byte) bool { return a(value) && b(value) }
}

// glanceAtField returns the glance for the comparison of a field with a constant, or nil if that holds for a missing
// field. A comparison that cannot be decided passes, so that the expression notes it.
func glanceAtField(field, operator string, constant any) glance {
	judge := comparison(operator)
	if judge == nil || judge(nil, constant) == yes {
		return nil
	}
	name, mayHold := []byte(field), tokenTest(operator, judge, constant)
	return func(value []byte) bool {
		for rest := afterName(value, name); rest != nil; rest = afterName(rest, name) {
			if mayHold(rest[skipSpace(rest, 0):]) {
				return true
			}
		}
		return mayHideName(value, name)
	}
}

var bytesOperators = map[string]func(text, part []byte) bool{
	"==": bytes.Equal, "contains": bytes.Contains, "startsWith": bytes.HasPrefix, "endsWith": bytes.HasSuffix,
}

// tokenTest returns a function that reports whether the JSON value at the start of a text may satisfy a comparison. It
// decides the usual ones itself, because judge needs allocations.
func tokenTest(operator string, judge func(a, b any) verdict, constant any) func(text []byte) bool {
	var holds func(text, part []byte) bool
	part, isText := constant.(string)
	at, isTime := parseMoment(part)
	isOrder := strings.ContainsAny(operator, "<=>")
	if isText && !(isTime && isOrder) {
		holds = bytesOperators[operator]
	}
	partBytes, limit := []byte(part), math.NaN()
	if n := numberOf(constant); n != nil && isOrder {
		limit = floatOf(n)
	}
	return func(text []byte) bool {
		if byteAt(text, 0) == '"' {
			end, isPlain := skipString(text, 0)
			if end == notJSON {
				return false
			}
			content := stringOf(text[:end], isPlain)
			if holds != nil {
				return holds(content, partBytes)
			}
			if isTime && isOrder {
				if m, ok := parseMoment(string(content)); ok {
					return compareMoments(operator, m, at) != no
				}
			}
			return judge(string(content), constant) != no
		}
		end := skipNumber(text, 0)
		if end == notJSON {
			return byteAt(text, 0) != 'n'
		}
		n, _ := strconv.ParseFloat(string(text[:end]), 64) // rounding keeps the order
		return math.IsNaN(limit) || n == limit || ordered(operator, cmp.Compare(n, limit)) == yes
	}
}

// mayHaveName reports whether JSON may have a member with a name.
func mayHaveName(text, name []byte) bool {
	return afterName(text, name) != nil || mayHideName(text, name)
}

// afterName returns the text after the first place where a name in quotes is followed by a colon, or nil.
func afterName(text, name []byte) []byte {
	first := uint64('"') // of an empty name
	if len(name) > 0 {
		first = uint64(name[0])
	}
	for start := 1; start+len(name) < len(text); start++ {
		// bytes.Index would stop at each occurrence of the first letter. This tests eight places at once for that letter and
		// the closing quote. A byte of w is 0 at such a place.
		for start+len(name)+8 < len(text) {
			w := binary.LittleEndian.Uint64(text[start:]) ^ first*ones
			w |= binary.LittleEndian.Uint64(text[start+len(name):]) ^ '"'*ones
			if zeros := (w - ones) &^ w & tops; zeros != 0 {
				start += bits.TrailingZeros64(zeros) / 8
				break
			}
			start += 8
		}
		if end := start + len(name); text[start-1] == '"' && text[end] == '"' && bytes.Equal(text[start:end], name) {
			if colon := skipSpace(text, end+1); byteAt(text, colon) == ':' {
				return text[colon+1:]
			}
		}
	}
	return nil
}

// mayHideName reports whether JSON may have a name in a form that afterName does not find.
func mayHideName(text, name []byte) bool {
	for _, c := range name {
		if c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' || c == '/' {
			return true
		}
	}
	for { // other names can only be escaped as \u0020 to \u007f
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return false
		}
		if text = text[i+1:]; bytes.HasPrefix(text, []byte("u00")) && byteAt(text, 3) < '8' {
			return true
		}
	}
}
