package ops

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// Latest stands for the newest version of a subject.
const Latest = -1

// SchemaVersion is one version of a subject.
type SchemaVersion struct {
	Subject    string            `json:"subject" col:"SUBJECT,name"`
	Version    int               `json:"version" col:"VERSION"`
	ID         int               `json:"id" col:"ID"`
	Type       string            `json:"type" col:"TYPE"` // AVRO, PROTOBUF or JSON
	References []SchemaReference `json:"references,omitempty" col:"REFERENCES,wide"`
	Schema     string            `json:"schema,omitempty"` // lists leave it out
}

// SchemaReference is the name by which a schema refers to a version of another subject.
type SchemaReference sr.SchemaReference

// String returns the reference as klamm schema add takes it.
func (r SchemaReference) String() string {
	return fmt.Sprintf("%s=%s:%d", r.Name, r.Subject, r.Version)
}

// ParseReference reads NAME=SUBJECT:VERSION, or NAME=SUBJECT for its latest version. A subject may have colons, too.
func (r *Registry) ParseReference(ctx context.Context, text string) (ref sr.SchemaReference, err error) {
	if ref.Name, ref.Subject, _ = strings.Cut(text, "="); ref.Name == "" || ref.Subject == "" {
		return ref, badInput("", "the reference %s: want NAME=SUBJECT:VERSION", shell.Word(text))
	}
	version := Latest
	if colon := strings.LastIndexByte(ref.Subject, ':'); colon > 0 {
		if n, err := strconv.ParseUint(ref.Subject[colon+1:], 10, 31); err == nil && n > 0 {
			ref.Subject, version = ref.Subject[:colon], int(n)
		}
	}
	found, err := r.Version(ctx, ref.Subject, version)
	ref.Version = found.Version
	return ref, err
}

// FittedSchema returns a schema without its indentation if it is too large with it. That of klamm schema show can
// double the size. Smaller ones keep their lines, which errors name.
func FittedSchema(text string) string {
	if compact := new(bytes.Buffer); len(text) > klammapi.SchemaMax && json.Compact(compact, []byte(text)) == nil {
		return compact.String()
	}
	return text
}

func versionOf(s sr.SubjectSchema) SchemaVersion {
	v := SchemaVersion{Subject: s.Subject, Version: s.Version, ID: s.ID, Type: s.Type.String(), Schema: s.Schema.Schema}
	for _, ref := range s.References {
		v.References = append(v.References, SchemaReference(ref))
	}
	return v
}

// SubjectNames returns the subjects that the client may read, sorted.
func (r *Registry) SubjectNames(ctx context.Context) ([]string, error) {
	names, err := r.API().Subjects(ctx)
	slices.Sort(names)
	return names, r.Failed("list the subjects of", "", err)
}

// schemasAtOnce limits the response to one request for a list, which has the text of each schema.
const schemasAtOnce = 500

// Subjects returns the latest version of each subject that matches a pattern, or all versions, without their text.
func (r *Registry) Subjects(ctx context.Context, pattern string, allVersions bool) ([]SchemaVersion, error) {
	prefixes, err := r.prefixesOf(ctx, pattern)
	all := []SchemaVersion{}
	for i := 0; err == nil && i < len(prefixes); i++ {
		all, err = r.appendVersions(ctx, all, prefixes[i], allVersions)
	}
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(v SchemaVersion) bool { return !klammapi.Matches(pattern, v.Subject) })
	order := func(a, b SchemaVersion) int { return cmp.Or(cmp.Compare(a.Subject, b.Subject), a.Version-b.Version) }
	slices.SortFunc(all, order)
	return slices.CompactFunc(all, func(a, b SchemaVersion) bool { return order(a, b) == 0 }), nil
}

// fewSubjects is the most subjects whose schemas are asked for one by one.
const fewSubjects = 20

// prefixesOf returns prefixes that cover the subjects of a pattern, and few others.
func (r *Registry) prefixesOf(ctx context.Context, pattern string) ([]string, error) {
	prefix := pattern
	if at := strings.IndexAny(pattern, "*?"); at >= 0 {
		prefix = pattern[:at]
	}
	if strings.HasPrefix(prefix, ":") { // the registry would take that for a context
		return []string{""}, nil
	}
	if prefix == strings.TrimSuffix(pattern, "*") {
		return []string{prefix}, nil
	}
	names, err := r.SubjectNames(ctx)
	names = slices.DeleteFunc(names, func(name string) bool { return !klammapi.Matches(pattern, name) })
	if len(names) > fewSubjects {
		return []string{prefix}, err
	}
	return names, err
}

// appendVersions adds the versions of the subjects with a prefix. Some registries return all.
func (r *Registry) appendVersions(ctx context.Context, all []SchemaVersion, prefix string,
	allVersions bool) ([]SchemaVersion, error) {
	seen := map[sr.SubjectVersion]bool{}
	for offset := 0; ; offset += schemasAtOnce {
		params := []sr.Param{sr.Offset(offset), sr.Limit(schemasAtOnce)}
		if prefix != "" {
			params = append(params, sr.SubjectPrefix(prefix))
		}
		if !allVersions {
			params = append(params, sr.LatestOnly)
		}
		page, err := r.API().AllSchemas(sr.WithParams(ctx, params...))
		if err != nil {
			return nil, r.Failed("list the subjects of", "", err)
		}
		before := len(all)
		for _, s := range page {
			if key := (sr.SubjectVersion{Subject: s.Subject, Version: s.Version}); !seen[key] {
				seen[key], s.Schema.Schema = true, ""
				all = append(all, versionOf(s))
			}
		}
		if len(page) != schemasAtOnce || len(all) == before { // some registries ignore the limit and the offset
			return all, nil
		}
	}
}

// Versions returns the numbers of a subject's versions, ascending.
func (r *Registry) Versions(ctx context.Context, subject string) ([]int, error) {
	versions, err := r.API().SubjectVersions(ctx, subject)
	slices.Sort(versions)
	return versions, r.NotRead(ctx, subject, Latest, err)
}

// Version returns one version of a subject, or the Latest.
func (r *Registry) Version(ctx context.Context, subject string, version int) (SchemaVersion, error) {
	found, err := r.API().SchemaByVersion(ctx, subject, version)
	return versionOf(found), r.NotRead(ctx, subject, version, err)
}

// LatestOf returns the latest version of a subject. It returns nil if there is none, also while the registry is off.
func (r *Registry) LatestOf(ctx context.Context, subject string) (*SchemaVersion, error) {
	found, err := r.API().SchemaByVersion(ctx, subject, Latest)
	if IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, r.Failed("read", subject, err)
	}
	return new(versionOf(found)), nil
}

// NotRead is Failed for a read of a subject. It names what exists instead.
func (r *Registry) NotRead(ctx context.Context, subject string, version int, err error) error {
	switch RegistryCode(err) {
	case sr.ErrSubjectNotFound.Code:
		names, _ := r.SubjectNames(ctx) // only for a suggestion
		e := missing("subject", subject, names).(*Error)
		e.Next = cmp.Or(e.Next, "See the subjects: klamm schema list")
		return e
	case sr.ErrVersionNotFound.Code:
		return noVersion(subject, version)
	}
	return r.Failed("read", subject, err)
}

func noVersion(subject string, version int) error {
	return &Error{Kind: NotFound, Text: fmt.Sprintf("subject %s has no version %d", shell.Word(subject), version),
		Next: "See its versions: " + shell.Command("klamm schema list", subject, shell.Option("--versions"))}
}

// AddedSchema is the outcome of AddSchema.
type AddedSchema struct {
	Subject string `json:"subject" col:"SUBJECT,name"`
	Version int    `json:"version,omitempty"` // 0 in the preview of a new version, like ID
	ID      int    `json:"id,omitempty"`
	Existed bool   `json:"existed"` // the subject had this schema already
}

// AddSchema adds a version to a subject, unless it has that schema. With dry, it only checks the schema.
func (r *Registry) AddSchema(ctx context.Context, subject string, s sr.Schema, dry bool) (AddedSchema, error) {
	api, added := r.API(), AddedSchema{Subject: subject}
	found, err := api.LookupSchema(ctx, subject, s)
	if err == nil {
		return AddedSchema{subject, found.Version, found.ID, true}, nil
	}
	if RegistryCode(err) == 0 { // the next request has the better message for any refusal
		return added, r.Failed("add the schema to", subject, err)
	}
	if dry {
		return added, r.checkSchema(ctx, subject, s)
	}
	if added.ID, err = api.RegisterSchema(ctx, subject, s, -1, -1); err != nil {
		if RegistryCode(err) == sr.ErrIncompatibleSchema.Code { // only the check has a message for each field
			if refusal := r.checkSchema(ctx, subject, s); Protected.Is(refusal) {
				return added, refusal
			}
		}
		return added, r.Failed("add the schema to", subject, err)
	}
	found, _ = api.LookupSchema(ctx, subject, s) // the schema is added in any case
	added.Version = found.Version
	return added, nil
}

// checkSchema returns an error of the kind Protected if the subject's level rules out a schema.
func (r *Registry) checkSchema(ctx context.Context, subject string, s sr.Schema) error {
	const asForAnAdd = -2 // the versions that the level names
	check, err := r.API().CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, asForAnAdd, s)
	if check.Is || RegistryCode(err) == sr.ErrSubjectNotFound.Code { // other registries have no verdict for a new subject
		return nil
	}
	if err != nil {
		return r.Failed("check the schema for", subject, err)
	}
	e := &Error{Kind: Protected, Text: "the schema is incompatible with subject " + shell.Word(subject)}
	if level, err := r.Level(ctx, subject); err == nil {
		e.Text += ", whose level is " + level.Level
	}
	for _, reason := range check.Messages {
		e.Next += "\n- " + shell.Clean(reason)
	}
	e.Next += "\nChange the schema, or see the other levels: klamm schema compatibility --help"
	return e
}

// DeletedSchemas is the outcome of a deletion in the registry, or its preview.
type DeletedSchemas struct {
	Subject   string `json:"subject" col:"SUBJECT,name"`
	Versions  []int  `json:"versions"`
	Permanent bool   `json:"permanent"`
	Undo      string `json:"undo,omitempty"` // the id for klamm undo
	// LastID is the id of the last of the versions. It tells a subject from a later one with as many.
	LastID int `json:"-"`

	version int  // 0 for all
	isLive  bool // some of the versions are not marked as deleted
}

// PlanDeletion returns what the deletion of a version would delete, or that of the whole subject if version is 0.
func (r *Registry) PlanDeletion(ctx context.Context, subject string, version int, permanent bool) (*DeletedSchemas, error) {
	d := &DeletedSchemas{Subject: subject, Permanent: permanent, version: version}
	live, err := r.Versions(ctx, subject)
	d.Versions, d.isLive = live, len(live) > 0
	if permanent && (err == nil || NotFound.Is(err)) {
		if all, allErr := r.Versions(sr.WithParams(ctx, sr.ShowDeleted), subject); allErr == nil || err == nil {
			d.Versions, err = all, allErr
		}
	}
	if err != nil {
		return nil, err
	}
	if version != 0 {
		if !slices.Contains(d.Versions, version) {
			return nil, noVersion(subject, version)
		}
		d.Versions, d.isLive = []int{version}, slices.Contains(live, version)
	}
	if n := len(d.Versions); n > 0 {
		last, _ := r.Version(sr.WithParams(ctx, sr.ShowDeleted), subject, d.Versions[n-1]) // the deletion does not need it
		d.LastID = last.ID
	}
	return d, r.checkUnreferenced(ctx, d)
}

// referencesChecked limits the versions whose references a preview asks for. The registry checks all.
const referencesChecked = 20

// checkUnreferenced refuses a deletion that the registry would refuse, because a schema that stays refers to a version.
func (r *Registry) checkUnreferenced(ctx context.Context, d *DeletedSchemas) error {
	for _, version := range d.Versions[max(len(d.Versions)-referencesChecked, 0):] {
		users, _ := r.API().SchemaReferences(ctx, d.Subject, version) // the user may not see them
		for _, u := range users {
			if u.Subject != d.Subject || !slices.Contains(d.Versions, u.Version) {
				return &Error{Kind: Failed, Text: fmt.Sprintf("version %d of %s cannot be deleted, because version %d of %s "+
					"refers to it", version, shell.Word(d.Subject), u.Version, shell.Word(u.Subject)),
					Next: "Delete that one first."}
			}
		}
	}
	return nil
}

// Delete carries out a deletion. The API only removes versions permanently that are marked as deleted.
func (r *Registry) Delete(ctx context.Context, d *DeletedSchemas) error {
	ctx = context.WithValue(ctx, undoKey{}, &d.Undo)
	remove := func(how sr.DeleteHow) (err error) {
		if d.version == 0 {
			_, err = r.API().DeleteSubject(ctx, d.Subject, how)
		} else {
			err = r.API().DeleteSchema(ctx, d.Subject, d.version, how)
		}
		return r.Failed("delete", d.Subject, err)
	}
	if d.isLive {
		if err := remove(sr.SoftDelete); err != nil {
			return err
		}
	}
	if !d.Permanent {
		return nil
	}
	err := remove(sr.HardDelete)
	if err != nil && d.isLive {
		return InPart(err, "the versions are deleted, but not permanently")
	}
	return err
}

// Levels are the levels of compatibility.
var Levels = []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}

// Level is the compatibility level of a subject, or the default of the registry.
type Level struct {
	Subject   string `json:"subject,omitempty"`
	Level     string `json:"level" col:"LEVEL,name"`
	Inherited bool   `json:"inherited"` // the subject has the registry's default
}

// Meaning says what the level guarantees.
func (l Level) Meaning() string {
	direction, isTransitive := strings.CutSuffix(l.Level, "_TRANSITIVE")
	others := "the previous version"
	if isTransitive {
		others = "all earlier versions"
	}
	return map[string]string{
		"BACKWARD": "A new version can read the records of " + others + ".",
		"FORWARD":  "The records of a new version can be read with " + others + ".",
		"FULL":     "A new version and " + others + " can read each other's records.",
		"NONE":     "New versions are not compared with earlier ones.",
	}[direction]
}

// Level returns the level of a subject, which need not exist, or the default if subject is "".
func (r *Registry) Level(ctx context.Context, subject string) (Level, error) {
	found, inherited := r.API().Compatibility(ctx, subject)[0], false
	if subject != "" && RegistryCode(found.Err)/100 == http.StatusNotFound {
		found, inherited = r.API().Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0], true
	}
	return Level{subject, found.Level.String(), inherited}, r.Failed("read", subject, found.Err)
}

// SetLevel sets the level of a subject, or the default if subject is "". The level "" removes the setting.
func (r *Registry) SetLevel(ctx context.Context, subject, level string) error {
	if level == "" {
		err := r.API().ResetCompatibility(ctx, subject)[0].Err
		if RegistryCode(err)/100 == http.StatusNotFound { // it has none
			return nil
		}
		return r.Failed("set the level of", subject, err)
	}
	var change sr.SetCompatibility
	if err := change.Level.UnmarshalText([]byte(level)); err != nil {
		return err
	}
	return r.Failed("set the level of", subject, r.API().SetCompatibility(ctx, change, subject)[0].Err)
}
