package lag

import (
	"context"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// CountRecords asks the leaders for the numbers of records in ranges.
func (r Reader) CountRecords(ctx context.Context, ranges []klammapi.OffsetRange) klammapi.RecordCounts {
	byLeader, counts := map[cluster.BrokerID][]klammapi.OffsetRange{}, klammapi.RecordCounts{}
	for _, x := range ranges {
		p, ok := r.Topics.Image().Partition(cluster.TopicPartition{Topic: x.Topic, Partition: x.Partition})
		if ok && p.Leader != cluster.NoBroker {
			byLeader[p.Leader] = append(byLeader[p.Leader], x)
		}
	}
	for leader, led := range byLeader {
		r.countAt(ctx, leader, led, counts)
	}
	return counts
}

func (r Reader) countAt(ctx context.Context, leader cluster.BrokerID, ranges []klammapi.OffsetRange,
	counts klammapi.RecordCounts) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	client := r.Peers.NewClient()
	defer client.Close()
	for some := range slices.Chunk(ranges, klammapi.PositionsMax) {
		var found []*klammapi.RecordCount
		if client.Call(ctx, leader, klammapi.RecordCountsPath, some, &found) != nil {
			return
		}
		counts.Add(some, found)
	}
}
