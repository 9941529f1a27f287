package cli

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemaimport"
	"klamm/internal/tools/schemas"
)

const importSchemasLong = `The source is any registry with Confluent's API, and is only read. Its ids, versions, texts and levels stay as they
are, also those of softly deleted versions. Its login may be in the URL, or in KLAMM_SOURCE_LOGIN as USER:PASSWORD.

If klamm cannot import everything, the command lists the obstacles, changes nothing and exits with 5. --dry-run has the
same verdict. With --partial it copies the rest, and exits with 7.

A second run only copies what has changed in the source. It asks before it changes something that klamm has.`

func importSchemasCommand() Command {
	return Command{Path: "schema import", Args: "URL", Min: 1, Max: 1, Long: importSchemasLong,
		Short:   "Copy another schema registry into the cluster's own, with its ids",
		Example: "klamm schema import http://registry:8081 --dry-run\nklamm schema import http://registry:8081",
		Changes: true, Untimed: true, Run: importSchemas,
		Flags: func(f *pflag.FlagSet) { f.Bool("partial", false, "copy the rest if klamm cannot import everything") }}
}

func importSchemas(in *input) (*result, error) {
	source, err := in.importSource()
	if err != nil {
		return nil, err
	}
	registry, shown := in.client.Registry(schemas.NewCache()), in.Now()
	p, err := schemaimport.NewPlan(in, registry, source, schemaimport.Options{Timeout: in.timeout,
		Progress: func(step string, done, all int) {
			if in.Now().Sub(shown) >= progressEvery {
				shown = in.Now()
				in.note("%s: %d of %d.", step, done, all)
			}
		}})
	if err != nil {
		return nil, err
	}
	switch {
	case len(p.Refused) > 0 && (in.dryRun || !in.on("partial")):
		return importResult(p, source, false), &ops.Error{Kind: ops.Protected,
			Text: fmt.Sprintf("klamm cannot import all of %s, so nothing has changed", source),
			Next: "Remove the causes, or add --partial to copy the rest."}
	case in.dryRun:
		return importResult(p, source, false), nil
	case len(p.Replaced) > 0 && !in.yes:
		in.note("The import changes what klamm has:\n- %s", strings.Join(p.Replaced, "\n- "))
		if err := in.confirm("Import with " + klammapi.Plural(len(p.Replaced), "such change") + "?"); err != nil {
			return nil, err
		}
	}
	if err := schemaimport.Run(in, registry, p); err != nil {
		return nil, err
	}
	if len(p.Refused) > 0 {
		err = &ops.Error{Kind: ops.Partial, Text: fmt.Sprintf("only a part of %s was copied", source),
			Next: "Applications that need the rest must keep using the source."}
	}
	return importResult(p, source, true), err
}

// importSource returns the registry in the argument. A login in its URL has priority over that of the environment.
func (in *input) importSource() (*ops.Registry, error) {
	address, login := in.args[0], strings.TrimRight(in.Getenv("KLAMM_SOURCE_LOGIN"), "\r\n")
	name, password, hasPassword := strings.Cut(login, ":")
	switch u, err := url.Parse(address); {
	case address == "":
		return nil, usage("the URL of the registry is empty")
	case login != "" && !hasPassword:
		return nil, usage("KLAMM_SOURCE_LOGIN must look like USER:PASSWORD")
	case login != "" && err == nil && !strings.Contains(address, "@"):
		u.User = url.UserPassword(name, password)
		address = u.String()
	}
	transport := in.outside()
	if t, ok := transport.(*http.Transport); ok { // or most requests would begin with a handshake
		t.MaxIdleConnsPerHost = schemaimport.SourceRequests
	}
	source, err := ops.RegistryAt(address, transport, nil)
	return source, Usage(err)
}

// importResult describes an import that is done, or only planned.
func importResult(p *schemaimport.Plan, source *ops.Registry, isDone bool) *result {
	r := said(p, "Read %s with %s from %s.", klammapi.Plural(p.Subjects, "subject"), klammapi.Plural(p.Versions, "version"), source)
	add := func(format string, args ...any) { r.head = append(r.head, fmt.Sprintf(format, args...)) }
	added := klammapi.Plural(p.AddedVersions, "version") + " and " + klammapi.Plural(p.AddedSettings, "setting")
	changes := "Would also:"
	switch isIdle := p.AddedVersions+p.AddedSettings+len(p.Replaced) == 0; {
	case isIdle && len(p.Refused) > 0:
		add("Nothing is left that klamm can import.")
	case isIdle:
		add("There is nothing to copy.")
	case isDone:
		add("Added %s.", added)
		changes = "Also done:"
	default:
		add("Would add %s. Nothing has changed.", added)
	}
	if len(p.Replaced) > 0 {
		add("%s", changes)
	}
	for _, change := range p.Replaced {
		add("- %s", change)
	}
	if isDone {
		add("New ids are above %d.", p.HighestID)
	}
	if p.Unlisted > 0 {
		add("The source has %s that no subject lists. They decode records as deleted versions of subject %s.",
			klammapi.Plural(p.Unlisted, "id"), schemaimport.UnlistedSubject)
	}
	if p.SourceMode != "" && p.SourceMode != "READWRITE" {
		add("The source has the mode %s. klamm's registry keeps its own.", p.SourceMode)
	}
	if len(p.Locked) > 0 {
		add("As in the source, the mode of these subjects refuses new schemas: %s.", firstOf(p.Locked))
	}
	if len(p.OnlyHere) > 0 {
		add("klamm keeps %s that the source lacks: %s.", klammapi.Plural(len(p.OnlyHere), "version"), firstOf(p.OnlyHere))
	}
	r.head = appendRemarks(r.head, "klamm serves these as they are, but cannot parse them:", p.Unparsed)
	r.head = appendRemarks(r.head, "klamm cannot import these:", p.Refused)
	return r
}

// firstOf names the first items of a list, of which JSON has all.
func firstOf[T any](items []T) string {
	const shown = 5
	var names []string
	for _, item := range items[:min(len(items), shown)] {
		names = append(names, fmt.Sprint(item))
	}
	if len(items) > shown {
		return fmt.Sprintf("%s, and %d more in -o json", strings.Join(names, ", "), len(items)-shown)
	}
	return strings.Join(names, ", ")
}

func appendRemarks(lines []string, heading string, remarks []schemaimport.Remark) []string {
	if len(remarks) > 0 {
		lines = append(lines, "", heading)
	}
	for _, r := range remarks {
		what := "subject " + shell.Word(r.Subject)
		switch numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(r.Versions), "[]"), " ", ", "); {
		case r.Subject == "":
			what = "the source"
		case len(r.Versions) == 1:
			what += ", version " + numbers
		case len(r.Versions) > 1:
			what += ", versions " + numbers
		}
		lines = append(lines, fmt.Sprintf("- %s: %s", what, r.Reason))
	}
	return lines
}
