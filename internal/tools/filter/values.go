package filter

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/vm/runtime"

	"klamm/internal/base/lazy"
)

// Filters compare integers of 64 bits exactly, with or without a sign. expr alone does not: it cannot parse the large
// unsigned ones, wraps them around, and rounds an integer that meets a float.

// parseNumber returns the first of int, uint64 and float64 that holds a number.
func parseNumber(text string) any {
	if whole, fraction, _ := strings.Cut(text, "."); strings.Trim(fraction, "0") == "" {
		if n, err := strconv.Atoi(whole); err == nil {
			return n
		}
		if n, err := strconv.ParseUint(whole, 10, 64); err == nil {
			return n
		}
	}
	f, _ := strconv.ParseFloat(text, 64) // infinite if it is too large
	return f
}

// filterToken matches a string, or a name or a number.
var filterToken = lazy.Regexp(`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|` + "`[^`]*`" + `|[\pL\w$.]+`)

// nameLargeIntegers puts a $ before the integers that only uint64 holds, so that they pass the parser as names.
func nameLargeIntegers(text string) string {
	return filterToken().ReplaceAllStringFunc(text, func(token string) string {
		if n, err := strconv.ParseUint(token, 10, 64); err == nil && n > math.MaxInt64 {
			return "$" + token
		}
		return token
	})
}

// isLargeInteger reports whether a name is from nameLargeIntegers.
func isLargeInteger(name string) bool {
	_, err := strconv.ParseUint(strings.TrimPrefix(name, "$"), 10, 64)
	return err == nil
}

// operateName is the name of operate in expressions.
const operateName = "$operate"

// exactOperators replaces operators by calls of operate, and the names of nameLargeIntegers by their values.
type exactOperators struct{}

// Visit implements ast.Visitor.
func (exactOperators) Visit(node *ast.Node) {
	call := func(operator string, a, b ast.Node) {
		arguments := []ast.Node{&ast.StringNode{Value: operator}, a, b}
		ast.Patch(node, &ast.CallNode{Callee: &ast.IdentifierNode{Value: operateName}, Arguments: arguments})
	}
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		if v, err := strconv.ParseUint(strings.TrimPrefix(n.Value, "$"), 10, 64); err == nil {
			ast.Patch(node, &ast.ConstantNode{Value: v})
		}
	case *ast.UnaryNode:
		if n.Operator == "-" {
			call("*", &ast.IntegerNode{Value: -1}, n.Node)
		}
	case *ast.BinaryNode:
		if right, ok := n.Right.(*ast.BinaryNode); ok && right.Operator == ".." {
			return // expr makes two comparisons of a range, instead of a list
		}
		if comparisons[n.Operator] != nil || arithmetic[n.Operator].exact != nil || n.Operator == "in" {
			call(n.Operator, n.Left, n.Right)
		}
	}
}

var comparisons = map[string]func(a, b any) bool{
	"==": runtime.Equal, "!=": func(a, b any) bool { return !runtime.Equal(a, b) },
	"<": runtime.Less, "<=": runtime.LessOrEqual, ">": runtime.More, ">=": runtime.MoreOrEqual,
}

var arithmetic = map[string]struct {
	exact func(result, a, b *big.Int) *big.Int
	other func(a, b any) any
}{
	"+": {(*big.Int).Add, runtime.Add},
	"-": {(*big.Int).Sub, runtime.Subtract},
	"*": {(*big.Int).Mul, runtime.Multiply},
	"%": {(*big.Int).Rem, func(a, b any) any { return runtime.Modulo(a, b) }},
}

// operate applies an operator to two operands. Like expr's own operators it panics if they do not fit, which the
// machine turns into an error.
func operate(arguments ...any) (any, error) {
	operator, a, b := arguments[0].(string), arguments[1], arguments[2]
	if compare := comparisons[operator]; compare != nil {
		return compare(operands(a, b)), nil
	}
	if operator == "in" {
		if list, ok := b.([]any); ok {
			return slices.ContainsFunc(list, func(item any) bool { return runtime.Equal(operands(a, item)) }), nil
		}
		return runtime.In(a, b), nil
	}
	if x, y := bigInteger(a), bigInteger(b); x != nil && y != nil {
		return parseNumber(arithmetic[operator].exact(x, x, y).String()), nil
	}
	return arithmetic[operator].other(a, b), nil
}

// operands returns two values that expr compares in the way in which a and b should compare.
func operands(a, b any) (any, any) {
	if x, ok := smallNumber(a); ok {
		if y, ok := smallNumber(b); ok {
			return cmp.Compare(x, y) + 1, 1 // an interface holds these numbers without an allocation
		}
	}
	a, b = timeLike(a, b), timeLike(b, a)
	if x, y := bigNumber(a), bigNumber(b); x != nil && y != nil {
		return x.Cmp(y), 0
	}
	return a, b
}

// smallNumber returns a number that a float64 holds exactly.
func smallNumber(value any) (float64, bool) {
	switch v := value.(type) {
	case int:
		return float64(v), -1<<53 <= int64(v) && int64(v) <= 1<<53
	case float64:
		return v, !math.IsNaN(v)
	}
	return 0, false
}

func bigInteger(value any) *big.Int {
	switch v := value.(type) {
	case int:
		return big.NewInt(int64(v))
	case int64:
		return big.NewInt(v)
	case uint64:
		return new(big.Int).SetUint64(v)
	}
	return nil
}

func bigNumber(value any) *big.Float {
	if f, ok := value.(float64); ok && !math.IsNaN(f) {
		return big.NewFloat(f)
	}
	if n := bigInteger(value); n != nil {
		return new(big.Float).SetInt(n)
	}
	return nil
}

// timeLike converts the text of a time for a comparison with other. Beside a time it is a time. Beside a number it is
// what Avro stores for it: days, or the unit of its last digit. Other values stay as they are.
func timeLike(value, other any) any {
	text, isText := value.(string)
	_, wantsTime := other.(time.Time)
	if !isText || len(text) > len(time.RFC3339Nano) || !wantsTime && bigNumber(other) == nil {
		return value
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateOnly, time.TimeOnly} {
		t, err := time.Parse(layout, text)
		if layout == time.TimeOnly {
			t = t.AddDate(1970, 0, 0)
		}
		_, fraction, _ := strings.Cut(strings.TrimSuffix(text, "Z"), ".")
		switch {
		case err != nil:
		case wantsTime:
			return t
		case layout == time.DateOnly:
			return t.Unix() / (24 * 60 * 60)
		case strings.ContainsAny(fraction, "+-"): // a time zone, which Avro does not have
		case len(fraction) == 3:
			return t.UnixMilli()
		case len(fraction) == 6:
			return t.UnixMicro()
		case len(fraction) == 9:
			return t.UnixNano()
		}
	}
	return value
}
