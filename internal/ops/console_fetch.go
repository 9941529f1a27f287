package ops

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A new consumer connects and logs in to each broker, which costs more than the rest of a page of the console. The
// newest records of a topic usually fit into one response. So the console first asks on the connections that it has.

// fetchOnce sends one Fetch request to each leader, and passes the records to add. It advances from, and removes the
// partitions that have reached until from both maps. It reports no errors, because a consumer reads the rest.
func (c *Client) fetchOnce(ctx context.Context, topic kadm.TopicDetail, committed bool, from, until map[int32]int64, add func(*Record)) {
	ctx, cancel := c.soon(ctx)
	defer cancel()
	options := kgo.ProcessFetchPartitionOpts{Topic: topic.Topic}
	if committed {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	for leader, req := range fetchesByLeader(topic, committed, from) {
		resp, err := c.conn.Broker(int(leader)).Request(ctx, req)
		if err != nil {
			continue
		}
		bounded := &boundedDecompressor{}
		for _, t := range resp.(*kmsg.FetchResponse).Topics {
			for i, p := range t.Partitions {
				options.Partition, options.Offset = p.Partition, from[p.Partition]
				got, next := kgo.ProcessFetchPartition(options, &t.Partitions[i], bounded, nil)
				for _, rec := range got.Records {
					if rec.Offset < until[p.Partition] {
						add(rec)
					}
				}
				if from[p.Partition] = next; next >= until[p.Partition] {
					delete(from, p.Partition)
					delete(until, p.Partition)
				}
			}
		}
	}
}

// fetchesByLeader returns a request without a session and without a wait for each leader of the partitions.
func fetchesByLeader(topic kadm.TopicDetail, committed bool, from map[int32]int64) map[int32]*kmsg.FetchRequest {
	all := map[int32]*kmsg.FetchRequest{}
	for partition, offset := range from {
		leader := topic.Partitions[partition].Leader
		if leader < 0 {
			continue
		}
		req := all[leader]
		if req == nil {
			req = kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.Topics = consoleFetchBytes, []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID}}
			if all[leader] = req; committed {
				req.IsolationLevel = 1
			}
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, consoleFetchBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return all
}
