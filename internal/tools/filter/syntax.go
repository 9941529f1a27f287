package filter

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/checker"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/parser"

	"klamm/internal/base/lazy"
)

var operatorWords = []string{"and", "or", "not", "in", "contains", "startsWith", "endsWith", "matches"}

// unquoted returns the text of a filter that is one string in quotes, also in those of a word processor.
func unquoted(filter string) (string, bool) {
	if text, ok := strings.CutPrefix(filter, "“"); ok && strings.Count(text, "”") == 1 {
		return strings.CutSuffix(text, "”")
	}
	if tree, err := parser.Parse(filter); err == nil {
		if s, ok := tree.Node.(*ast.StringNode); ok {
			return s.Value, true
		}
	}
	return "", false
}

// mayBeExpression reports whether a filter has something that can make it true or false. It does not ask the parser: to
// that, c-7 is a subtraction.
func mayBeExpression(filter string) bool {
	words := strings.Fields(filter)
	isOperator := func(word string) bool { return slices.Contains(operatorWords, word) }
	return hasSigns(filter) || mustBeExpression().MatchString(filter) ||
		len(words) > 1 && slices.ContainsFunc(words, isOperator)
}

// hasSigns reports whether a filter is more than words, such as not found or can't sign in.
func hasSigns(filter string) bool { return strings.ContainsAny(filter, "=<>!&|?()[]{}\"`") }

// mustBeExpression matches a filter that is not meant as a text. A mistake in it must not turn it into a search that
// finds nothing.
var mustBeExpression = lazy.Regexp(`==|!=|[<>]|&&|\|\||\s=|=[\s"']|^\$env|^(true|false)$`)

// mayBeMistake matches a text that may be an attempt at an expression.
var mayBeMistake = lazy.Regexp(`[=&|]|\w\(|\s(contains|startsWith|endsWith|matches)\b|\s(?i:in|like)\s+[\[("']`)

// isProse reports whether an expression consists of names and operators alone, as the text sign in failed does.
func isProse(tree ast.Node) bool {
	others := 0
	properties := map[ast.Node]bool{}
	walk(&tree, func(node *ast.Node) {
		if n, ok := (*node).(*ast.MemberNode); ok {
			properties[n.Property] = true
		}
	})
	walk(&tree, func(node *ast.Node) {
		switch n := (*node).(type) {
		case *ast.StringNode, *ast.ArrayNode, *ast.BuiltinNode, *ast.CallNode:
			if !properties[n] {
				others++
			}
		case *ast.BinaryNode:
			if n.Operator == "??" || n.Operator == ".." {
				others++
			}
		}
	})
	return others == 0
}

type visitor func(*ast.Node)

// Visit implements ast.Visitor.
func (v visitor) Visit(node *ast.Node) { v(node) }

// walk visits each node after its children.
func walk(tree *ast.Node, visit visitor) { ast.Walk(tree, visit) }

// filterToken matches a string, a date, a name or a number.
var filterToken = lazy.Regexp(`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|` + "`[^`]*`" +
	`|\d{4}-\d\d-\d\d(?:T[\d:.]+(?:Z|[+-]\d\d:?\d\d)?|\b)|\.?@type\b|[\pL\w$]+(?:\.\d+)?`)

// forParser rewrites what the parser of expr does not take: the name @type, integers beyond 64 bits, and dates
// without quotes, which it would subtract.
func forParser(text string) string {
	return filterToken().ReplaceAllStringFunc(text, func(token string) string {
		_, isTime := parseMoment(token)
		switch _, err := strconv.ParseInt(token, 10, 64); {
		case isTime:
			return strconv.Quote(token)
		case token == typeMember:
			return `fields["@type"]`
		case token == "."+typeMember:
			return `["@type"]`
		case err != nil && strings.Trim(token, "0123456789") == "":
			return token + ".0"
		}
		return token
	})
}

// parseExpression returns the tree of an expression, in which numbers have all their digits, and null is nil.
func parseExpression(text string) (ast.Node, error) {
	source := forParser(text)
	tree, err := parser.Parse(source)
	if err != nil {
		return nil, err
	}
	letters := []rune(source)
	walk(&tree.Node, func(node *ast.Node) {
		switch n := (*node).(type) {
		case *ast.FloatNode:
			digits := strings.ReplaceAll(string(letters[n.Location().From:n.Location().To]), "_", "")
			ast.Patch(node, &ast.ConstantNode{Value: parseNumber(digits)})
		case *ast.UnaryNode:
			if number := numberOf(constantOf(n.Node)); n.Operator == "-" && number != nil {
				ast.Patch(node, &ast.ConstantNode{Value: calculate("*", -1, number)})
			}
		case *ast.IdentifierNode:
			if n.Value == "null" {
				ast.Patch(node, &ast.NilNode{})
			}
		case *ast.ChainNode: // each field of null is null, so only methods need ?.
			if member, ok := n.Node.(*ast.MemberNode); ok {
				*node = member
			}
		case *ast.CallNode:
			if name, ok := n.Callee.(*ast.IdentifierNode); ok {
				err = fmt.Errorf("there is no function %s", name.Value)
			}
		}
	})
	return tree.Node, err
}

// constantOf returns the value of a number or a string, or nil for other nodes.
func constantOf(node ast.Node) any {
	switch n := node.(type) {
	case *ast.IntegerNode:
		return n.Value
	case *ast.ConstantNode:
		return n.Value
	case *ast.StringNode:
		return n.Value
	}
	return nil
}

// checkTypes finds the mistakes that do not depend on a record, such as a result that is not true or false.
func checkTypes(text string) error {
	config := conf.CreateNew()
	// A name such as type or count means the field, unless it is called. expr takes it for its function.
	fieldsFirst := visitor(func(node *ast.Node) {
		if n, ok := (*node).(*ast.IdentifierNode); ok && slices.Contains(builtin.Names, n.Value) {
			ast.Patch(node, &ast.IdentifierNode{Value: "$" + n.Value})
		}
	})
	for _, apply := range []expr.Option{expr.Env(map[string]any{}), expr.AllowUndefinedVariables(), expr.AsBool(),
		expr.Patch(fieldsFirst)} {
		apply(config)
	}
	_, err := checker.ParseCheck(forParser(text), config)
	return err
}
