package ops

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/vm"
)

const filterExample = `For example: total > 100 && key startsWith "c-"`

// Filter compiles an expression about records. It can use the fields of a JSON value as names.
func Filter(text string) (func(*Record) bool, error) {
	program, err := expr.Compile(text, expr.Env(map[string]any{}), expr.AllowUndefinedVariables(), expr.AsBool())
	if err != nil {
		return nil, &Error{Kind: Usage, Text: fmt.Sprintf("the filter cannot be read: %v", err), Next: filterExample}
	}
	var machine vm.VM
	needed := neededTexts(program.Node())
	return func(r *Record) bool {
		for _, text := range needed {
			if !bytes.Contains(r.Value, text) && bytes.IndexByte(r.Value, '\\') < 0 { // JSON can escape any letter
				return false
			}
		}
		env := map[string]any{}
		if len(r.Value) > 0 && r.Value[0] == '{' {
			_ = json.Unmarshal(r.Value, &env) // then there are no fields
		}
		headers := map[string]string{}
		for _, h := range r.Headers {
			headers[h.Key] = string(h.Value)
		}
		env["key"], env["value"], env["headers"] = string(r.Key), string(r.Value), headers
		env["partition"], env["offset"], env["time"] = int(r.Partition), int(r.Offset), r.Timestamp
		ok, err := machine.Run(program, env)
		return err == nil && ok == true // a record without the fields does not match
	}, nil
}

// neededTexts returns texts that the value of every matching record contains. Searching for them is much faster than
// parsing the value.
func neededTexts(node ast.Node) [][]byte {
	n, ok := node.(*ast.BinaryNode)
	if !ok {
		return nil
	}
	if n.Operator == "&&" || n.Operator == "and" {
		return append(neededTexts(n.Left), neededTexts(n.Right)...)
	}
	field, isField := n.Left.(*ast.IdentifierNode)
	text, isText := n.Right.(*ast.StringNode)
	if !isField || !isText || field.Value == "key" || strings.ContainsRune(text.Value, utf8.RuneError) ||
		!slices.Contains([]string{"==", "contains", "startsWith", "endsWith"}, n.Operator) {
		return nil
	}
	return [][]byte{[]byte(text.Value)}
}

// Limits of expressions that a broker evaluates, in letters.
const (
	longestFilter  = 300
	longestPattern = 100
)

// BoundedFilter is Filter for expressions that a broker evaluates for others. The evaluation of a record cannot be
// interrupted. So it refuses loops, variables, and functions that join or repeat texts: their time and memory could
// grow faster than the record.
func BoundedFilter(text string) (func(*Record) bool, error) {
	if len(text) > longestFilter {
		return nil, &Error{Kind: Usage, Text: fmt.Sprintf("the filter has more than %d letters", longestFilter), Next: "Use klamm consume --filter, which has no limit."}
	}
	tree, err := parser.Parse(text)
	if err != nil {
		return nil, &Error{Kind: Usage, Text: fmt.Sprintf("the filter cannot be read: %v", err), Next: filterExample}
	}
	b := &bounds{}
	ast.Walk(&tree.Node, b)
	if b.refused != "" {
		return nil, &Error{Kind: Usage, Text: "the console does not evaluate " + b.refused + " in a filter", Next: "Use klamm consume --filter, which does."}
	}
	return Filter(text)
}

// bounds finds operations that BoundedFilter does not accept.
type bounds struct{ refused string }

var boundedOperators = []string{"==", "!=", "<", ">", "<=", ">=", "&&", "and", "||", "or", "-", "*", "/", "%", "in", "contains", "startsWith", "endsWith", "??"}

var boundedFunctions = []string{"len", "lower", "upper", "trim", "int", "float", "abs", "now", "date", "duration"}

// Visit implements ast.Visitor.
func (b *bounds) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.NilNode, *ast.IdentifierNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.StringNode, *ast.ConstantNode, *ast.UnaryNode,
		*ast.MemberNode, *ast.ChainNode, *ast.ArrayNode:
	case *ast.BinaryNode:
		pattern, constant := n.Right.(*ast.StringNode)
		short := constant && len(pattern.Value) <= longestPattern && !strings.Contains(pattern.Value, "{") // {1000} makes a pattern long
		if !slices.Contains(boundedOperators, n.Operator) && !(n.Operator == "matches" && short) {
			b.refused = "this use of " + n.Operator
		}
	case *ast.BuiltinNode:
		if !slices.Contains(boundedFunctions, n.Name) {
			b.refused = n.Name + "()"
		}
	default:
		b.refused = "functions, conditions and variables"
	}
}
