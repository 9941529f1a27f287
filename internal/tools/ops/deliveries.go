package ops

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// addDeliveries asks the leaders of a share group's partitions about its records.
func (c *Client) addDeliveries(ctx context.Context, g *GroupReport) {
	var topics []string
	for _, o := range g.Offsets {
		topics = append(topics, o.Topic)
	}
	var brokers []int32
	if cluster, err := c.Conn.Cluster(ctx); err == nil {
		brokers = cluster.Brokers
	}
	var mu sync.Mutex
	var all []klammapi.PartitionDeliveries
	for some := range slices.Chunk(slices.Compact(topics), klammapi.PositionsMax) {
		body, _ := json.Marshal(klammapi.DeliveriesQuery{Group: g.Name, Topics: some}) // strings have no errors
		c.Conn.askEach(ctx, brokers, wire.OwnRequest{Path: "/deliveries", Body: body}, func(_ int32, answer func(any) error) {
			var found []klammapi.PartitionDeliveries
			if answer(&found) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, found...)
		})
	}
	g.setDeliveries(all)
}

// setDeliveries takes the responses of the leaders. A partition without one is unknown, and so are the totals then.
func (g *GroupReport) setDeliveries(all []klammapi.PartitionDeliveries) {
	newest := map[klammapi.Position]klammapi.PartitionDeliveries{}
	for _, p := range all {
		// A former leader may not know yet that it was replaced.
		if at := (klammapi.Position{Topic: p.Topic, Partition: p.Partition}); p.LeaderEpoch >= newest[at].LeaderEpoch {
			newest[at] = p
		}
	}
	sum := func(a, b klammapi.Count) klammapi.Count {
		if a < 0 || b < 0 {
			return -1
		}
		return a + b
	}
	total := &klammapi.Deliveries{}
	for i, o := range g.Offsets {
		d := klammapi.Deliveries{InFlight: -1, Redelivered: -1, Archived: -1}
		if p, ok := newest[klammapi.Position{Topic: o.Topic, Partition: o.Partition}]; ok {
			d = p.Deliveries
		}
		g.Offsets[i].Deliveries = &d
		total.InFlight = sum(total.InFlight, d.InFlight)
		total.Redelivered = sum(total.Redelivered, d.Redelivered)
		total.Archived = sum(total.Archived, d.Archived)
	}
	g.Deliveries = total
}
