package klammapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// A Grant names what an application or a team works with. Each field is an option of `klamm user grant`.
type Grant struct {
	// These have names, or prefixes with a * at their end.
	Producer, Consumer, Groups, TransactionalIDs, Owner []string

	Streams []string // each is the application.id of Kafka Streams
	Connect []string // each is the group.id of the workers of Kafka Connect
}

// ACLs returns the ACLs of a grant, each once. READ and WRITE imply DESCRIBE, and the schema registry follows the ACLs
// of topics. None is for the cluster.
func (g Grant) ACLs(principal string) (acls []Rule) {
	allow := func(operations, kind string, patterns ...string) {
		for operation := range strings.SplitSeq(operations, ",") {
			for _, pattern := range patterns {
				acl := Rule{Principal: principal, Operation: operation, Kind: kind, Host: "*"}
				if acl.Name, acl.Prefix = ParsePattern(pattern); !slices.Contains(acls, acl) {
					acls = append(acls, acl)
				}
			}
		}
	}
	for _, kind := range []string{"topic", "group", "transactional-id"} {
		allow("all", kind, g.Owner...)
	}
	// Both append a hyphen to their id, and the prefix needs it: totals must not reach the topics of totals2.
	for _, id := range g.Streams {
		allow("read", "group", id)
		allow("read,write,create,delete,describe-configs", "topic", id+"-*") // it purges repartition topics with DELETE
		allow("write", "transactional-id", id+"-*")
	}
	for _, id := range g.Connect {
		topics := id + "-*"
		if id == sampleWorkers {
			topics = "connect-*"
		}
		allow("read", "group", id)
		allow("read,write,create,describe-configs", "topic", topics) // a worker checks their cleanup.policy
		allow("write", "transactional-id", id+"-*", ConnectLeaderPrefix+id)
	}
	allow("write,create", "topic", g.Producer...)
	allow("read", "topic", g.Consumer...)
	allow("read", "group", g.Groups...)
	if len(g.Connect) > 0 && len(g.Groups) == 0 {
		allow("read", "group", "connect-*") // the group of a sink has the connector's name, and not that of its workers
	}
	allow("write", "transactional-id", g.TransactionalIDs...)
	return acls
}

const (
	// sampleWorkers is the group.id in Kafka's connect-distributed.properties, whose topics are connect-configs and so on.
	sampleWorkers = "connect-cluster"
	// ConnectLeaderPrefix and the group.id are the transactional id of the leader of workers with exactly-once sources.
	ConnectLeaderPrefix = "connect-cluster-"
)

// WithOwnGroup adds the group with a user's name for a consumer that would otherwise have none.
func (g Grant) WithOwnGroup(user string) Grant {
	if len(g.Consumer) > 0 && len(g.Groups)+len(g.Owner)+len(g.Streams)+len(g.Connect) == 0 {
		g.Groups = []string{user}
	}
	return g
}

// Allows reports whether a grant allows an operation on one resource.
func (g Grant) Allows(operation, kind, name string) bool {
	return slices.ContainsFunc(g.ACLs(""), func(acl Rule) bool {
		implies := acl.Operation == operation || acl.Operation == "all" ||
			operation == "describe" && (acl.Operation == "read" || acl.Operation == "write")
		return implies && acl.Covers(Rule{Kind: kind, Name: name})
	})
}

// OwnedInternalTopic returns an internal topic that the grant gives to an owner, or "".
func (g Grant) OwnedInternalTopic() string {
	for _, topic := range []string{cluster.GroupOffsetsTopic, cluster.TransactionStateTopic, cluster.ShareStateTopic,
		cluster.AuditTopic, cluster.SchemasTopic} {
		if (Grant{Owner: g.Owner}).Allows("read", "topic", topic) {
			return topic
		}
	}
	return ""
}

// Overlaps returns a sentence for each prefix of some new ACLs that reaches topics which exist, or resources which
// other principals use. It leaves out those who only read a topic or only look, and ACLs for all resources.
func Overlaps(added, present []Rule, topics []string) (sentences []string) {
	for _, acl := range added {
		if !acl.Prefix {
			continue
		}
		others := map[string]bool{}
		for _, o := range present {
			onlyLooks := strings.HasPrefix(o.Operation, "describe") || o.Operation == "read" && o.Kind == "topic"
			if o.Principal != acl.Principal && !o.Deny && !onlyLooks && o.Name != "*" && (acl.Covers(o) || o.Covers(acl)) {
				others[fmt.Sprintf("%s (%s)", o.Pattern(), o.Principal)] = true
			}
		}
		var found []string
		if len(others) > 0 {
			found = append(found, fmt.Sprintf("The %s prefix %s overlaps with %s.", acl.Kind, acl.Pattern(),
				Some(slices.Sorted(maps.Keys(others)))))
		}
		isOutside := func(topic string) bool { return !acl.Covers(Rule{Kind: "topic", Name: topic}) }
		if inside := slices.DeleteFunc(slices.Clone(topics), isOutside); len(inside) > 0 {
			found = append(found, fmt.Sprintf("%s matches %s already: %s.", acl.Pattern(), Plural(len(inside), "topic"),
				Some(inside)))
		}
		if len(found) > 0 && !slices.Contains(sentences, found[0]) { // a prefix has an ACL for each operation
			sentences = append(sentences, found...)
		}
	}
	return sentences
}

// IsPlainName reports whether a name can begin the names of topics, and can follow an option.
func IsPlainName(name string) bool { return cluster.ValidateTopicName(name) == nil && name[0] != '-' }
