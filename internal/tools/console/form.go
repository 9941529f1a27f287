package console

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"klamm/internal/base/textfile"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// form is the input of a change. A change can only read a field by adding it to its form, and the page shows the form
// with every preview and every refusal. So nothing that was typed gets lost.
type form struct {
	Title string // of the page while there is no plan
	Back  string // the page for people who decide against the change
	Next  string // the page after the change; "" for Back
	// NextAfterUndo is the page after the undo of the change; "" for Next.
	NextAfterUndo string
	Links         []button // to related previews and pages
	Fields        []*field
	// IsOpen keeps the fields in sight beside a plan, because people adjust them there.
	IsOpen bool
	// After is called when a plan has been carried out, also with an error. It may be nil.
	After func(*request, *change.Result, error)
	// Brokers are those of a reassignment, whose plan does not know them.
	Brokers []plannedBroker
	Changes *schemaChanges // of a new schema; nil for none

	typed url.Values
}

// planner makes the plan that a form asks for, or returns nil if the person has yet to fill it in. The client of the
// request is a new one, which has no cached answers.
type planner func(*request) (*change.Plan, error)

// button is a link that looks like a button.
type button struct{ Text, Address string }

// fieldKind is the control of a field.
type fieldKind string

const (
	lineField   fieldKind = ""
	textField   fieldKind = "textarea"
	choiceField fieldKind = "select"
	tickField   fieldKind = "checkbox"
	hiddenField fieldKind = "hidden"
)

// field is a field of a form.
type field struct {
	Name, Label, Hint, Placeholder string
	Kind                           fieldKind
	Options                        []option // of a choiceField
	Rows                           int      // of a textField
	IsRequired                     bool
	IsRare                         bool // it is folded away while it is empty
	HasFocus                       bool
	// Value is the text as it was typed, with LF for line ends. It starts as the default.
	Value string

	isTyped bool
}

type option struct{ Value, Text string }

// options returns options that show their values.
func options(values ...string) (all []option) {
	for _, v := range values {
		all = append(all, option{v, v})
	}
	return all
}

// add adds a field, and gives it what was typed.
func (f *form) add(x field) *field {
	if x.isTyped = f.typed.Has(x.Name); x.isTyped {
		x.Value = lineEnds.Replace(f.typed.Get(x.Name))
	}
	isChosen := func(o option) bool { return o.Value == x.Value }
	switch {
	case x.Kind != choiceField, slices.ContainsFunc(x.Options, isChosen):
	case x.Value == "" && len(x.Options) > 0: // as a browser shows it
		x.Value = x.Options[0].Value
	default: // the planner refuses it, or knows more than the list
		x.Options = append(slices.Clone(x.Options), option{x.Value, x.Value})
	}
	f.Fields = append(f.Fields, &x)
	return &x
}

// hidden adds a field that a link has filled in, and returns its exact text.
func (f *form) hidden(name string) string {
	f.Fields = append(f.Fields, &field{Name: name, Kind: hiddenField, Value: f.typed.Get(name)})
	return f.typed.Get(name)
}

// hiddenList is hidden for a field with several values.
func (f *form) hiddenList(name string) []string {
	for _, value := range f.typed[name] {
		f.Fields = append(f.Fields, &field{Name: name, Kind: hiddenField, Value: value})
	}
	return f.typed[name]
}

// remove takes a field out of the form, where the cluster's state makes it pointless.
func (f *form) remove(x *field) {
	f.Fields = slices.DeleteFunc(f.Fields, func(other *field) bool { return other == x })
}

// text returns the value without the white space around it, which people paste but do not mean.
func (x *field) text() string { return strings.TrimSpace(strings.TrimPrefix(x.Value, textfile.BOM)) }

// IsOn reports whether a tickField is ticked.
func (x *field) IsOn() bool { return x.Value != "" }

// propose gives a field a default that depends on the cluster, unless something was typed.
func (x *field) propose(value string) {
	if !x.isTyped {
		x.Value = value
	}
}

// number returns the value as a number above 0, or 0 if it is empty. what names it in an error.
func (x *field) number(what string) (int, error) {
	if x.text() == "" {
		return 0, nil
	}
	n, err := textfile.Int(x.text(), 32)
	if err != nil || n < 1 {
		return 0, badInput("Write 1 or more.", "%q is not %s", cut(x.text(), valueShown), what)
	}
	return int(n), nil
}

func badInput(next, format string, args ...any) error {
	return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf(format, args...), Next: next}
}

// editParameter in an address fills a form in without a preview.
const editParameter = "edit"

// errUnfilled reports that nobody has sent a form yet.
var errUnfilled = errors.New("the form is not filled in")

// check returns an error unless a plan can be made from the form.
func (f *form) check() error {
	if f.typed.Has(editParameter) {
		return errUnfilled
	}
	for _, x := range f.Fields {
		switch {
		case !x.IsRequired || x.text() != "":
		case !x.isTyped:
			return errUnfilled
		default:
			return badInput("", "the field %q is empty", x.Label)
		}
	}
	return nil
}

// values returns the texts of the fields, as a browser would send them again.
func (f *form) values() url.Values {
	all := url.Values{}
	for _, x := range f.Fields {
		all.Add(x.Name, x.Value)
	}
	return all
}

// isEdited reports whether a browser has sent other texts than those of the form.
func (f *form) isEdited(sent url.Values) bool {
	return slices.ContainsFunc(f.Fields, func(x *field) bool {
		if x.Kind == tickField {
			return sent.Has(x.Name) != x.IsOn()
		}
		return x.Kind != hiddenField && lineEnds.Replace(sent.Get(x.Name)) != x.Value
	})
}

func (f *form) fieldsOf(wanted func(*field) bool) []*field {
	return slices.DeleteFunc(slices.Clone(f.Fields), func(x *field) bool { return !wanted(x) })
}

func (x *field) isFolded() bool { return x.IsRare && x.Value == "" }

// Hidden returns the hidden fields.
func (f *form) Hidden() []*field {
	return f.fieldsOf(func(x *field) bool { return x.Kind == hiddenField })
}

// Shown returns the fields that are in sight.
func (f *form) Shown() []*field {
	return f.fieldsOf(func(x *field) bool { return x.Kind != hiddenField && !x.isFolded() })
}

// Folded returns the rare fields that are empty.
func (f *form) Folded() []*field { return f.fieldsOf((*field).isFolded) }
