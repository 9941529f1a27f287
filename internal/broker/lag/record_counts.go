package lag

import (
	"context"
	"encoding/json"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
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
	conn, err := r.Dial(ctx, leader)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }() // only read from
	for some := range slices.Chunk(ranges, klammapi.PositionsMax) {
		body, _ := json.Marshal(some) // strings and numbers have no errors
		resp, err := conn.Request(ctx, &klammapi.Request{Path: klammapi.RecordCountsPath, Body: body})
		var found []*klammapi.RecordCount
		if err != nil || json.Unmarshal(resp.(*klammapi.Response).Body, &found) != nil { // a refusal is no list
			return
		}
		counts.Add(some, found)
	}
}
