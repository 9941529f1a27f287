package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// rangesCounted limits the work of the brokers for one report.
const rangesCounted = 10 * klammapi.PositionsMax

// CountRecords returns the number of records in ranges of offsets.
func (c *Client) CountRecords(ctx context.Context, ranges []klammapi.OffsetRange) klammapi.RecordCount {
	return c.CountEach(ctx, ranges).Sum(ranges...)
}

// CountEach asks the leaders how many offsets in ranges are records. Brokers of Apache Kafka do not report that.
func (c *Client) CountEach(ctx context.Context, ranges []klammapi.OffsetRange) klammapi.RecordCounts {
	distinct := map[klammapi.OffsetRange]bool{}
	for _, r := range ranges {
		if r.Len() > 0 {
			distinct[r] = true
		}
	}
	if len(distinct) == 0 {
		return nil
	}
	began := time.Now()
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil
	}
	// Short ranges come first, because they may have no record at all.
	ranges = slices.SortedFunc(maps.Keys(distinct), func(a, b klammapi.OffsetRange) int {
		return cmp.Compare(a.Len(), b.Len())
	})
	counts, mu := klammapi.RecordCounts{}, sync.Mutex{}
	for some := range slices.Chunk(ranges[:min(len(ranges), rangesCounted)], klammapi.PositionsMax) {
		body, _ := json.Marshal(some) // strings and numbers have no errors
		req := wire.OwnRequest{Path: klammapi.RecordCountsPath, Body: body}
		c.Conn.askEach(ctx, cluster.Brokers, req, func(_ int32, answer func(any) error) {
			var found []*klammapi.RecordCount
			if answer(&found) == nil {
				mu.Lock()
				defer mu.Unlock()
				counts.Add(some, found)
			}
		})
		if time.Since(began) >= historyTimeout {
			break
		}
	}
	return counts
}

// countMissed takes the transaction markers out of the offsets that groups have missed.
func (c *Client) countMissed(ctx context.Context, groups []listedGroup) {
	var ranges []klammapi.OffsetRange
	for _, g := range groups {
		for _, r := range g.readings {
			ranges = append(ranges, r.removed...)
		}
	}
	counts := c.CountEach(ctx, ranges)
	for _, g := range groups {
		for i := range g.readings {
			r := &g.readings[i]
			r.Missed, r.removed = counts.Sum(r.removed...).Records, nil
		}
	}
}

// appendRemoved adds the offsets between a committed one and the log's start, if there are any.
func appendRemoved(ranges []klammapi.OffsetRange, committed klammapi.Position, start int64) []klammapi.OffsetRange {
	if committed.Offset < 0 || committed.Offset >= start {
		return ranges
	}
	return append(ranges,
		klammapi.OffsetRange{Topic: committed.Topic, Partition: committed.Partition, From: committed.Offset, To: start})
}
