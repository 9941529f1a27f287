package api

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

func TestOnlyLongListsOfClientsWaitForTheirShareOfTheProcessors(t *testing.T) {
	const partitions = 300
	wide := func(replica, sessionEpoch int32) *kmsg.FetchRequest {
		req := fetchRequest(12, "t", cluster.TopicID{}, 0, 0)
		req.ReplicaID, req.SessionEpoch, req.MaxWaitMillis = replica, sessionEpoch, 0
		for p := req.Topics[0].Partitions[0]; p.Partition < partitions-1; {
			p.Partition++
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		}
		return req
	}
	unknown := &kmsg.DeleteTopicsRequest{}
	for i := range 10 { // only the reads of the store are expensive
		unknown.TopicNames = append(unknown.TopicNames, fmt.Sprint("unknown-", i))
	}
	for name, c := range map[string]struct {
		version int16
		req     kmsg.Request
		waits   bool
	}{
		"a small fetch":               {12, fetchRequest(12, "t", cluster.TopicID{}, 0, 0), false},
		"a fetch without a session":   {12, wide(-1, -1), true},
		"a fetch with a session":      {12, wide(-1, 0), true},
		"a follower":                  {12, wide(1, -1), false},
		"an invented follower":        {12, wide(99, -1), true},
		"metadata of all topics":      {12, &kmsg.MetadataRequest{}, true},
		"deletions of unknown topics": {4, unknown, true},
		"a forged controller": {4, &kmsg.UpdateMetadataRequest{ControllerID: 9, ControllerEpoch: 99,
			PartitionStates: make([]kmsg.UpdateMetadataRequestTopicPartition, partitions)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				replicas := make([][]cluster.BrokerID, partitions)
				for i := range replicas {
					replicas[i] = []cluster.BrokerID{0, 1}
				}
				b.topic("t", replicas...)
				b.memory.Work().SetShare(0.002)
				conn, began := b.inner(), time.Now()
				for range 100 {
					b.memory.Work().NoteActive("another client")
					if resp, ok := b.doOn(conn, c.version, c.req).(*kmsg.FetchResponse); ok && resp.SessionID != 0 {
						next := c.req.(*kmsg.FetchRequest)
						next.SessionID, next.SessionEpoch, next.Topics = resp.SessionID, next.SessionEpoch+1, nil
					}
				}
				same(t, c.waits, time.Since(began) > 0)
			})
		})
	}
}
