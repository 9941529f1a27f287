package filter

import (
	"maps"
	"slices"

	"github.com/expr-lang/expr/ast"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordParts are the names that stand for a part of the record. A field with such a name is written as in fields.key.
var recordParts = []string{"key", "value", "headers", "partition", "offset", "time", "fields"}

// usedFields reads the names that an expression uses from a record.
type usedFields struct {
	text  string            // of the expression
	root  field             // the fields of the value
	uses  []*use            // in the order of the text
	at    map[ast.Node]*use // by the node of the whole path
	inner map[ast.Node]bool // the beginnings of longer paths

	record    *kgo.Record
	value     any // what root selects, if isDecoded
	isDecoded bool
	metNull   bool // a name was null, which explains an error

	survey
}

// use is a name in an expression, with the names of members after it.
type use struct {
	path    []string // as it is written
	name    []byte   // the last one of path
	mayText bool     // it stands where people forget the quotes of a text

	// A field of the value, the key or a header has these.
	root    *field
	within  []string // the path below root
	field   *field   // at that path
	inValue bool
}

// pathOf returns the names of a node such as a.b["c"], or nil for other nodes.
func pathOf(node ast.Node) []string {
	switch n := node.(type) {
	case *ast.IdentifierNode:
		return []string{n.Value}
	case *ast.MemberNode:
		name, isName := n.Property.(*ast.StringNode)
		if parent := pathOf(n.Node); parent != nil && isName && !n.Method {
			if parent[0] == "$env" {
				parent = nil
			}
			return append(parent, name.Value)
		}
	}
	return nil
}

// inValue converts a path of an expression to one in the value. It returns false for other parts of the record.
func inValue(path []string) ([]string, bool) {
	if len(path) > 0 && path[0] == "fields" || len(path) > 1 && path[0] == "value" {
		return path[1:], true
	}
	return path, len(path) > 0 && path[0] != "$env" && !slices.Contains(recordParts, path[0])
}

func fieldsOf(text string, tree ast.Node) *usedFields {
	u := &usedFields{text: text, at: map[ast.Node]*use{}, inner: map[ast.Node]bool{}}
	var nodes []ast.Node
	var variables []string
	compared := map[ast.Node]bool{} // right operands
	walk(&tree, func(node *ast.Node) {
		switch n := (*node).(type) {
		case *ast.VariableDeclaratorNode:
			variables = append(variables, n.Name)
		case *ast.BinaryNode:
			compared[n.Right] = n.Operator == "==" || n.Operator == "!=" || textOperators[n.Operator] != nil
		}
		if pathOf(*node) != nil {
			nodes = append(nodes, *node)
		}
	})
	nodes = slices.DeleteFunc(nodes, func(node ast.Node) bool { return slices.Contains(variables, pathOf(node)[0]) })
	for _, node := range nodes {
		if n, ok := node.(*ast.MemberNode); ok {
			u.inner[n.Node] = true
		}
	}
	for _, node := range nodes {
		if !u.inner[node] {
			u.at[node] = u.add(pathOf(node))
			u.at[node].mayText = compared[node]
		}
	}
	u.beginSurvey()
	return u
}

func (u *usedFields) add(path []string) *use {
	if i := slices.IndexFunc(u.uses, func(other *use) bool { return slices.Equal(other.path, path) }); i >= 0 {
		return u.uses[i]
	}
	next := &use{path: path, name: []byte(path[len(path)-1])}
	switch within, isField := inValue(path); {
	case path[0] == "$env":
		u.root.whole = true
	case isField:
		next.root, next.within, next.inValue = &u.root, within, true
	case path[0] == "key" && len(path) > 1:
		next.root, next.within = &field{}, path[1:]
	case path[0] == "headers" && len(path) > 2:
		next.root, next.within = &field{}, path[2:]
	}
	if next.root != nil {
		next.field = next.root.add(next.within)
		next.field.whole = true
	}
	u.uses = append(u.uses, next)
	return next
}

// begin makes a record the present one.
func (u *usedFields) begin(r *kgo.Record, checked int) {
	u.record, u.value, u.isDecoded = r, nil, false
	u.check(checked)
}

// glance returns one that looks whether a value has any of the fields, or nil if the expression uses more than those.
func (u *usedFields) glance() glance {
	if slices.ContainsFunc(u.uses, func(use *use) bool { return !use.inValue || len(use.within) == 0 }) {
		return nil
	}
	return func(value []byte) bool {
		return slices.ContainsFunc(u.uses, func(use *use) bool { return mayHaveName(value, use.name) })
	}
}

func (u *usedFields) decoded() any {
	if !u.isDecoded {
		u.value, u.isDecoded = u.root.decode(u.record.Value), true
	}
	return u.value
}

// data returns the key, the value or the header with which a path begins. Of repeated headers the last one counts.
func (u *usedFields) data(path []string) (data []byte, exists bool) {
	switch path[0] {
	case "key":
		return u.record.Key, true
	case "value":
		return u.record.Value, true
	}
	for _, h := range slices.Backward(u.record.Headers) {
		if h.Key == path[1] {
			return h.Value, true
		}
	}
	return nil, false
}

func (u *usedFields) fieldAt(use *use) (value any) {
	if use.inValue {
		value = u.decoded()
	} else {
		data, _ := u.data(use.path)
		value = use.root.decode(data)
	}
	for _, name := range use.within {
		if object, ok := value.(map[string]any); ok {
			value = object[name]
		} else if value != nil {
			return fieldless{}
		}
	}
	return value
}

// role says in which form an expression takes a key, a value or a header.
type role int

const (
	asText     role = iota
	asOperand       // of a comparison, which takes a part
	asNullable      // before ??
	asJSON          // before an index
	asStored        // in fromJSON
)

// reader returns the function that reads a node from the present record, or nil if the node is not a whole path.
func (u *usedFields) reader(node ast.Node, as role) func() any {
	use := u.at[node]
	switch {
	case use == nil:
		return nil
	case use.root != nil:
		return func() any { return u.result(u.fieldAt(use), as) }
	case use.path[0] == "key" || use.path[0] == "value" || use.path[0] == "headers" && len(use.path) == 2:
		p, isKey := &part{}, use.path[0] == "key"
		return func() any {
			data, _ := u.data(use.path)
			u.metNull = u.metNull || data == nil
			switch *p = (part{data: data, isKey: isKey}); {
			case as == asOperand:
				return p
			case as == asJSON, as == asNullable && data == nil:
				return p.value()
			case as == asStored:
				return string(data)
			}
			return p.text()
		}
	case len(use.path) > 1:
		return func() any { return u.result(fieldless{}, as) }
	}
	return func() any { return u.named(use.path[0]) }
}

// result hides fieldless from all but comparisons.
func (u *usedFields) result(value any, as role) any {
	if isNull(value) {
		if u.metNull = true; as != asOperand && as != asJSON {
			return nil
		}
	}
	return value
}

// named returns one of recordParts, or $env.
func (u *usedFields) named(name string) any {
	switch r := u.record; name {
	case "key", "value":
		data, _ := u.data([]string{name})
		return (&part{data: data}).text()
	case "headers":
		headers := map[string]any{}
		for _, h := range r.Headers {
			headers[h.Key] = (&part{data: h.Value}).text()
		}
		return headers
	case "partition":
		return int(r.Partition)
	case "offset":
		return int(r.Offset)
	case "time":
		return r.Timestamp
	case "fields":
		return nilIfNull(u.decoded())
	}
	all := map[string]any{}
	object, _ := u.decoded().(map[string]any)
	maps.Copy(all, object)
	for _, name := range recordParts {
		all[name] = u.named(name)
	}
	return all
}
