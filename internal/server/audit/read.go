package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

const (
	// pageEntries is the number of offsets in a page. It limits the work and the memory of one request.
	pageEntries = 1000
	fetchBytes  = 1 << 20
	readTimeout = 2 * time.Second
)

// The timestamps with which ListOffsets asks for the ends of a log.
const latest, earliest = -1, -2

// ReadPage reads the page of the topic that ends before an offset. It returns the newest entries that a client may
// see, up to a limit. The broker reads for its client, because that may see some entries and not others.
func (a *Audit) ReadPage(ctx context.Context, before int64, sees func(*klammapi.Change) bool,
	limit int) (klammapi.ChangePage, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	p := klammapi.ChangePage{OnBrokers: !a.o.HasTopic()}
	leader, err := a.leader()
	if errors.Is(err, errNoTopic) {
		return p, nil
	} else if err != nil {
		return p, err
	}
	err = a.peers.Use(ctx, leader, func(conn *wire.ClientConn) error {
		start, err := listOffset(ctx, conn, earliest)
		if err != nil {
			return err
		}
		end, err := listOffset(ctx, conn, latest)
		if err != nil {
			return err
		}
		end = min(end, before)
		from := max(start, end-pageEntries)
		if from > start {
			p.Earlier = from
		}
		return fetch(ctx, conn, from, end, func(r *record.Record) {
			if p.Written.IsZero() {
				p.Written = time.UnixMilli(r.Timestamp + 1) // rounded up
			}
			if c := decode(r.Value); c != nil && sees(c) {
				p.Changes = append(p.Changes, *c)
			}
		})
	})
	slices.Reverse(p.Changes)
	p.Changes = klammapi.Newest(p.Changes, limit)
	return p, err
}

func listOffset(ctx context.Context, conn *wire.ClientConn, timestamp int64) (int64, error) {
	resp, err := conn.Request(ctx, &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: partition.Topic,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}}}})
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("%w: the ListOffsets response lacks the partition", wire.ErrMalformed)
	}
	return topics[0].Partitions[0].Offset, refusal(topics[0].Partitions[0].ErrorCode)
}

// fetch passes the records from one offset to before another.
func fetch(ctx context.Context, conn *wire.ClientConn, from, end int64, yield func(*record.Record)) error {
	for from < end {
		resp, err := conn.Request(ctx, &kmsg.FetchRequest{Version: 6, ReplicaID: -1, MaxBytes: fetchBytes,
			Topics: []kmsg.FetchRequestTopic{{Topic: partition.Topic, Partitions: []kmsg.FetchRequestTopicPartition{
				{FetchOffset: from, LogStartOffset: -1, PartitionMaxBytes: fetchBytes}}}}})
		if err != nil {
			return err
		}
		topics := resp.(*kmsg.FetchResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			return fmt.Errorf("%w: the Fetch response lacks the partition", wire.ErrMalformed)
		}
		got := topics[0].Partitions[0]
		if err := refusal(got.ErrorCode); err != nil {
			return err
		}
		batch, rest, err := record.NextBatch(got.RecordBatches)
		if err != nil {
			return fmt.Errorf("the leader sends no batch for offset %d: %w", from, err)
		}
		for ; err == nil && from < end; batch, rest, err = record.NextBatch(rest) { // the last batch may be cut
			if err := batch.ForEach(fetchBytes, func(r *record.Record) error {
				if from <= r.Offset && r.Offset < end {
					yield(r)
				}
				return nil
			}); err != nil {
				return err
			}
			from = max(from, batch.LastOffset()+1)
		}
	}
	return nil
}

func refusal(code int16) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("the leader responds %s", cluster.ErrorCode(code))
}
