package schemadiff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"klamm/internal/schema"
)

// maxLines bounds the memory of a comparison, which may run inside a broker.
const maxLines = 50_000

var errTooLong = fmt.Errorf("has more than %d lines", maxLines)

// layout is a text in lines.
type layout struct {
	lines  []*line
	places []*place // each after its parent; the first is the whole schema
	open   []*line  // those whose brackets are not closed yet
}

type line struct {
	text    string // without indentation
	depth   int
	place   *place
	isFirst bool  // of its place
	opener  *line // has the bracket around it; nil at the top

	mark byte // + or -; 0 if both texts have it
	at   int  // its index among the lines of both texts
}

// lineKey is the same for lines that count as equal.
type lineKey struct {
	place int
	text  string
}

// key leaves out what a line only has because of its neighbours: the indentation and the comma.
func (l *line) key() lineKey { return lineKey{l.place.id, strings.TrimSuffix(l.text, ",")} }

// place is a part of a schema that has a name, such as a field.
type place struct {
	parent   *place
	name     string
	hasLines bool
	isType   bool // a named type of Avro, which is only in a path where a union has several
	isOneof  bool // which is not in the paths of its fields

	isHidden bool // it counts as its parent
	id       int  // the same for the same place in both texts
	isInBoth bool
	heading  *place // under which its lines are shown: itself, or the outermost one that came or went with it
}

func layOut(t schema.Type, text string) (*layout, error) {
	l := new(layout)
	root, text := l.newPlace(nil, ""), strings.TrimPrefix(text, "\ufeff")
	switch t {
	case schema.Protobuf:
		return l, l.addProtobuf(text, root)
	case schema.Avro:
		return l, l.addJSON(schema.WithoutAvroComments(text), spot{root, avroType})
	}
	return l, l.addJSON(text, spot{root, jsonSchema})
}

func (l *layout) newPlace(parent *place, name string) *place {
	p := &place{parent: parent, name: name}
	l.places = append(l.places, p)
	return p
}

func (l *layout) add(text string, p *place) {
	next := &line{text: text, depth: len(l.open), place: p, isFirst: !p.hasLines}
	if len(l.open) > 0 {
		next.opener = l.open[len(l.open)-1]
	}
	l.lines, p.hasLines = append(l.lines, next), true
}

func (l *layout) last() *line { return l.lines[len(l.lines)-1] }

// begin adds a line that opens a bracket.
func (l *layout) begin(text string, p *place) {
	l.add(text, p)
	l.open = append(l.open, l.last())
}

// end adds the line that closes the latest bracket.
func (l *layout) end(text string) {
	opener := l.open[len(l.open)-1]
	l.open = l.open[:len(l.open)-1]
	l.add(text, opener.place)
	l.last().opener = opener
}

// identify finds the places that two texts share.
func identify(before, after *layout) {
	places := slices.Concat(before.places, after.places)
	// A union with several named types in either text needs their names in both, or their fields would not match.
	for _, p := range places {
		p.isHidden = p.isType
	}
	number(places)
	types, hasSeveral := map[*place]int{}, map[int]bool{}
	for _, p := range places {
		if p.isType && p.name != "" {
			if types[p.parent]++; types[p.parent] > 1 {
				hasSeveral[p.id] = true
			}
		}
	}
	for _, p := range places {
		p.isHidden = p.isType && (p.name == "" || !hasSeveral[p.id])
	}
	number(places)
	before.findHeadings(after)
	after.findHeadings(before)
}

// number sets the ids of places.
func number(places []*place) {
	type key struct {
		parent int
		name   string
	}
	ids := map[key]int{}
	for _, p := range places {
		if p.isHidden {
			p.id = p.parent.id
		} else if p.parent != nil {
			p.id = numberOf(ids, key{p.parent.id, p.name})
		}
	}
}

func (l *layout) findHeadings(other *layout) {
	has := map[int]bool{}
	for _, p := range other.places {
		has[p.id] = true
	}
	for _, p := range l.places {
		p.isInBoth, p.heading = has[p.id], p
		if p.parent != nil && (p.isHidden || !p.parent.isInBoth) {
			p.heading = p.parent.heading
		}
	}
}

func (p *place) path() string {
	var names []string
	for at := p; at.parent != nil; at = at.parent {
		if !at.isHidden && (!at.isOneof || at == p) {
			names = append(names, at.spelling())
		}
	}
	slices.Reverse(names)
	return strings.Join(names, ".")
}

// spelling returns the name, in quotes if a path would be unclear otherwise. JSON allows any name for a property.
func (p *place) spelling() string {
	isUnclear := func(r rune) bool { return r == '.' && !p.isType || r == ' ' || r == '"' || !unicode.IsPrint(r) }
	if p.name == "" || strings.ContainsFunc(p.name, isUnclear) {
		return strconv.Quote(p.name)
	}
	return p.name
}
