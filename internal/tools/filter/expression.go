package filter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/compiler"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/vm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// expression is a compiled expression about records.
//
// A condition that cannot be decided for a record is neither true nor false, as in SQL. So its opposite does not hold
// either, and no record is selected because something has failed. Another alternative can still match.
type expression struct {
	holds  func() bool // for fields.record
	glance glance      // may be nil
	fields *usedFields
	// isProse is set if the filter is also a text, as not paid is. Then a missing field decides nothing.
	isProse bool
	zone    *time.Location // see Search.Zone

	checked   int        // records
	troubles  []*trouble // in the order of the text
	pending   []*trouble // of the present record
	zoneDoubt string     // see noteZone
}

// trouble is a condition that may be impossible to decide.
type trouble struct {
	text     string
	reason   string // for one of the records; "" if it is from an earlier step of the search
	happened bool   // to a record that was left out
}

// compileExpression returns an ops.Error if the expression is beyond the bounds, and another error for a mistake.
func compileExpression(s Search) (*expression, error) {
	tree, err := parseExpression(s.Text)
	if err != nil {
		return nil, err
	}
	if s.Bounded {
		b := &bounds{}
		if ast.Walk(&tree, b); b.refused != "" {
			return nil, &ops.Error{Kind: ops.Usage, Text: "the console does not evaluate " + b.refused + " in a filter",
				Next: "Use klamm consume --filter, which does. To search for a text, write it in quotes."}
		}
	}
	if err := checkTypes(s.Text); err != nil {
		return nil, err
	}
	e := &expression{fields: fieldsOf(s.Text, tree), glance: glanceAt(tree), zone: cmp.Or(s.Zone, time.UTC)}
	if e.isProse = !mustBeExpression().MatchString(s.Text) && isProse(tree); e.isProse {
		e.glance = e.fields.glance()
	}
	e.holds, err = newTranslator(e, tree).condition(tree, true)
	return e, err
}

func (e *expression) matches(r *kgo.Record) bool {
	e.checked++
	e.fields.begin(r, e.checked)
	if e.glance != nil && !isSample(e.checked) && !e.glance(r.Value) { // noteZone needs the samples
		return false
	}
	e.pending = e.pending[:0]
	if e.holds() {
		return true
	}
	for _, t := range e.pending {
		t.happened = true
	}
	return false
}

// condition returns a function that reports whether a node has a certain result. It runs the operands of && and ||
// separately, because an error ends a run.
func (t *translator) condition(node ast.Node, want bool) (func() bool, error) {
	switch n := node.(type) {
	case *ast.UnaryNode:
		if isNot(n) {
			return t.condition(n.Node, !want)
		}
	case *ast.BinaryNode:
		if isAnd(n) || isOr(n) {
			left, leftErr := t.condition(n.Left, want)
			right, rightErr := t.condition(n.Right, want)
			if isAnd(n) == want {
				return func() bool { return left() && right() }, cmp.Or(leftErr, rightErr)
			}
			return func() bool { return left() || right() }, cmp.Or(leftErr, rightErr)
		}
	}
	e, trouble := t.expression, t.troubleOf(node)
	t.translate(&node, want)
	program, err := compiler.Compile(&parser.Tree{Node: node}, t.config)
	var machine vm.VM
	return func() bool {
		e.fields.metNull = false
		result, err := machine.Run(program, nil)
		if err != nil && !e.fields.metNull && !errors.Is(err, errUndecided) {
			e.note(trouble, func() string { return reasonOf(err) })
		}
		return err == nil && result == want
	}, err
}

func isNot(n *ast.UnaryNode) bool  { return n.Operator == "!" || n.Operator == "not" }
func isAnd(n *ast.BinaryNode) bool { return n.Operator == "&&" || n.Operator == "and" }
func isOr(n *ast.BinaryNode) bool  { return n.Operator == "||" || n.Operator == "or" }

func reasonOf(err error) string {
	text := err.Error()
	if e, ok := errors.AsType[*file.Error](err); ok {
		text = e.Message
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, shortened(text, longestName))
}

// note records that a condition cannot be decided for the present record.
func (e *expression) note(t *trouble, reason func() string) {
	if (!t.happened || t.reason == "") && !slices.Contains(e.pending, t) {
		t.reason, e.pending = reason(), append(e.pending, t)
	}
}

// noteZone looks whether a time without a zone, which the user has typed, meets one with a zone.
func (e *expression) noteZone(typed moment, text string, other any) {
	if p, ok := other.(*part); ok {
		other = p.text()
	}
	m, ok := momentOf(other)
	if !ok || m.kind != zoned {
		return
	}
	_, own := typed.In(e.zone).Zone()
	_, theirs := m.Zone()
	if _, isText := other.(string); own != 0 || isText && theirs != 0 {
		zone := m.Location()
		if own != 0 {
			zone = e.zone
		}
		t := typed.Time
		there := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone)
		e.zoneDoubt = fmt.Sprintf("%q has no time zone, so it counts as UTC. For another zone, write %q.", text,
			there.Format(time.RFC3339Nano))
	}
}

func (e *expression) doubts(found bool) []string {
	var doubts []string
	if !e.isProse || !found && (hasSigns(e.fields.text) || e.fields.anySeen()) {
		doubts = e.fields.doubts(e.checked)
	}
	for _, t := range e.troubles {
		if t.happened && (!e.isProse || !found) {
			text := "Some records are left out because " + t.text + " cannot be decided for them"
			if t.reason != "" {
				text += ": " + t.reason
			}
			doubts = append(doubts, text+".")
		}
	}
	if e.zoneDoubt != "" {
		doubts = append(doubts, e.zoneDoubt)
	}
	return doubts
}

func (e *expression) facts() []*bool {
	facts := e.fields.facts()
	for _, t := range e.troubles {
		facts = append(facts, &t.happened)
	}
	return facts
}
