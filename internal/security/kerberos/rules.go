package kerberos

import (
	"fmt"
	"strconv"
	"strings"

	"klamm/internal/base/javaregexp"
	"klamm/internal/base/lazy"
)

// rule maps principals to user names (Kafka: KerberosRule). Without a format it is DEFAULT: the first component of a
// principal of the broker's own realm.
type rule struct {
	components  int                 // a principal with another number of components does not match
	format      string              // with $0 for the realm and $1, $2 for the components
	match       *javaregexp.Pattern // of the whole formatted text; nil for all
	from        *javaregexp.Pattern // replaced by to; nil for nothing
	to          string
	all         bool // replace every match of from, not only the first
	fold        string
	isRule      bool
	description string
}

var (
	ruleForm  = lazy.Regexp(`^RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$`)
	parameter = lazy.Regexp(`\$(\d)`)
)

func parseRule(text string) (rule, error) {
	text = strings.TrimSpace(text)
	if text == "DEFAULT" {
		return rule{description: text}, nil
	}
	m := ruleForm().FindStringSubmatch(text)
	if m == nil {
		return rule{}, fmt.Errorf("rule %q is neither DEFAULT nor RULE:[n:format](pattern)s/from/to/", text)
	}
	r := rule{isRule: true, description: text, format: m[2], to: m[5], all: m[6] != "", fold: m[7]}
	r.components, _ = strconv.Atoi(m[1])
	var err error
	if m[3] != "" {
		if r.match, err = javaregexp.Compile(m[3]); err != nil {
			return rule{}, fmt.Errorf("rule %q: %w", text, err)
		}
	}
	if m[4] != "" {
		if r.from, err = javaregexp.Compile(m[4]); err != nil {
			return rule{}, fmt.Errorf("rule %q: %w", text, err)
		}
	}
	return r, nil
}

// apply returns the user name, or false if the rule does not apply to the principal.
func (r rule) apply(components []string, realm, ownRealm string) (string, bool) {
	if !r.isRule {
		return components[0], realm == ownRealm
	}
	if len(components) != r.components {
		return "", false
	}
	parameters := append([]string{realm}, components...)
	name := parameter().ReplaceAllStringFunc(r.format, func(p string) string {
		if i := int(p[1] - '0'); i < len(parameters) {
			return parameters[i]
		}
		return ""
	})
	if r.match != nil && !r.match.Matches(name) {
		return "", false
	}
	if r.from != nil {
		name = r.from.Replace(name, r.to, r.all)
	}
	switch r.fold {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, true
}

// userName maps a principal by the first rule that applies. A name with @ or / would look like a principal in access
// rules, so it is refused, as in Kafka.
func (a *Acceptor) userName(components []string, realm string) (string, error) {
	principal := strings.Join(components, "/") + "@" + realm
	if len(components) > 2 {
		return "", fmt.Errorf("principal %s has more than two components", principal)
	}
	for _, r := range a.rules {
		name, ok := r.apply(components, realm, a.realm)
		if !ok {
			continue
		}
		if name == "" || strings.ContainsAny(name, "/@") {
			return "", fmt.Errorf("rule %s maps principal %s to %q, which is not a plain name", r.description, principal, name)
		}
		return name, nil
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies to %s", principal)
}
