package console

import (
	"cmp"
	"context"
	"net/url"
	"time"

	pause "klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// The choices of the forms for ACLs.
var (
	aclOperations = []string{"read", "write", "describe", "create", "delete", "alter", "describe-configs",
		"alter-configs", "all"}
	resourceKinds = []string{"topic", "group", "transactional-id", "cluster"}
)

func createACLAddress(r klammapi.Rule) string {
	fields := map[string]string{"who": r.Principal, "may": r.Operation, "kind": r.Kind, "name": r.Pattern()}
	if r.Host != "*" {
		fields["host"] = r.Host
	}
	if r.Deny {
		fields["deny"] = "1"
	}
	return "/access/rules?" + queryOf(fields)
}

func createACLForm(_ *request, f *form) planner {
	f.Title, f.Back = "New ACL", "/access"
	who := f.add(field{Name: "who", Label: "Principal", Placeholder: "billing, or User:CN=app", IsRequired: true})
	operation := f.add(field{Name: "may", Label: "Operation", Kind: choiceField, Options: options(aclOperations...)})
	kind := f.add(field{Name: "kind", Label: "Resource type", Kind: choiceField, Options: options(resourceKinds...)})
	name := f.add(field{Name: "name", Label: "Resource name", Placeholder: "orders",
		Hint: "With * at the end, it is a prefix."})
	host := f.add(field{Name: "host", Label: "Only from this address or range", Placeholder: "10.0.0.0/8", IsRare: true})
	denies := f.add(field{Name: "deny", Label: "Deny it, whatever other ACLs allow", Kind: tickField, IsRare: true})
	return func(r *request) (*change.Plan, error) {
		rule := typedRule(who.text(), operation.text(), kind.text(), name.text(), host.text())
		if rule.Deny = denies.IsOn(); rule.Name == "" {
			return nil, badInput("", "the name of the %s is missing", rule.Kind)
		}
		if err := ops.CheckEffective([]klammapi.Rule{rule}); err != nil {
			return nil, err
		}
		p, err := change.CreateACL(r, r.client, rule)
		if err == nil {
			p.Facts = append(p.Facts, r.aclFacts(rule)...)
		}
		return p, err
	}
}

// aclFacts returns the topics or groups to which an ACL applies now.
func (r *request) aclFacts(rule klammapi.Rule) []change.Fact {
	if rule.Kind != "topic" && rule.Kind != "group" {
		return nil
	}
	return []change.Fact{{Label: "Applies to", Text: r.matchesOf(rule.Kind, rule.Pattern())}}
}

// deleteACLAddress names an ACL exactly. No parser comes between, because any client may have created it.
func deleteACLAddress(r klammapi.Rule) string {
	q := url.Values{"who": {r.Principal}, "may": {r.Operation}, "kind": {r.Kind}, "name": {r.Name}, "host": {r.Host}}
	for name, isOn := range map[string]bool{"prefix": r.Prefix, "deny": r.Deny} {
		if isOn {
			q.Set(name, "1")
		}
	}
	return "/access/rules/remove?" + q.Encode()
}

func deleteACLForm(_ *request, f *form) planner {
	f.Title, f.Back = "Delete an ACL", "/access"
	rule := klammapi.Rule{Principal: f.hidden("who"), Operation: f.hidden("may"), Kind: f.hidden("kind"),
		Name: f.hidden("name"), Host: cmp.Or(f.hidden("host"), "*"),
		Prefix: f.hidden("prefix") != "", Deny: f.hidden("deny") != ""}
	return func(r *request) (*change.Plan, error) {
		p, err := change.DeleteACL(r, r.client, rule)
		if err != nil || p.IsEmpty() {
			return p, err
		}
		brief, cancel := context.WithTimeout(r, partTimeout) // the preview is useful without them
		defer cancel()
		brokers, connections := r.liveBrokers(), 0
		p.Facts = append(p.Facts, r.aclFacts(rule)...)
		if uses := r.client.RuleUses(brief, rule, brokers).String(); uses != "" {
			p.Facts = append(p.Facts, change.Fact{Label: "Use", Text: uses})
		}
		for _, c := range r.client.Connections(brief, brokers...) {
			if c.Principal == rule.Principal {
				connections += c.Count
			}
		}
		if connections > 0 {
			p.Facts = append(p.Facts, change.Fact{Label: "Principal", Text: klammapi.Plural(connections, "connection") + " now"})
		}
		return p, nil
	}
}

var quotaLimits = []string{"produce", "consume", "requests", "changes", "connections"}

func quotaForm(_ *request, f *form) planner {
	f.Title, f.Back = "Change a quota", "/access"
	client := f.add(field{Name: "client", Label: "User or client", Placeholder: "billing, or client-id=app",
		IsRequired: true})
	limit := f.add(field{Name: "limit", Label: "Quota", Kind: choiceField, Options: options(quotaLimits...)})
	value := f.add(field{Name: "value", Label: "Value", Placeholder: "10MB/s", Hint: "Empty: no limit."})
	return func(r *request) (*change.Plan, error) {
		who, limits, err := ops.ParseQuota(client.text(), []string{limit.text() + "=" + value.text()})
		for key, n := range limits {
			switch {
			case n == nil:
				return change.SetQuota(r, r.client, who, key, 0)
			case *n > 0:
				return change.SetQuota(r, r.client, who, key, *n)
			}
			err = badInput("Leave it empty for no limit.", "a quota needs a value above 0")
		}
		return nil, err
	}
}

func createUserForm(_ *request, f *form) planner {
	f.Title, f.Back = "New user", "/access"
	name := f.add(field{Name: "name", Label: "Name", IsRequired: true})
	return func(r *request) (*change.Plan, error) { return change.CreateUser(r, r.client, name.text()) }
}

func passwordForm(r *request, f *form) planner {
	name := f.hidden("name")
	f.Title, f.Back = "New password of "+name, "/access"
	return func(r *request) (*change.Plan, error) {
		p, err := change.NewPassword(r, r.client, name)
		if err == nil && p.Data == r.session.user && r.session.token == nil {
			p.Effect += " You stay signed in."
			f.After = signInAgain
		}
		return p, err
	}
}

// signInAgain gives a session the new password of its user. With the former one it would end within a minute, and the
// only administrator could lose the page with the password.
func signInAgain(r *request, result *change.Result, _ error) {
	const retryPause = 50 * time.Millisecond
	// This broker may learn of the password a moment later. A login by PLAIN may not depend on it at all.
	ctx, cancel := context.WithTimeout(r, partTimeout)
	defer cancel()
	login := Login{User: r.session.user, Password: result.Password}
	for login.Password != "" && !r.sessions.renew(ctx, r.session, login) {
		if !pause.Sleep(ctx, retryPause) {
			return
		}
	}
}

func deleteUserForm(_ *request, f *form) planner {
	name := f.hidden("name")
	f.Title, f.Back = "Delete user "+name, "/access"
	return func(r *request) (*change.Plan, error) {
		p, err := change.DeleteUser(r, r.client, name, false)
		if err == nil && p.Name == r.session.user {
			p.Warnings = append(p.Warnings, "You are signed in as this user. Your session will end.")
		}
		return p, err
	}
}
