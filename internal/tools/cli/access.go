package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func accessCommands() []Command {
	ruleFlags := func(f *pflag.FlagSet) {
		f.StringArray("group", nil, "the same for this consumer group, with the operation read; repeatable")
		f.String("host", "*", "only from this address or range, such as 10.0.0.0/8")
		ineffectiveFlag(f)
	}
	const ruleArgs = "WHO OPERATION,... KIND NAME"
	const ruleLong = `KIND is topic, group, transactional-id, delegation-token, user or cluster (without NAME). A NAME that ends in * stands for all
names with that prefix. WHO is a user name, or a principal such as User:CN=app.`
	return []Command{
		{Path: "acl list", Args: "[WHO]", Max: 1, Short: "List ACLs", Example: "klamm acl list billing", Run: func(in *input) (*result, error) {
			who := ""
			if len(in.args) > 0 {
				who = ops.Principal(in.args[0])
			}
			rules, err := in.client.Rules(in, who)
			r := &result{data: rules}
			if len(rules) == 0 {
				r.head = []string{"There are no such ACLs."}
			}
			return done(r, err)
		}},
		{Path: "acl create", Args: "[" + ruleArgs + "]", Max: 4, Short: "Create ACLs", Long: aclLong + ruleLong,
			Example: "klamm acl create --allow-principal billing --operation read --topic orders --group billing",
			Changes: true, Run: func(in *input) (*result, error) { return addRules(in, false) },
			Flags: func(f *pflag.FlagSet) {
				aclFlags(f)
				ineffectiveFlag(f)
			}},
		{Path: "acl allow", Args: ruleArgs, Min: 3, Max: 4, Short: "Allow a user an operation", Long: ruleLong,
			Example: "klamm acl allow billing read topic orders --group 'billing-*'", Changes: true, Flags: ruleFlags,
			Run: func(in *input) (*result, error) { return addRules(in, false) }},
		{Path: "acl deny", Args: ruleArgs, Min: 3, Max: 4, Short: "Deny a user an operation, even if other ACLs allow it", Long: ruleLong,
			Example: "klamm acl deny interns write topic '*'", Changes: true, Flags: ruleFlags, Run: func(in *input) (*result, error) { return addRules(in, true) }},
		{Path: "acl delete", Args: "[" + ruleArgs + "]", Max: 4, Short: "Delete ACLs", Long: aclLong + ruleLong,
			Example: "klamm acl delete --allow-principal billing --operation read --topic orders",
			Changes: true, Run: removeRules, Flags: func(f *pflag.FlagSet) {
				aclFlags(f)
				f.String("only", "", "allow or deny (default: ACLs of both kinds)")
			}},
		{Path: "acl role", Args: "WHO ROLE", Min: 2, Max: 2, Short: "Add the ACLs of a viewer, a reader or an operator",
			Long: `A viewer sees everything except records. A reader also reads all topics. An operator also writes, and changes and deletes everything,
including ACLs. The result is ordinary ACLs, which klamm acl list shows.`,
			Example: "klamm acl role mira viewer", Changes: true, Run: func(in *input) (*result, error) {
				rules, err := ops.RoleRules(ops.Principal(in.args[0]), in.args[1])
				if err != nil {
					return nil, err
				}
				return in.addRules(rules)
			}},
		{Path: "acl check", Args: ruleArgs, Min: 3, Max: 4,
			Short: "Check whether a user may do an operation, and show what decides",
			Long: `KIND is topic, group, transactional-id, delegation-token, user or cluster (without NAME). WHO is a user name, or a principal such as
User:CN=app. Without --host, only ACLs for all addresses decide.
Kafka does not report its super users, so only the ACLs are checked there.`,
			Example: "klamm acl check interns write topic orders --host 10.1.2.3", Run: checkRule,
			Flags: func(f *pflag.FlagSet) {
				f.String("host", "*", "for a client with this address")
				f.Bool("acls-only", false, "disregard super.users and allow.everyone.if.no.acl.found")
			}},

		{Path: "quota list", Short: "List the quotas of clients", Example: "klamm quota list", Run: listQuotas},
		{Path: "quota set", Args: "WHO LIMIT=VALUE...", Min: 2, Max: -1, Short: "Set quotas for clients", Long: quotaLong,
			Example: "klamm quota set user=billing produce=10MB/s consume=50MB/s", Changes: true, Run: func(in *input) (*result, error) { return setQuota(in, false) }},
		{Path: "quota unset", Args: "WHO LIMIT...", Min: 2, Max: -1, Short: "Remove quotas", Long: quotaLong,
			Example: "klamm quota unset user=billing produce", Changes: true, Run: func(in *input) (*result, error) { return setQuota(in, true) }},
	}
}

func ineffectiveFlag(f *pflag.FlagSet) {
	f.Bool("allow-ineffective", false, "also create an ACL for an operation that its resource does not have")
}

const quotaLong = `WHO is user=NAME, client-id=NAME, user=NAME,client-id=NAME or ip=ADDRESS; the name * is the default for all without their own limit.
A bare name is a user: billing and User:billing mean user=billing.
Limits: produce, consume (bytes a second), requests (percent of a thread), changes (partitions a second), connections (a second).`

// ruleArguments reads WHO OPERATION,... KIND NAME and the options.
func ruleArguments(in *input, deny bool) ([]klammapi.Rule, error) {
	switch options := in.given(aclOptions...); {
	case len(in.args) == 0:
		return aclsOfOptions(in)
	case len(options) > 0:
		return nil, usageNext("Use either options or arguments.", "%s cannot be combined with arguments", options[0])
	case len(in.args) < 3:
		return nil, usageNext("For example: billing read topic orders", "the arguments are WHO OPERATION,... KIND NAME")
	}
	base := klammapi.Rule{Principal: ops.Principal(in.args[0]), Deny: deny, Kind: in.args[2], Host: in.str("host")}
	switch {
	case base.Kind == "cluster":
		base.Name = "kafka-cluster"
	case len(in.args) < 4:
		return nil, usageNext("For example: klamm acl allow billing read topic orders", "the name of the %s is missing", base.Kind)
	default:
		base.Name, base.Prefix = klammapi.ParsePattern(in.args[3])
	}
	operations, err := ops.ParseList("operations", in.args[1])
	if err != nil {
		return nil, err
	}
	var rules []klammapi.Rule
	for _, op := range operations {
		r := base
		r.Operation = op
		rules = append(rules, r)
	}
	if in.flags.Lookup("group") != nil {
		for _, g := range in.list("group") {
			r := klammapi.Rule{Principal: base.Principal, Deny: deny, Operation: "read", Kind: "group", Host: base.Host}
			r.Name, r.Prefix = klammapi.ParsePattern(g)
			rules = append(rules, r)
		}
	}
	return rules, nil
}

func addRules(in *input, deny bool) (*result, error) {
	rules, err := ruleArguments(in, deny)
	if err != nil {
		return nil, err
	}
	if e, ok := errors.AsType[*ops.Error](ops.CheckEffective(rules)); ok && !in.on("allow-ineffective") {
		e.Next += " To create it anyway, add --allow-ineffective."
		return nil, e
	}
	return in.addRules(rules)
}

func (in *input) addRules(rules []klammapi.Rule) (*result, error) {
	r := &result{data: rules, rows: []struct{}{}}
	for _, rule := range rules {
		r.head = append(r.head, strings.TrimSpace(rule.Sentence()+". "+ops.RuleWarning(rule)))
	}
	if in.dryRun {
		r.tail = []string{"Nothing has changed."}
		return done(r, ops.ValidateRules(rules))
	}
	return done(r, in.client.AddRules(in, rules))
}

func removeRules(in *input) (*result, error) {
	allow, err := ruleArguments(in, false)
	if err != nil {
		return nil, err
	}
	var deny []klammapi.Rule
	if len(in.args) > 0 { // unlike the options, they do not say which of the two is meant
		deny, _ = ruleArguments(in, true)
	}
	rules := map[string][]klammapi.Rule{"": slices.Concat(allow, deny), "allow": allow, "deny": deny}[in.str("only")]
	if rules == nil {
		return nil, usageNext("Write allow or deny.", "--only %q is not a kind of ACL", in.str("only"))
	}
	return in.removeRules(rules)
}

func (in *input) removeRules(rules []klammapi.Rule) (*result, error) {
	remove := in.client.RemoveRules
	if in.dryRun {
		remove = in.client.CountRules
	}
	outlook := in.client.Outlook(in, "")
	n, err := remove(in, rules)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, &ops.Error{Kind: ops.NotFound, Text: "there is no such ACL",
			Next: "See the current ACLs: " + shell.Command("klamm acl list", rules[0].Principal)}
	}
	if in.dryRun {
		return said(rules, "Would remove %s. Nothing has changed.", klammapi.Plural(n, "ACL")), nil
	}
	return in.withUndo(said(n, "Removed %s.", klammapi.Plural(n, "ACL")), in.client.EntrySince(in, outlook, "acls", "")), nil
}

func checkRule(in *input) (*result, error) {
	want, err := ruleArguments(in, false)
	if err != nil {
		return nil, err
	}
	rules, err := in.client.Rules(in, "")
	if err != nil {
		return nil, err
	}
	var exempt *klammapi.Exemptions
	if !in.on("acls-only") {
		if exempt, err = in.client.Exemptions(in, want[0].Principal); err != nil {
			return nil, err
		}
	}
	decisions := []*ops.Decision{}
	r := &result{rows: []struct{}{}}
	var refusal error
	for _, w := range want {
		d, err := ops.Check(rules, exempt, w)
		if err != nil {
			return nil, err
		}
		if decisions = append(decisions, d); !d.Allowed {
			refusal = exit(exitCodes[ops.Denied])
		}
		switch {
		case d.Setting != "":
			r.head = append(r.head, "Yes: "+w.Sentence()+".")
		case d.Allowed:
			r.head = append(r.head, "Yes: "+d.By.Sentence()+".")
		case d.By != nil:
			r.head = append(r.head, "No: "+d.By.Sentence()+".")
		default:
			r.head = append(r.head, "No: no ACL allows it.")
		}
		if remark := d.Remark(); remark != "" {
			r.head = append(r.head, remark)
		}
		if len(d.Elsewhere) > 0 {
			r.head = append(r.head, fmt.Sprintf("The answer is different from %s. To check one address, add --host ADDRESS.", strings.Join(d.Elsewhere, ", ")))
		}
	}
	r.data = decisions
	return r, refusal
}

// quotaRow is a quota with its effect.
type quotaRow struct {
	ops.Quota
	Delay klammapi.Age `json:"delayMs,omitempty" col:"THROTTLE TIME,bad,drop=1"`
}

func listQuotas(in *input) (*result, error) {
	quotas, err := in.client.Quotas(in)
	if err != nil || len(quotas) == 0 {
		return done(said([]quotaRow{}, "There are no quotas."), err)
	}
	rows, uses := make([]quotaRow, len(quotas)), in.client.QuotaUses(in)
	for i, q := range quotas {
		rows[i].Quota = q
		for key := range q.Limits {
			if use := q.Use(key, quotas, uses); use != nil {
				rows[i].Delay = max(rows[i].Delay, klammapi.Age(use.Throttle.Milliseconds()))
			}
		}
	}
	return &result{data: rows}, nil
}

func setQuota(in *input, remove bool) (*result, error) {
	client, texts := in.args[0], slices.Clone(in.args[1:])
	for i, text := range texts {
		if name, value, _ := strings.Cut(text, "="); remove {
			texts[i] = name
		} else if value == "" {
			return nil, usageNext("For example: produce=10MB/s", "%q has no value", text)
		}
	}
	who, limits, err := ops.ParseQuota(client, texts)
	if err != nil {
		return nil, err
	}
	before, unknown := in.client.QuotaOf(in, who)
	if err := in.client.SetQuota(in, who, limits, in.dryRun); err != nil || in.dryRun {
		return done(said(client, "Would change the quotas of %s: %s. Nothing has changed.", client, quotaChange(texts, remove)), err)
	}
	r := said(client, "Changed the quotas of %s.", client)
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		if unknown == nil {
			r.tail = append(r.tail, "Undo: "+klammapi.QuotaCommand(client, key, before[key]))
		}
	}
	return r, nil
}

func quotaChange(limits []string, remove bool) string {
	if remove {
		return "none for " + strings.Join(limits, ", ")
	}
	return strings.Join(limits, " ")
}
