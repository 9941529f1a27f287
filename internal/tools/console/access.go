package console

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/ownbroker"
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
	// HasConnections and HasChanges report whether brokers have listed those.
	HasConnections, HasChanges bool
}

// answer is the answer to the question whether the ACLs allow something.
type answer struct {
	exempt *klammapi.Exemptions

	Rule    klammapi.Rule
	Yes     bool
	Text    string
	Problem string         // the question makes no sense
	Denial  *klammapi.Rule // the ACL that denies it, or nil
	Applies string         // the topics or groups with the name; "" for other resources
}

// sentenceOf returns a rule in words, with the name that the user types: "billing may read topic orders".
func sentenceOf(r klammapi.Rule) string { return strings.TrimPrefix(r.Sentence(), "User:") }

// typedRule returns the ACL that a person has typed, by the rules of the command line.
func typedRule(who, operation, kind, name, host string) klammapi.Rule {
	r := klammapi.Rule{Operation: operation, Kind: kind, Host: cmp.Or(strings.TrimSpace(host), "*")}
	if who = strings.TrimSpace(who); who != "" {
		r.Principal = ops.Principal(who)
	}
	if r.Name, r.Prefix = klammapi.ParsePattern(strings.TrimSpace(name)); kind == "cluster" {
		r.Name, r.Prefix = "kafka-cluster", false // Kafka's name of the only one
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
	rule := typedRule(form.Get("who"), form.Get("may"), form.Get("kind"), form.Get("name"), form.Get("host"))
	asked := optional(r, "answer", func() answer { return lookUpRule(r, rule) })
	return func() (any, error) {
		p := accessPage{Rules: rules.value(), Users: users.value(), Open: errors.Is(rules.failure(), kerr.SecurityDisabled)}
		p.NoRules, p.NoUsers, p.NoQuotas = p.problem(rules.failure()), p.problem(users.failure()), p.problem(quotas.failure())
		p.Quotas = quotaRows(quotas.value(), uses.value())
		p.Principals = principalRows(&p, quotas.value(), connections.value(), changes.value(), r.o.Now())
		// The console's own connection is always among them.
		p.HasConnections, p.HasChanges = len(connections.value()) > 0, changes.failure() == nil
		if rule.Principal != "" {
			p.Asked, p.Answer = rule, new(asked.or(answer{Rule: rule}))
			p.Answer.decide(p.Rules)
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
func lookUpRule(r *request, rule klammapi.Rule) answer {
	a := answer{Rule: rule}
	if rule.Principal == "" {
		return a
	}
	if rule.Kind == "topic" || rule.Kind == "group" {
		a.Applies = r.matchesOf(rule.Kind, rule.Pattern())
	}
	a.exempt, _ = r.client.Exemptions(r.part, rule.Principal) // the answer says if they are not known
	return a
}

// matchesOf describes the topics or the groups whose names match a pattern now.
func (r *request) matchesOf(kind, pattern string) string {
	var names []string
	var count int
	if kind == "topic" {
		found, err := ownbroker.Of(r.client).SelectTopics(r.part,
			klammapi.TopicQuery{Patterns: []string{pattern}, Internal: true, Limit: namesShown})
		if err != nil {
			return "an unknown number of topics"
		}
		names, count = found.Names(), found.Matches
	} else {
		all, err := r.client.GroupNames(r.part)
		if err != nil {
			return "an unknown number of groups"
		}
		names = slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(name string) bool { return !klammapi.Matches(pattern, name) })
		count = len(names)
	}
	if count == 0 {
		return "no " + kind
	}
	return klammapi.Plural(count, kind) + ": " + firstNames(names, count)
}

// decide answers the question by the present rules.
func (a *answer) decide(rules []klammapi.Rule) {
	if a.Rule.Prefix || a.Rule.Name == "*" {
		a.Text = "The ACLs can differ for each " + a.Rule.Kind + " with such a name. A new ACL would allow it for all of them."
		return
	}
	if a.Rule.Operation == "all" {
		a.Text = "The ACLs can differ for each operation. A new ACL would allow all of them."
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
		a.Text, a.Denial = "No. An ACL denies it: "+sentenceOf(*d.By)+".", d.By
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
		return "none of " + q.amount(q.Limit)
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
