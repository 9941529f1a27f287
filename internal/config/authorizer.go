package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Authorizer has the settings for the authorization of requests.
type Authorizer struct {
	Enabled              bool     // authorizer.class.name names Kafka's authorizer over ZooKeeper
	SuperUsers           []string // super.users; principals, "Type:name"
	AllowEveryoneIfNoACL bool     // allow.everyone.if.no.acl.found
}

// Keys of Kafka's authorizer, which its table of broker keys does not have.
const (
	superUsersKey           = "super.users"
	allowEveryoneIfNoACLKey = "allow.everyone.if.no.acl.found"
)

// aclAuthorizers are the class names of the built-in authorizer: in Kafka 2.4 to 3.9, and in earlier releases, which
// use the same nodes. KRaft's authorizer has the same rules.
var aclAuthorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer"}

// DelegationTokens has the delegation.token.* settings. If Secret is empty, there are no tokens.
type DelegationTokens struct {
	Secret        string        `key:"delegation.token.secret.key" is:"password" doc:"Secret that delegation tokens are signed with, the same on all brokers."`
	MaxLifetime   time.Duration `key:"delegation.token.max.lifetime.ms" default:"604800000" min:"1" is:"long" doc:"Maximum lifetime of a delegation token, with all renewals."`
	ExpiryTime    time.Duration `key:"delegation.token.expiry.time.ms" default:"86400000" min:"1" is:"long" doc:"Time after which a delegation token expires unless it is renewed."`
	CheckInterval time.Duration `key:"delegation.token.expiry.check.interval.ms" default:"3600000" min:"1" is:"long low" doc:"How often expired delegation tokens are removed."`
}

// checkAuthorizer sets the authorizer's settings of b.
func (c *checker) checkAuthorizer(b *Broker) {
	class := c.text("authorizer.class.name")
	switch {
	case class == "":
		return
	case !slices.Contains(aclAuthorizers, class):
		c.fault("authorizer.class.name", "klamm loads no Java classes: use %s, which is built in, or remove the key to run without authorization", aclAuthorizers[0])
	}
	users, err := parsePrincipals(c.set[superUsersKey])
	if err != nil {
		c.fault(superUsersKey, "%s", err)
	}
	open := strings.ToLower(strings.TrimSpace(c.set[allowEveryoneIfNoACLKey]))
	if open != "" && open != "true" && open != "false" {
		c.fault(allowEveryoneIfNoACLKey, "must be true or false")
	}
	c.used[superUsersKey], c.used[allowEveryoneIfNoACLKey] = true, true
	b.Authorizer = Authorizer{Enabled: true, SuperUsers: users, AllowEveryoneIfNoACL: open == "true"}
}

// parsePrincipals reads super.users: principals separated by semicolons, since names of certificates have commas.
func parsePrincipals(text string) ([]string, error) {
	var out []string
	for part := range strings.SplitSeq(text, ";") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		if kind, name, ok := strings.Cut(part, ":"); !ok || kind == "" || name == "" {
			return nil, fmt.Errorf("%q is not a principal: write Type:name, like User:admin, separated by semicolons", part)
		}
		out = append(out, part)
	}
	return out, nil
}
