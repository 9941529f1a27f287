package filter

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/vm/runtime"
)

// translator replaces the names and operators of an expression by calls of this package's functions. What remains for
// expr is to run them, its own functions, and its loops.
type translator struct {
	*expression
	config *conf.Config
	texts  map[ast.Node]string // as they were before the translation
	// wanted has the conditions of which it is known which result selects a record. If one of them cannot be decided, it
	// gets the other result.
	wanted map[ast.Node]bool
	roles  map[ast.Node]role
}

// errUndecided ends a run whose reason is noted, or is a null.
var errUndecided = errors.New("undecided")

func newTranslator(e *expression, tree ast.Node) *translator {
	t := &translator{expression: e, config: conf.CreateNew(), texts: map[ast.Node]string{}, wanted: map[ast.Node]bool{},
		roles: map[ast.Node]role{}}
	walk(&tree, func(node *ast.Node) {
		t.texts[*node] = (*node).String()
		switch n := (*node).(type) {
		case *ast.BinaryNode:
			if isComparison(n) {
				t.roles[n.Left], t.roles[n.Right] = asOperand, asOperand
			} else if n.Operator == "??" {
				t.roles[n.Left] = asNullable
			}
		case *ast.MemberNode:
			t.roles[n.Node] = asJSON
		case *ast.BuiltinNode:
			if n.Name == "fromJSON" && len(n.Arguments) > 0 {
				t.roles[n.Arguments[0]] = asStored
			}
		}
	})
	return t
}

func isComparison(n *ast.BinaryNode) bool {
	return comparison(n.Operator) != nil || n.Operator == "matches"
}

// want fills wanted for a condition and those in it.
func (t *translator) want(node ast.Node, want bool) {
	switch n := node.(type) {
	case *ast.UnaryNode:
		if isNot(n) {
			t.want(n.Node, !want)
			return
		}
	case *ast.BinaryNode:
		if isAnd(n) || isOr(n) {
			t.want(n.Left, want)
			t.want(n.Right, want)
			return
		}
	case *ast.VariableDeclaratorNode:
		t.want(n.Expr, want)
		return
	case *ast.BuiltinNode:
		if slices.Contains([]string{"any", "all", "none"}, n.Name) {
			t.want(n.Arguments[1].(*ast.PredicateNode).Node, want != (n.Name == "none"))
			return
		}
	}
	t.wanted[node] = want
}

// translate changes a condition that selects a record if it has the result want.
func (t *translator) translate(tree *ast.Node, want bool) {
	t.want(*tree, want)
	walk(tree, func(node *ast.Node) {
		written := *node
		if n, ok := written.(*ast.BinaryNode); ok && isComparison(n) {
			*node = t.compare(n)
			return
		}
		*node = t.value(written)
		if _, ok := t.wanted[written]; ok {
			decide := t.decider(written)
			*node = t.call(func(x ...any) (any, error) {
				return decide(truthOf(x[0]), func() string { return describe(x[0]) + " is neither true nor false" })
			}, *node)
		}
	})
}

func (t *translator) call(f func(...any) (any, error), arguments ...ast.Node) ast.Node {
	name := fmt.Sprint("$", len(t.config.Functions))
	expr.Function(name, f)(t.config)
	return &ast.CallNode{Callee: &ast.IdentifierNode{Value: name}, Arguments: arguments}
}

func (t *translator) troubleOf(node ast.Node) *trouble {
	i := slices.IndexFunc(t.troubles, func(other *trouble) bool { return other.text == t.texts[node] })
	if i < 0 {
		i, t.troubles = len(t.troubles), append(t.troubles, &trouble{text: t.texts[node]})
	}
	return t.troubles[i]
}

// decider returns the function that turns a verdict into the result of a condition.
func (t *translator) decider(node ast.Node) func(v verdict, reason func() string) (any, error) {
	e, trouble := t.expression, t.troubleOf(node)
	want, isKnown := t.wanted[node]
	return func(v verdict, reason func() string) (any, error) {
		if v == unfit {
			e.note(trouble, reason)
		}
		switch {
		case v == yes || v == no:
			return v == yes, nil
		case isKnown:
			return !want, nil
		case v == void: // as for an item without the field in count(items, .price > 1)
			return false, nil
		}
		return nil, errUndecided
	}
}

func (t *translator) compare(n *ast.BinaryNode) ast.Node {
	judge, operands := comparison(n.Operator), []ast.Node{n.Left, n.Right}
	if span, ok := n.Right.(*ast.BinaryNode); ok && n.Operator == "in" && span.Operator == ".." {
		judge, operands[1] = isBetween, &ast.ArrayNode{Nodes: []ast.Node{span.Left, span.Right}}
	}
	if n.Operator == "matches" {
		judge = newPatternTest()
	}
	e, decide, want := t.expression, t.decider(n), t.wanted[n]
	side, typed, text := zonelessOperand(operands)
	return t.call(func(x ...any) (any, error) {
		a, b := x[0], x[1]
		if text != "" && e.zoneDoubt == "" && isSample(e.checked) {
			e.noteZone(typed, text, x[1-side])
		}
		v := judge(a, b)
		switch hasNull := isNull(a) || isNull(b); {
		case hasNull && e.isProse:
			v = void
		case hasNull && v == unfit && judge(nilIfNull(a), nilIfNull(b)) != verdictOf(want):
			v = void // a missing field would not select the record either
		}
		return decide(v, func() string { return "it compares " + describe(a) + " with " + describe(b) })
	}, operands...)
}

func nilIfNull(value any) any {
	if isNull(value) {
		return nil
	}
	return value
}

// zonelessOperand finds a typed date or time without a zone. Its text is "" if there is none.
func zonelessOperand(operands []ast.Node) (side int, m moment, text string) {
	for side, node := range operands {
		if s, ok := node.(*ast.StringNode); ok {
			if m, ok := parseMoment(s.Value); ok && (m.kind == zoneless || m.kind == wholeDay) {
				return side, m, s.Value
			}
		}
	}
	return 0, m, ""
}

// isBetween is the operator in for a range, of which it gets the ends.
func isBetween(value, ends any) verdict {
	if v := order(">=", value, ends.([]any)[0]); v != yes {
		return v
	}
	return order("<=", value, ends.([]any)[1])
}

// newPatternTest returns the operator matches. It compiles a pattern once, unless that changes.
func newPatternTest() func(a, b any) verdict {
	var last *regexp.Regexp
	return func(a, b any) verdict {
		pattern, ok := textOf(b)
		if !ok {
			return withoutText(b)
		}
		if last == nil || last.String() != pattern {
			if last, _ = regexp.Compile(pattern); last == nil {
				return unfit
			}
		}
		return testText(a, last.MatchString)
	}
}

// numeric are the functions of expr that take numbers, or lists of them.
var numeric = []string{"abs", "ceil", "floor", "round", "int", "float", "log2", "min", "max", "sum", "mean", "median"}

// value translates a node that is not a comparison.
func (t *translator) value(node ast.Node) ast.Node {
	if read := t.fields.reader(node, t.roles[node]); read != nil {
		return t.call(func(...any) (any, error) { return read(), nil })
	}
	round := func(node *ast.Node) {
		if p, ok := (*node).(*ast.PredicateNode); ok {
			node = &p.Node
		}
		*node = t.call(func(x ...any) (any, error) { return rounded(x[0]), nil }, *node)
	}
	switch n := node.(type) {
	case *ast.MemberNode:
		if !n.Method && !t.fields.inner[n] {
			as := t.roles[n]
			return t.call(func(x ...any) (any, error) {
				return t.fields.result(memberOf(x[0], x[1]), as), nil
			}, n.Node, n.Property)
		}
	case *ast.UnaryNode:
		if n.Operator == "-" {
			return t.call(func(x ...any) (any, error) { return operate("*", -1, x[0]) }, n.Node)
		}
	case *ast.BinaryNode:
		switch n.Operator {
		case "+", "-", "*", "/", "%":
			return t.call(func(x ...any) (any, error) { return operate(n.Operator, x[0], x[1]) }, n.Left, n.Right)
		case "**", "^":
			round(&n.Left)
			round(&n.Right)
		}
	case *ast.BuiltinNode:
		switch {
		case n.Name == "date" && len(n.Arguments) == 1:
			return t.call(dateOf, n.Arguments...)
		case n.Name == "abs":
			return t.call(func(x ...any) (any, error) {
				if order("<", x[0], 0) == yes || order("<", x[0], time.Duration(0)) == yes {
					return operate("*", -1, x[0])
				}
				return operate("*", 1, x[0])
			}, n.Arguments...)
		case slices.Contains(numeric, n.Name):
			for i := range n.Arguments {
				round(&n.Arguments[i])
			}
		case n.Name == "sortBy":
			round(&n.Arguments[1])
		}
	}
	return node
}

// dateOf is expr's date for one argument. It also takes each time that a comparison takes.
func dateOf(x ...any) (any, error) {
	if m, ok := momentOf(x[0]); ok && m.kind != timeOfDay {
		return m.Time, nil
	}
	return builtin.Builtins[builtin.Index["date"]].Func(x...)
}

// memberOf returns a field or an item. What does not exist is null.
func memberOf(from, name any) any {
	switch v := from.(type) {
	case nil:
		return nil
	case map[string]any:
		text, _ := textOf(name)
		return v[text]
	case []any:
		if i, ok := name.(int); ok {
			if i < -len(v) || i >= len(v) {
				return nil
			}
			return v[(i+len(v))%len(v)]
		}
	case fieldless, string, bool, int, float64, json.Number:
	default: // from one of expr's functions
		return runtime.Fetch(from, name)
	}
	return fieldless{}
}

// operate applies one of + - * / %. Like expr's own operators it panics if the operands do not fit, which the machine
// turns into an error.
func operate(operator string, a, b any) (any, error) {
	_, isTextA := a.(string)
	_, isTextB := b.(string)
	x, y := numberOf(a), numberOf(b)
	switch {
	case a == nil || b == nil:
		return nil, errUndecided
	case operator == "+" && isTextA && isTextB:
		return runtime.Add(a, b), nil
	case x != nil && y != nil:
		if result := calculate(operator, x, y); result != nil {
			return result, nil
		}
		return nil, fmt.Errorf("%s %s %s has no result", describe(a), operator, describe(b))
	}
	if m, ok := momentOf(a); ok {
		a = m.Time
	}
	if m, ok := momentOf(b); ok {
		b = m.Time
	}
	switch operator {
	case "+":
		return runtime.Add(a, b), nil
	case "-":
		return runtime.Subtract(a, b), nil
	case "*":
		return runtime.Multiply(a, b), nil
	}
	return nil, fmt.Errorf("%s %s %s has no result", describe(a), operator, describe(b))
}
