package console

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemadiff"
)

const (
	subjectsShown   = 50
	subjectsAtOnce  = 4         // that a list reads from the registry
	versionsShown   = 60        // as buttons
	schemaShown     = 256 << 10 // bytes of an indented schema
	schemaLineLimit = 10_000
)

// schemaAddress returns the page of a subject's version, or of its latest one for 0.
func schemaAddress(subject string, version int) string {
	if version == 0 {
		return "/schemas/" + url.PathEscape(subject)
	}
	return fmt.Sprintf("/schemas/%s?version=%d", url.PathEscape(subject), version)
}

// schemaType returns the usual name of a type of the registry's API.
func schemaType(name string) string {
	for _, t := range schemaTypes {
		if t.Value == name {
			return t.Text
		}
	}
	return name
}

type schemasPage struct {
	Count, Matches int
	Filter         string
	Rows           []ops.SchemaVersion // with only the subject if it could not be read
	First, Next    string              // addresses; "" for none
	Default        ops.Level           // empty if it is unknown
	IsOwn          bool                // it is the cluster's registry, which the console can change
	Guarded        bool                // see guardsSubjects
}

func schemaList(r *request) (any, error) {
	names, err := r.visibleSubjects()
	if err != nil {
		return nil, withoutRegistry(err)
	}
	p := schemasPage{Count: len(names), Filter: strings.TrimSpace(r.query("filter")), Guarded: r.guardsSubjects(),
		IsOwn: r.registry == nil}
	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.Contains(strings.ToLower(name), strings.ToLower(p.Filter))
	})
	p.Matches = len(names)
	skip, _ := strconv.Atoi(r.query("skip")) // anything else is the first page
	skip = min(max(skip, 0), len(names))
	if skip > 0 {
		p.First = "/schemas?" + queryOf(map[string]string{"filter": p.Filter})
	}
	if names = names[skip:]; len(names) > subjectsShown {
		names = names[:subjectsShown]
		p.Next = "/schemas?" + queryOf(map[string]string{"filter": p.Filter, "skip": strconv.Itoa(skip + subjectsShown)})
	}
	registry := r.registryOf(r.session)
	p.Rows = make([]ops.SchemaVersion, len(names))
	var reads errgroup.Group
	reads.SetLimit(subjectsAtOnce)
	for i, name := range names {
		reads.Go(func() error {
			if latest, _ := registry.LatestOf(r.part, name); latest != nil { // the list is useful without it
				p.Rows[i] = ops.SchemaVersion{Version: latest.Version, ID: latest.ID, Type: latest.Type}
			}
			p.Rows[i].Subject = name
			return nil
		})
	}
	if level, err := registry.Level(r.part, ""); err == nil {
		p.Default = level
	}
	return p, reads.Wait()
}

// withoutRegistry replaces the error of a registry that is off by one for a page.
func withoutRegistry(err error) error {
	if !ops.IsRegistryOff(err) {
		return err
	}
	return &ops.Error{Kind: ops.NotFound, Text: "the cluster's schema registry is off",
		Next: "Start it with klamm dev --registry, or with schema.registry.listen. See docs/guide/schemas.md"}
}

type schemaPage struct {
	ops.SchemaVersion
	IsOwn      bool      // as in schemasPage
	Versions   []int     // the newest first
	Level      ops.Level // empty if it is not known
	WhyNoLevel string
	Topic      string // whose keys or values it describes; "" for none
	Text       string
	IsCut      bool
	Other      int // the version that it is compared with; 0 for none
	Changes    schemadiff.Difference
	Command    string
}

// Buttons returns the versions that get a button.
func (p schemaPage) Buttons() []int { return p.Versions[:min(len(p.Versions), versionsShown)] }

func schemaVersions(r *request) (any, error) {
	subject, registry := r.path("subject"), r.registryOf(r.session)
	topic, isOfTopic := ops.TopicOfSubject(subject)
	var unseen error
	if isOfTopic || r.guardsSubjects() {
		_, unseen = r.client.PartitionCount(r, topic)
	}
	if unseen != nil && r.guardsSubjects() {
		return nil, &ops.Error{Kind: ops.NotFound,
			Text: fmt.Sprintf("%q is not the subject of a topic that you may describe", subject)}
	}
	versions, err := registry.Versions(r, subject)
	if e, ok := err.(*ops.Error); ok && e.Kind == ops.NotFound && r.guardsSubjects() {
		e.Next = "" // it suggests other subjects
	}
	if err != nil {
		return nil, withoutRegistry(err)
	}
	version, other, err := r.chosenVersions(versions)
	if err != nil {
		return nil, err
	}
	p := schemaPage{Versions: versions, Other: other, IsOwn: r.registry == nil,
		Command: shell.Command("klamm schema show", subject, shell.Option("--version", version))}
	slices.Reverse(p.Versions)
	if p.SchemaVersion, err = registry.Version(r, subject, version); err != nil {
		return nil, err
	}
	if isOfTopic && unseen == nil {
		p.Topic = topic
	}
	if level, err := registry.Level(r.part, subject); err == nil {
		p.Level = level
	} else { // the page is useful without it
		p.WhyNoLevel = capital(withoutNext(err)) + "."
	}
	p.Text, p.IsCut = schemaText(p.SchemaVersion)
	if other == 0 {
		return p, nil
	}
	if before, err := registry.Version(r, subject, other); err == nil {
		p.Changes = schemaDifference(before, p.SchemaVersion)
	} else {
		p.Changes.Unknown = capital(withoutNext(err)) + "."
	}
	return p, nil
}

// chosenVersions returns the version in the address or else the latest, and the one to compare it with, or 0.
func (r *request) chosenVersions(all []int) (version, other int, err error) {
	number := func(parameter string, otherwise int) int {
		text := r.query(parameter)
		n, invalid := strconv.ParseUint(text, 10, 31)
		if text == "" {
			return otherwise
		}
		if invalid != nil || n == 0 {
			err = &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a version", cut(text, valueShown)),
				Next: "Choose one from the list."}
		}
		return int(n)
	}
	if len(all) == 0 {
		return 0, 0, &ops.Error{Kind: ops.NotFound, Text: "this subject has no version"}
	}
	version = number("version", all[len(all)-1])
	if at := slices.Index(all, version); at > 0 {
		other = all[at-1]
	}
	other = number("from", other)
	return version, other, err
}

// schemaText returns a schema in lines, and whether it is too long for a page.
func schemaText(v ops.SchemaVersion) (text string, isCut bool) {
	text = v.Schema
	if v.Type != "PROTOBUF" && json.Valid([]byte(text)) {
		text = indented(text, schemaShown)
	}
	var out strings.Builder
	lines := 0
	for line := range strings.Lines(strings.TrimSpace(text)) {
		if lines++; lines > schemaLineLimit || out.Len()+len(line) > schemaShown {
			return out.String(), true
		}
		out.WriteString(line)
	}
	return out.String(), false
}

// schemaDifference returns the argument of the template "difference".
func schemaDifference(before, after ops.SchemaVersion) schemadiff.Difference {
	if before.Type != after.Type { // the level NONE allows it
		return schemadiff.Difference{Unknown: fmt.Sprintf("The type has changed from %s to %s, so the fields cannot be compared.",
			schemaType(before.Type), schemaType(after.Type))}
	}
	references := func(v ops.SchemaVersion) (all []string) {
		for _, ref := range v.References {
			all = append(all, shell.Clean(ref.String()))
		}
		return all
	}
	d := schemadiff.Compare(after.Type, before.Schema, after.Schema)
	d.AddReferences(references(before), references(after))
	return d
}
