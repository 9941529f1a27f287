package filter

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/base/spelling"
)

// A missing field makes no error in an expression, because records differ. So a misspelled one would deny records that
// exist. Each record is checked for the fields of the expression, and a sample supplies the names to suggest.
const (
	firstSampled  = 100 // records
	sampleEvery   = 1000
	sampledBytes  = 256 << 10 // of a value
	pathsSampled  = 2000
	deepestSample = 8
	longestName   = 200
)

// usedFields has the names that an expression uses.
type usedFields struct {
	text  string   // of the expression
	root  field    // the fields of the value
	parts []string // of recordParts
	uses  []*use   // in the order of the text

	missing     int // the number of uses that no record has had
	checked     int // records
	rareSampled int // records that were sampled because they have a missing name somewhere
	anyObject   bool
	sampled     map[string]string // the last names of existing fields, by their paths as a filter has them
}

// use is a field or a header in an expression.
type use struct {
	path    []string // as it is written
	name    []byte   // the last one of path
	field   *field
	header  string // "" for a field
	mayText bool   // it stands where people forget the quotes of a text
}

// pathOf returns the names of a node such as a.b["c"], or nil for other nodes.
func pathOf(node ast.Node) []string {
	switch n := node.(type) {
	case *ast.IdentifierNode:
		return []string{n.Value}
	case *ast.MemberNode:
		name, isName := n.Property.(*ast.StringNode)
		if parent := pathOf(n.Node); parent != nil && isName && !n.Method {
			return append(parent, name.Value)
		}
	}
	return nil
}

// inValue converts a path of an expression to one in the value. It returns false for other parts of the record.
func inValue(path []string) ([]string, bool) {
	if len(path) > 0 && path[0] == "fields" {
		return path[1:], true
	}
	return path, len(path) > 0 && !slices.Contains(recordParts, path[0])
}

// pathFinder collects the paths of an expression.
type pathFinder struct {
	nodes     []ast.Node
	inner     map[ast.Node]bool // the beginnings of longer paths, and the names of functions
	compared  map[ast.Node]bool // right operands
	variables []string
}

// Visit implements ast.Visitor.
func (p *pathFinder) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		p.nodes = append(p.nodes, n)
	case *ast.MemberNode:
		if pathOf(n) != nil {
			p.nodes, p.inner[n.Node] = append(p.nodes, n), true
		}
	case *ast.CallNode:
		p.inner[n.Callee] = true
	case *ast.VariableDeclaratorNode:
		p.variables = append(p.variables, n.Name)
	case *ast.BinaryNode:
		p.compared[n.Right] = slices.Contains([]string{"==", "!=", "contains", "startsWith", "endsWith"}, n.Operator)
	}
}

func fieldsOf(text string, tree ast.Node) *usedFields {
	u := &usedFields{text: text, sampled: map[string]string{}}
	found := &pathFinder{inner: map[ast.Node]bool{}, compared: map[ast.Node]bool{}}
	ast.Walk(&tree, found)
	for _, node := range found.nodes {
		if found.inner[node] {
			continue
		}
		next := &use{path: pathOf(node), field: &field{}, mayText: found.compared[node]}
		first := next.path[0]
		next.name = []byte(next.path[len(next.path)-1])
		if slices.Contains(recordParts, first) && !slices.Contains(u.parts, first) {
			u.parts = append(u.parts, first)
		}
		switch path, isField := inValue(next.path); {
		case first == "$env":
			u.root.whole, u.parts = true, slices.Clone(recordParts)
			continue
		case isLargeInteger(first):
			continue
		case isField:
			next.field = u.root.add(path)
			if next.field.whole = true; len(path) == 0 || slices.Contains(found.variables, first) {
				continue
			}
		case len(next.path) == 1:
			continue
		case first == "headers":
			next.header = next.path[1]
		} // what remains is like value.total, which never exists, because value is a text
		if !slices.ContainsFunc(u.uses, func(other *use) bool { return slices.Equal(other.path, next.path) }) {
			u.uses = append(u.uses, next)
		}
	}
	u.missing = len(u.uses)
	return u
}

// read returns the used parts of a value.
func (u *usedFields) read(value []byte) any {
	if !u.root.whole && len(u.root.children) == 0 {
		return nil
	}
	return u.root.decode(value)
}

// mayBeNews reports whether a value may have a field that no record has had so far.
func (u *usedFields) mayBeNews(value []byte) bool {
	return u.missing > 0 && slices.ContainsFunc(u.uses, func(use *use) bool {
		return !use.field.seen && use.header == "" && (afterName(value, use.name) != nil || mayHideName(value, use.name))
	})
}

// check takes note of a record, after read if mayBeNews.
func (u *usedFields) check(r *kgo.Record, mayBeNews bool) {
	u.checked++
	u.missing = 0
	isSample := u.checked <= firstSampled || u.checked%sampleEvery == 0
	for _, use := range u.uses {
		for _, h := range r.Headers {
			use.field.seen = use.field.seen || use.header != "" && h.Key == use.header
		}
		if !use.field.seen {
			u.missing++
		}
	}
	if mayBeNews && u.rareSampled < firstSampled { // perhaps a rare field in another place
		u.rareSampled, isSample = u.rareSampled+1, true
	}
	u.anyObject = u.anyObject || byteAt(r.Value, skipSpace(r.Value, 0)) == '{'
	if u.missing == 0 || !isSample {
		return
	}
	for _, h := range r.Headers {
		u.sample(pathText("headers", h.Key), h.Key, nil, 0)
	}
	if len(r.Value) <= sampledBytes {
		u.sample("", "", (&field{whole: true}).decode(r.Value), 0)
	}
}

// sample notes the paths in a value.
func (u *usedFields) sample(path, name string, value any, depth int) {
	if len(u.sampled) >= pathsSampled || len(path) > longestName || depth > deepestSample {
		return
	}
	if name != "" {
		u.sampled[path] = strings.Clone(name)
	}
	switch v := value.(type) {
	case map[string]any:
		for name, child := range v {
			u.sample(pathText(path, name), name, child, depth+1)
		}
	case []any:
		for _, item := range v {
			u.sample(cmp.Or(path, "fields")+"[0]", "", item, depth+1)
		}
	}
}

var identifier = lazy.Regexp(`^[\pL_][\pL\d_]*$`)

// pathText returns the path of a field as a filter has it. parent is "" for a field of the value itself.
func pathText(parent, name string) string {
	switch {
	case !identifier().MatchString(name) || slices.Contains(operatorWords, name):
		return cmp.Or(parent, "fields") + "[" + strconv.Quote(name) + "]"
	case parent == "" && !slices.Contains(recordParts, name):
		return name
	}
	return cmp.Or(parent, "fields") + "." + name
}

// doubts names the fields and headers that no record has had.
func (u *usedFields) doubts() (doubts []string) {
	for _, use := range u.uses {
		if use.field.seen || u.checked == 0 {
			continue
		}
		written := use.path[0]
		for _, name := range use.path[1:] {
			written = pathText(written, name)
		}
		text := "No checked record has the field " + written + "."
		if use.header != "" {
			text = fmt.Sprintf("No checked record has the header %q.", use.header)
		}
		switch meant := u.nearest(use, written); {
		case strings.Contains(meant, "[0]"):
			text += fmt.Sprintf(" It is in a list, whose first item is %s. To check all items, use any().", meant)
		case meant != "":
			text += " Did you mean " + meant + "?"
		case use.mayText && len(use.path) == 1:
			text += fmt.Sprintf(" For a text, write %q with the quotes.", written)
		case use.header == "" && !u.anyObject:
			text += " The values are not JSON objects. Avro and Protobuf need a schema registry."
		}
		doubts = append(doubts, text)
	}
	return doubts
}

// nearest returns the path of the existing field that was probably meant, or "".
func (u *usedFields) nearest(use *use, written string) string {
	paths := slices.SortedFunc(maps.Keys(u.sampled), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	name, names := use.path[len(use.path)-1], slices.Collect(maps.Values(u.sampled))
	nearPath, nearName := spelling.Nearest(written, paths), spelling.Nearest(name, names)
	for _, fits := range []func(path, last string) bool{
		func(path, last string) bool { return last == name && path == nearPath },
		func(_, last string) bool { return strings.EqualFold(last, name) },
		func(_, last string) bool { // first-name is a subtraction
			return !identifier().MatchString(last) && strings.Contains(last, name) && strings.Contains(u.text, last)
		},
		func(path, last string) bool { return last == nearName && path == nearPath },
		func(_, last string) bool { return last == nearName },
	} {
		if i := slices.IndexFunc(paths, func(path string) bool { return path != written && fits(path, u.sampled[path]) }); i >= 0 {
			return paths[i]
		}
	}
	return ""
}
