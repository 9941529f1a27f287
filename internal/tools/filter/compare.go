package filter

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"klamm/internal/base/lazy"
)

// verdict is the result of a comparison. With the last two, neither it nor its opposite holds.
type verdict int

const (
	no verdict = iota
	yes
	void  // a side is null or missing, which is usual
	unfit // the sides are of kinds that cannot be compared, which the user is told
)

func verdictOf(holds bool) verdict {
	if holds {
		return yes
	}
	return no
}

func (v verdict) not() verdict {
	if v > yes {
		return v
	}
	return yes - v
}

// fieldless is the value of a field of something that can have none, such as a value that is not JSON. It is null, but
// it does not differ from anything, because nobody knows what that data means.
type fieldless struct{}

var textOperators = map[string]func(text, part string) bool{
	"contains": strings.Contains, "startsWith": strings.HasPrefix, "endsWith": strings.HasSuffix,
}

// comparison returns the function of an operator, or nil if that is not one that compares. It lacks matches.
func comparison(operator string) func(a, b any) verdict {
	switch operator {
	case "==":
		return equal
	case "!=":
		return func(a, b any) verdict { return equal(a, b).not() }
	case "<", "<=", ">", ">=":
		return func(a, b any) verdict { return order(operator, a, b) }
	case "in":
		return isIn
	}
	holds := textOperators[operator]
	if holds == nil {
		return nil
	}
	return func(a, b any) verdict {
		if _, isList := a.([]any); isList && operator == "contains" {
			return isIn(b, a)
		}
		sought, isText := textOf(b)
		if !isText {
			return withoutText(b)
		}
		if p, ok := a.(*part); ok && operator == "startsWith" && p.needsField(sought) {
			return unfit
		}
		return testText(a, func(text string) bool { return holds(text, sought) })
	}
}

// textOf returns a text, or the text of a number or of true and false.
func textOf(value any) (string, bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case *part:
		return v.text(), true
	case bool:
		return strconv.FormatBool(v), true
	}
	if n := numberOf(value); n != nil {
		return numberText(n), true
	}
	return "", false
}

func withoutText(value any) verdict {
	if value == nil {
		return no
	}
	return unfit
}

func testText(value any, holds func(string) bool) verdict {
	if p, ok := value.(*part); ok {
		return verdictOf(p.hasText(holds))
	}
	if text, ok := textOf(value); ok {
		return verdictOf(holds(text))
	}
	return withoutText(value)
}

// truthOf returns the verdict of a value that stands where a condition is expected.
func truthOf(value any) verdict {
	if value == nil {
		return void
	}
	return equal(value, true)
}

func equal(a, b any) verdict {
	if p, ok := a.(*part); ok {
		return p.equal(b)
	}
	if p, ok := b.(*part); ok {
		return p.equal(a)
	}
	if a == nil || b == nil {
		return verdictOf(isNull(a) && isNull(b))
	}
	switch x := a.(type) {
	case string:
		switch y := b.(type) {
		case string:
			return verdictOf(x == y || isSameMoment(x, y))
		case bool:
			return equal(b, a)
		}
	case bool:
		if y, ok := b.(bool); ok {
			return verdictOf(x == y)
		}
		if y, _ := b.(string); strings.EqualFold(y, "true") || strings.EqualFold(y, "false") {
			return verdictOf(x == strings.EqualFold(y, "true"))
		}
		return unfit
	case map[string]any:
		if y, ok := b.(map[string]any); ok {
			return verdictOf(isSameObject(x, y))
		}
	}
	if x, ok := listOf(a); ok {
		y, ok := listOf(b)
		if !ok {
			return unfit
		}
		same := len(x) == len(y)
		for i := 0; same && i < len(x); i++ {
			same = equal(x[i], y[i]) == yes
		}
		return verdictOf(same)
	}
	return order("==", a, b)
}

func isNull(value any) bool { return value == nil || value == fieldless{} }

func isSameMoment(a, b string) bool {
	x, ok := parseMoment(a)
	if !ok {
		return false
	}
	y, ok := parseMoment(b)
	return ok && compareMoments("==", x, y) == yes
}

// isSameObject compares the members of two objects. The name of the type only counts if both have one.
func isSameObject(a, b map[string]any) bool {
	size := func(object map[string]any) int {
		if _, ok := object[typeMember]; ok {
			return len(object) - 1
		}
		return len(object)
	}
	if size(a) != size(b) {
		return false
	}
	for name, x := range a {
		if y, ok := b[name]; ok && equal(x, y) != yes || !ok && name != typeMember {
			return false
		}
	}
	return true
}

// listOf also takes the lists of expr's functions, such as the []string of split.
func listOf(value any) ([]any, bool) {
	if list, ok := value.([]any); ok {
		return list, true
	}
	v := reflect.ValueOf(value)
	if v.Kind() != reflect.Slice {
		return nil, false
	}
	list := make([]any, v.Len())
	for i := range list {
		list[i] = v.Index(i).Interface()
	}
	return list, true
}

// isIn looks for an item of a list, or for the name of a member. A list is unfit if all its items are.
func isIn(item, all any) verdict {
	if p, ok := all.(*part); ok {
		all = p.value()
	}
	if list, ok := listOf(all); ok {
		unfits := 0
		for _, other := range list {
			switch equal(item, other) {
			case yes:
				return yes
			case unfit:
				unfits++
			}
		}
		if unfits > 0 && unfits == len(list) {
			return unfit
		}
		return no
	}
	if object, ok := all.(map[string]any); ok {
		return testText(item, func(name string) bool { _, ok := object[name]; return ok })
	}
	return withoutText(all)
}

// beginningOfTime matches a year, a month or an hour. As a text, it has the right order among times.
var beginningOfTime = lazy.Regexp(`^\d{4}(-\d\d(-\d\dT\d\d)?)?$`)

// order applies one of < <= > >=. It also applies == to what is not two texts.
func order(operator string, a, b any) verdict {
	if p, ok := a.(*part); ok {
		a = p.value()
	}
	if p, ok := b.(*part); ok {
		b = p.value()
	}
	if a == nil || b == nil {
		return void
	}
	x, isTimeA := momentOf(a)
	y, isTimeB := momentOf(b)
	if isTimeA && isTimeB {
		return compareMoments(operator, x, y)
	}
	m, n := numberOf(a), numberOf(b)
	s, isTextA := a.(string)
	t, isTextB := b.(string)
	switch {
	case m != nil && n != nil:
		return ordered(operator, compareNumbers(m, n))
	case isTextA && isTextB && (!isTimeA && !isTimeB || beginningOfTime().MatchString(s) ||
		beginningOfTime().MatchString(t)):
		return ordered(operator, strings.Compare(s, t))
	case isTimeA && n != nil:
		y, isTimeB = momentBeside(n, x)
	case isTimeB && m != nil:
		x, isTimeA = momentBeside(m, y)
	}
	if isTimeA && isTimeB {
		return compareMoments(operator, x, y)
	}
	if d, ok := a.(time.Duration); ok {
		if e, ok := b.(time.Duration); ok {
			return ordered(operator, cmp.Compare(d, e))
		}
	}
	return unfit
}

// ordered applies one of == < <= > >= to a result of cmp.Compare.
func ordered(operator string, sign int) verdict {
	if sign == 0 {
		return verdictOf(len(operator) == 2)
	}
	return verdictOf(operator[0] == '<' && sign < 0 || operator[0] == '>' && sign > 0)
}

// describe names the kind of a value, for a doubt.
func describe(value any) string {
	switch v := value.(type) {
	case *part:
		return describe(v.value())
	case nil:
		return "null"
	case fieldless:
		return "a field of something that is not a JSON object"
	case string:
		kind := "text"
		if m, ok := parseMoment(v); ok {
			kind = [...]string{zoned: "time", zoneless: "time", wholeDay: "date", timeOfDay: "time of day"}[m.kind]
		}
		return "the " + kind + " " + strconv.Quote(shortened(v, 40))
	case bool:
		return strconv.FormatBool(v)
	case time.Time:
		return "the time " + v.UTC().Format(time.RFC3339Nano)
	case time.Duration:
		return "the duration " + v.String()
	case map[string]any:
		return "an object"
	}
	if n := numberOf(value); n != nil {
		return "the number " + shortened(numberText(n), 40)
	}
	if _, ok := listOf(value); ok {
		return "a list"
	}
	return fmt.Sprintf("a %T", value)
}

// shortened returns about size bytes of a text.
func shortened(text string, size int) string {
	if len(text) <= size {
		return text
	}
	for size > 0 && !utf8.RuneStart(text[size]) {
		size--
	}
	return text[:size] + "…"
}
