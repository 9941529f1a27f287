package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// neededOperations has the operations that Kafka's authorizer demands for actions, by the beginning of the action's
// text: on a topic, group or transactional id, and on the cluster. The first match decides. All other actions only
// look at something, which needs describe.
var neededOperations = []struct{ action, named, cluster string }{
	{"read the settings", "describe-configs", "describe-configs"},
	{"read the loggers", "", "describe-configs"},
	{"list quotas", "", "describe-configs"},
	{"read the", "describe", "describe"},
	{"read", "read", ""},
	{"ask for the producers", "read", ""},
	{"commit offsets", "read", ""},
	{"reset the offsets", "read", ""},
	{"change", "alter-configs", "alter-configs"},
	{"create", "create", "create"},
	{"delete", "delete", "alter"},
	{"write to", "write", ""},
	{"abort", "write", ""},
	{"write the marker", "", "alter"},
	{"end the transaction", "", "alter"},
	{"add", "alter", "alter"},
	{"remove", "", "alter"},
	{"set", "", "alter"},
	{"elect", "", "alter"},
	{"move", "", "alter"},
	{"reassign", "", "alter"},
}

// deniedKind returns the kind of resource that an authorization error is about, or "" for other errors.
func deniedKind(err error) string {
	for code, kind := range map[*kerr.Error]string{
		kerr.TopicAuthorizationFailed: "topic", kerr.GroupAuthorizationFailed: "group", kerr.ClusterAuthorizationFailed: "cluster",
		kerr.TransactionalIDAuthorizationFailed: "transactional-id", kerr.DelegationTokenAuthorizationFailed: "delegation-token",
	} {
		if errors.Is(err, code) {
			return kind
		}
	}
	return ""
}

// neededRule returns the permission for an action on a thing, as a rule without a principal. Its name is "" if the
// thing does not have it. kind is the kind of resource for which the broker has refused.
func neededRule(action, thing, kind string) *klammapi.Rule {
	if action == "write to" {
		kind = "topic" // a producer that may not write any topic gets no id, which is a refusal for the cluster
	}
	operation := "describe"
	for _, n := range neededOperations {
		if strings.HasPrefix(action, n.action) {
			if operation = n.named; kind == "cluster" || operation == "" {
				operation = n.cluster
			}
			break
		}
	}
	if kind == "topic" && strings.HasPrefix(action, "delete offsets") {
		operation = "read"
	}
	if kind == "cluster" {
		return &klammapi.Rule{Operation: operation, Kind: kind, Name: acl.ClusterName}
	}
	return &klammapi.Rule{Operation: operation, Kind: kind, Name: nameIn(thing, kind)}
}

// missingPermission names a permission, and the command that grants it to a user.
func missingPermission(needed *klammapi.Rule, user string) (reason, grant string) {
	on, words := "the "+needed.Kind, []string{needed.Kind, "NAME"}
	if needed.Kind == "cluster" {
		words = words[:1]
	} else if needed.Name != "" {
		on, words[1] = needed.Kind+" "+needed.Name, needed.Name
	}
	return fmt.Sprintf("this needs the permission %s on %s", needed.Operation, on),
		shell.Command("klamm acl allow", user, needed.Operation, words)
}

// ExplainRefusal adds the user to the error about a missing permission, and the rule that denies it if the user may
// list the rules. It returns other errors unchanged, and also this one if the controller does not run klamm.
func (c *Client) ExplainRefusal(ctx context.Context, err error) error {
	var e *Error
	if !errors.As(err, &e) || e.Needs == nil || e.Needs.Name == "" {
		return err
	}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	var me klammapi.Identity
	if c.Conn.Ask(ctx, "/identity", &me) != nil {
		return err
	}
	want, explained := *e.Needs, *e
	rules, failed := c.Rules(ctx, "")
	if failed != nil {
		_, placeholder := missingPermission(e.Needs, "USER")
		_, grant := missingPermission(e.Needs, me.Principal)
		explained.Next = strings.Replace(e.Next, placeholder, grant, 1)
		return &explained
	}
	want.Principal, want.Host = me.Principal, me.Host
	switch d, failed := Check(rules, nil, want); {
	case failed != nil || d.Allowed: // the rules have changed, or the broker has refused for another permission
		return err
	case d.By == nil:
		_, grant := missingPermission(e.Needs, me.Principal)
		explained.Next = "An administrator can grant it: " + grant
	default:
		explained.Text += ", which an ACL denies: " + d.By.Sentence()
		explained.Next = "An administrator can delete that ACL: " + cmp.Or(d.By.RemoveCommand(), "klamm kafka-acls.sh --remove")
	}
	return &explained
}

// nameIn returns the name of a resource in a text such as "partition 3 of orders", or "".
func nameIn(thing, kind string) string {
	noun, name, _ := strings.Cut(thing, " ")
	switch {
	case noun == kind, noun == "transaction" && kind == "transactional-id":
		return name
	case noun == "partition" && kind == "topic":
		_, topic, _ := strings.Cut(name, " of ")
		return topic
	}
	return ""
}

// roles are the usual sets of permissions. Each includes those before it.
var roles = []struct {
	name string
	may  map[string][]string // operations by kind of resource
}{
	{"viewer", map[string][]string{"cluster": {"describe", "describe-configs"}, "topic": {"describe", "describe-configs"}, "group": {"describe"}, "transactional-id": {"describe"}}},
	{"reader", map[string][]string{"topic": {"read"}, "group": {"read"}}},
	{"operator", map[string][]string{"cluster": {"alter", "alter-configs"}, "topic": {"create", "write", "alter", "alter-configs", "delete"}, "group": {"delete"}}},
}

// RoleRules returns the access rules that make a principal a viewer, a reader or an operator.
func RoleRules(principal, role string) ([]klammapi.Rule, error) {
	var rules []klammapi.Rule
	for _, r := range roles {
		for _, kind := range []string{"cluster", "topic", "group", "transactional-id"} {
			for _, operation := range r.may[kind] {
				rule := klammapi.Rule{Principal: principal, Operation: operation, Kind: kind, Name: "*", Host: "*"}
				if kind == "cluster" {
					rule.Name = "kafka-cluster"
				}
				rules = append(rules, rule)
			}
		}
		if r.name == role {
			return rules, nil
		}
	}
	return nil, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a role", role), Next: "Write viewer, reader or operator."}
}
