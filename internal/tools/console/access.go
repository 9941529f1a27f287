package console

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

type accessPage struct {
	Rules      []klammapi.Rule
	Users      []ops.User
	Quotas     []quotaRow
	Principals []*principalRow
	// The reasons why a part is missing.
	NoRules, NoUsers, NoQuotas string
	Denied                     bool // because the user has no permission
	Open                       bool // the brokers have no authorizer
	Asked                      klammapi.Rule
	Answer                     *answer // nil without a question
	Remove                     *answer // the rule to remove, with its effect; nil for none
}

// answer is the answer to the question whether a rule would allow something, or the effect of a rule.
type answer struct {
	exempt *klammapi.Exemptions

	Rule        klammapi.Rule
	Yes         bool
	Text        string
	Problem     string   // the question makes no sense
	Matches     []string // existing topics or groups with the name
	Count       int
	Uses        klammapi.RuleUses
	Connections int // that the principal has now
}

// sentenceOf returns a rule in words, with the name that the user types: "billing may read topic orders".
func sentenceOf(r klammapi.Rule) string { return strings.TrimPrefix(r.Sentence(), "User:") }

// ruleQuery returns a rule as the query of an address.
func ruleQuery(r klammapi.Rule) url.Values {
	q := url.Values{"who": {r.Principal}, "may": {r.Operation}, "kind": {r.Kind}, "name": {r.Name}, "host": {r.Host}}
	if r.Prefix {
		q.Set("name", r.Name+"*")
	}
	if r.Deny {
		q.Set("deny", "1")
	}
	return q
}

// removeAddress returns the address of the preview for removing a rule.
func removeAddress(r klammapi.Rule) string {
	q := ruleQuery(r)
	q.Set("remove", "1")
	return "/access?" + q.Encode()
}

// ruleOf reads a rule from a form. A name that ends in * stands for all names that begin like it.
func ruleOf(form url.Values) klammapi.Rule {
	r := klammapi.Rule{Principal: strings.TrimSpace(form.Get("who")), Operation: form.Get("may"), Kind: form.Get("kind"), Name: strings.TrimSpace(form.Get("name")),
		Host: strings.TrimSpace(form.Get("host")), Deny: form.Get("deny") != ""}
	if r.Principal != "" && !strings.HasPrefix(r.Principal, "User:") {
		r.Principal = "User:" + r.Principal
	}
	if r.Kind == "cluster" {
		r.Name = "kafka-cluster" // Kafka's name of the only one
	}
	if name, ok := strings.CutSuffix(r.Name, "*"); ok && name != "" {
		r.Name, r.Prefix = name, true
	}
	if r.Host == "" {
		r.Host = "*"
	}
	return r
}

func access(r *request) builder {
	rules := begin(r, "rules", func() ([]klammapi.Rule, error) { return r.client.Rules(r, "") })
	users := begin(r, "users", func() ([]ops.User, error) { return r.client.Users(r) })
	quotas := begin(r, "quotas", func() ([]ops.Quota, error) { return r.client.Quotas(r) })
	changes := r.beginChanges(r.part, klammapi.ChangeQuery{Last: 5 * rowsShown, Refused: true})
	connections := optional(r, "connections", func() []klammapi.Connections { return r.client.Connections(r.part, r.liveBrokers()...) })
	uses := optional(r, "uses", func() []klammapi.QuotaUse { return r.client.QuotaUses(r.part) })
	form := r.url.Query()
	rule, removes := ruleOf(form), form.Get("remove") != ""
	asked := optional(r, "answer", func() answer { return lookUpRule(r, rule, removes) })
	return func() (any, error) {
		p := accessPage{Rules: rules.value(), Users: users.value(), Open: errors.Is(rules.failure(), kerr.SecurityDisabled)}
		p.NoRules, p.NoUsers, p.NoQuotas = p.problem(rules.failure()), p.problem(users.failure()), p.problem(quotas.failure())
		p.Quotas = quotaRows(quotas.value(), uses.value())
		p.Principals = principalRows(&p, quotas.value(), connections.value(), changes.value(), r.o.Now())
		if rule.Principal != "" {
			p.addAnswer(asked.or(answer{Rule: rule}), removes, connections.value())
		}
		return p, nil
	}
}

// liveBrokers returns nil if they are not known.
func (r *request) liveBrokers() klammapi.Brokers {
	cluster, err := r.client.Conn.Cluster(r)
	if err != nil {
		return nil
	}
	return cluster.Brokers
}

// problem returns the reason why a part is missing, or "".
func (p *accessPage) problem(err error) string {
	if err == nil {
		return ""
	}
	p.Denied = p.Denied || ops.Denied.Is(err)
	return sentence(err)
}

// lookUpRule returns the facts about a rule that only brokers know.
func lookUpRule(r *request, rule klammapi.Rule, removes bool) answer {
	a := answer{Rule: rule}
	if rule.Principal == "" {
		return a
	}
	if a.match(r); removes {
		a.Uses = r.client.RuleUses(r.part, rule, r.liveBrokers())
	} else {
		a.exempt, _ = r.client.Exemptions(r.part, rule.Principal) // the answer says if they are not known
	}
	return a
}

// addAnswer adds the answer to a question, or the effect of removing a rule.
func (p *accessPage) addAnswer(a answer, removes bool, connections []klammapi.Connections) {
	if !removes {
		p.Asked, p.Answer = a.Rule, &a
		a.decide(p.Rules)
		return
	}
	p.Remove = &a
	for _, c := range connections {
		if c.Principal == a.Rule.Principal {
			a.Connections += c.Count
		}
	}
}

// match finds the existing topics or groups to which the rule applies. The page is useful without them.
func (a *answer) match(r *request) {
	pattern := a.Rule.Name
	if a.Rule.Prefix {
		pattern += "*"
	}
	switch a.Rule.Kind {
	case "topic":
		found := r.matching(pattern)
		a.Matches, a.Count = found.Names(), found.Matches
	case "group":
		all, _ := r.client.GroupNames(r.part)
		a.Matches = slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(name string) bool { return !klammapi.Matches(pattern, name) })
		a.Count = len(a.Matches)
	}
}

// Applies describes the topics or groups to which the rule applies now.
func (a *answer) Applies() string {
	if a.Rule.Kind != "topic" && a.Rule.Kind != "group" {
		return ""
	}
	if a.Count == 0 {
		return "No " + a.Rule.Kind + " has such a name now."
	}
	return "Now that is " + klammapi.Plural(a.Count, a.Rule.Kind) + ": " + firstNames(a.Matches, a.Count) + "."
}

// decide answers the question by the present rules.
func (a *answer) decide(rules []klammapi.Rule) {
	if a.Rule.Prefix || a.Rule.Name == "*" {
		a.Text = "The ACLs can differ for each " + a.Rule.Kind + " with such a name. A new ACL would allow it for all of them."
		return
	}
	d, err := ops.Check(rules, a.exempt, a.Rule)
	switch {
	case err != nil:
		a.Problem = sentence(err)
		return
	case d.Setting != "":
		a.Yes, a.Text = true, "Yes."
	case d.By == nil:
		a.Text = "No. No ACL allows it."
	case d.Allowed:
		a.Yes, a.Text = true, "Yes. This ACL allows it: "+sentenceOf(*d.By)+"."
	default:
		a.Text = "No. An ACL denies it: " + sentenceOf(*d.By) + "."
	}
	a.Text = strings.TrimSpace(a.Text + " " + d.Remark())
	if len(d.Elsewhere) > 0 {
		a.Text += " From " + strings.Join(d.Elsewhere, ", ") + " it is the opposite."
	}
}

// quotaRow is one limit of a client with its use.
type quotaRow struct {
	Who, What string
	Limit     float64
	Use       *klammapi.QuotaUse // nil if nobody uses it
}

// Most returns the use as a text, and the busiest client if the quota is for many.
func (q quotaRow) Most() string {
	if q.Use == nil {
		return "not used now"
	}
	text := q.amount(q.Use.Rate) + " of " + q.amount(q.Limit)
	if strings.Contains(q.Who, "*") {
		text += " by " + strings.TrimSpace(q.Use.User+" "+q.Use.Client)
	}
	return text
}

// Part returns the used share.
func (q quotaRow) Part() float64 {
	if q.Use == nil || q.Limit <= 0 {
		return 0
	}
	return q.Use.Rate / q.Limit
}

func (q quotaRow) amount(v float64) string {
	_, text, _ := strings.Cut(ops.Limits{q.What: v}.String(), "=")
	return text
}

// Name returns the short name of the limit.
func (q quotaRow) Name() string {
	name, _, _ := strings.Cut(ops.Limits{q.What: q.Limit}.String(), "=")
	return name
}

// quotaRows returns the limits, each with the client that uses most of it. uses has the busiest clients first.
func quotaRows(quotas []ops.Quota, uses []klammapi.QuotaUse) []quotaRow {
	var out []quotaRow
	for _, q := range quotas {
		for key, limit := range q.Limits {
			out = append(out, quotaRow{Who: q.Who, What: key, Limit: limit, Use: q.Use(key, quotas, uses)})
		}
	}
	slices.SortFunc(out, func(a, b quotaRow) int { return strings.Compare(a.Who+" "+a.Name(), b.Who+" "+b.Name()) })
	return out
}

func addRule(r *request, form url.Values) (string, string, error) {
	rule := ruleOf(form)
	if rule.Principal == "" || rule.Name == "" {
		return "", "", errors.New("an ACL needs a principal and a resource name")
	}
	rules := []klammapi.Rule{rule}
	if err := ops.CheckEffective(rules); err != nil {
		return "", "", err
	}
	if err := r.client.AddRules(r, rules); err != nil {
		return "", "", err
	}
	r.undo = note{Undo: "/access/rules/remove", Fields: fieldsOf(rule)}
	return "Created the ACL: " + sentenceOf(rule) + ".", "/access", nil
}

func removeRule(r *request, form url.Values) (string, string, error) {
	rule := ruleOf(form)
	n, err := r.client.RemoveRules(r, []klammapi.Rule{rule})
	if err != nil {
		return "", "", err
	}
	if n == 0 {
		return "", "", errors.New("this ACL no longer exists")
	}
	r.undo = note{Undo: "/access/rules", Fields: fieldsOf(rule)}
	return "Deleted the ACL: " + sentenceOf(rule) + ".", "/access", nil
}

// fieldsOf returns a rule as the fields of a form.
func fieldsOf(rule klammapi.Rule) map[string]string {
	out := map[string]string{}
	for k, v := range ruleQuery(rule) {
		out[k] = v[0]
	}
	return out
}

// createUser creates a user with a new password, which the next page shows once.
func createUser(r *request, form url.Values) (string, string, error) {
	name := strings.TrimSpace(form.Get("name"))
	if name == "" {
		return "", "", errors.New("a user needs a name")
	}
	all, err := r.client.Users(r)
	if err != nil {
		return "", "", err
	}
	if slices.ContainsFunc(all, func(u ops.User) bool { return u.Name == name }) {
		return "", "", fmt.Errorf("user %s exists already, and would lose the present password. To change it: %s",
			name, shell.Command("klamm user password", name))
	}
	password := rand.Text()
	if err := r.client.SetPassword(r, name, password, false); err != nil {
		return "", "", err
	}
	r.undo = note{Undo: deleteUserPath, Fields: map[string]string{"name": name}}
	return fmt.Sprintf("Created user %s with the password %s. It is shown only now. The user authenticates with SCRAM-SHA-512.", name, password), "/access", nil
}
