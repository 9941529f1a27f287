package ops

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeProducers returns the producers or the error of each partition. It returns an error if no broker has
// answered. kadm's DescribeProducers stops at the first denied partition: it drops the remaining answers, and does not
// say which topic was denied.
func (c *Client) describeProducers(ctx context.Context, set kadm.TopicsSet) (kadm.DescribedProducersTopics, error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	all := kadm.DescribedProducersTopics{}
	add := func(p kadm.DescribedProducersPartition) {
		if all[p.Topic].Partitions == nil {
			all[p.Topic] = kadm.DescribedProducersTopic{Topic: p.Topic, Partitions: kadm.DescribedProducersPartitions{}}
		}
		all[p.Topic].Partitions[p.Partition] = p
	}
	var failure error
	isAnswered := false
	for _, shard := range c.Conn.Kafka.RequestSharded(ctx, req) {
		if shard.Err != nil {
			failure = cmp.Or(failure, shard.Err)
			for _, t := range shard.Req.(*kmsg.DescribeProducersRequest).Topics {
				for _, p := range t.Partitions {
					add(kadm.DescribedProducersPartition{Topic: t.Topic, Partition: p, Err: shard.Err})
				}
			}
			continue
		}
		isAnswered = true
		for _, t := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, p := range t.Partitions {
				add(describedProducers(t.Topic, p))
			}
		}
	}
	if !isAnswered {
		return nil, failure
	}
	return all, nil
}

func describedProducers(topic string, p kmsg.DescribeProducersResponseTopicPartition) kadm.DescribedProducersPartition {
	producers := kadm.DescribedProducers{}
	for _, a := range p.ActiveProducers {
		producers[a.ProducerID] = kadm.DescribedProducer{Topic: topic, Partition: p.Partition, ProducerID: a.ProducerID, ProducerEpoch: int16(a.ProducerEpoch),
			LastSequence: a.LastSequence, LastTimestamp: a.LastTimestamp, CoordinatorEpoch: a.CoordinatorEpoch, CurrentTxnStartOffset: a.CurrentTxnStartOffset}
	}
	return kadm.DescribedProducersPartition{Topic: topic, Partition: p.Partition, ActiveProducers: producers, Err: kerr.ErrorForCode(p.ErrorCode)}
}
