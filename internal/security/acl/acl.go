// Package acl decides whether a client may do an operation, by rules on patterns of resource names (Kafka:
// AclAuthorizer.scala, AclEntry, ResourcePatternFilter.java; KIP-11, KIP-290, KIP-1276).
//
// It does no IO. Rules is immutable: a change returns new Rules, so readers need no lock. Types and operations have the
// numbers of the protocol.
package acl

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// ResourceType is the kind of a resource, by its number in the protocol.
type ResourceType int8

// The resource types. AnyResource is only for filters.
const (
	AnyResource     ResourceType = 1
	Topic           ResourceType = 2
	Group           ResourceType = 3
	Cluster         ResourceType = 4
	TransactionalID ResourceType = 5
	DelegationToken ResourceType = 6
	User            ResourceType = 7

	resourceTypesEnd = 8
)

// ClusterName is the name of the one resource of type Cluster.
const ClusterName = "kafka-cluster"

// Wildcard as the name of a literal pattern stands for every resource of the type, as a host for every host.
const Wildcard = "*"

// EveryUser is the principal that stands for all.
const EveryUser = "User:*"

// PatternType is the way in which the name of a pattern is compared with that of a resource.
type PatternType int8

// The pattern types. AnyPattern and Match are for filters only.
const (
	AnyPattern PatternType = 1
	Match      PatternType = 2 // in filters: all patterns that apply to the resource of the given name
	Literal    PatternType = 3
	Prefixed   PatternType = 4
)

// Operation is an operation on a resource, by its number in the protocol.
type Operation int8

// The operations. AnyOperation is for filters only, All in rules only.
const (
	AnyOperation    Operation = 1
	All             Operation = 2
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	Describe        Operation = 8
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15

	operationsEnd = 16
)

// Permission is the effect of a rule: it allows or denies.
type Permission int8

// The permissions. AnyPermission is for filters only.
const (
	AnyPermission Permission = 1
	Deny          Permission = 2
	Allow         Permission = 3
)

// Pattern names the resources that a rule is about.
type Pattern struct {
	Type ResourceType
	Name string
	Kind PatternType // Literal or Prefixed
}

// Entry is one rule of a pattern.
type Entry struct {
	Principal  string // "Type:name"
	Host       string // an address, a range of addresses in CIDR notation, or Wildcard
	Operation  Operation
	Permission Permission
}

// Binding is a rule with its pattern.
type Binding struct {
	Pattern
	Entry
}

// Names as znodes and messages have them: CamelCase.
var (
	resourceNames = [resourceTypesEnd]string{"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"}
	patternNames  = [5]string{"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"}
	opNames       = [operationsEnd]string{"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
		"DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"}
	permissionNames = [4]string{"Unknown", "Any", "Deny", "Allow"}
	// resourceEnums is how notifications spell the types.
	resourceEnums = [resourceTypesEnd]string{"UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}
)

func nameOf[T ~int8](names []string, v T) string {
	if v < 0 || int(v) >= len(names) {
		return names[0]
	}
	return names[v]
}

func parseName[T ~int8](names []string, what, s string) (T, error) {
	for i := 2; i < len(names); i++ { // neither unknown nor any
		if strings.EqualFold(names[i], s) {
			return T(i), nil
		}
	}
	return 0, fmt.Errorf("%q is not a %s", s, what)
}

// String returns the name that znodes have.
func (t ResourceType) String() string { return nameOf(resourceNames[:], t) }

// Enum returns the name that change notifications have.
func (t ResourceType) Enum() string { return nameOf(resourceEnums[:], t) }

// String returns the name in capitals.
func (k PatternType) String() string { return nameOf(patternNames[:], k) }

// String returns the name that znodes have.
func (o Operation) String() string { return nameOf(opNames[:], o) }

// String returns the name that znodes have.
func (p Permission) String() string { return nameOf(permissionNames[:], p) }

// String returns "Topic:LITERAL:name", as Kafka's log does.
func (p Pattern) String() string { return p.Type.String() + ":" + p.Kind.String() + ":" + p.Name }

// ParseResourceType parses a type in either spelling.
func ParseResourceType(s string) (ResourceType, error) {
	if t, err := parseName[ResourceType](resourceEnums[:], "resource type", s); err == nil {
		return t, nil
	}
	return parseName[ResourceType](resourceNames[:], "resource type", s)
}

// ParsePatternType parses the name of a pattern type that rules can have.
func ParsePatternType(s string) (PatternType, error) {
	k, err := parseName[PatternType](patternNames[:], "pattern type", s)
	if err == nil && k == Match {
		err = fmt.Errorf("%q cannot be the pattern type of an ACL", s)
	}
	return k, err
}

// ParseOperation parses the name of an operation.
func ParseOperation(s string) (Operation, error) {
	return parseName[Operation](opNames[:], "operation", s)
}

// ParsePermission parses the name of a permission.
func ParsePermission(s string) (Permission, error) {
	return parseName[Permission](permissionNames[:], "permission", s)
}

// ResourceTypes lists the types in the order in which Kafka's authorizer makes their nodes.
func ResourceTypes() []ResourceType {
	return []ResourceType{User, TransactionalID, DelegationToken, Cluster, Topic, Group}
}

// Fault returns the reason why a rule cannot be created, or "" (Kafka: AclApis.handleCreateAcls,
// AclAuthorizer.createAcls, CreateAclsRequest.validate).
func (b *Binding) Fault() string {
	switch {
	case b.Type < Topic || b.Type > User:
		return fmt.Sprintf("an ACL cannot have the resource type %d", b.Type)
	case b.Kind != Literal && b.Kind != Prefixed:
		return fmt.Sprintf("an ACL cannot have the pattern type %s: it must be LITERAL or PREFIXED", b.Kind)
	case b.Operation < All || b.Operation > TwoPhaseCommit:
		return fmt.Sprintf("an ACL cannot have the operation %d", b.Operation)
	case b.Permission != Allow && b.Permission != Deny:
		return fmt.Sprintf("an ACL cannot have the permission type %d", b.Permission)
	case b.Type == Cluster && b.Name != ClusterName:
		return "The only valid name for the CLUSTER resource is " + ClusterName
	case b.Name == "":
		return "Invalid empty resource name"
	case b.Host == "":
		return "host must be an address, a range of addresses such as 10.0.0.0/8, or *"
	}
	// Kafka replaces such bytes. A rule that denies would then apply to another name than intended.
	for _, text := range []string{b.Name, b.Principal, b.Host} {
		if !utf8.ValidString(text) {
			return fmt.Sprintf("%.100q is not valid UTF-8. Check the encoding of the terminal or file", text)
		}
	}
	if _, ok := parseRange(b.Host); IsRange(b.Host) && !ok {
		return fmt.Sprintf("host %q is not a range of addresses: 10.0.0.0/8 and 2001:db8::/32 are", b.Host)
	}
	kind, name, ok := strings.Cut(b.Principal, ":")
	if !ok || kind == "" || name == "" {
		return fmt.Sprintf("Could not parse principal from `%s` (no colon is present separating the principal type from the principal name)", b.Principal)
	}
	return ""
}
