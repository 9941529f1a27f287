package filter

import (
	"cmp"
	"encoding/json"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// Filters compare and calculate decimal numbers exactly, which expr alone does not. A number is an int, a float64 or a
// json.Number. A float64 stands for its shortest decimal form, so 0.1 is a tenth. A json.Number has the digits that
// neither of the others can hold.

// longestNumber limits the digits and the exponent of exact numbers, and so the work for one. Others are rounded.
const longestNumber = 100

// parseNumber returns the number of a valid text.
func parseNumber(text string) any {
	if whole, fraction, _ := strings.Cut(text, "."); strings.Trim(fraction, "0") == "" {
		if n, err := strconv.Atoi(whole); err == nil {
			return n
		}
	}
	f, _ := strconv.ParseFloat(text, 64) // infinite if it is too large
	const safeDigits = 15
	if len(text) <= safeDigits || len(text) > longestNumber || strconv.FormatFloat(f, 'f', -1, 64) == text {
		return f
	}
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		if e, err := strconv.Atoi(text[i+1:]); err != nil || e < -longestNumber || e > longestNumber {
			return f
		}
	}
	return json.Number(text)
}

// numberOf returns a number, also if it is written in a text, such as "120.50" or "007". It returns nil for the rest.
func numberOf(value any) any {
	switch v := value.(type) {
	case int, json.Number:
		return value
	case float64:
		if !math.IsNaN(v) {
			return value
		}
	case string:
		if len(v) > longestNumber {
			return nil
		}
		v = strings.TrimSpace(v)
		if v != "" && strings.Trim(v, "+-.0123456789eE") == "" {
			if _, err := strconv.ParseFloat(v, 64); err == nil {
				return parseNumber(v)
			}
		}
	case nil, time.Duration:
	default: // such as the int64 of time.Unix()
		if r := reflect.ValueOf(value); r.CanInt() {
			return parseNumber(strconv.FormatInt(r.Int(), 10))
		}
	}
	return nil
}

func numberText(number any) string {
	switch n := number.(type) {
	case int:
		return strconv.Itoa(n)
	case float64:
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return string(number.(json.Number))
}

// floatOf rounds a number.
func floatOf(number any) float64 {
	switch n := number.(type) {
	case int:
		return float64(n)
	case float64:
		return n
	}
	f, _ := number.(json.Number).Float64() // infinite if it is too large
	return f
}

// ratOf returns nil for an infinite number.
func ratOf(number any) *big.Rat {
	if n, ok := number.(int); ok {
		return big.NewRat(int64(n), 1)
	}
	r, _ := new(big.Rat).SetString(numberText(number))
	return r
}

// largestExact is the size below which a float64 has each integer, and each decimal of as many digits.
const largestExact = 1e15

func compareNumbers(a, b any) int {
	if x, ok := a.(int); ok {
		if y, ok := b.(int); ok {
			return cmp.Compare(x, y)
		}
	}
	_, isLongA := a.(json.Number)
	_, isLongB := b.(json.Number)
	x, y := floatOf(a), floatOf(b)
	if x == y && a != b && (isLongA || isLongB || math.Abs(x) >= largestExact) { // rounding keeps the order of the others
		if x, y := ratOf(a), ratOf(b); x != nil && y != nil {
			return x.Cmp(y)
		}
	}
	return cmp.Compare(x, y)
}

// calculate applies one of + - * / % to numbers. It returns nil if there is no result.
func calculate(operator string, a, b any) any {
	if (operator == "/" || operator == "%") && floatOf(b) == 0 {
		return nil
	}
	if result, ok := calculateShort(operator, a, b); ok {
		if n := int(result); float64(n) == result {
			return n
		}
		return result
	}
	x, y := ratOf(a), ratOf(b)
	if x == nil || y == nil {
		return nil
	}
	switch operator {
	case "+":
		x.Add(x, y)
	case "-":
		x.Sub(x, y)
	case "*":
		x.Mul(x, y)
	case "/":
		x.Quo(x, y)
	case "%":
		q := new(big.Rat).Quo(x, y)
		x.Sub(x, y.Mul(y, q.SetInt(new(big.Int).Quo(q.Num(), q.Denom()))))
	}
	if digits, ends := x.FloatPrec(); ends {
		return parseNumber(x.FloatString(digits))
	}
	f, _ := x.Float64()
	return f
}

// calculateShort is calculate for numbers such as prices, which a power of ten turns into small integers.
func calculateShort(operator string, a, b any) (float64, bool) {
	_, isLongA := a.(json.Number)
	_, isLongB := b.(json.Number)
	f, g := floatOf(a), floatOf(b)
	for scale := 1.0; scale <= 1e6 && !isLongA && !isLongB; scale *= 10 {
		x, y := math.Round(f*scale), math.Round(g*scale)
		if x/scale != f || y/scale != g || math.Abs(x)+math.Abs(y) >= largestExact {
			continue
		}
		switch operator {
		case "+":
			return (x + y) / scale, true
		case "-":
			return (x - y) / scale, true
		case "*":
			return x * y / (scale * scale), math.Abs(x*y) < largestExact
		case "/":
			return x / y, true
		}
		return math.Mod(x, y) / scale, true
	}
	return 0, false
}

// rounded prepares a value for the functions of expr, which know neither long numbers nor those in texts.
func rounded(value any) any {
	if list, ok := value.([]any); ok {
		out := make([]any, len(list))
		for i, item := range list {
			out[i] = rounded(item)
		}
		return out
	}
	switch n := numberOf(value).(type) {
	case nil:
		return value
	case json.Number:
		return floatOf(n)
	default:
		return n
	}
}
