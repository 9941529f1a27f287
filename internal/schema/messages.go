package schema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// fieldPath is the way to a field, such as Order.items[].price. The path of a whole schema is nil.
type fieldPath struct {
	parent     *fieldPath
	sign, name string
}

func (p *fieldPath) field(name string) *fieldPath { return &fieldPath{p, ".", name} }

// element returns the path of the items of an array for "[]", and that of the values of a map for "{}".
func (p *fieldPath) element(sign string) *fieldPath { return &fieldPath{p, sign, ""} }

// String leaves out the middle of a long path.
func (p *fieldPath) String() string {
	const kept = 10 // steps at each end
	var steps []*fieldPath
	for ; p != nil; p = p.parent {
		steps = append(steps, p)
	}
	if len(steps) > 2*kept {
		steps = slices.Replace(steps, kept, len(steps)-kept, &fieldPath{sign: ".."})
	}
	var b strings.Builder
	for _, step := range slices.Backward(steps) {
		b.WriteString(step.sign + clipped(step.name))
	}
	return strings.TrimPrefix(b.String(), ".")
}

func (p *fieldPath) errorf(format string, args ...any) error {
	if p == nil {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s: %s", p, fmt.Sprintf(format, args...))
}

// errorAtOffset returns an error that names the line and the column of a byte.
func errorAtOffset(text string, offset int, format string, args ...any) error {
	before := text[:min(max(offset, 0), len(text))]
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]) + 1
	return fmt.Errorf("line %d, column %d: %s", strings.Count(before, "\n")+1, column, fmt.Sprintf(format, args...))
}

// clipped shortens a client's text for a message.
func clipped(s string) string {
	const most = 100
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "..."
}

func quoted(s string) string { return strconv.Quote(clipped(s)) }

// listed joins the first of n items.
func listed(n int, item func(i int) string) string {
	const most = 8
	var items []string
	for i := range min(n, most) {
		items = append(items, item(i))
	}
	if n > most {
		return fmt.Sprintf("%s and %d more", strings.Join(items, ", "), n-most)
	}
	return strings.Join(items, ", ")
}
