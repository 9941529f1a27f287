package cli

import (
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"

	"github.com/spf13/pflag"
)

const aclLong = `The options are those of kafka-acls.sh and rpk: they name one ACL for each principal, host, operation and
resource. The arguments are a shorter form for one resource.

`

// aclOptions are the options that replace the arguments.
var aclOptions = []string{"allow-principal", "deny-principal", "allow-host", "deny-host", "operation", "topic",
	"transactional-id", "cluster", "resource-pattern-type"}

func aclFlags(f *pflag.FlagSet) {
	f.StringArray("allow-principal", nil, "a user or principal to allow; repeatable")
	f.StringArray("deny-principal", nil, "a user or principal to deny; repeatable")
	f.StringSlice("allow-host", nil, "the addresses for --allow-principal (default: --host)")
	f.StringSlice("deny-host", nil, "the addresses for --deny-principal (default: --host)")
	f.String("host", "*", "only from this address or range, such as 10.0.0.0/8")
	f.StringSlice("operation", nil, "the operations, such as read,describe")
	f.StringSlice("topic", nil, "on these topics")
	f.StringArray("group", nil, "on this group, with the operation read if there are arguments; repeatable")
	f.StringArray("transactional-id", nil, "on this transactional id; repeatable")
	f.Bool("cluster", false, "on the cluster")
	f.String("resource-pattern-type", "literal", "literal or prefixed")
}

// aclsOfOptions returns the ACLs that aclFlags name. A missing part is an error and no wildcard, so that a forgotten
// option neither grants nor deletes too much.
func aclsOfOptions(in *input) (acls []klammapi.Rule, _ error) {
	resources, err := aclResources(in)
	if err != nil {
		return nil, err
	}
	grantees, err := aclGrantees(in)
	if err != nil {
		return nil, err
	}
	for _, acl := range grantees {
		for _, operation := range must(in.flags.GetStringSlice("operation")) {
			for _, r := range resources {
				acl.Operation, acl.Kind, acl.Name, acl.Prefix = strings.ToLower(operation), r.Kind, r.Name, r.Prefix
				acls = append(acls, acl)
			}
		}
	}
	if len(acls) == 0 {
		return nil, usageNext("For example: --allow-principal billing --operation read --topic orders",
			"an ACL needs a principal, an operation and a resource")
	}
	return acls, nil
}

// aclGrantees returns ACLs that only have a principal, a host and a permission.
func aclGrantees(in *input) (acls []klammapi.Rule, _ error) {
	if in.flags.Changed("only") {
		return nil, usageNext("Use --allow-principal or --deny-principal.", "--only is for the form with arguments")
	}
	for _, permission := range []string{"allow", "deny"} {
		principals, hosts := in.list(permission+"-principal"), must(in.flags.GetStringSlice(permission+"-host"))
		if !in.flags.Changed(permission + "-host") {
			hosts = []string{in.str("host")}
		} else if len(principals) == 0 || len(hosts) == 0 {
			return nil, usage("--%s-host needs an address and --%[1]s-principal", permission)
		}
		for _, who := range principals {
			for _, host := range hosts {
				if who == "" || host == "" {
					return nil, usage("--%s-principal or --%[1]s-host is empty", permission)
				}
				acls = append(acls, klammapi.Rule{Principal: ops.Principal(who), Host: host, Deny: permission == "deny"})
			}
		}
	}
	return acls, nil
}

// aclResources returns ACLs that only have a resource.
func aclResources(in *input) (acls []klammapi.Rule, _ error) {
	pattern := strings.ToLower(in.str("resource-pattern-type"))
	if pattern != "literal" && pattern != "prefixed" {
		return nil, usage("--resource-pattern-type %q: want literal or prefixed", pattern)
	}
	for _, kind := range []string{"topic", "group", "transactional-id"} {
		for _, name := range in.flags.Lookup(kind).Value.(pflag.SliceValue).GetSlice() {
			if _, isPattern := klammapi.ParsePattern(name); isPattern {
				return nil, usageNext("Remove the *, and add --resource-pattern-type prefixed.",
					"--%s %q would only match a name that ends in *", kind, name)
			}
			acls = append(acls, klammapi.Rule{Kind: kind, Name: name, Prefix: pattern == "prefixed"})
		}
	}
	if in.on("cluster") {
		acls = append(acls, klammapi.Rule{Kind: "cluster", Name: "kafka-cluster"})
	}
	return acls, nil
}
