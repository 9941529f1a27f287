package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

// kafka39 has the highest versions that Kafka 3.9.1 offers in ZooKeeper mode, for requests that klamm serves in newer
// versions; -1 for requests that it does not offer there. Measured with kafka-broker-api-versions.
var kafka39 = map[kmsg.Key]int16{
	kmsg.Produce: 11, kmsg.Fetch: 17, kmsg.ListOffsets: 9, kmsg.Metadata: 12, kmsg.DescribeLogDirs: 4, kmsg.DescribeCluster: 1,
	kmsg.DescribeTopicPartitions: -1, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4, kmsg.WriteTxnMarkers: 1,
	kmsg.OffsetCommit: 9, kmsg.OffsetFetch: 9, kmsg.DescribeGroups: 5, kmsg.DeleteGroups: 2, kmsg.ListTransactions: 1,
	kmsg.AlterPartitionAssignments: 0, kmsg.DescribeQuorum: -1, kmsg.UnregisterBroker: -1,
}

// transactions2 has the versions that transaction.version 2 needs (KIP-890, KIP-1228). They are offered while all
// brokers are klamm's.
var transactions2 = map[kmsg.Key]int16{kmsg.Produce: 12, kmsg.TxnOffsetCommit: 5, kmsg.EndTxn: 5, kmsg.WriteTxnMarkers: 2}

// offsetsByID has the first versions that name the topics of offsets by their ids.
var offsetsByID = map[kmsg.Key]int16{kmsg.OffsetCommit: 10, kmsg.OffsetFetch: 10, kmsg.TxnOffsetCommit: 6}

// serve enters a request in the table of served versions.
func (d *Deps) serve(a servedAPI) {
	needs := a.needs()
	if a.has(ofClientMetrics) {
		needs |= wire.ClientMetrics
	}
	d.Table.OfferWith(a.key.Int16(), needs)
	if first, ok := offsetsByID[a.key]; ok && !d.Config.Broker().InterBrokerProtocol.TopicIDs() {
		a.max = first - 1 // later versions would hide the offsets of topics without ids
	}
	top, newer := kafka39[a.key]
	switch more, ok := transactions2[a.key]; {
	case !newer || !d.LikeKafka39:
		d.Table.Serve(a.key.Int16(), a.min, a.max, a.scope())
	case ok:
		d.Table.Serve(a.key.Int16(), a.min, more, a.scope())
		d.Table.Withhold(a.key.Int16(), top)
	case top >= 0:
		d.Table.Serve(a.key.Int16(), a.min, top, a.scope())
	}
}
