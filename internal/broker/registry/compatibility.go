package registry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// level says with which versions a new one must be compatible, and in which direction.
type level string

const defaultLevel level = "BACKWARD"

var levels = []level{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

// isBackward reports whether the new schema must read the records of earlier ones, and isForward the reverse. A stored
// level that klamm does not know demands everything.
func (l level) isBackward() bool { return l != "NONE" && !strings.HasPrefix(string(l), "FORWARD") }
func (l level) isForward() bool  { return l != "NONE" && !strings.HasPrefix(string(l), "BACKWARD") }

// isTransitive reports whether all versions count, and not only the last one.
func (l level) isTransitive() bool { return l != "BACKWARD" && l != "FORWARD" && l != "FULL" }

// comparedVersions returns the versions that a new one is compared with.
func (r *request) comparedVersions() []*version {
	versions := r.versionsOf(r.subject, false)
	if !r.level().isTransitive() && len(versions) > 0 {
		return versions[len(versions)-1:]
	}
	return versions
}

// judge parses a schema as a new one, and returns a message for each of its problems with the last of some versions
// that it is not compatible with.
func (r *request) judge(c *candidate, versions []*version) (problems []string, _ error) {
	if err := r.checkSettings(); err != nil {
		return nil, err
	}
	// Each step takes a turn of its own, so that the checks of other clients get theirs in between.
	step := func(do func() error) error {
		end, err := r.begin(Check)
		if err != nil {
			return err
		}
		defer end()
		return cmp.Or(do(), r.ctx.Err())
	}
	if err := step(func() error { return r.validate(c) }); err != nil {
		return nil, err
	}
	l := r.level()
	if !l.isBackward() && !l.isForward() {
		return nil, nil
	}
	for _, v := range slices.Backward(versions) {
		err := step(func() error {
			problems = r.compare(c, v, l)
			return nil
		})
		if len(problems) > 0 || err != nil {
			return problems, err
		}
	}
	return nil, nil
}

// validate parses a schema as a new one. It may keep the flaws of the subject's latest version, which another registry
// has let pass. Otherwise its application could not add a field.
func (r *request) validate(c *candidate) (err error) {
	c.parsed, err = r.parse(c.content, schema.New)
	if flaws, ok := errors.AsType[schema.Flaws](err); ok {
		var earlier schema.Flaws
		if v := pick(r.versionsOf(r.subject, false), latest); v != nil {
			_, err := r.parse(v.content, schema.New)
			earlier, _ = errors.AsType[schema.Flaws](err)
		}
		if err = flaws.Beyond(earlier); err == nil || !r.isOn(validateField, true) {
			c.parsed, err = r.parse(c.content, schema.Stored)
		}
	}
	if err != nil {
		return r.invalid(c, err)
	}
	return nil
}

func (r *request) compare(c *candidate, v *version, l level) (problems []string) {
	const added = "the new schema"
	earlier := fmt.Sprint("version ", v.Version)
	if v.schemaType != c.schemaType {
		return []string{fmt.Sprintf("%s has the type %s, and %s has the type %s", added, c.schemaType, earlier, v.schemaType)}
	}
	parsed, err := r.parse(v.content, schema.Stored)
	if err != nil {
		return []string{fmt.Sprintf("klamm cannot parse %s (%v); delete it, or set the compatibility level to NONE", earlier,
			err)}
	}
	if l.isBackward() {
		problems = messages(schema.Problems(c.parsed, parsed), added, earlier)
	}
	if l.isForward() {
		problems = append(problems, messages(schema.Problems(parsed, c.parsed), earlier, added)...)
	}
	return problems
}

// messages gives the reader and the writer of some problems their names.
func messages(problems []schema.Problem, reader, writer string) (texts []string) {
	names := strings.NewReplacer("the reader", reader, "the writer", writer)
	for _, p := range problems {
		texts = append(texts, cmp.Or(p.Path, "the schema")+": "+names.Replace(p.Reason))
	}
	return texts
}

type verdict struct {
	IsCompatible bool      `json:"is_compatible"`
	Messages     *[]string `json:"messages,omitempty"`
}

func (r *request) verdict(problems []string, err error) (any, error) {
	v := verdict{IsCompatible: len(problems) == 0}
	if r.flag("verbose") {
		v.Messages = new(append([]string{}, problems...))
	}
	return v, err
}

// testSubject makes the checks of add.
func (r *request) testSubject() (any, error) {
	if err := r.require(acl.Describe); err != nil {
		return nil, err
	}
	c, err := r.candidate()
	if err != nil {
		return nil, err
	}
	if known, err := r.find(c, r.versionsOf(r.subject, false), same); known != nil || err != nil {
		return r.verdict(nil, err)
	}
	return r.verdict(r.judge(c, r.comparedVersions()))
}

// testVersion compares a schema with one version. A subject without versions has no objection to "latest".
func (r *request) testVersion() (any, error) {
	number, err := r.number()
	if err = cmp.Or(r.require(acl.Describe), err); err != nil {
		return nil, err
	}
	var versions []*version
	if number != latest || len(r.versionsOf(r.subject, false)) > 0 {
		v, err := r.versionInPath(false)
		if err != nil {
			return nil, err
		}
		versions = append(versions, v)
	}
	c, err := r.candidate()
	if err != nil {
		return nil, err
	}
	return r.verdict(r.judge(c, versions))
}
