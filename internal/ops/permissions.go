package ops

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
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
	{"move the offsets", "read", ""},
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

// missingPermission names the permission for an action on a thing, and the command that grants it. kind is the kind of
// resource for which the broker has refused.
func missingPermission(action, thing, kind string) (reason, next string) {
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
	on, words := "the "+kind, kind+" NAME"
	if name := nameIn(thing, kind); name != "" {
		on, words = kind+" "+name, kind+" "+ShellWord(name)
	} else if kind == "cluster" {
		words = kind
	}
	return fmt.Sprintf("this needs the permission %s on %s", operation, on), fmt.Sprintf("An administrator can grant it: klamm acl allow USER %s %s", operation, words)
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
func RoleRules(principal, role string) ([]Rule, error) {
	var rules []Rule
	for _, r := range roles {
		for _, kind := range []string{"cluster", "topic", "group", "transactional-id"} {
			for _, operation := range r.may[kind] {
				rule := Rule{Principal: principal, Operation: operation, Kind: kind, Name: "*", Host: "*"}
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
