package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// Rules returns the access rules, of one principal ("User:billing") if it is not "".
func (c *Client) Rules(ctx context.Context, principal string) ([]klammapi.Rule, error) {
	b := kadm.NewACLs().AnyResource().Allow().AllowHosts().Deny().DenyHosts().Operations().ResourcePatternType(kadm.ACLPatternAny)
	resp, err := c.Conn.Admin.DescribeACLs(ctx, b)
	if err != nil {
		return nil, c.Conn.Failed("list ACLs", err)
	}
	rules := []klammapi.Rule{}
	for _, r := range resp {
		if errors.Is(r.Err, kerr.SecurityDisabled) {
			return nil, &Error{Kind: Failed, Text: "the brokers have no authorizer, so everybody may do everything", Next: "Set authorizer.class.name on each broker.", Cause: r.Err}
		}
		if r.Err != nil {
			return nil, Refused("list", "ACLs", r.Err, r.ErrMessage)
		}
		for _, d := range r.Described {
			if principal != "" && d.Principal != principal {
				continue
			}
			rules = append(rules, klammapi.RuleOf(d))
		}
	}
	slices.SortFunc(rules, func(a, b klammapi.Rule) int {
		return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.On, b.On), strings.Compare(a.May, b.May), strings.Compare(a.Host, b.Host))
	})
	return slices.Compact(rules), nil // the filters for allow and deny may both return a rule
}

func ruleOnWire(r klammapi.Rule) (op kadm.ACLOperation, kind kmsg.ACLResourceType, pattern kadm.ACLPattern, perm kmsg.ACLPermissionType, err error) {
	kind, ok := klammapi.ResourceKinds[r.Kind]
	if !ok {
		return op, kind, pattern, perm, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a resource type for ACLs", r.Kind),
			Next: "Write topic, group, cluster, transactional-id, delegation-token or user."}
	}
	if op, err = klammapi.ParseOperation(r.Operation); err != nil || op <= kmsg.ACLOperationAny {
		return op, kind, pattern, perm, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not an operation", r.Operation),
			Next: "Write read, write, create, delete, alter, describe, describe-configs, alter-configs, cluster-action, idempotent-write or all."}
	}
	pattern, perm = kadm.ACLPatternLiteral, kmsg.ACLPermissionTypeAllow
	if r.Prefix {
		pattern = kadm.ACLPatternPrefixed
	}
	if r.Deny {
		perm = kmsg.ACLPermissionTypeDeny
	}
	return op, kind, pattern, perm, nil
}

// ValidateRules returns an error if a rule has an unknown operation or kind of resource.
func ValidateRules(rules []klammapi.Rule) error {
	for _, r := range rules {
		if _, err := bindingOf(r); err != nil {
			return err
		}
	}
	return nil
}

// RuleWarning returns a warning if no request needs the operation of a rule on its kind of resource, or else "".
// Brokers accept such a rule.
func RuleWarning(r klammapi.Rule) string {
	op, kind, _, _, err := ruleOnWire(r)
	needed := acl.ResourceType(kind).Operations()
	if err != nil || op == kmsg.ACLOperationAll || slices.Contains(needed, acl.Operation(op)) {
		return ""
	}
	names := make([]string, len(needed))
	for i, x := range needed {
		names[i] = klammapi.OperationName(kmsg.ACLOperation(x))
	}
	return fmt.Sprintf("No request to klamm needs %s on a %s. Use one of these operations: %s.", r.Operation, r.Kind, strings.Join(names, ", "))
}

// CheckEffective refuses new rules with an operation that no request needs on any of their resources, because they
// would neither allow nor deny what was meant. One command may combine each operation with each resource.
func CheckEffective(rules []klammapi.Rule) error {
	for _, r := range rules {
		hasEffect := func(o klammapi.Rule) bool { return o.Operation == r.Operation && RuleWarning(o) == "" }
		if !slices.ContainsFunc(rules, hasEffect) {
			return &Error{Kind: Usage, Text: "the ACL would have no effect", Next: RuleWarning(r)}
		}
	}
	return nil
}

// CountRules returns how many of the rules exist.
func (c *Client) CountRules(ctx context.Context, rules []klammapi.Rule) (n int, err error) {
	wanted := map[acl.Binding]bool{}
	for _, r := range rules {
		b, err := bindingOf(r)
		if err != nil {
			return 0, err
		}
		wanted[b] = true
	}
	present, err := c.Rules(ctx, "")
	for _, r := range present {
		if b, err := bindingOf(r); err == nil && wanted[b] {
			n++
		}
	}
	return n, err
}

// AddRules creates access rules.
func (c *Client) AddRules(ctx context.Context, rules []klammapi.Rule) error {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules {
		op, kind, pattern, perm, err := ruleOnWire(r)
		if err != nil {
			return err
		}
		x := kmsg.NewCreateACLsRequestCreation()
		x.ResourceType, x.ResourceName, x.ResourcePatternType = kind, r.Name, pattern
		x.Principal, x.Host, x.Operation, x.PermissionType = r.Principal, cmp.Or(r.Host, "*"), op, perm
		req.Creations = append(req.Creations, x)
	}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return c.Conn.Failed("add ACLs", err)
	}
	for i, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return Refused("add an ACL for", rules[i].Principal, err, deref(r.ErrorMessage))
		}
	}
	return nil
}

// RemoveRules deletes access rules and returns how many there were.
func (c *Client) RemoveRules(ctx context.Context, rules []klammapi.Rule) (int, error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, r := range rules {
		op, kind, pattern, perm, err := ruleOnWire(r)
		if err != nil {
			return 0, err
		}
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourceName, f.ResourcePatternType = kind, &r.Name, pattern
		host := cmp.Or(r.Host, "*")
		f.Principal, f.Host, f.Operation, f.PermissionType = &r.Principal, &host, op, perm
		req.Filters = append(req.Filters, f)
	}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return 0, c.Conn.Failed("remove ACLs", err)
	}
	gone := 0
	for i, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return gone, Refused("remove an ACL of", rules[i].Principal, err, deref(r.ErrorMessage))
		}
		for _, match := range r.MatchingACLs {
			if err := kerr.ErrorForCode(match.ErrorCode); err != nil {
				return gone, Refused("remove an ACL of", rules[i].Principal, err, deref(match.ErrorMessage))
			}
			gone++
		}
	}
	return gone, nil
}

// Decision is the answer to the question whether the rules let a client do something.
type Decision struct {
	Allowed bool           `json:"allowed"`
	By      *klammapi.Rule `json:"by,omitempty"` // the rule that decides; nil if no rule allows or denies it
	// Elsewhere are the hosts of rules from which the answer is the opposite. It is only set for a question about no
	// particular host.
	Elsewhere []string `json:"elsewhere,omitempty"`
	// Setting is the setting of the brokers that allows it, if no rule decides.
	Setting string `json:"setting,omitempty"`
	// OnlyACLs is set if the settings of the brokers were not considered, which may allow what the rules do not.
	OnlyACLs bool `json:"onlyAcls,omitempty"`
}

const superUsers, allowEveryone = "super.users", "allow.everyone.if.no.acl.found"

// Remark returns the sentence about the settings of the brokers that belongs to the answer, or "".
func (d *Decision) Remark() string {
	switch {
	case d.Setting == superUsers:
		return "It is in " + superUsers + ", so no ACL applies to it."
	case d.Setting == allowEveryone:
		return "The resource has no ACLs, and " + allowEveryone + " is true."
	case d.OnlyACLs && !d.Allowed && d.By != nil:
		return "Only the ACLs were checked: a principal in " + superUsers + " may do it."
	case d.OnlyACLs && !d.Allowed:
		return "Only the ACLs were checked: " + superUsers + " or " + allowEveryone + " may allow it."
	}
	return ""
}

// Exemptions asks the authorizer of the controller what it allows a principal beside the ACLs. It returns nil for Kafka
// and klamm 0.6.0, which do not tell.
func (c *Client) Exemptions(ctx context.Context, principal string) (*klammapi.Exemptions, error) {
	var e *klammapi.Exemptions
	err := c.Conn.Query(ctx, -1, klammapi.ExemptionsPath, principal, &e)
	if isNotKlamm(err) || NotFound.Is(err) {
		return nil, nil
	}
	return e, err
}

// Check decides by the rules as the brokers do. want.Host is the client's address, or "*" to consider only rules for
// all hosts. exempt is nil if it is not known.
func Check(rules []klammapi.Rule, exempt *klammapi.Exemptions, want klammapi.Rule) (*Decision, error) {
	op, kind, _, _, err := ruleOnWire(want)
	if err != nil {
		return nil, err
	}
	if op == kmsg.ACLOperationAll {
		return nil, &Error{Kind: Usage, Text: "cannot check the operation all, because the ACLs may differ for each",
			Next: "Write the operations to check, such as read,write."}
	}
	if want.Prefix || want.Name == acl.Wildcard {
		return nil, &Error{Kind: Usage, Text: "the ACLs may differ for each " + want.Kind + " of a pattern", Next: "Write the whole name of one " + want.Kind + "."}
	}
	host := cmp.Or(want.Host, acl.Wildcard)
	if host != acl.Wildcard {
		address, err := netip.ParseAddr(host)
		if err != nil {
			return nil, &Error{Kind: Usage, Text: fmt.Sprintf("the host %q is not the address of one client", host), Next: "Write the address that the broker sees, such as --host 10.1.2.3"}
		}
		host = address.Unmap().WithZone("").String() // as the authorizer gets it
	}
	if exempt != nil && exempt.SuperUser {
		return &Decision{Allowed: true, Setting: superUsers}, nil
	}
	byPattern, ruleOf := map[acl.Pattern][]acl.Entry{}, map[acl.Binding]*klammapi.Rule{}
	for i, r := range rules {
		b, err := bindingOf(r)
		if err != nil {
			return nil, err
		}
		byPattern[b.Pattern] = append(byPattern[b.Pattern], b.Entry)
		ruleOf[b] = &rules[i]
	}
	index := (&acl.Rules{}).With(byPattern)
	if exempt != nil && exempt.WithoutACLs &&
		index.Decide(want.Principal, host, acl.Operation(op), acl.ResourceType(kind), want.Name) == acl.NoRules {
		return &Decision{Allowed: true, Setting: allowEveryone}, nil
	}
	explain := func(host string) (bool, *klammapi.Rule) {
		verdict, by := index.Explain(want.Principal, host, acl.Operation(op), acl.ResourceType(kind), want.Name)
		if by == nil {
			return false, nil
		}
		return verdict == acl.Allowed, ruleOf[*by]
	}
	d := &Decision{OnlyACLs: exempt == nil}
	d.Allowed, d.By = explain(host)
	if host != acl.Wildcard {
		return d, nil
	}
	for _, r := range rules {
		if allowed, by := explain(firstAddress(r.Host)); allowed != d.Allowed && by != nil && !slices.Contains(d.Elsewhere, by.Host) {
			d.Elsewhere = append(d.Elsewhere, by.Host)
		}
	}
	return d, nil
}

// bindingOf returns the rule as the authorizer has it. Both use the numbers of the protocol.
func bindingOf(r klammapi.Rule) (acl.Binding, error) {
	op, kind, pattern, perm, err := ruleOnWire(r)
	return acl.Binding{
		Pattern: acl.Pattern{Type: acl.ResourceType(kind), Name: r.Name, Kind: acl.PatternType(pattern)},
		Entry:   acl.Entry{Principal: r.Principal, Host: cmp.Or(r.Host, acl.Wildcard), Operation: acl.Operation(op), Permission: acl.Permission(perm)},
	}, err
}

// firstAddress returns the first address of a range, and other hosts unchanged.
func firstAddress(host string) string {
	if p, err := netip.ParsePrefix(host); err == nil {
		return p.Masked().Addr().Unmap().String()
	}
	return host
}
