package authorizer

import (
	"errors"
	"fmt"

	"klamm/internal/security/acl"
)

// Client is a principal at a host.
type Client struct{ Principal, Host string }

// ErrLockout is the error of a change that would take CLUSTER_ACTION from a broker.
var ErrLockout = errors.New("this would lock the brokers out")

// checkLockout checks the next ACLs of a pattern. With allow.everyone.if.no.acl.found, even the first ACL on the
// cluster for somebody else takes the brokers' rights.
func (a *Authorizer) checkLockout(p acl.Pattern, next []acl.Entry) error {
	if p.Type != acl.Cluster || a.brokers == nil {
		return nil
	}
	allows := func(rules *acl.Rules, b Client) bool {
		verdict, _ := rules.Explain(b.Principal, b.Host, acl.ClusterAction, acl.Cluster, acl.ClusterName)
		return a.superUsers[b.Principal] || verdict == acl.Allowed || verdict == acl.NoRules && a.openElse
	}
	before := a.rules.Load()
	after := before.With(map[acl.Pattern][]acl.Entry{p: next})
	for _, b := range a.brokers() {
		if allows(before, b) && !allows(after, b) {
			return fmt.Errorf("%w: %s would lose CLUSTER_ACTION. First add it to super.users, or allow that by an ACL",
				ErrLockout, b.Principal)
		}
	}
	return nil
}
