package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// eligibleTag carries cluster.LeaderAndISR.Eligible in a partition of LeaderAndIsr, UpdateMetadata, AlterPartition and
// its response. Kafka and earlier releases ignore it.
const eligibleTag uint32 = 10_120

// SetEligible adds the eligible replicas to the tags of a partition, if there are any.
func SetEligible(tags *kmsg.Tags, ids []cluster.BrokerID) {
	if len(ids) > 0 {
		tags.Set(eligibleTag, cluster.EncodeBrokerIDs(ids))
	}
}

// Eligible returns the eligible replicas in the tags of a partition.
func Eligible(tags *kmsg.Tags) (ids []cluster.BrokerID) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == eligibleTag {
			ids = cluster.DecodeBrokerIDs(value)
		}
	})
	return ids
}
