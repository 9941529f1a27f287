package filter

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// model is a value as a person understands it, in whichever way it is written.
type model struct {
	kind string // number, time, word or null
	size *big.Rat
}

func pick[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

// newModel returns a value, and one of its spellings in a filter and in JSON. Values are often equal or very close.
func newModel(rng *rand.Rand, kind string) (m model, typed, stored string) {
	step := rng.Int64N(3)
	switch m = (model{kind, big.NewRat(step, 1)}); kind {
	case "number":
		base, _ := new(big.Rat).SetString(pick(rng, "0", "-7.5", "9007199254740992", "9999999999999999.9997"))
		m.size.Add(base, m.size.Quo(m.size, big.NewRat(pick[int64](rng, 1, 10000), 1)))
		digits, _ := m.size.FloatPrec()
		typed = m.size.FloatString(digits + rng.IntN(2))
		stored = pick(rng, typed, typed, typed+"e0")
	case "time":
		at := time.Date(2026, 12, 17, 23, 59+int(step), 0, 0, time.UTC)
		typed = strconv.Quote(pick(rng, at.Format("2006-01-02T15:04:05.000Z"), at.Format("2006-01-02 15:04"),
			at.In(time.FixedZone("", -5*3600)).Format(time.RFC3339)))
		stored = typed
	case "word":
		typed = strconv.Quote("é/" + string(rune('a'+step)))
		stored = pick(rng, typed, fmt.Sprintf(`"\u00e9\/\u%04x"`, 'a'+step))
	default:
		typed, stored = "nil", "null"
	}
	return m, typed, pick(rng, stored, stored, `{"@type":"t","@value":`+stored+"}")
}

// A truth is -1 for false, 0 for undecided, and 1 for true.
func modelTruth(operator string, a, b model) int {
	sign := a.size.Cmp(b.size)
	switch {
	case (a.kind == "null" || b.kind == "null") && (operator == "==" || operator == "!="):
		sign = strings.Compare(a.kind, b.kind)
	case a.kind != b.kind || a.kind == "null":
		return 0
	}
	holds := map[string]bool{"==": sign == 0, "!=": sign != 0, "<": sign < 0, "<=": sign <= 0, ">": sign > 0,
		">=": sign >= 0}
	if holds[operator] {
		return 1
	}
	return -1
}

var modelPaths = []string{"a", "b.c", "key.a", "headers.h.a"}

// newCondition returns a filter, and its truth for the values at modelPaths.
func newCondition(rng *rand.Rand, kinds []string, depth int) (string, func([]model) int) {
	if depth == 0 {
		i, operator := rng.IntN(len(modelPaths)), pick(rng, "==", "!=", "<", "<=", ">", ">=")
		constant, typed, _ := newModel(rng, pick(rng, kinds...))
		if constant.kind == "null" {
			operator = pick(rng, "==", "!=")
		}
		return modelPaths[i] + " " + operator + " " + typed,
			func(m []model) int { return modelTruth(operator, m[i], constant) }
	}
	a, left := newCondition(rng, kinds, rng.IntN(depth))
	b, right := newCondition(rng, kinds, rng.IntN(depth))
	switch rng.IntN(4) {
	case 0:
		return "(" + a + " && " + b + ")", func(m []model) int { return min(left(m), right(m)) }
	case 1:
		return "(" + a + " or " + b + ")", func(m []model) int { return max(left(m), right(m)) }
	case 2:
		return "none([1], " + a + ")", func(m []model) int { return -left(m) }
	}
	return "!(" + a + ")", func(m []model) int { return -left(m) }
}

func TestFiltersAgreeWithASimpleEvaluator(t *testing.T) {
	for seed := range uint64(600) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// A number can stand for a time, and a time is also a text, so these do not meet here.
		kinds := pick(rng, []string{"number", "number", "word", "null"}, []string{"time", "time", "null"})
		text, truth := newCondition(rng, kinds, rng.IntN(4))
		f := afterSamples(t, Search{Text: text})
		for range 30 {
			models, stored := make([]model, len(modelPaths)), make([]string, len(modelPaths))
			for i := range models {
				models[i], _, stored[i] = newModel(rng, pick(rng, kinds...))
			}
			r := record(`{"a":`+stored[2]+"}", `{"c":1, "b" : {"c":`+stored[1]+`},"a": `+stored[0]+"}",
				`h={"a":`+stored[3]+"}")
			if want := truth(models) == 1; f.Matches(r) != want {
				t.Fatalf("seed %d: %s is %v for %q", seed, text, !want, stored)
			}
		}
	}
}

func TestCalculationsAreExact(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	number := func() *big.Rat {
		return big.NewRat(rng.Int64N(pick[int64](rng, 100, 1e8, 1e15, 1e18))-50, pick[int64](rng, 1, 100, 1e6, 1e9))
	}
	for range 5000 {
		a, b := number(), number()
		for operator, want := range map[string]*big.Rat{
			"+": new(big.Rat).Add(a, b), "-": new(big.Rat).Sub(a, b), "*": new(big.Rat).Mul(a, b),
		} {
			got := calculate(operator, parseNumber(a.FloatString(9)), parseNumber(b.FloatString(9)))
			if ratOf(got).Cmp(want) != 0 {
				t.Fatalf("%s %s %s is %v", a.FloatString(9), operator, b.FloatString(9), got)
			}
		}
	}
}
