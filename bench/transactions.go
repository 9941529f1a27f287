//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// transactions lets 20 producers commit transactions of ten records over three partitions, one after the other.
func transactions(ctx context.Context, c *cluster) error {
	topic, err := c.sharedTopic(ctx, 3)
	if err != nil {
		return err
	}
	var producers []*app
	for _, id := range numbered(appPrefix+"producer", 20) {
		a := c.app(direct, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer a.Close()
		producers = append(producers, a)
	}
	u, err := c.repeat(len(producers), func(i int) error {
		a := producers[i]
		return errors.Join(a.BeginTransaction(), a.produce(ctx, topic, smallEvents(), 10),
			a.EndTransaction(ctx, kgo.TryCommit))
	})
	c.addRepeated("transaction of 10 records", "transactions", u)
	return err
}

const transactionalIDs = 100_000

// manyIDs restarts a broker that coordinates many transactional ids, and waits until it has loaded all of them.
func manyIDs(ctx context.Context, c *cluster) error {
	sample, err := createIDs(ctx, c.admin())
	if err != nil {
		return err
	}
	if err := c.brokers[0].Terminate(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := launch(ctx, c.brokers[0]); err != nil {
		return err
	}
	err = awaitIDs(ctx, c.admin(), sample)
	c.add("start with 100,000 transactional ids, until all are loaded", "ms", ms(time.Since(began)))
	c.add("RSS after that start", "MiB", c.rss())
	return err
}

// createIDs registers the transactional ids. It returns the producer ids of some, which lie in all partitions of
// __transaction_state.
func createIDs(ctx context.Context, cl *kgo.Client) (sample []int64, err error) {
	if _, err := initProducer(ctx, cl, "id-0"); err != nil {
		return nil, err
	}
	const workers = 100
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	samples := make([][]int64, workers)
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			for i := w; i < transactionalIDs && ctx.Err() == nil; i += workers {
				id, err := initProducer(ctx, cl, fmt.Sprint("id-", i))
				if err != nil {
					cancel(fmt.Errorf("transactional id %d: %w", i, err))
				}
				if i < 1000 {
					samples[w] = append(samples[w], id)
				}
			}
		})
	}
	all.Wait()
	return slices.Concat(samples...), context.Cause(ctx)
}

// initProducer sends InitProducerId to the only broker. It repeats the request while the coordinator is not ready.
func initProducer(ctx context.Context, cl *kgo.Client, id string) (int64, error) {
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
		r, err := cl.SeedBrokers()[0].RetriableRequest(ctx, req)
		if err != nil {
			return 0, err
		}
		resp := r.(*kmsg.InitProducerIDResponse)
		switch err := kerr.ErrorForCode(resp.ErrorCode); {
		case err == nil:
			return resp.ProducerID, nil
		case !kerr.IsRetriable(err) && err != kerr.ConcurrentTransactions:
			return 0, fmt.Errorf("get a producer id for %s: %w", id, err)
		}
		find := kmsg.NewPtrFindCoordinatorRequest() // creates the topic of the coordinators
		find.CoordinatorType, find.CoordinatorKey, find.CoordinatorKeys = 1, id, []string{id}
		if _, err := cl.SeedBrokers()[0].RetriableRequest(ctx, find); err != nil {
			return 0, err
		}
		wait.Sleep(ctx, 10*time.Millisecond)
	}
}

// awaitIDs waits until the broker lists the transactional ids of all these producers.
func awaitIDs(ctx context.Context, cl *kgo.Client, producers []int64) error {
	for {
		req := kmsg.NewPtrListTransactionsRequest()
		req.ProducerIDFilters = producers
		r, err := cl.SeedBrokers()[0].RetriableRequest(ctx, req)
		if resp, ok := r.(*kmsg.ListTransactionsResponse); ok && resp.ErrorCode == 0 && len(resp.TransactionStates) == len(producers) {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("not all transactional ids are loaded: %w", errors.Join(ctx.Err(), err))
		}
		wait.Sleep(ctx, 5*time.Millisecond)
	}
}
