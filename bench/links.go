//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// In linkSuite, broker 2 is 20 ms away from its follower.
var linkSuite = suite{name: "links", layout: layout{brokers: 2, roundTrips: []int{2, 20}, settings: deleteAtOnce}, rounds: 3,
	systems: []system{klamm, kafka4, klammTuned, kafkaTuned, limit},
	loads: []load{
		consuming{what: "a consumer 20 ms away", route: route{roundTrip: 20}, rate: true}.load("consume-20"),
		producing{what: "a producer 20 ms away", route: route{roundTrip: 20}}.load("produce-20"),
		following("follow-20", 2, 1),
	}}

var unreplicated = topicSpec{partitions: partitions, replicas: []int32{1}, setting: "min.insync.replicas=1"}

// following measures a follower that copies one partition, whose producer does not wait for it.
func following(name string, leader, follower int32) load {
	turn := func(ctx context.Context, c *cluster) (err error) {
		r := route{roundTrip: c.layout.roundTrips[leader-1]}
		var u usage
		if c.isLimit {
			if err := fillStored(ctx, c); err != nil {
				return err
			}
			u, err = c.transfer(ctx, r, 10<<20) // replica.fetch.response.max.bytes
		} else {
			err = c.withTopic(ctx, topicSpec{partitions: 1, replicas: []int32{leader, follower}}, func(topic string) error {
				u, err = c.follow(ctx, r, topic, c.brokers[follower-1])
				return err
			})
		}
		c.addBytes(fmt.Sprintf("a follower %d ms away", r.roundTrip), r, true, u)
		return err
	}
	return load{name: name, turn: turn, limit: turn}
}

func (c *cluster) follow(ctx context.Context, r route, topic string, follower *broker) (usage, error) {
	const records = 250_000
	a := c.app(direct, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(256<<10))
	defer a.Close()
	copied := func() int64 {
		info, err := os.Stat(filepath.Join(follower.data, topic+"-0", "00000000000000000000.log"))
		if err != nil {
			return 0
		}
		return info.Size()
	}
	return c.during(ctx, r, copied, func(ctx context.Context) error {
		if err := a.produce(ctx, topic, kibEvents(), records); err != nil {
			return err
		}
		return await(ctx, 5*time.Millisecond, func() (bool, error) { return copied() >= records*kib, nil })
	})
}
