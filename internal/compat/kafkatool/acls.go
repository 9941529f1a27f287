package kafkatool

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

var aclsTool = tool{name: "kafka-acls.sh", does: "list, add and remove ACLs", check: checkAclOptions, report: reportAclsError, run: runAcls, options: []option{
	{name: "add", help: "Add ACLs."}, {name: "allow-host", many: true, arg: "host", help: "Host from which the principals of --allow-principal are allowed."},
	{name: "allow-principal", many: true, arg: "type:name", help: "Principal to allow."}, bootstrapOption, {name: "cluster", help: "ACLs on the cluster."}, configOption,
	{name: "consumer", help: "With --add or --remove: the ACLs that a consumer needs."},
	{name: "delegation-token", many: true, arg: "id", help: "ACLs on a delegation token."}, {name: "deny-host", many: true, arg: "host", help: "Host from which the principals of --deny-principal are denied."},
	{name: "deny-principal", many: true, arg: "type:name", help: "Principal to deny."}, {name: "force", help: "Ask nothing."}, {name: "group", many: true, arg: "group", help: "ACLs on a consumer group."},
	{name: "idempotent", help: "With --producer: also the right to idempotent writes."}, {name: "list", help: "List ACLs."},
	{name: "operation", many: true, arg: "operation", help: "Operation that is allowed or denied; All by default."}, {name: "principal", many: true, arg: "type:name", help: "With --list: only ACLs of this principal."},
	{name: "producer", help: "With --add or --remove: the ACLs that a producer needs."}, {name: "remove", help: "Remove ACLs."},
	{name: "resource-pattern-type", arg: "type", help: "literal, prefixed; for --list and --remove also any and match."},
	{name: "topic", many: true, arg: "topic", help: "ACLs on a topic."}, {name: "transactional-id", many: true, arg: "id", help: "ACLs on a transactional id."}, {name: "user-principal", many: true, arg: "type:name", help: "ACLs on a user."},
	{name: "authorizer", arg: "class", instead: useBroker}, {name: "authorizer-properties", arg: "name=value", instead: useBroker},
	{name: "zk-tls-config-file", arg: "file", instead: useBroker}, controllerOption,
}}

// aclResource is a resource pattern, or a filter for some.
type aclResource struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
}

func (r aclResource) String() string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", strings.ToUpper(r.kind.String()), r.name, strings.ToUpper(r.pattern.String()))
}

// aclRule is one rule of a resource.
type aclRule struct {
	principal, host string
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
}

func (r aclRule) String() string {
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", r.principal, r.host,
		klammapi.KafkaOperationName(r.operation), strings.ToUpper(r.permission.String()))
}

func checkAclOptions(a *arguments) error {
	err := cmp.Or(
		a.exactlyOne("Command must include exactly one action: --list, --add, --remove. ", "list", "add", "remove"),
		a.excludes("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"),
		a.needs("principal", "list"),
		a.needs("idempotent", "producer"),
		a.excludes("producer", "operation", "deny-principal", "deny-host"),
		a.excludes("consumer", "operation", "deny-principal", "deny-host"),
		a.needs("producer", "topic"),
		a.needs("consumer", "topic", "group"),
	)
	if err != nil || a.has("producer") {
		return err
	}
	return a.excludes("consumer", "cluster", "transactional-id")
}

func reportAclsError(c *call, err error) {
	c.printf("Error while executing ACL command: %s\n", errorText(err))
}

func runAcls(c *call) error {
	resources, err := c.aclResources()
	if err != nil {
		return err
	}
	if c.has("list") {
		return listAcls(c, resources)
	}
	if len(resources) == 0 {
		return usage("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	rules, err := c.aclRules(resources)
	if err != nil {
		return err
	}
	if c.has("add") {
		return addAcls(c, resources, rules)
	}
	return removeAcls(c, resources, rules)
}

func (c *call) aclResources() ([]aclResource, error) {
	pattern := kmsg.ACLResourcePatternTypeLiteral
	if text := c.value("resource-pattern-type"); c.has("resource-pattern-type") {
		var err error
		if pattern, err = kmsg.ParseACLResourcePatternType(text); err != nil {
			return nil, usage("Cannot parse argument '%s' of option resource-pattern-type", text)
		}
	}
	var out []aclResource
	for _, r := range []struct {
		option string
		kind   kmsg.ACLResourceType
	}{{"topic", kmsg.ACLResourceTypeTopic}, {"group", kmsg.ACLResourceTypeGroup}, {"transactional-id", kmsg.ACLResourceTypeTransactionalId},
		{"delegation-token", kmsg.ACLResourceTypeDelegationToken}, {"user-principal", kmsg.ACLResourceTypeUser}} {
		for _, name := range c.all(r.option) {
			if r.kind != kmsg.ACLResourceTypeTransactionalId { // the only name that Kafka's tool does not trim
				name = strings.TrimSpace(name)
			}
			out = append(out, aclResource{r.kind, name, pattern})
		}
	}
	if c.has("cluster") && pattern != kmsg.ACLResourcePatternTypeLiteral {
		c.errorf("Warning: --cluster is ignored, because it needs --resource-pattern-type literal.\n") // Kafka's tool is silent
	}
	if c.has("cluster") && pattern == kmsg.ACLResourcePatternTypeLiteral || c.has("idempotent") {
		out = append(out, aclResource{kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLResourcePatternTypeLiteral})
	}
	if c.has("producer") || c.has("consumer") {
		// Without rules for a resource, --remove would remove all that it has.
		out = slices.DeleteFunc(out, func(r aclResource) bool { return len(c.roleOperations(r.kind)) == 0 })
	}
	return distinct(out), nil
}

// aclRules returns the rules that the options describe for each resource. Without principals there are none: --remove
// takes all then.
func (c *call) aclRules(resources []aclResource) (map[aclResource][]aclRule, error) {
	out := map[aclResource][]aclRule{}
	for _, r := range resources {
		ops, err := c.aclOperations(r)
		if err != nil {
			return nil, err
		}
		for _, side := range []struct {
			name       string
			permission kmsg.ACLPermissionType
		}{{"allow", kmsg.ACLPermissionTypeAllow}, {"deny", kmsg.ACLPermissionTypeDeny}} {
			hosts := c.all(side.name + "-host")
			if len(hosts) == 0 {
				hosts = []string{"*"}
			}
			who, err := principals(c.all(side.name + "-principal"))
			if err != nil {
				return nil, err
			}
			for _, principal := range who {
				for _, op := range ops {
					for _, host := range hosts {
						out[r] = append(out[r], aclRule{principalText(principal), strings.TrimSpace(host), op, side.permission})
					}
				}
			}
		}
		out[r] = distinct(out[r])
	}
	return out, nil
}

// aclOperations returns the operations for a resource: those of --operation, or those that a producer or consumer
// needs.
func (c *call) aclOperations(r aclResource) ([]kmsg.ACLOperation, error) {
	if c.has("producer") || c.has("consumer") {
		return c.roleOperations(r.kind), nil
	}
	if !c.has("operation") {
		return []kmsg.ACLOperation{kmsg.ACLOperationAll}, nil
	}
	var ops []kmsg.ACLOperation
	for _, text := range c.all("operation") {
		op, err := klammapi.ParseOperation(text)
		if err != nil || op == kmsg.ACLOperationAny {
			return nil, usage("Cannot parse argument '%s' of option operation", text)
		}
		if c.has("add") { // brokers accept any rule, so its removal must stay possible
			if err := checkOperation(r.kind, op); err != nil {
				return nil, err
			}
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// checkOperation refuses an operation that no request needs on the resource. A rule that denies it protects nothing.
func checkOperation(kind kmsg.ACLResourceType, op kmsg.ACLOperation) error {
	supported := append(acl.ResourceType(kind).Operations(), acl.All)
	if slices.Contains(supported, acl.Operation(op)) {
		return nil
	}
	if !likeKafka4() {
		supported = slices.DeleteFunc(supported, acl.ResourceType(kind).IsOfKafka4)
	}
	names := make([]string, len(supported))
	for i, x := range supported {
		names[i] = byRelease(x.String(), klammapi.KafkaOperationName(kmsg.ACLOperation(x)))
	}
	list := strings.Join(names, ", ")
	return usage("ResourceType %s only supports operations %s", kind, byRelease(list, "["+list+"]"))
}

// roleOperations returns the operations that --producer and --consumer need on a kind of resource.
func (c *call) roleOperations(kind kmsg.ACLResourceType) (ops []kmsg.ACLOperation) {
	add := func(option string, on kmsg.ACLResourceType, needed ...kmsg.ACLOperation) {
		if c.has(option) && kind == on {
			ops = append(ops, needed...)
		}
	}
	add("producer", kmsg.ACLResourceTypeTopic, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, kmsg.ACLOperationCreate)
	add("producer", kmsg.ACLResourceTypeTransactionalId, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe)
	add("idempotent", kmsg.ACLResourceTypeCluster, kmsg.ACLOperationIdempotentWrite)
	add("consumer", kmsg.ACLResourceTypeTopic, kmsg.ACLOperationRead, kmsg.ACLOperationDescribe)
	add("consumer", kmsg.ACLResourceTypeGroup, kmsg.ACLOperationRead)
	slices.Sort(ops)
	return slices.Compact(ops)
}

func ruleLines(rules []aclRule) string {
	lines := make([]string, len(rules))
	for i, rule := range rules {
		lines[i] = "\t" + rule.String()
	}
	return strings.Join(lines, "\n")
}

func (c *call) printAcls(title string, r aclResource, rules []aclRule) {
	c.printf("%s `%s`: \n %s \n\n", title, r, ruleLines(rules))
}

func addAcls(c *call, resources []aclResource, rules map[aclResource][]aclRule) error {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, r := range resources {
		if r.pattern != kmsg.ACLResourcePatternTypeLiteral && r.pattern != kmsg.ACLResourcePatternTypePrefixed {
			return usage("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", r.pattern)
		}
		if len(rules[r]) == 0 {
			return usage("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
		}
		c.printAcls("Adding ACLs for resource", r, rules[r])
		for _, x := range rules[r] {
			a := kmsg.NewCreateACLsRequestCreation()
			a.ResourceType, a.ResourceName, a.ResourcePatternType = r.kind, r.name, r.pattern
			a.Principal, a.Host, a.Operation, a.PermissionType = x.principal, x.host, x.operation, x.permission
			req.Creations = append(req.Creations, a)
		}
	}
	resp, err := req.RequestWith(c, c.client())
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return &refusal{exception(err, deref(r.ErrorMessage))}
		}
	}
	return nil
}

func removeAcls(c *call, resources []aclResource, rules map[aclResource][]aclRule) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, r := range resources {
		if !c.has("force") {
			question := fmt.Sprintf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)", r)
			if len(rules[r]) > 0 {
				question = fmt.Sprintf("Are you sure you want to remove ACLs: \n %s \n from resource filter `%s`? (y/n)", ruleLines(rules[r]), r)
			}
			c.printf("%s\n", question)
			answer, _ := c.stdin.ReadString('\n')
			if answer == "" {
				return says("Nothing was removed, because the input has no answer. In a script, add --force.")
			}
			if !strings.EqualFold(strings.TrimSpace(answer), "y") {
				continue
			}
		}
		filter := kmsg.NewDeleteACLsRequestFilter()
		filter.ResourceType, filter.ResourceName, filter.ResourcePatternType = r.kind, &r.name, r.pattern
		filter.Operation, filter.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		if len(rules[r]) == 0 {
			req.Filters = append(req.Filters, filter)
		}
		for _, x := range rules[r] {
			f := filter
			f.Principal, f.Host, f.Operation, f.PermissionType = &x.principal, &x.host, x.operation, x.permission
			req.Filters = append(req.Filters, f)
		}
	}
	if len(req.Filters) == 0 {
		return nil
	}
	resp, err := req.RequestWith(c, c.client())
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return &refusal{exception(err, deref(r.ErrorMessage))}
		}
		for _, rule := range r.MatchingACLs {
			if err := kerr.ErrorForCode(rule.ErrorCode); err != nil {
				return &refusal{exception(err, deref(rule.ErrorMessage))}
			}
		}
	}
	return nil
}

func listAcls(c *call, filters []aclResource) error {
	who, err := principals(c.all("principal"))
	if err != nil {
		return err
	}
	if len(filters) == 0 {
		filters = []aclResource{{kind: kmsg.ACLResourceTypeAny, pattern: kmsg.ACLResourcePatternTypeAny}}
	}
	found := map[aclResource][]aclRule{}
	for _, f := range filters {
		req := kmsg.NewPtrDescribeACLsRequest()
		req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = f.kind, f.pattern, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		if f.kind != kmsg.ACLResourceTypeAny {
			req.ResourceName = &f.name
		}
		resp, err := req.RequestWith(c, c.client())
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return &refusal{exception(err, deref(resp.ErrorMessage))}
		}
		for _, r := range resp.Resources {
			at := aclResource{r.ResourceType, r.ResourceName, r.ResourcePatternType}
			for _, x := range r.ACLs {
				found[at] = append(found[at], aclRule{x.Principal, x.Host, x.Operation, x.PermissionType})
			}
		}
	}
	if len(who) == 0 {
		c.printRules(found, func(aclRule) bool { return true })
		return nil
	}
	for _, principal := range distinct(who) {
		p := principalText(principal)
		c.printf("ACLs for principal `%s`\n", p)
		c.printRules(found, func(r aclRule) bool { return r.principal == p })
	}
	return nil
}

func (c *call) printRules(found map[aclResource][]aclRule, keep func(aclRule) bool) {
	resources := slices.SortedFunc(maps.Keys(found), func(a, b aclResource) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), strings.Compare(a.name, b.name), cmp.Compare(a.pattern, b.pattern))
	})
	for _, r := range resources {
		rules := slices.DeleteFunc(distinct(found[r]), func(x aclRule) bool { return !keep(x) })
		if len(rules) > 0 {
			c.printAcls("Current ACLs for resource", r, rules)
		}
	}
}
