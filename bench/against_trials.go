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
		{"produce 100 B to a waiting fetch", waitingFetches{100, 1}.delivered, 2},
		{"produce 100 B beside a waiting fetch", waitingFetches{100, 1}.acknowledged, 2},
		{"produce 100 B to two waiting fetches", waitingFetches{100, 2}.delivered, 1},
		{"produce 100 B to eight waiting fetches", waitingFetches{100, 8}.delivered, 1},
		{"produce 16 KiB to a waiting fetch", waitingFetches{16 << 10, 1}.delivered, 1},
		{"produce 256 KiB to a waiting fetch", waitingFetches{256 << 10, 1}.delivered, 1},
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
func sendTrial(ctx context.Context, broker *kgo.Broker, req kmsg.Request) (kmsg.Response, error) {
	resp, err := broker.Request(ctx, req)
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
		_, err := sendTrial(ctx, cl.SeedBrokers()[0], req)
		return time.Since(began), err
	}
}

// waitingFetches is a write of size bytes while up to eight consumers wait at the end of the log.
type waitingFetches struct{ size, consumers int }

// delivered returns the mean time from sending the record until a consumer has it.
func (w waitingFetches) delivered(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
	delivered, _, err := w.produce(ctx, cl)
	return delivered, err
}

// acknowledged returns the time until the producer of that record has its response. A broker can shorten one of the two
// times at the cost of the other.
func (w waitingFetches) acknowledged(ctx context.Context, cl *kgo.Client) (time.Duration, error) {
	_, acknowledged, err := w.produce(ctx, cl)
	return acknowledged, err
}

func (w waitingFetches) produce(ctx context.Context, cl *kgo.Client) (delivered, acknowledged time.Duration, _ error) {
	produce, seeds := trialProduce(w.size), cl.SeedBrokers()
	last, err := sendTrial(ctx, seeds[0], produce)
	if err != nil {
		return 0, 0, err
	}
	arrived := make([]time.Time, w.consumers)
	fetched := make(chan error, w.consumers)
	for i := range arrived {
		fetch := trialFetch(last.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset+1, 1<<20)
		fetch.MinBytes, fetch.MaxWaitMillis = 1, 5000
		go func() {
			_, err := sendTrial(ctx, seeds[i], fetch)
			arrived[i] = time.Now()
			fetched <- err
		}()
	}
	time.Sleep(time.Millisecond) // a broker does not report that a fetch waits
	began := time.Now()
	_, err = sendTrial(ctx, seeds[0], produce)
	acknowledged = time.Since(began)
	for range w.consumers {
		err = errors.Join(err, <-fetched)
	}
	for _, at := range arrived {
		delivered += at.Sub(began) / time.Duration(w.consumers)
	}
	return delivered, acknowledged, err
}
