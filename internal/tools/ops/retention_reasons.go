package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// RetentionReasons asks the in-sync replicas of a topic why they still have its records. It leaves out brokers that
// do not respond, as Kafka's do not.
func (c *Client) RetentionReasons(ctx context.Context, topic string, partitions []Partition) klammapi.RetentionReasons {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	brokers := map[int32]bool{}
	for _, p := range partitions {
		for _, id := range p.InSync {
			if p.Leader >= 0 {
				brokers[id] = true
			}
		}
	}
	all := klammapi.RetentionReasons{}
	req := wire.OwnRequest{Path: "/topics/" + topic + "/retention"}
	answers, _ := answersOf[klammapi.RetentionReasons](ctx, c, slices.Sorted(maps.Keys(brokers)), req)
	for _, some := range answers {
		for _, r := range some {
			all.Add(r)
		}
	}
	all.Sort()
	return all
}

// IsWithinRetention reports whether a reason only says that the oldest segment is not due yet, as in any healthy topic.
func IsWithinRetention(r klammapi.RetentionReason) bool {
	return r.Code == "not-expired" || r.Code == "below-size"
}

// RetentionScope says which replicas a reason concerns, with their size or their time.
func RetentionScope(r klammapi.RetentionReason, now time.Time) string {
	text := numbered("Partition", r.Partitions)
	if r.Held {
		text += " on " + numbered("broker", r.Brokers)
	}
	if r.Bytes > 0 {
		text += ": " + r.Bytes.String()
	}
	if r.Expires.After(now) {
		text += ": in " + klammapi.Duration(r.Expires.Sub(now)) + " at the earliest"
	}
	return text + "."
}

func numbered(thing string, numbers []int32) string {
	words := make([]string, len(numbers))
	for i, n := range numbers {
		words[i] = fmt.Sprint(n)
	}
	if len(numbers) > 1 {
		thing += "s"
	}
	return thing + " " + klammapi.Some(words)
}
