// Package schemadiff shows how the texts of two schemas differ, field by field.
//
// Each text is laid out in lines of one format, and each line knows the place to which it belongs. Those lines are
// compared. So the writer's formatting does not matter, and no type of schema needs a comparison of its own. Whether a
// change is compatible is a question for package schema.
package schemadiff

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"klamm/internal/schema"
)

const (
	maxShown  = 256 << 10 // bytes of a Difference
	maxParts  = 500
	maxIndent = 40 // levels
	around    = 3  // unchanged lines on each side of a changed one
)

// Difference is what has changed between two schemas. They do not differ if it is zero.
type Difference struct {
	Parts []Part
	IsCut bool // more has changed than Parts has
	// Unknown is the reason why the texts could not be compared, as a sentence.
	Unknown string
}

// Part is what has changed in one field, or in another place that has a name.
type Part struct {
	// Path is such as amount.cents. In Protobuf it begins with the message or enum. It is empty for what belongs to the
	// schema as a whole.
	Path   string
	Change Change
	Lines  []Line
}

// Change is what has happened to a Part.
type Change string

// A field that is added or removed has all of its own fields in its Part.
const (
	Added   Change = "added"
	Removed Change = "removed"
	Moved   Change = "moved"
	Changed Change = "changed"
)

// Line is a line of a Part.
type Line struct {
	Mark string // +, -, a space for an unchanged line, or @ for omitted ones
	Text string
}

// Compare returns the difference between two texts of a type of the registry's API: AVRO, PROTOBUF or JSON. It needs no
// references. A registry rewrites a Protobuf schema, so compare a stored one with the Text of a parsed new one.
func Compare(schemaType, before, after string) Difference {
	var layouts [2]*layout
	for i, text := range []string{before, after} {
		var err error
		if layouts[i], err = layOut(schema.Type(schemaType), text); err != nil {
			return Difference{Unknown: fmt.Sprintf("The %s schema %v.", []string{"first", "second"}[i], err)}
		}
	}
	identify(layouts[0], layouts[1])
	return describe(merge(layouts[0].lines, layouts[1].lines))
}

// AddReferences adds a Part if the references of the two schemas differ. Two versions can differ in nothing else.
func (d *Difference) AddReferences(before, after []string) {
	var lines []Line
	add := func(mark string, these, others []string) {
		others = slices.Sorted(slices.Values(others))
		for _, ref := range these {
			if _, stays := slices.BinarySearch(others, ref); !stays {
				lines = append(lines, Line{mark, "reference " + ref})
			}
		}
	}
	add("-", before, after)
	add("+", after, before)
	if len(lines) > 0 {
		d.Parts = slices.Insert(d.Parts, 0, Part{Change: Changed, Lines: lines})
	}
}

// merge marks the lines that only one text has, and returns the lines of both in one order.
func merge(before, after []*line) (all []*line) {
	keep := func() {
		before[0].at, after[0].at = len(all), len(all)
		all, before, after = append(all, after[0]), before[1:], after[1:]
	}
	take := func(from *[]*line, mark byte) {
		l := (*from)[0]
		l.mark, l.at = mark, len(all)
		all, *from = append(all, l), (*from)[1:]
	}
	numbers, total := map[lineKey]int{}, len(before)
	script := string(diff.Diff("a", numbered(before, numbers), "b", numbered(after, numbers)))
	_, script, _ = strings.Cut(script, "+++ b\n")
	for step := range strings.Lines(script) {
		switch step[0] {
		case '@':
			var first int                             // of the following lines in before, from 1
			_, _ = fmt.Sscanf(step, "@@ -%d", &first) // the format is fixed
			for total-len(before) < first-1 {
				keep()
			}
		case '-':
			take(&before, '-')
		case '+':
			take(&after, '+')
		default:
			keep()
		}
	}
	for len(before) > 0 {
		keep()
	}
	return all
}

// numbered returns a text with a number for each line, which equal lines share.
func numbered(lines []*line, numbers map[lineKey]int) (text []byte) {
	for _, l := range lines {
		text = append(strconv.AppendInt(text, int64(numberOf(numbers, l.key())), 10), '\n')
	}
	return text
}

// numberOf returns the number of a key, from 1, and gives a new key the next one.
func numberOf[K comparable](numbers map[K]int, key K) int {
	if numbers[key] == 0 {
		numbers[key] = len(numbers) + 1
	}
	return numbers[key]
}

// describe groups the marked lines by their places, in the order of their first change.
func describe(all []*line) (d Difference) {
	var order []*place
	changed := map[int][]*line{}
	for _, l := range all {
		if l.mark == 0 {
			continue
		}
		p := l.place.heading
		if changed[p.id] == nil {
			order = append(order, p)
		}
		changed[p.id] = append(changed[p.id], l)
	}
	room := maxShown
	for _, p := range order {
		if d.IsCut = d.IsCut || len(d.Parts) == maxParts; d.IsCut {
			break
		}
		part := Part{Path: p.path(), Change: changeOf(p, changed[p.id])}
		room -= len(part.Path)
		for l := range withContext(all, changed[p.id]) {
			if d.IsCut = len(l.Text) >= room; d.IsCut {
				l.Text = strings.ToValidUTF8(l.Text[:max(room, 0)], "") + "…"
			}
			part.Lines, room = append(part.Lines, l), room-len(l.Text)-len("+ \n")
			if d.IsCut {
				break
			}
		}
		d.Parts = append(d.Parts, part)
	}
	return d
}

func changeOf(p *place, changed []*line) Change {
	keys := map[byte][]lineKey{}
	for _, l := range changed {
		keys[l.mark] = append(keys[l.mark], l.key())
	}
	switch {
	case !p.isInBoth && changed[0].mark == '+':
		return Added
	case !p.isInBoth:
		return Removed
	case p.parent != nil && slices.Equal(keys['-'], keys['+']) && changed[0].isFirst:
		return Moved
	}
	return Changed
}

// withContext yields the changed lines of a place, its lines near them, and those that open their brackets.
func withContext(all, changed []*line) iter.Seq[Line] {
	var shown []int
	for _, l := range changed {
		shown = append(shown, l.at)
		if l.opener != nil {
			shown = append(shown, l.opener.at)
		}
		for _, near := range all[max(l.at-around, 0):min(l.at+around+1, len(all))] {
			if near.mark == 0 && near.place.id == l.place.id {
				shown = append(shown, near.at)
			}
		}
	}
	slices.Sort(shown)
	shown = slices.Compact(shown)
	margin := all[shown[0]].depth
	for _, at := range shown {
		margin = min(margin, all[at].depth)
	}
	return func(yield func(Line) bool) {
		for i, at := range shown {
			if i > 0 && at > shown[i-1]+1 && !yield(Line{Mark: "@"}) {
				return
			}
			l := all[at]
			if !yield(Line{string(cmp.Or(l.mark, ' ')), strings.Repeat("  ", min(l.depth-margin, maxIndent)) + l.text}) {
				return
			}
		}
	}
}
