package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

// Kafka reads the next request of a connection only after it has answered the one before, so a read sees the result of
// an earlier write. Here a request waits only for earlier requests that change something. Requests of one kind that
// keep their order anyway do not wait for each other, so clients can send records and commits without a pause.

// effect is the kind of change that a request makes.
type effect uint8

const (
	// hasEffect is the effect of all requests that are not in the table: later requests wait for their answers.
	hasEffect effect = iota
	// hasNone is also the effect of requests that wait for other clients. No request waits for their answers.
	hasNone
	// appendsRecords appends records in the order of the requests.
	appendsRecords
	// commitsOffsets commits offsets in the order of the requests.
	commitsOffsets
	// administers runs on Handlers.adminLanes, which keep the order.
	administers
)

var effects = [wire.KeyCount]effect{
	kmsg.Produce:      appendsRecords,
	kmsg.OffsetCommit: commitsOffsets,

	kmsg.CreateTopics: administers, kmsg.DeleteTopics: administers, kmsg.CreatePartitions: administers,
	kmsg.AlterConfigs: administers, kmsg.IncrementalAlterConfigs: administers, kmsg.AlterClientQuotas: administers,
	kmsg.AlterReplicaLogDirs: administers, kmsg.AlterUserSCRAMCredentials: administers, kmsg.CreateDelegationToken: administers,
	kmsg.RenewDelegationToken: administers, kmsg.ExpireDelegationToken: administers, kmsg.CreateACLs: administers, kmsg.DeleteACLs: administers,
	kmsg.DescribeConfigs: administers, kmsg.DescribeClientQuotas: administers, kmsg.DescribeLogDirs: administers, kmsg.DescribeUserSCRAMCredentials: administers,

	kmsg.Fetch: hasNone, kmsg.ListOffsets: hasNone, kmsg.OffsetFetch: hasNone, kmsg.OffsetForLeaderEpoch: hasNone,
	kmsg.FindCoordinator: hasNone, kmsg.DescribeGroups: hasNone, kmsg.ListGroups: hasNone, kmsg.DescribeACLs: hasNone,
	kmsg.DescribeCluster: hasNone, kmsg.DescribeProducers: hasNone, kmsg.DescribeTopicPartitions: hasNone,
	kmsg.DescribeTransactions: hasNone, kmsg.ListTransactions: hasNone,
	kmsg.ListPartitionReassignments: hasNone, kmsg.DescribeDelegationToken: hasNone,
	wire.KeyOwn:    hasNone,
	kmsg.JoinGroup: hasNone, kmsg.SyncGroup: hasNone, kmsg.Heartbeat: hasNone,

	// Brokers send many of these over one connection, for different partitions. Epochs protect their order instead.
	kmsg.LeaderAndISR: hasNone, kmsg.StopReplica: hasNone, kmsg.UpdateMetadata: hasNone, kmsg.ControlledShutdown: hasNone,
	kmsg.AlterPartition: hasNone, kmsg.AllocateProducerIDs: hasNone,
}

// mustPrecede reports whether a request must be answered before a later one of its connection is handled.
func mustPrecede(earlier, later int16) bool {
	e := effects[earlier]
	return e != hasNone && (e == hasEffect || e != effects[later])
}
