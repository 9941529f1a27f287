// Package schemaimport copies another schema registry into klamm's own.
package schemaimport

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/chunk"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/tools/ops"
)

// importPartBytes is the size of one request of an import. Other changes of the registry wait for it.
const importPartBytes = 512 << 10

// Options are the options of an import.
type Options struct {
	Timeout time.Duration // of each request
	// Progress is called for each item of a step, by one goroutine at a time.
	Progress func(step string, done, all int)
}

// Plan is the plan to copy another registry into klamm's own.
type Plan struct {
	Subjects int `json:"subjects"` // that the source has
	Versions int `json:"versions"`
	// HighestID is that of the source. New ids will be above it.
	HighestID  int32  `json:"highestId"`
	SourceMode string `json:"sourceMode,omitempty"` // of the whole source, which is not copied

	AddedVersions int `json:"addedVersions"`
	AddedSettings int `json:"addedSettings"`
	// Unlisted counts the added versions of UnlistedSubject.
	Unlisted int `json:"unlisted"`
	// Locked are the subjects that get a mode in which they take no new schemas.
	Locked []string `json:"locked,omitempty"`
	// Replaced describes each change of something that klamm has, as a command.
	Replaced []string `json:"replaced,omitempty"`
	// Refused is all that is not copied.
	Refused []Remark `json:"refused,omitempty"`
	// Unparsed are the versions that klamm serves as they are, but cannot parse.
	Unparsed []Remark `json:"unparsed,omitempty"`
	// OnlyHere are the versions of klamm that the source lacks. They stay.
	OnlyHere []klammapi.SubjectVersion `json:"onlyHere,omitempty"`

	options  Options
	settings []klammapi.ImportedSetting // to write
	versions []klammapi.ImportedVersion
}

// Remark is a fact about some versions of a subject, about a subject, or about the whole source.
type Remark struct {
	Subject  string  `json:"subject,omitempty"`
	Versions []int32 `json:"versions,omitempty"`
	Reason   string  `json:"reason"` // sentences
}

// remarkOn returns a remark on one version, or on none for 0.
func remarkOn(subject string, version int32, reason string) Remark {
	if version == 0 {
		return Remark{Subject: subject, Reason: reason}
	}
	return Remark{subject, []int32{version}, reason}
}

// joinRemarks sorts remarks, and joins those that only differ in their versions.
func joinRemarks(all []Remark) (joined []Remark) {
	slices.SortFunc(all, func(a, b Remark) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), slices.Compare(a.Versions, b.Versions),
			cmp.Compare(a.Reason, b.Reason))
	})
	at := map[[2]string]int{}
	for _, r := range all {
		key := [2]string{r.Subject, r.Reason}
		if i, ok := at[key]; ok {
			joined[i].Versions = append(joined[i].Versions, r.Versions...)
		} else {
			at[key], joined = len(joined), append(joined, r)
		}
	}
	return joined
}

// NewPlan reads a source, and asks klamm's own registry what it would take. It changes nothing.
func NewPlan(ctx context.Context, r *ops.Registry, source *ops.Registry, o Options) (*Plan, error) {
	p := &Plan{options: o}
	if _, err := sendPart(ctx, r, klammapi.SchemaImport{}, true, o.Timeout); err != nil { // before the long read
		return nil, err
	}
	s := &schemaSource{Registry: source, Options: o}
	if err := s.read(ctx); err != nil {
		return nil, err
	}
	p.Subjects, p.Versions, p.HighestID, p.SourceMode = len(s.subjects), len(s.versions), s.highestID, s.mode
	p.settings, p.versions = s.settings, s.ordered()
	p.Refused = s.refused
	verdicts, err := send(ctx, r, p, true)
	if err != nil {
		return nil, err
	}
	stored := p.apply(verdicts)
	if p.Unparsed, err = unparsed(ctx, s, stored); err != nil {
		return nil, err
	}
	p.Refused, p.Unparsed = joinRemarks(p.Refused), joinRemarks(p.Unparsed)
	p.OnlyHere, err = versionsOutside(ctx, r, s)
	return p, err
}

// versionsOutside returns the versions that a source lacks, unless they are deleted.
func versionsOutside(ctx context.Context, r *ops.Registry, s *schemaSource) (all []klammapi.SubjectVersion, _ error) {
	limited, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	subjects, err := r.SubjectNames(limited)
	if err != nil {
		return nil, err
	}
	err = readEach(ctx, s, "Comparing klamm's subjects", subjects, func(ctx context.Context, subject string) error {
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()
		var numbers []int32
		err := r.API().Do(ctx, http.MethodGet, "/subjects/"+subjectInPath(subject)+"/versions", nil, &numbers)
		for _, number := range numbers {
			if at := (klammapi.SubjectVersion{Subject: subject, Version: number}); s.versions[at] == nil {
				s.locked(func() { all = append(all, at) })
			}
		}
		if hasStatus(err, http.StatusNotFound) { // it was just deleted
			return nil
		}
		return r.Failed("read", subject, err)
	})
	slices.SortFunc(all, klammapi.SubjectVersion.Compare)
	return all, err
}

// Run writes all that a plan has not refused. After an error, a new plan has the rest.
func Run(ctx context.Context, r *ops.Registry, p *Plan) error {
	verdicts, err := send(ctx, r, p, false)
	if done := len(verdicts.Settings) + len(verdicts.Versions); err != nil && done > 0 {
		return ops.InPart(err, "the import has stopped after %d of %d changes, and continues if you repeat the command", done,
			len(p.settings)+len(p.versions))
	}
	return err
}

// send sends the settings and the versions of a plan in parts. With an error, it returns the earlier verdicts.
func send(ctx context.Context, r *ops.Registry, p *Plan, dryRun bool) (all klammapi.SchemaVerdicts, _ error) {
	var parts []klammapi.SchemaImport
	for _, some := range chunk.BySize(p.settings, importPartBytes, encodedSize) {
		parts = append(parts, klammapi.SchemaImport{Settings: some})
	}
	for _, some := range chunk.BySize(p.versions, importPartBytes, encodedSize) {
		parts = append(parts, klammapi.SchemaImport{Versions: some})
	}
	if parts == nil {
		parts = make([]klammapi.SchemaImport, 1)
	}
	// The highest id comes first, so that no application gets one of the source during an import, or after a part of one.
	parts[0].HighestID = p.HighestID
	step := "Writing versions and settings"
	if dryRun {
		step = "Checking versions and settings"
	}
	for _, part := range parts {
		verdicts, err := sendPart(ctx, r, part, dryRun, p.options.Timeout)
		if err != nil {
			return all, err
		}
		all.Settings, all.Versions = append(all.Settings, verdicts.Settings...), append(all.Versions, verdicts.Versions...)
		p.options.Progress(step, len(all.Settings)+len(all.Versions), len(p.settings)+len(p.versions))
	}
	return all, nil
}

// encodedSize returns the bytes of an item in a list, as registryTransport sends it.
func encodedSize[T any](item T) int {
	encoded, _ := json.Marshal(item) // it was decoded from JSON
	_ = (*jsontext.Value)(&encoded).Format()
	return len(encoded) + 1
}

func sendPart(ctx context.Context, r *ops.Registry, part klammapi.SchemaImport, dryRun bool, timeout time.Duration) (
	verdicts klammapi.SchemaVerdicts, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ctx = sr.WithParams(ctx, sr.RawParams(url.Values{"dryRun": {fmt.Sprint(dryRun)}}))
	err := r.API().Do(ctx, http.MethodPost, klammapi.SchemaImportPath, part, &verdicts)
	switch {
	case hasStatus(err, http.StatusNotFound):
		return verdicts, &ops.Error{Kind: ops.Failed, Cause: err, Next: "Upgrade all brokers first. See: klamm broker list",
			Text: "the broker that leads topic _schemas runs klamm 0.6.0, which cannot import a registry"}
	case hasStatus(err, http.StatusForbidden) && dryRun: // the ACLs of subjects are in the verdicts
		needs := &klammapi.Rule{Operation: "alter-configs", Kind: "cluster", Name: acl.ClusterName}
		return verdicts, ops.NotPermitted("import schemas", needs, err)
	case hasStatus(err, http.StatusForbidden):
		return verdicts, &ops.Error{Kind: ops.Denied, Cause: err, Text: "the ACLs have changed during the import",
			Next: "--dry-run names the missing ones."}
	}
	return verdicts, r.Failed("import into", "", err)
}
