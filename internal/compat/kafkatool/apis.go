package kafkatool

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is a request that Kafka 3.9.1's tools know, with its highest version there.
type api struct {
	key  int16
	name string
	max  int16
}

// knownAPIs are the requests of clients and brokers in Kafka 3.9.1, by key; those between KRaft nodes are left out, as
// there.
var knownAPIs = []api{
	{0, "Produce", 11}, {1, "Fetch", 17}, {2, "ListOffsets", 9}, {3, "Metadata", 12}, {4, "LeaderAndIsr", 7}, {5, "StopReplica", 4}, {6, "UpdateMetadata", 8},
	{7, "ControlledShutdown", 3}, {8, "OffsetCommit", 9}, {9, "OffsetFetch", 9}, {10, "FindCoordinator", 6}, {11, "JoinGroup", 9}, {12, "Heartbeat", 4}, {13, "LeaveGroup", 5},
	{14, "SyncGroup", 5}, {15, "DescribeGroups", 5}, {16, "ListGroups", 5}, {17, "SaslHandshake", 1}, {18, "ApiVersions", 4}, {19, "CreateTopics", 7}, {20, "DeleteTopics", 6},
	{21, "DeleteRecords", 2}, {22, "InitProducerId", 5}, {23, "OffsetForLeaderEpoch", 4}, {24, "AddPartitionsToTxn", 5}, {25, "AddOffsetsToTxn", 4}, {26, "EndTxn", 4},
	{27, "WriteTxnMarkers", 1}, {28, "TxnOffsetCommit", 4}, {29, "DescribeAcls", 3}, {30, "CreateAcls", 3}, {31, "DeleteAcls", 3}, {32, "DescribeConfigs", 4}, {33, "AlterConfigs", 2},
	{34, "AlterReplicaLogDirs", 2}, {35, "DescribeLogDirs", 4}, {36, "SaslAuthenticate", 2}, {37, "CreatePartitions", 3}, {38, "CreateDelegationToken", 3}, {39, "RenewDelegationToken", 2},
	{40, "ExpireDelegationToken", 2}, {41, "DescribeDelegationToken", 3}, {42, "DeleteGroups", 2}, {43, "ElectLeaders", 2}, {44, "IncrementalAlterConfigs", 1},
	{45, "AlterPartitionReassignments", 0}, {46, "ListPartitionReassignments", 0}, {47, "OffsetDelete", 0}, {48, "DescribeClientQuotas", 1}, {49, "AlterClientQuotas", 1},
	{50, "DescribeUserScramCredentials", 0}, {51, "AlterUserScramCredentials", 0}, {55, "DescribeQuorum", 2}, {56, "AlterPartition", 3}, {57, "UpdateFeatures", 1}, {58, "Envelope", 0},
	{60, "DescribeCluster", 1}, {61, "DescribeProducers", 0}, {64, "UnregisterBroker", 0}, {65, "DescribeTransactions", 0}, {66, "ListTransactions", 1}, {67, "AllocateProducerIds", 0},
	{68, "ConsumerGroupHeartbeat", 0}, {69, "ConsumerGroupDescribe", 0}, {71, "GetTelemetrySubscriptions", 0}, {72, "PushTelemetry", 0}, {74, "ListClientMetricsResources", 0},
	{75, "DescribeTopicPartitions", 0}, {76, "ShareGroupHeartbeat", 0}, {77, "ShareGroupDescribe", 0}, {78, "ShareFetch", 0}, {79, "ShareAcknowledge", 0}, {80, "AddRaftVoter", 0},
	{81, "RemoveRaftVoter", 0}, {83, "InitializeShareGroupState", 0}, {84, "ReadShareGroupState", 0}, {85, "WriteShareGroupState", 0}, {86, "DeleteShareGroupState", 0}, {87, "ReadShareGroupStateSummary", 0},
}

// kafka4Versions has the highest versions that differ in Kafka 4.1.0; -1 for a removed request.
var kafka4Versions = map[int16]int16{
	0: 13, 1: 18, 2: 10, 3: 13, 4: -1, 5: -1, 6: -1, 7: -1, 8: 10, 9: 10, 15: 6, 22: 6, 26: 5, 28: 5, 45: 1, 57: 2, 60: 2, 66: 2, 68: 1, 69: 1, 74: 1, 76: 1, 77: 1, 78: 1, 79: 1,
}

// notOfKafka4Brokers has the requests that the tool of Kafka 4.1.0 only lists if a broker supports them.
var notOfKafka4Brokers = []int16{4, 5, 6, 7, 56, 58, 67}

// apisOfRelease returns the requests that the tools of the chosen release know.
func apisOfRelease() []api {
	if !likeKafka4() {
		return knownAPIs
	}
	all := slices.Concat(knownAPIs, []api{
		{88, "StreamsGroupHeartbeat", 0}, {89, "StreamsGroupDescribe", 0}, {90, "DescribeShareGroupOffsets", 0}, {91, "AlterShareGroupOffsets", 0}, {92, "DeleteShareGroupOffsets", 0},
	})
	for i, a := range all {
		if version, ok := kafka4Versions[a.key]; ok {
			all[i].max = version
		}
		if a.name == "ListClientMetricsResources" {
			all[i].name = "ListConfigResources"
		}
	}
	return all
}

// requireVersion returns an error if a broker lacks a version of a request. The client would silently drop the fields
// of that version.
func (c *call) requireVersion(key kmsg.Key, version int16, what string) error {
	versions, err := c.adm.ApiVersions(c)
	for _, v := range versions.Sorted() {
		if top, _ := v.KeyMaxVersion(key.Int16()); v.Err == nil && top < version {
			return says("Broker %d does not support %s, which needs version %d of %s.", v.NodeID, what, version, key.Name())
		}
	}
	return err
}
