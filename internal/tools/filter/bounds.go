package filter

import (
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
)

// longestPattern limits the regular expressions that a broker evaluates, in letters.
const longestPattern = 100

// bounds finds operations that a broker does not evaluate for others. The evaluation of a record cannot be interrupted.
// So it refuses loops, variables, and functions that join or repeat texts: their time and memory could grow faster than
// the record.
type bounds struct{ refused string }

var boundedOperators = []string{"==", "!=", "<", ">", "<=", ">=", "&&", "and", "||", "or", "-", "*", "/", "%",
	"in", "contains", "startsWith", "endsWith", "??"}

var boundedFunctions = []string{"len", "lower", "upper", "trim", "int", "float", "abs", "now", "date", "duration"}

// Visit implements ast.Visitor.
func (b *bounds) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.NilNode, *ast.IdentifierNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.StringNode,
		*ast.ConstantNode, *ast.UnaryNode, *ast.MemberNode, *ast.ChainNode, *ast.ArrayNode:
	case *ast.BinaryNode:
		pattern, constant := n.Right.(*ast.StringNode)
		// {1000} makes a pattern long.
		short := constant && len(pattern.Value) <= longestPattern && !strings.Contains(pattern.Value, "{")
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
