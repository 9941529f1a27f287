package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// SchemaChoice chooses the schema for the keys or the values of a topic. Its zero value leaves that to the topic.
type SchemaChoice struct {
	Subject string
	Version int    // 0 for the latest
	Message string // of a Protobuf schema; "" for the one that a document names, or else the first
}

// Encoder encodes keys or values by one schema.
type Encoder struct {
	*schemas.Encoder
	// Subject is "" for a schema that records have named by its id.
	Subject string
	Version int
}

// String names the schema in a sentence.
func (e *Encoder) String() string {
	text := e.Schema.String()
	if e.Subject != "" {
		text = fmt.Sprintf("version %d of %s", e.Version, shell.Word(e.Subject))
	}
	if len(e.Others) > 0 {
		return "message " + e.Type + " in " + text
	}
	return text
}

// Misfit is the error for a key or a value that does not fit its schema.
type Misfit struct {
	Part   schemas.Part
	Schema *Encoder // nil if the schema is not known
	Reason error
	// HasRival is set if the document also fits another schema or message of the topic.
	HasRival bool
}

// Error names the schema and the field.
func (m *Misfit) Error() string {
	if _, isAmbiguous := errors.AsType[*schemas.Ambiguity](m.Reason); isAmbiguous {
		return fmt.Sprintf("the %s is ambiguous: %v", m.Part, m.Reason)
	}
	if m.Schema == nil {
		return fmt.Sprintf("the %s cannot be encoded: %v", m.Part, m.Reason)
	}
	return fmt.Sprintf("the %s does not fit %s: %v", m.Part, m.Schema, m.Reason)
}

// Unwrap returns the Reason.
func (m *Misfit) Unwrap() error { return m.Reason }

// partEncoder chooses the schema for each key or each value of a topic. In this order, it is
//
//  1. the one that the user has chosen,
//  2. the one that the record had when it was printed, if the topic takes that,
//  3. that of the type which the document names,
//  4. for a key, that of the topic's newest keys, because another id makes another key,
//  5. the latest version of the topic's subject, or else that of the topic's newest records.
//
// If the topic has several types, a document without the name of one must fit only one.
type partEncoder struct {
	registry *ops.Registry
	topic    string
	part     schemas.Part
	sample   *sampledPart
	request  ComposeRequest
	dialect  schemas.Dialect // of the present document

	isChosen    bool
	usual       *Encoder   // nil if the part is written as it is
	ofKeys      *Encoder   // for rule 4, or nil
	rivals      []*Encoder // for the other types of the sample
	findsByName bool       // a subject may have the name of a document's type

	byType    map[string]*Encoder     // nil for a type without a subject
	byPrinted map[printedKey]*Encoder // nil for a schema that the topic does not take
	versions  []sr.SubjectSchema      // of the subject, once they are needed
}

// printedKey identifies the schema of a printed record.
type printedKey struct {
	id                int
	guid, fingerprint string
}

const (
	// mostLookups limits the types for which a partEncoder asks the registry, if the topic seems to have no schemas.
	mostLookups = 100
	// mostKnown limits the types and the schemas that it remembers.
	mostKnown = 10_000
	// lookupTimeout limits the requests for one of them.
	lookupTimeout = time.Minute
)

func newPartEncoder(ctx context.Context, r ComposeRequest, part schemas.Part, choice SchemaChoice,
	s *sample) (*partEncoder, error) {
	e := &partEncoder{registry: r.Registry, topic: r.Read.Topic, part: part, request: r, sample: s.parts[part],
		isChosen: choice != SchemaChoice{}, byType: map[string]*Encoder{}, byPrinted: map[printedKey]*Encoder{}}
	if r.Registry == nil {
		return e, nil
	}
	subject, version := cmp.Or(choice.Subject, part.Subject(e.topic)), cmp.Or(choice.Version, ops.Latest)
	found, err := e.registry.API().SchemaByVersion(ctx, subject, version)
	switch isOff := ops.IsRegistryOff(err); {
	case err == nil:
		if e.usual, err = e.ofVersion(ctx, found, choice.Message); err != nil || e.isChosen {
			return e, err
		}
	case e.isChosen || !ops.IsAbsent(err):
		return nil, e.registry.NotRead(ctx, subject, version, err)
	case !e.sample.hasSchemas():
		e.findsByName = !isOff && s.isEmpty && part == schemas.ValuePart
		return e, nil
	}
	if err := e.sample.failure; err != nil {
		return nil, &ops.Error{Cause: err, Next: "Try again.",
			Text: fmt.Sprintf("could not read the schema of the newest %ss of %s: %v", part, e.topic, err)}
	}
	err = e.addSampled(ctx)
	e.findsByName = err == nil && e.usual.Format != schemas.JSON // its documents may have any member
	return e, err
}

func (e *partEncoder) ofVersion(ctx context.Context, found sr.SubjectSchema, message string) (*Encoder, error) {
	encoder, err := e.registry.Encoder(ctx, found, message)
	if err != nil {
		return nil, &ops.Error{Cause: err,
			Text: fmt.Sprintf("cannot encode with version %d of %s: %v", found.Version, shell.Word(found.Subject), err)}
	}
	return &Encoder{encoder, found.Subject, found.Version}, nil
}

func (e *partEncoder) ofID(ctx context.Context, s *schemas.Schema, message string) (*Encoder, error) {
	encoder, err := e.registry.EncoderOf(ctx, e.topic, e.part, s.ID, s.GUID, message)
	if err != nil {
		return nil, &ops.Error{Text: fmt.Sprintf("cannot encode with %s: %v", s, err), Cause: err}
	}
	return &Encoder{Encoder: encoder}, nil
}

// addSampled adds an encoder for each type of the sample, by the newest schema that has it.
func (e *partEncoder) addSampled(ctx context.Context) error {
	for i, t := range e.sample.types {
		isOfKeys := i == 0 && e.part == schemas.KeyPart
		isNew := t.name != "" && !slices.ContainsFunc(e.types(), func(other *Encoder) bool { return other.Type == t.name })
		if !isOfKeys && !isNew && e.usual != nil {
			continue
		}
		s, message := t.Schema, ""
		if s.Format == schemas.Protobuf {
			message = t.name
		}
		if !isOfKeys && e.usual != nil && slices.Contains(e.usual.Others, t.name) {
			s = e.usual.Schema
		}
		encoder, err := e.ofID(ctx, s, message)
		if err != nil {
			return err
		}
		if encoder.InHeader = t.inHeader; isOfKeys {
			e.ofKeys = encoder
		}
		if e.usual == nil {
			e.usual = encoder
		} else if isNew {
			e.rivals = append(e.rivals, encoder)
		}
	}
	return nil
}

// types returns the encoders for the types that the topic is known to have.
func (e *partEncoder) types() []*Encoder {
	if e.usual == nil {
		return nil
	}
	return append([]*Encoder{e.usual}, e.rivals...)
}

// mayEncode reports whether a part of a record can need encode. Most topics have no schemas.
func (e *partEncoder) mayEncode(data []byte, printed *schemas.Schema) bool {
	return e.registry != nil && data != nil &&
		(printed != nil || e.usual != nil || e.findsByName || e.sample.hasUnknownSchema())
}

// encode returns a field as it is stored, and its encoder. That is nil if the field stays as it is. printed is the
// schema that klamm consume has named for it, or nil.
func (e *partEncoder) encode(ctx context.Context, f schemas.Field,
	printed *schemas.Schema) (schemas.Field, *Encoder, error) {
	if !e.mayEncode(f.Data(), printed) || printed == nil && e.registry.IsEncoded(ctx, f) {
		return f, nil, nil
	}
	if e.dialect = e.request.Dialect; printed != nil {
		e.dialect = cmp.Or(e.request.PrintedDialect, e.dialect)
	}
	if printed != nil && !e.isChosen {
		switch encoder, err := e.ofPrinted(ctx, printed); {
		case err != nil:
			return f, nil, err
		case encoder != nil:
			encoder.InHeader = f.HasHeader()
			return e.with(encoder, f)
		case e.usual == nil:
			return f, nil, &Misfit{Part: e.part, Reason: fmt.Errorf("%s does not have its %s, and %s has no subject",
				e.registry, printed, e.topic)}
		}
	}
	switch encoder, err := e.ofType(ctx, f.Data()); {
	case err != nil:
		return f, nil, err
	case encoder != nil:
		return e.with(encoder, f)
	case e.usual == nil && e.sample.hasUnknownSchema() && f.SchemaID() == "":
		return f, nil, &Misfit{Part: e.part, Reason: fmt.Errorf("the newest %ss of %s have a schema, such as %s, "+
			"that klamm cannot read from a schema registry", e.part, e.topic, e.sample.unknownID)}
	case e.usual == nil:
		return f, nil, nil
	case e.ofKeys != nil && len(e.rivals) == 0:
		if encoded, _, err := e.with(e.ofKeys, f); err == nil {
			return encoded, e.ofKeys, nil
		}
	}
	return e.withOnlyFitting(f)
}

// encodeIn is encode for the part of a record, which it replaces.
func (e *partEncoder) encodeIn(ctx context.Context, rec *kgo.Record, printed *schemas.Schema) (*Encoder, error) {
	f, encoder, err := e.encode(ctx, e.part.Of(rec), printed)
	if encoder != nil {
		f.PutInto(rec)
	}
	return encoder, err
}

func (e *partEncoder) with(encoder *Encoder, f schemas.Field) (schemas.Field, *Encoder, error) {
	encoded, err := encoder.Encode(e.part, f.Data(), e.dialect)
	if err != nil {
		return f, nil, &Misfit{Part: e.part, Schema: encoder, Reason: err}
	}
	return encoded, encoder, nil
}

// withOnlyFitting encodes a document by the one type of the topic that it fits.
func (e *partEncoder) withOnlyFitting(f schemas.Field) (schemas.Field, *Encoder, error) {
	encoded, fitting, err := e.with(e.usual, f)
	for _, rival := range e.rivals {
		if _, isAmbiguous := errors.AsType[*schemas.Ambiguity](err); isAmbiguous {
			break
		}
		switch other, _, otherErr := e.with(rival, f); {
		case otherErr == nil && fitting != nil:
			return f, nil, &Misfit{e.part, fitting, schemas.TwoTypes(fitting.Encoder, rival.Encoder), true}
		case otherErr == nil:
			encoded, fitting, err = other, rival, nil
		}
	}
	return encoded, fitting, err
}

// unanswered returns the error for a lookup, unless the registry has said that it has no such thing for the user.
func (e *partEncoder) unanswered(err error) error {
	refusal, isRefusal := errors.AsType[*sr.ResponseError](err)
	if err == nil || ops.IsRegistryOff(err) || isRefusal && refusal.StatusCode < http.StatusInternalServerError {
		return nil
	}
	return e.registry.Failed("ask", "", err)
}

// ofType returns the encoder for the type that a document names, or nil.
func (e *partEncoder) ofType(ctx context.Context, document []byte) (encoder *Encoder, err error) {
	if !e.findsByName {
		return nil, nil
	}
	name := schemas.TypeIn(document)
	encoder, isKnown := e.byType[name]
	if name == "" || isKnown || len(e.byType) >= mostLookups && e.usual == nil {
		return encoder, nil
	}
	if i := slices.IndexFunc(e.types(), func(t *Encoder) bool { return t.Has(name) }); i >= 0 {
		encoder = e.types()[i]
	} else if encoder, err = e.ofSubjectFor(ctx, name); err != nil {
		return nil, err
	}
	if len(e.byType) < mostKnown {
		e.byType[name] = encoder
	}
	return encoder, nil
}

// ofSubjectFor returns the encoder of the subject that TopicRecordNameStrategy or RecordNameStrategy has for a type.
func (e *partEncoder) ofSubjectFor(ctx context.Context, name string) (*Encoder, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	subjects := []string{e.topic + "-" + name}
	// A subject with the name alone may well belong to other topics, or be a reference.
	if e.usual == nil && strings.Contains(name, ".") || e.usual != nil && e.usual.Subject == "" {
		subjects = append(subjects, name)
	}
	for _, subject := range subjects {
		found, err := e.registry.API().SchemaByVersion(ctx, subject, ops.Latest)
		if err == nil {
			if encoder, err := e.ofVersion(ctx, found, ""); err != nil || encoder.Has(name) {
				return encoder, err
			}
		}
		if err := e.unanswered(err); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// ofPrinted returns the encoder for the schema that a record had, or nil if the topic does not take that.
func (e *partEncoder) ofPrinted(ctx context.Context, printed *schemas.Schema) (encoder *Encoder, err error) {
	key := printedKey{printed.ID, printed.GUID, printed.Fingerprint}
	encoder, isKnown := e.byPrinted[key]
	if isKnown {
		return encoder, nil
	}
	if encoder, err = e.findPrinted(ctx, printed); err == nil && len(e.byPrinted) < mostKnown {
		e.byPrinted[key] = encoder
	}
	return encoder, err
}

// findPrinted does the work of ofPrinted. The record may come from another registry, so its id only counts together
// with its fingerprint.
func (e *partEncoder) findPrinted(ctx context.Context, printed *schemas.Schema) (_ *Encoder, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	hasSubject := e.usual != nil && e.usual.Subject != ""
	if hasSubject && e.versions == nil {
		if e.versions, err = e.registry.API().Schemas(ctx, e.usual.Subject); err != nil {
			return nil, e.registry.Failed("read", e.usual.Subject, err)
		}
	}
	version := slices.IndexFunc(e.versions, func(v sr.SubjectSchema) bool {
		return schemas.Fingerprint(v.Schema) == printed.Fingerprint
	})
	isSampled := func(t sampledType) bool { return t.Fingerprint == printed.Fingerprint }
	encoder, err := e.ofID(ctx, printed, "")
	switch isSame := err == nil && encoder.Fingerprint == printed.Fingerprint; {
	case isSame && (version >= 0 || !hasSubject || encoder.IsNamedByType || slices.ContainsFunc(e.sample.types, isSampled)):
		return encoder, nil
	case version >= 0:
		return e.ofVersion(ctx, e.versions[version], "")
	}
	return nil, e.unanswered(err)
}
