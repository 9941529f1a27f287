package acl

import "slices"

// operationsByType is that of Kafka 4.4 (AclEntry.supportedOperations).
var operationsByType = map[ResourceType][]Operation{
	Topic:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Group:           {Read, Delete, Describe, DescribeConfigs, AlterConfigs},
	Cluster:         {Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalID: {Write, Describe, TwoPhaseCommit},
	DelegationToken: {Describe},
	User:            {CreateTokens, DescribeTokens},
}

// Operations returns the operations that requests can need on a type of resource. Callers must not change the elements.
func (t ResourceType) Operations() []Operation { return slices.Clip(operationsByType[t]) }

// IsOfKafka4 reports whether Kafka 3.9 lacks one of the type's operations.
func (t ResourceType) IsOfKafka4(op Operation) bool {
	return op == TwoPhaseCommit || t == Group && (op == DescribeConfigs || op == AlterConfigs)
}
