package registry

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// importation is an import of a part of another registry that is being planned. Unlike the mode IMPORT, it takes many
// versions at once, also deleted ones, and leaves the registry open to applications. Like a load, it parses no schema.
type importation struct {
	*request
	dryRun  bool
	records []Record
	// The planned state, where it differs from the request's.
	newVersions map[place]*version
	newContents map[int32]*content
	newSettings map[settingKey]*setting
	// For the audit log.
	added    int
	replaced []string
}

// importPart handles klammapi.SchemaImportPath. It writes all of the body or nothing.
func (r *request) importPart() (any, error) {
	u := &importation{request: r, dryRun: r.flag("dryRun"), newVersions: map[place]*version{},
		newContents: map[int32]*content{}, newSettings: map[settingKey]*setting{}}
	if err := r.requireFor("import schemas", acl.AlterConfigs); err != nil { // as for the mode IMPORT
		return nil, err
	}
	var part klammapi.SchemaImport
	_, err := r.decodeBody(&part, `{"versions":[{"subject":"a","version":1,"id":1,"schema":"\"int\""}]}`)
	if err != nil {
		return nil, err
	}
	var verdicts klammapi.SchemaVerdicts
	if verdicts.Settings, err = planEach(u, part.Settings, u.planSetting); err != nil {
		return nil, err
	}
	if verdicts.Versions, err = planEach(u, part.Versions, u.planVersion); err != nil {
		return nil, err
	}
	highest := part.HighestID
	for id := range u.newContents {
		highest = max(highest, id)
	}
	if u.dryRun || len(u.records) == 0 && highest <= r.Stats().HighestID {
		return verdicts, nil
	}
	change := &Change{What: u.summary(highest), ID: highest, Grows: u.added > 0, Complete: writes(u.records, verdicts)}
	return change, u.checkOpen()
}

// planEach returns the verdicts of plan for some items. Only a dry run goes on after a refusal.
func planEach[T any](u *importation, items []T, plan func(T) (klammapi.SchemaVerdict, error)) (
	verdicts []klammapi.SchemaVerdict, _ error) {
	for _, item := range items {
		verdict, err := plan(item)
		switch refusal, isRefusal := errors.AsType[*Error](err); {
		case isRefusal && u.dryRun:
			verdict.Refusal = refusal.Message
		case err != nil:
			return nil, err
		case verdict.Effect == klammapi.ImportAdds:
			u.added++
		case verdict.Effect == klammapi.ImportReplaces:
			u.replaced = append(u.replaced, verdict.Change)
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, u.ctx.Err()
}

// about returns the request as one for a subject, or for the whole registry.
func (u *importation) about(subject string) *request {
	r := *u.request
	r.subject = subject
	return &r
}

// checkOpen refuses changes while the whole registry is read-only. The mode of a subject does not count, because an
// earlier import may have brought it.
func (u *importation) checkOpen() error { return u.about("").checkWritable() }

// mayChange checks that the client may change a subject with an operation.
func (u *importation) mayChange(subject string, op acl.Operation) error {
	return cmp.Or(u.about(subject).requireFor("import "+scopeOf(subject), op), u.checkOpen())
}

// checkImportedSubject is checkSubject for a name that must stay as it is.
func checkImportedSubject(subject string) error {
	plain, err := checkSubject(subject)
	if err == nil && plain != subject {
		return Errorf(invalidSubject, "The name of subject %s must not begin with the default context.", subject)
	}
	return err
}

// summary describes the change for the audit log.
func (u *importation) summary(highest int32) string {
	const shown = 20 // of the replacements, because a line has a limit
	what := fmt.Sprintf("import %d versions and settings", u.added)
	if highest > 0 {
		what += fmt.Sprintf(", with ids up to %d", highest)
	}
	what = strings.Join(append([]string{what}, u.replaced[:min(len(u.replaced), shown)]...), "; ")
	if len(u.replaced) > shown {
		what += fmt.Sprintf("; and %d more such changes", len(u.replaced)-shown)
	}
	return what
}
