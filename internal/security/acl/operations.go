package acl

import "slices"

// operationsByType was measured with kafka-acls.sh 3.9.1.
var operationsByType = map[ResourceType][]Operation{
	Topic:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Group:           {Read, Delete, Describe},
	Cluster:         {Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalID: {Write, Describe},
	DelegationToken: {Describe},
	User:            {CreateTokens, DescribeTokens},
}

// Operations returns the operations that requests can need on a type of resource. Callers must not change the elements.
func (t ResourceType) Operations() []Operation { return slices.Clip(operationsByType[t]) }
