package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/schema"
)

// Trouble is something that another registry has stored, and that does not work here as it did there.
type Trouble struct {
	Subject string // "" if it has none
	Where   string
	Reason  string // with the next step
}

// Examination is the result of Examine.
type Examination struct {
	Troubles []Trouble // sorted
	Pending  int       // versions that are not parsed yet
}

// Examine looks for troubles. It parses about a number of bytes of the schemas that no earlier call has parsed.
func (s *State) Examine(ctx context.Context, parsed *schema.Cache, bytes int) (e Examination) {
	r := &request{State: s, ctx: ctx, Caller: Caller{Parsed: parsed}, hasTurn: true}
	add := func(subject string, where any, format string, args ...any) {
		e.Troubles = append(e.Troubles, Trouble{subject, fmt.Sprint(where), fmt.Sprintf(format, args...)})
	}
	for _, versions := range s.subjects.All() {
		for _, v := range versions {
			switch isKnown, err := r.examine(v.content, &bytes); {
			case !isKnown:
				e.Pending++
			case !r.ownsID(v):
				uses, _ := s.uses.Get(v.id)
				add(v.Subject, v.place,
					"its id %d belongs to another schema, that of %v, so producers cannot use it. Delete it permanently",
					v.id, uses[0])
			case err != nil && !v.deleted:
				add(v.Subject, v.place,
					"klamm serves its text, but cannot parse it: %v. A new version needs the compatibility level NONE", err)
			}
		}
	}
	for key, value := range s.settings.All() {
		subject := strings.TrimPrefix(key.subject, allContexts)
		if name := lackedSetting(value.fields); name != "" && !hasContext(subject) {
			add(subject, scopeOf(subject), "klamm does not support its setting %s, and so refuses new versions. %s", name,
				removal(subject))
		}
	}
	for key, reason := range s.skipped.All() {
		add("", "the record "+key, "it is skipped: %s", reason)
	}
	slices.SortFunc(e.Troubles, func(a, b Trouble) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Where, b.Where))
	})
	return e
}

// examine returns the reason why no version can be compared with a schema. It subtracts the bytes that it parses.
func (r *request) examine(c *content, bytes *int) (isKnown bool, _ error) {
	if err := c.examined.Load(); err != nil {
		return true, *err
	}
	if *bytes <= 0 || r.ctx.Err() != nil {
		return false, nil
	}
	sources, err := r.sourcesOf(c)
	if err != nil {
		return true, err
	}
	*bytes -= len(c.text)
	for _, source := range sources {
		*bytes -= len(source.Text)
	}
	var parsed schema.Schema
	if len(sources) > 0 { // the cache compiles them once
		parsed, err = r.parse(c, schema.Stored)
	} else { // most schemas are never needed again, and would push others out
		parsed, err = schema.Parse(c.schemaType, c.text, nil, schema.Stored)
	}
	if isPassing(err) {
		return false, nil
	}
	if err == nil {
		err = schema.Incomparable(parsed)
	}
	c.examined.Store(&err)
	return true, err
}
