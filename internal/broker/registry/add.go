package registry

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// lookUp finds a schema among the versions of a subject.
func (r *request) lookUp() (any, error) {
	versions, err := r.readable(r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, r.noSubject()
	}
	c, err := r.candidate()
	if err != nil {
		return nil, err
	}
	v, err := r.find(c, versions, nearest)
	if err != nil {
		return nil, err
	}
	if v == nil {
		return nil, Errorf(schemaNotFound, "Schema not found in subject '%s'.", r.subject)
	}
	return r.describe(v)
}

// add adds a version to a subject. Serializers register their schema at each start, so a schema that the subject
// already has is a lookup. It writes nothing, works in every mode, and needs only read permission.
func (r *request) add() (any, error) {
	what := "add a version to subject " + r.subject
	versions, err := r.readable(false)
	if err != nil {
		return nil, cmp.Or(r.requireFor(what, acl.Write), err)
	}
	c, err := r.candidate()
	if err != nil {
		return nil, err
	}
	refused := r.requireFor(what, acl.Write)
	if refused != nil && c.id == 0 && r.allowsAsDerived(acl.Write, r.subject, c.content) {
		refused = nil
	}
	if c.id == 0 {
		want := same
		if refused != nil || r.checkWritable() != nil {
			want = nearest
		}
		known, err := r.find(c, versions, want)
		if err != nil {
			return nil, err
		}
		if known != nil {
			return r.describe(known)
		}
	}
	if err := cmp.Or(refused, r.checkWritable()); err != nil {
		return nil, err
	}
	switch isImport := r.mode() == importMode; {
	case isImport && c.id == 0:
		return nil, Errorf(NotPermitted,
			"Subject %s is in IMPORT mode, so the schema needs an id. To end the import, set the mode to READWRITE.", r.subject)
	case isImport:
		return r.addImported(c)
	case c.id != 0:
		return nil, Errorf(NotPermitted, "Subject %s is not in IMPORT mode, so the request cannot set the schema's id.",
			r.subject)
	}
	return r.addNew(c)
}

func (r *request) addNew(c *candidate) (any, error) {
	v := &version{place: place{r.subject, r.nextNumber(r.subject)}}
	if c.number != 0 && c.number != v.Version {
		return nil, Errorf(invalidSchema, "The next version of subject %s is %d, not %d.", r.subject, v.Version, c.number)
	}
	problems, err := r.judge(c, r.comparedVersions())
	if err != nil {
		return nil, err
	}
	if len(problems) > 0 {
		return nil, Errorf(incompatibleSchema,
			"The schema is incompatible with subject %s, whose compatibility level is %s: %s.", r.subject,
			r.level(), strings.Join(problems, "; "))
	}
	text := c.parsed.Text()
	if r.normalizes() {
		text = c.parsed.Normalized()
	}
	v.content = newContent(c.schemaType, text, c.references)
	if v.id = r.idOf(v.content); v.id == 0 && !r.normalizes() {
		if v.id = r.idOf(newContent(c.schemaType, schema.OtherText(c.parsed), c.references)); v.id != 0 {
			v.content = r.contentOf(v.id)
		}
	}
	if v.id == 0 {
		earlier, err := r.find(c, r.versionsOf(r.subject, true), same) // a softly deleted version keeps its id
		if err != nil {
			return nil, err
		}
		if earlier != nil {
			v.id, v.content = earlier.id, earlier.content
		}
	}
	return r.adding(v)
}

// addImported adds a version with the id that it has in another registry. It keeps the spelling, on which the GUID
// depends, and checks no compatibility.
func (r *request) addImported(c *candidate) (any, error) {
	if err := r.parseCandidate(c, schema.Stored); err != nil {
		return nil, err
	}
	v := &version{place: place{r.subject, cmp.Or(c.number, r.nextNumber(r.subject))}, id: c.id,
		content: newContent(c.schemaType, c.text, c.references)}
	if isDescriptor := c.schemaType == schema.Protobuf && !strings.ContainsAny(c.text, ";{"); isDescriptor {
		v.content = newContent(c.schemaType, c.parsed.Text(), c.references)
	}
	if named := r.contentOf(c.id); named != nil {
		found, err := r.find(c, []*version{{content: named}}, same)
		if found == nil {
			return nil, cmp.Or(err, Errorf(NotPermitted, "The id %d already belongs to another schema.", c.id))
		}
		v.content = named
	}
	for _, old := range r.versionsOf(r.subject, true) {
		switch {
		case old.id == c.id && !old.deleted && (c.number == 0 || c.number == old.Version):
			return r.describe(old)
		case old.id != c.id && old.Version == v.Version:
			return nil, Errorf(NotPermitted, "The id of %v is %d. Delete that version permanently first.", old.place, old.id)
		case old.Version == v.Version:
			v = old.withDeleted(false)
		}
	}
	return r.adding(v)
}

// adding returns the change that adds a version. An id of 0 asks for a new one.
func (r *request) adding(v *version) (any, error) {
	switch {
	case v.Version <= 0 || v.Version == math.MaxInt32:
		return nil, Errorf(invalidVersion, "Subject %s has reached the highest possible version number.", r.subject)
	case len(v.text) > schema.MaxBytes:
		return nil, Errorf(SchemaTooLarge, "The schema has %d bytes after formatting, and the limit is %d.",
			len(v.text), schema.MaxBytes)
	}
	response, err := r.describe(v)
	if err != nil {
		return nil, err
	}
	return &Change{Subject: r.subject, What: fmt.Sprint("add ", v.place), ID: v.id, NeedsID: v.id == 0, Grows: true,
		Complete: func(id int32) ([]Record, klammapi.RegistryResponse) {
			added := *v
			added.id = cmp.Or(v.id, id)
			response.ID = added.id
			return []Record{added.record()}, respond(response)
		}}, nil
}
