package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	parser "klamm/internal/schema"
)

// fetch reads and compiles a schema.
func (r *Registry) fetch(ctx context.Context, ref reference) (s *Schema, c codec, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	found, err := r.find(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	if s = schemaOf(ref, found); s.Format == JSON {
		c = jsonCodec{title: s.title}
	} else if c, err = r.compile(ctx, s, r.contextOf(ctx, ref, found), found); err != nil {
		return nil, nil, err
	}
	s.IsNamedByType = ref.part != KeyPart && c.typeName() != "" && r.isNamedByType(ctx, ref, c)
	return s, c, nil
}

// compile compiles a schema of the context within, and notes its key in s.
func (r *Registry) compile(ctx context.Context, s *Schema, within string, found sr.Schema) (c codec, err error) {
	all := collector{client: r.client, seen: map[string]bool{}}
	if err := all.add(ctx, "", within, found); err != nil {
		return nil, err
	}
	c, s.key, err = r.compiled.compile(ctx, s.Format, all.sources)
	return c, err
}

// StoredText returns a new schema in the spelling that klamm's registry would store, so that it can be compared with
// stored ones.
func (r *Registry) StoredText(ctx context.Context, s sr.Schema) (string, error) {
	all := collector{client: r.client, seen: map[string]bool{}}
	if err := all.add(ctx, "", "", s); err != nil {
		return "", err
	}
	end, err := r.compiled.takeTurn(ctx)
	if err != nil {
		return "", err
	}
	defer end()
	parsed, err := parser.Parse(parser.Type(s.Type.String()), s.Schema, all.sources[:len(all.sources)-1], parser.Stored)
	if err != nil {
		return "", err
	}
	return parsed.Text(), nil
}

// isNamedByType reports whether a schema has a subject of RecordNameStrategy or TopicRecordNameStrategy. klamm's own
// registry shows a consumer those of its topics, but may hide the ones that are only named after a record.
func (r *Registry) isNamedByType(ctx context.Context, ref reference, c codec) bool {
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	if ref.guid != "" {
		ids, _ := r.client.SchemaIDsByGUID(ctx, ref.guid)
		if len(ids) == 0 {
			return false
		}
		ref.id = ids[0].ID
	}
	names := []string{c.typeName()}
	if protobuf, ok := c.(*protobufCodec); ok {
		names = fullNames(protobuf.records)
	}
	subjects, err := r.client.SubjectsByID(ctx, ref.id)
	return err == nil && len(subjects) == 0 && r.builtIn || slices.ContainsFunc(subjects, func(subject string) bool {
		return slices.Contains(names, subject[strings.LastIndexAny(subject, "-:")+1:])
	})
}

// find reads the text of a schema.
func (r *Registry) find(ctx context.Context, ref reference) (sr.Schema, error) {
	if ref.guid != "" {
		found, err := r.client.SchemaByGUID(ctx, ref.guid)
		return found.Schema, err
	}
	if r.builtIn { // it has no contexts
		return r.client.SchemaByID(ctx, ref.id)
	}
	found, err := r.client.SchemaByID(sr.WithParams(ctx, sr.Subject(ref.subject())), ref.id)
	// Producers may name subjects in other ways. Some registries then do not know the id under this one, or refuse it.
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok &&
		refused.StatusCode < http.StatusInternalServerError && ref.subject() != "" {
		return r.client.SchemaByID(ctx, ref.id)
	}
	return found, err
}

// contextOf returns the context of a schema as the prefix of subjects, such as ":.eu:". It returns "" for the default
// context, and for registries without contexts.
func (r *Registry) contextOf(ctx context.Context, ref reference, found sr.Schema) string {
	if len(found.References) == 0 || r.builtIn { // it only matters for references
		return ""
	}
	if ref.guid != "" {
		ids, _ := r.client.SchemaIDsByGUID(ctx, ref.guid)
		if len(ids) == 0 || slices.ContainsFunc(ids, func(id sr.ContextID) bool { return id.Context == "." }) {
			return ""
		}
		return ":" + ids[0].Context + ":"
	}
	versions, _ := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.Subject(ref.subject())), ref.id)
	if len(versions) == 0 {
		return ""
	}
	return contextPrefix(versions[0].Subject)
}

func contextPrefix(subject string) string {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		name, _, _ := strings.Cut(rest, ":")
		return ":." + name + ":"
	}
	return ""
}

// collector reads the references of a schema.
type collector struct {
	client  *sr.Client
	seen    map[string]bool
	sources []parser.Source // each after its references
	size    int
}

// add adds a schema of the context within. Its references belong to that, too, unless they name another.
func (c *collector) add(ctx context.Context, name, within string, s sr.Schema) error {
	c.seen[name] = true
	if c.size += len(s.Schema); c.size > parser.MaxBytes || len(c.seen) > parser.MaxReferences+1 {
		return fmt.Errorf("it has more than %d bytes or %d references", parser.MaxBytes, parser.MaxReferences)
	}
	for _, ref := range s.References {
		if c.seen[ref.Name] {
			continue
		}
		if contextPrefix(ref.Subject) == "" {
			ref.Subject = within + ref.Subject
		}
		// Records outlive the versions that their schemas refer to.
		found, err := c.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			return err
		}
		if err := c.add(ctx, ref.Name, contextPrefix(ref.Subject), found.Schema); err != nil {
			return err
		}
	}
	c.sources = append(c.sources, parser.Source{Name: name, Text: s.Schema})
	return nil
}
