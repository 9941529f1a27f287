package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/protocol/schema"
)

// candidate is the schema in the body of a request.
type candidate struct {
	*content // with the client's spelling
	// id and number are those that the client asks for; 0 for none.
	id, number int32
	parsed     schema.Schema // nil until it is needed
}

// candidate decodes the body. The references must exist, and the client must be allowed to read them.
func (r *request) candidate() (*candidate, error) {
	var body schemaValue
	all, err := r.decodeBody(&body, `{"schema":"\"string\""}, with the schema as a string`)
	if err != nil {
		return nil, err
	}
	switch firstUsed(all, "metadata", "schemaTagsToAdd", "ruleSet") {
	case "metadata", "schemaTagsToAdd":
		return nil, unsupported("metadata")
	case "ruleSet":
		return nil, unsupported("rule sets")
	}
	switch {
	case strings.TrimSpace(body.Schema) == "":
		return nil, Errorf(invalidSchema, `Invalid schema: the field "schema" of the body is missing or empty.`)
	case len(body.Schema) > schema.MaxBytes:
		return nil, Errorf(SchemaTooLarge, "The schema has %d bytes, and the limit is %d.", len(body.Schema), schema.MaxBytes)
	case len(body.References) > schema.MaxReferences:
		return nil, Errorf(invalidSchema, "Invalid schema: it has %d references, and the limit is %d.",
			len(body.References), schema.MaxReferences)
	}
	schemaType := cmp.Or(body.Type, schema.Avro)
	for i := range body.References {
		if err := r.checkReference(&body.References[i], schemaType); err != nil {
			return nil, err
		}
	}
	return &candidate{content: newContent(schemaType, body.Schema, body.References), id: max(body.ID, 0),
		number: max(body.Version, 0)}, nil
}

// checkReference checks a client's reference, and replaces latest by its number.
func (r *request) checkReference(ref *reference, want schema.Type) (err error) {
	if ref.Name == "" || len(ref.Name) > subjectMax || ref.Subject == "" {
		return Errorf(invalidSchema, "Invalid schema: each reference needs a name of up to %d bytes, a subject and a version.",
			subjectMax)
	}
	if ref.Subject, err = checkSubject(ref.Subject); err != nil {
		return err
	}
	// A schema that is registered again may refer to a version that was deleted softly since.
	v := pick(r.versionsOf(ref.Subject, ref.Version != latest), ref.Version)
	switch {
	case v == nil || !r.mayRead(v.place):
		return Errorf(invalidSchema, "Invalid schema: its reference %s names %v, which does not exist, or which the ACLs do "+
			"not allow you to read. Add that schema first.", ref.Name, ref.place)
	case v.schemaType != want:
		return Errorf(invalidSchema, "Invalid schema: it has the type %.20s, and its reference %s has the type %s.", want,
			ref.Name, v.schemaType)
	}
	ref.Version = v.Version
	return nil
}

// parse parses a schema with its direct and indirect references.
func (r *request) parse(c *content, strictness schema.Strictness) (schema.Schema, error) {
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	var sources []schema.Source
	seen := map[string]bool{}
	var add func(references []reference) error
	add = func(references []reference) error {
		for _, ref := range references {
			if seen[ref.Name] {
				continue
			}
			seen[ref.Name] = true
			v := r.at(ref.place)
			switch {
			case v == nil:
				return fmt.Errorf("its reference %s names %v, which does not exist", ref.Name, ref.place)
			case len(seen) > schema.MaxReferences:
				return fmt.Errorf("it has more than %d direct and indirect references", schema.MaxReferences)
			}
			if err := add(v.references); err != nil {
				return err
			}
			sources = append(sources, schema.Source{Name: ref.Name, Text: v.text})
		}
		return nil
	}
	if err := add(c.references); err != nil {
		return nil, err
	}
	return schema.Parse(c.schemaType, c.text, sources, strictness)
}

// parseCandidate sets c.parsed.
func (r *request) parseCandidate(c *candidate, strictness schema.Strictness) (err error) {
	if c.parsed, err = r.parse(c.content, strictness); err != nil {
		return cmp.Or(r.ctx.Err(), Errorf(invalidSchema, "Invalid %.20s schema: %v.", c.schemaType, err))
	}
	return nil
}

// normalizedHash returns the hash that all spellings of a schema share.
func normalizedHash(parsed schema.Schema, references []reference) guid {
	byName := func(a, b reference) int { return strings.Compare(a.Name, b.Name) }
	return hashOf(parsed.Normalized(), slices.SortedFunc(slices.Values(references), byName))
}

// find returns the last of some versions that has the candidate's schema in any spelling, or nil.
func (r *request) find(c *candidate, versions []*version) (*version, error) {
	for _, v := range slices.Backward(versions) {
		if v.equal(c.content) {
			return v, nil
		}
	}
	if c.parsed == nil { // a schema that another registry has let pass must still be found
		if err := r.parseCandidate(c, schema.Stored); err != nil {
			return nil, err
		}
	}
	want := normalizedHash(c.parsed, c.references)
	for _, v := range slices.Backward(versions) {
		if v.schemaType != c.schemaType {
			continue
		}
		if v.normalized.Load() == nil {
			parsed, err := r.parse(v.content, schema.Stored)
			if err != nil {
				continue // it equals no schema that can be parsed
			}
			v.normalized.Store(new(normalizedHash(parsed, v.references)))
		}
		if *v.normalized.Load() == want {
			return v, nil
		}
	}
	return nil, r.ctx.Err()
}
