package registry

import (
	"cmp"
	"slices"
	"strings"

	"klamm/internal/schema"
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
	if body.ID <= 0 { // Confluent's serializer for Go sends a public import twice. An import keeps its GUID
		seen := map[reference]bool{}
		body.References = slices.DeleteFunc(body.References, func(ref reference) (repeated bool) {
			repeated, seen[ref] = seen[ref], true
			return repeated
		})
	}
	c := &candidate{content: newContent(schemaType, body.Schema, body.References), id: max(body.ID, 0),
		number: max(body.Version, 0)}
	c.skipsEntries = schemaType == schema.Protobuf && r.skipsEntries()
	return c, nil
}

// skipsEntries is schema.Input.SkipsEntries for the client. Java says so by normalize=true; a subject's setting of that
// name does not change how it counts. Confluent's client for JavaScript sends the same descriptor as Python, so only
// its name tells. Its older releases have that of their HTTP library.
func (r *request) skipsEntries() bool {
	return r.flag("normalize") || strings.HasPrefix(r.Agent, "javascript/") || strings.HasPrefix(r.Agent, "axios/")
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
