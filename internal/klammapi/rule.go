package klammapi

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
)

// Rule is one access rule.
type Rule struct {
	Principal string `json:"principal" col:"PRINCIPAL"`
	Deny      bool   `json:"deny"`
	May       string `json:"-" col:"OPERATION"`
	Operation string `json:"operation"` // lower case: read, write, describe, all, ...
	Kind      string `json:"kind"`      // topic, group, cluster, transactional-id, delegation-token, user
	Name      string `json:"name"`
	Prefix    bool   `json:"prefix"` // Name is the beginning of the names
	On        string `json:"-" col:"RESOURCE"`
	Host      string `json:"host" col:"HOST,drop=1"` // "*": from everywhere
}

// Sentence returns the rule in words: "User:billing may read topic orders".
func (r Rule) Sentence() string {
	may := " may "
	if r.Deny {
		may = " may not "
	}
	on := r.Kind + " " + r.Name
	switch {
	case r.Kind == "cluster":
		on = "the cluster"
	case r.Prefix && strings.HasSuffix(r.Name, "."): // it would look like the end of the sentence
		on = "every " + r.Kind + ` whose name begins with "` + r.Name + `"`
	case r.Prefix:
		on = "every " + r.Kind + " whose name begins with " + r.Name
	case r.Name == "*":
		on = "every " + r.Kind
	}
	action := cmp.Or(actions[r.Operation], r.Operation)
	text := r.Principal + may + action + " " + on
	if r.Host != "*" && r.Host != "" {
		text += " from " + r.Host
	}
	return text
}

// Covers reports whether all resources of another rule are resources of this one.
func (r Rule) Covers(other Rule) bool {
	switch {
	case r.Kind != other.Kind:
		return false
	case r.Prefix:
		return strings.HasPrefix(other.Name, r.Name)
	}
	return r.Name == "*" || !other.Prefix && r.Name == other.Name
}

// ParsePattern reads the resource name of an ACL. One that ends in * stands for all names with that prefix.
func ParsePattern(text string) (name string, prefix bool) {
	if text == "*" {
		return text, false
	}
	return strings.CutSuffix(text, "*")
}

// Pattern returns the resource name as people type it.
func (r Rule) Pattern() string {
	if r.Prefix {
		return r.Name + "*"
	}
	return r.Name
}

// actions has the words for operations whose names are not verbs that take an object.
var actions = map[string]string{
	"all": "do everything with", "alter-configs": "alter configs of", "describe-configs": "describe configs of", "cluster-action": "act as a broker in",
	"idempotent-write": "write idempotently in", "create-tokens": "create tokens for", "describe-tokens": "describe tokens of",
}

// ResourceKinds has the types of resources by their names in commands.
var ResourceKinds = map[string]kmsg.ACLResourceType{
	"topic": kmsg.ACLResourceTypeTopic, "group": kmsg.ACLResourceTypeGroup, "cluster": kmsg.ACLResourceTypeCluster,
	"transactional-id": kmsg.ACLResourceTypeTransactionalId, "delegation-token": kmsg.ACLResourceTypeDelegationToken, "user": kmsg.ACLResourceTypeUser,
}

func kindOf(t kmsg.ACLResourceType) string {
	for name, k := range ResourceKinds {
		if k == t {
			return name
		}
	}
	return strings.ToLower(t.String())
}

// RuleOf returns a rule of Kafka's protocol.
func RuleOf(d kadm.DescribedACL) Rule {
	return Rule{Principal: d.Principal, Deny: d.Permission == kmsg.ACLPermissionTypeDeny, Operation: OperationName(d.Operation),
		Kind: kindOf(d.Type), Name: d.Name, Prefix: d.Pattern == kadm.ACLPatternPrefixed, Host: d.Host}.complete()
}

func (r Rule) permission() string {
	if r.Deny {
		return "deny"
	}
	return "allow"
}

// AddCommand returns the command that adds the rule, or "" if no command can name it.
func (r Rule) AddCommand() string { return r.command(r.permission()) }

// RemoveCommand returns the command that removes the rule, or "" if no command can name it.
func (r Rule) RemoveCommand() string {
	return r.command("remove", shell.Option("--only", r.permission()))
}

func (r Rule) command(verb string, args ...any) string {
	name := r.Pattern()
	if !r.Prefix && name != "*" && strings.HasSuffix(name, "*") || strings.HasPrefix(name, "-") {
		return ""
	}
	if r.Host != "*" && r.Host != "" {
		args = append(args, shell.Option("--host", r.Host))
	}
	return shell.Command("klamm acl", append(args, verb, r.Principal, r.Operation, r.Kind, name)...)
}

// complete fills the fields for tables.
func (r Rule) complete() Rule {
	r.May = r.Operation
	if r.Deny {
		r.May = "not " + r.Operation
	}
	r.On = r.Kind + " " + r.Name
	switch {
	case r.Kind == "cluster":
		r.On = "the cluster"
	case r.Prefix:
		r.On += "*"
	case r.Name == "*":
		r.On = "every " + r.Kind
	}
	return r
}

// OperationName returns the name of an operation in commands.
func OperationName(o kadm.ACLOperation) string {
	return strings.ToLower(strings.ReplaceAll(KafkaOperationName(o), "_", "-"))
}

// twoPhaseCommit is an operation of Kafka 4.1 that the client library lacks.
const twoPhaseCommit kadm.ACLOperation = 15

// KafkaOperationName returns a name such as DESCRIBE_CONFIGS.
func KafkaOperationName(o kadm.ACLOperation) string {
	if o == twoPhaseCommit {
		return "TWO_PHASE_COMMIT"
	}
	return o.String()
}

// ParseOperation reads the name of an operation in any case, with or without separators.
func ParseOperation(name string) (kadm.ACLOperation, error) {
	name = strings.NewReplacer("-", "", "_", "").Replace(strings.TrimSpace(name))
	if strings.EqualFold(name, "TwoPhaseCommit") {
		return twoPhaseCommit, nil
	}
	return kmsg.ParseACLOperation(name)
}
