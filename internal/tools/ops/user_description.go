package ops

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/klammapi"
)

// UserDescription is all that a cluster knows about a principal.
type UserDescription struct {
	Principal  string               `json:"principal" col:"PRINCIPAL,name"`
	Mechanisms []string             `json:"mechanisms"`           // of its SCRAM passwords
	Exemptions *klammapi.Exemptions `json:"exemptions,omitempty"` // nil if the brokers do not tell
	// IsOpen is set if the brokers have no authorizer.
	IsOpen  bool              `json:"noAuthorizer,omitempty"`
	ACLs    []klammapi.Rule   `json:"acls"`   // with those of User:*
	Quotas  []Quota           `json:"quotas"` // with those of the default user
	Clients []klammapi.Client `json:"clients"`
	Notes   []string          `json:"notes,omitempty"` // say why clients may be missing
	// Unknown has the reason for each of "mechanisms", "acls", "quotas" and "clients" that could not be read.
	Unknown map[string]string `json:"unknown,omitempty"`
}

// DescribeUser returns as much about a user as the caller may see.
func (c *Client) DescribeUser(ctx context.Context, name string) (*UserDescription, error) {
	d := &UserDescription{Principal: Principal(name), Mechanisms: []string{}, Unknown: map[string]string{}}
	var failures []error
	note := func(part string, err error) {
		if err == nil {
			return
		}
		failures, d.Unknown[part] = append(failures, err), err.Error()
		if e, ok := errors.AsType[*Error](err); ok {
			d.Unknown[part] = e.Text
		}
	}
	user, absent := c.User(ctx, name)
	if absent == nil {
		d.Principal, d.Mechanisms = "User:"+user.Name, user.Mechanisms
	} else if !NotFound.Is(absent) {
		note("mechanisms", absent)
	}

	acls, err := c.Rules(ctx, "")
	if d.IsOpen = errors.Is(err, kerr.SecurityDisabled); !d.IsOpen {
		note("acls", err)
		d.Exemptions, _ = c.Exemptions(ctx, d.Principal) // they need the same permission as the ACLs
	}
	isOwn := func(acl klammapi.Rule) bool { return acl.Principal == d.Principal }
	d.ACLs = keep(acls, func(acl klammapi.Rule) bool { return isOwn(acl) || acl.Principal == "User:*" })

	quotas, err := c.Quotas(ctx)
	note("quotas", err)
	isOf := func(q Quota, user string) bool {
		return q.Who == "user="+user || strings.HasPrefix(q.Who, "user="+user+" client-id=")
	}
	hasQuota := func(q Quota) bool { return isOf(q, UserName(d.Principal)) }
	d.Quotas = keep(quotas, func(q Quota) bool { return hasQuota(q) || isOf(q, "*") })

	all, err := c.Clients(ctx)
	d.Clients = keep(all.Clients, func(c klammapi.Client) bool { return c.Principal == d.Principal })
	if d.Notes = ClientGaps(all); err == nil && len(d.Clients) == 0 && (all.Known == 0 || all.OnlyOwn) {
		err = errors.New(strings.TrimSuffix(strings.Join(d.Notes, " "), "."))
		d.Notes = nil
	}
	note("clients", err)

	isKnown := absent == nil || slices.ContainsFunc(d.ACLs, isOwn) || slices.ContainsFunc(d.Quotas, hasQuota) ||
		len(d.Clients) > 0 || d.Exemptions != nil && d.Exemptions.SuperUser
	switch {
	case isKnown:
		return d, nil
	case len(failures) > 0:
		return nil, failures[0]
	}
	return nil, absent
}

// keep returns the elements that match, in a list that is not nil.
func keep[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(append([]T{}, all...), func(x T) bool { return !matches(x) })
}
