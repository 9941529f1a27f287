package filter

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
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
	if !ok {
		return nil
	}
	isAnd := n.Operator == "&&" || n.Operator == "and"
	if !isAnd && n.Operator != "||" && n.Operator != "or" {
		return glanceAtComparison(n)
	}
	switch left, right := glanceAt(n.Left), glanceAt(n.Right); {
	case isAnd && left == nil:
		return right
	case isAnd && right == nil:
		return left
	case isAnd:
		return func(value []byte) bool { return left(value) && right(value) }
	case left != nil && right != nil:
		return func(value []byte) bool { return left(value) || right(value) }
	}
	return nil
}

func glanceAtComparison(n *ast.BinaryNode) glance {
	path := pathOf(n.Left)
	if len(path) > 1 && path[0] == "$env" { // see fieldsFirst
		path = path[1:]
	}
	path, isField := inValue(path)
	mayHold := tokenTest(n.Operator, n.Right)
	if !isField || len(path) == 0 || mayHold == nil || strings.HasPrefix(path[0], "$") {
		return nil
	}
	name := []byte(path[len(path)-1])
	return func(value []byte) bool {
		for rest := afterName(value, name); rest != nil; rest = afterName(rest, name) {
			if mayHold(rest[skipSpace(rest, 0):]) {
				return true
			}
		}
		return mayHideName(value, name)
	}
}

// orders says for which results of a comparison an operator holds: less, equal, more.
var orders = map[string][3]bool{
	"==": {false, true, false}, "<": {true, false, false}, "<=": {true, true, false}, ">": {false, false, true},
	">=": {false, true, true},
}

var textOperators = map[string]func(text, part []byte) bool{
	"==": bytes.Equal, "contains": bytes.Contains, "startsWith": bytes.HasPrefix, "endsWith": bytes.HasSuffix,
}

// tokenTest returns a function that reports whether the JSON value at the start of a text may satisfy a comparison with
// a constant. It returns nil for other comparisons, and for those that hold if the field is missing.
func tokenTest(operator string, constant ast.Node) func(text []byte) bool {
	var number any
	switch c := constant.(type) {
	case *ast.IntegerNode:
		number = c.Value
	case *ast.FloatNode:
		number = c.Value
	case *ast.StringNode:
		holds, part := textOperators[operator], []byte(c.Value)
		if holds == nil {
			return nil
		}
		return func(text []byte) bool {
			if byteAt(text, 0) != '"' {
				return byteAt(text, 0) != 'n' // a number can equal the text of a time
			}
			end, isPlain := skipString(text, 0)
			return end != notJSON && holds(stringOf(text[:end], isPlain), part)
		}
	}
	limit, isSmall := smallNumber(number)
	holds, isOrder := orders[operator]
	if !isSmall || !isOrder {
		return nil
	}
	return func(text []byte) bool {
		end := skipNumber(text, 0)
		if end == notJSON {
			return byteAt(text, 0) != 'n'
		}
		n, isSmall := smallNumber(parseNumber(string(text[:end])))
		return !isSmall || holds[cmp.Compare(n, limit)+1]
	}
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
