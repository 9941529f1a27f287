package schema

import (
	"cmp"
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// The limits of a number.
const (
	jsonMaxDigits   = 1000
	jsonMaxExponent = 999_999_999
)

// jsonNumber is the exact number sign × digits × 10^exponent. A float64 would confuse large integers, and a big.Rat
// would take 400 MB for 1e999999999. Equal numbers are equal structs.
type jsonNumber struct {
	sign     int
	digits   string // without zeros at either end
	exponent int
}

// parseJSONNumber parses a literal whose syntax is valid.
func parseJSONNumber(literal string) (jsonNumber, error) {
	n := jsonNumber{sign: 1}
	if rest, ok := strings.CutPrefix(literal, "-"); ok {
		n.sign, literal = -1, rest
	}
	if i := strings.IndexAny(literal, "eE"); i >= 0 {
		n.exponent, _ = strconv.Atoi(literal[i+1:]) // it saturates
		literal = literal[:i]
	}
	whole, fraction, _ := strings.Cut(literal, ".")
	if len(whole)+len(fraction) > jsonMaxDigits || n.exponent > jsonMaxExponent || n.exponent < -jsonMaxExponent {
		return n, fmt.Errorf("a number may have at most %d digits and an exponent up to %d", jsonMaxDigits, jsonMaxExponent)
	}
	digits := strings.TrimLeft(whole+fraction, "0")
	n.digits = strings.TrimRight(digits, "0")
	n.exponent += len(digits) - len(n.digits) - len(fraction)
	if n.digits == "" {
		return jsonNumber{}, nil
	}
	return n, nil
}

func (v *jsonValue) number() jsonNumber {
	n, _ := parseJSONNumber(v.literal) // the reader has checked it
	return n
}

func (n jsonNumber) kind() jsonKind {
	if n.exponent < 0 {
		return jsonFraction
	}
	return jsonInteger
}

// magnitude is the number of digits before the decimal point.
func (n jsonNumber) magnitude() int { return len(n.digits) + n.exponent }

func (n jsonNumber) compare(m jsonNumber) int {
	return cmp.Or(cmp.Compare(n.sign, m.sign),
		n.sign*cmp.Or(cmp.Compare(n.magnitude(), m.magnitude()), strings.Compare(n.digits, m.digits)))
}

// isMultipleOf reports whether n divided by the positive m is an integer.
func (n jsonNumber) isMultipleOf(m jsonNumber, budget *jsonBudget) bool {
	if n.sign == 0 || n.exponent < m.exponent {
		return n.sign == 0
	}
	budget.spend(4 + len(n.digits) + len(m.digits))
	a, _ := new(big.Int).SetString(n.digits, 10)
	b, _ := new(big.Int).SetString(m.digits, 10)
	// Further zeros cannot help, since b has fewer factors 2 and 5 than bits.
	zeros := big.NewInt(int64(min(n.exponent-m.exponent, b.BitLen())))
	a.Mul(a, zeros.Exp(big.NewInt(10), zeros, nil))
	return a.Mod(a, b).Sign() == 0
}

func (n jsonNumber) String() string {
	const zeros = 20 // more are written as an exponent
	sign := ""
	if n.sign < 0 {
		sign = "-"
	}
	point := n.magnitude()
	switch {
	case n.sign == 0:
		return "0"
	case n.exponent > zeros || point < -zeros:
		return sign + n.digits + "e" + strconv.Itoa(n.exponent)
	case n.exponent >= 0:
		return sign + n.digits + strings.Repeat("0", n.exponent)
	case point > 0:
		return sign + n.digits[:point] + "." + n.digits[point:]
	}
	return sign + "0." + strings.Repeat("0", -point) + n.digits
}

// jsonBound is a minimum or a maximum.
type jsonBound struct {
	number    jsonNumber
	side      int // 1 if larger numbers are allowed, and -1 if smaller ones are
	exclusive bool
}

func (b jsonBound) allows(n jsonNumber) bool {
	c := b.side * n.compare(b.number)
	return c > 0 || c == 0 && !b.exclusive
}

func (b jsonBound) String() string {
	words := [2]string{"at most ", "less than "}
	if b.side > 0 {
		words = [2]string{"at least ", "more than "}
	}
	if b.exclusive {
		return words[1] + clipped(b.number.String())
	}
	return words[0] + clipped(b.number.String())
}

// implies reports whether all numbers within b are within other.
func (b jsonBound) implies(other jsonBound) bool {
	return b.side == other.side && (other.allows(b.number) || b.exclusive && b.number == other.number)
}

// tightened returns the same limit for the numbers of a kind: an integer that is more than 0 is at least 1.
func (b jsonBound) tightened(kind jsonKind, budget *jsonBudget) jsonBound {
	n := b.number
	switch {
	case kind == jsonFraction:
		b.exclusive = b.exclusive || n.kind() == jsonInteger
		return b
	case n.kind() == jsonInteger && !b.exclusive || n.magnitude() >= jsonMaxDigits:
		return b
	}
	budget.spend(8 + max(n.magnitude(), 0))
	whole := new(big.Int) // rounded towards zero
	if n.magnitude() > 0 {
		whole.SetString((n.digits + strings.Repeat("0", max(n.exponent, 0)))[:n.magnitude()], 10)
		whole.Mul(whole, big.NewInt(int64(n.sign)))
	}
	if n.kind() == jsonInteger || n.sign == b.side {
		whole.Add(whole, big.NewInt(int64(b.side)))
	}
	n, _ = parseJSONNumber(whole.String()) // it has at most jsonMaxDigits
	return jsonBound{number: n, side: b.side}
}
