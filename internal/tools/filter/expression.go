package filter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/tools/ops"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/compiler"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/vm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordParts are the names that stand for a part of the record. A field with such a name is written as in fields.key.
var recordParts = []string{"key", "value", "headers", "partition", "offset", "time", "fields"}

// expression is a compiled expression about records.
type expression struct {
	holds  condition
	glance glance // may be nil
	fields *usedFields
	env    map[string]any
}

func compileExpression(text string, bounded bool) (*expression, error) {
	source := nameLargeIntegers(text)
	tree, err := parser.Parse(source)
	if err != nil {
		return nil, unreadableFilter(text, err)
	}
	if bounded {
		b := &bounds{}
		if ast.Walk(&tree.Node, b); b.refused != "" {
			return nil, &ops.Error{Kind: ops.Usage, Text: "the console does not evaluate " + b.refused + " in a filter",
				Next: "Use klamm consume --filter, which does."}
		}
	}
	e := &expression{fields: fieldsOf(text, tree.Node), env: map[string]any{}}
	if e.holds, e.glance, err = compileFilter(source); err != nil {
		return nil, unreadableFilter(text, err)
	}
	return e, nil
}

func unreadableFilter(text string, err error) error {
	return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the filter cannot be read: %v", err),
		Next: fmt.Sprintf(`To search for it as text, write it in quotes: %q. `, text) + filterExample}
}

func (e *expression) matches(r *kgo.Record) bool {
	mayBeNews := e.fields.mayBeNews(r.Value)
	if e.fields.missing > 0 {
		defer e.fields.check(r, mayBeNews)
	}
	if !mayBeNews && e.glance != nil && !e.glance(r.Value) {
		return false
	}
	clear(e.env)
	value := e.fields.read(r.Value)
	if object, ok := value.(map[string]any); ok {
		for name, field := range object {
			e.env[name] = field
		}
	}
	for _, name := range e.fields.parts {
		e.env[name] = partOf(r, name, value)
	}
	return e.holds(e.env)
}

// partOf returns one of recordParts. fields is the decoded value.
func partOf(r *kgo.Record, name string, fields any) any {
	switch name {
	case "key":
		return string(r.Key)
	case "value":
		return string(r.Value)
	case "headers":
		headers := map[string]string{}
		for _, h := range r.Headers {
			headers[h.Key] = string(h.Value)
		}
		return headers
	case "partition":
		return int(r.Partition)
	case "offset":
		return int(r.Offset)
	case "time":
		return r.Timestamp
	}
	return fields
}

// condition is a compiled filter, or a part of one.
type condition func(env map[string]any) bool

// compileFilter returns the condition of an expression, and its glance.
func compileFilter(text string) (condition, glance, error) {
	options := []expr.Option{expr.Env(map[string]any{}), expr.AllowUndefinedVariables(), expr.AsBool(),
		expr.Patch(fieldsFirst{})}
	written, err := expr.Compile(text, options...) // its errors name the operators that the user wrote
	if err != nil {
		return nil, nil, err
	}
	options = append(options, expr.Function(operateName, operate), expr.Patch(exactOperators{}))
	exact, err := expr.Compile(text, options...)
	if err != nil {
		return nil, nil, err
	}
	config := conf.CreateNew()
	for _, apply := range options {
		apply(config)
	}
	matches, err := conditionOf(exact.Node(), config)
	return matches, glanceAt(written.Node()), err
}

// fieldsFirst lets a name such as type or count mean the field, unless it is called. expr takes it for its function.
type fieldsFirst struct{}

// Visit implements ast.Visitor.
func (fieldsFirst) Visit(node *ast.Node) {
	if n, ok := (*node).(*ast.IdentifierNode); ok && slices.Contains(builtin.Names, n.Value) {
		ast.Patch(node, &ast.MemberNode{Node: &ast.IdentifierNode{Value: "$env"}, Property: &ast.StringNode{Value: n.Value}})
	}
}

// conditionOf compiles the operands of && and || separately. One that fails, usually because a field is null or
// missing, is false, and another alternative can still match.
func conditionOf(node ast.Node, config *conf.Config) (condition, error) {
	n, ok := node.(*ast.BinaryNode)
	if !ok || !slices.Contains([]string{"&&", "and", "||", "or"}, n.Operator) {
		program, err := compiler.Compile(&parser.Tree{Node: node}, config)
		var machine vm.VM
		return func(env map[string]any) bool {
			result, err := machine.Run(program, env)
			return err == nil && result == true
		}, err
	}
	left, leftErr := conditionOf(n.Left, config)
	right, rightErr := conditionOf(n.Right, config)
	if n.Operator == "&&" || n.Operator == "and" {
		return func(env map[string]any) bool { return left(env) && right(env) }, cmp.Or(leftErr, rightErr)
	}
	return func(env map[string]any) bool { return left(env) || right(env) }, cmp.Or(leftErr, rightErr)
}

// longestPattern limits the regular expressions that a broker evaluates, in letters.
const longestPattern = 100

// bounds finds operations that a broker does not evaluate for others. The evaluation of a record cannot be interrupted.
// So it refuses loops, variables, and functions that join or repeat texts: their time and memory could grow faster than
// the record.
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
