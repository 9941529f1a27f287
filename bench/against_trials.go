package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// trial is a measurement that is repeated in one turn.
type trial struct {
	name    string
	measure func(context.Context, *kgo.Client) (time.Duration, error)
	times   int
}

// trials returns the trials in the order in which they run. The first one writes the records for the fetches.
func trials() []trial {
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: new("first")}}
	return []trial{
		{"produce 64 KiB", roundTripOf(trialProduce(64 << 10)), 5},
		{"fetch 1 MiB", roundTripOf(trialFetch(0, 1<<20)), 2},
		{"fetch 128 KiB", roundTripOf(trialFetch(0, 128<<10)), 5},
		{"fetch 32 KiB", roundTripOf(trialFetch(0, 32<<10)), 5},
		{"fetch 1 KiB", roundTripOf(trialFetch(0, 1<<10)), 10},
		{"produce 100 B", roundTripOf(trialProduce(100)), 10},
		{"produce 100 B to a waiting fetch", timeToWaitingFetch, 2},
		{"produce 100 B beside a waiting fetch", timeBesideWaitingFetch, 2},
		{"metadata of a topic", roundTripOf(metadata), 10},
	}
}

// takeTurn returns the mean time of the repetitions.
func (t trial) takeTurn(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
	var total time.Duration
	for range t.times {
		took, err := t.measure(ctx, cl)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", t.name, err)
		}
		total += took
	}
	return total / time.Duration(t.times), nil
}

func trialProduce(size int) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "first", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: recordBatch(make([]byte, size))}}}}
	return req
}

func trialFetch(offset int64, size int32) *kmsg.FetchRequest {
	req, from := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	from.FetchOffset, from.PartitionMaxBytes = offset, size
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "first", Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	return req
}

// sendTrial sends a request. The error includes that of the partition.
func sendTrial(ctx context.Context, cl *kgo.Client, req kmsg.Request) (kmsg.Response, error) {
	resp, err := cl.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return nil, err
	}
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		err = kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.FetchResponse:
		err = kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	}
	return resp, err
}

func roundTripOf(req kmsg.Request) func(context.Context, *kgo.Client) (time.Duration, error) {
	return func(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
		began := time.Now()
		_, err := sendTrial(ctx, cl, req)
		return time.Since(began), err
	}
}

// timeToWaitingFetch returns the time from sending a record until a consumer at the end of the log has it.
func timeToWaitingFetch(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
	delivered, _, err := produceToWaitingFetch(ctx, cl)
	return delivered, err
}

// timeBesideWaitingFetch returns the time until the producer of that record has its response. A broker can shorten one
// of the two times at the cost of the other.
func timeBesideWaitingFetch(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
	_, acknowledged, err := produceToWaitingFetch(ctx, cl)
	return acknowledged, err
}

func produceToWaitingFetch(ctx context.Context, cl *kgo.Client) (delivered, acknowledged time.Duration, _ error) {
	produce := trialProduce(100)
	last, err := sendTrial(ctx, cl, produce)
	if err != nil {
		return 0, 0, err
	}
	fetch := trialFetch(last.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset+1, 1<<20)
	fetch.MinBytes, fetch.MaxWaitMillis = 1, 5000
	var arrived time.Time
	fetched := make(chan error)
	go func() {
		_, err := sendTrial(ctx, cl, fetch)
		arrived = time.Now()
		fetched <- err
	}()
	time.Sleep(time.Millisecond) // a broker does not report that a fetch waits
	began := time.Now()
	_, err = sendTrial(ctx, cl, produce)
	acknowledged = time.Since(began)
	err = errors.Join(err, <-fetched)
	return arrived.Sub(began), acknowledged, err
}
