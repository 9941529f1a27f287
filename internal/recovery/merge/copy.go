package merge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// copiers is the number of partitions that are copied at the same time. While one waits for its followers, the others
// use the processors and the network.
const copiers = 4

// copy appends the records of the stand-in that the restored topic lacks, and makes them durable.
//
// Each record keeps its partition. A stand-in may have more partitions than the restored topic, which then takes them
// modulo its own number, one after the other.
func (j *job) copy(ctx context.Context, r coord.Reservation, partitions int) (result coord.Merged, _ error) {
	standIn, err := j.findDeleted(ctx, r.Replaces)
	if err != nil {
		return result, err
	}
	positions, err := j.positions(ctx, r, partitions)
	if err != nil {
		return result, err
	}
	sources := make([][]int32, partitions)
	for _, n := range slices.Sorted(maps.Keys(standIn.Holder)) {
		sources[int(n)%partitions] = append(sources[int(n)%partitions], n)
	}
	j.records.Store(0)
	var next atomic.Int32
	all, running := errgroup.WithContext(ctx)
	for range copiers {
		all.Go(func() error {
			c := copier{job: j, reservation: r, standIn: standIn}
			for n := next.Add(1) - 1; int(n) < partitions; n = next.Add(1) - 1 {
				for _, from := range sources[n] {
					if err := c.copyPartition(running, from, n, &positions[n]); err != nil {
						return err
					}
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return result, err
	}
	durable, err := j.positions(ctx, r, partitions)
	if err != nil {
		return result, err
	}
	if !slices.Equal(durable, positions) {
		return result, errors.New("the restored topic has lost some of the copied records, which are copied again")
	}
	return coord.Merged{Into: r.TopicID.String(), Records: j.records.Load(), Incomplete: standIn.Incomplete}, nil
}

// A copier copies one partition after the other.
type copier struct {
	*job
	reservation coord.Reservation
	standIn     deletedTopic
}

// copyPartition appends a partition of the stand-in to one of the restored topic, and advances the position of that.
func (c *copier) copyPartition(ctx context.Context, from, to int32, at *position) error {
	standIn, holder, plan := c.standIn, c.standIn.Holder[from], c.reservation.Merge.Plan
	q := stepRequest{Topic: c.name, TopicID: c.reservation.TopicID, Partition: to, After: *at,
		Read: readRequest{Source: source{standIn.TopicID, standIn.Marker, from}, End: holder.End, Commits: map[int64]bool{}},
		Plan: coord.MergePlan{ProducerID: plan.ProducerID, Retried: map[int32][]string{from: plan.Retried[from]}}}
	if offset, known := plan.Unacked[from]; known {
		q.Plan.Unacked = map[int32]int64{from: offset}
	}
	if offset, known := plan.RetriedFrom[from]; known && len(plan.Retried[from]) > 0 {
		q.Plan.RetriedFrom = map[int32]int64{from: offset}
	}
	var err error
	if q.Leader, err = c.leaderOf(to); err != nil {
		return err
	}
	q.Holder, q.Whole = holder.Broker, true
	if slices.Contains(holder.Equals, q.Leader) {
		q.Holder = q.Leader
	}
	for c.o.IsController() {
		resp, err := c.step(ctx, q)
		if err != nil || resp.AtEnd {
			return err
		}
		if resp.At != *at {
			c.note(nil)
		}
		c.records.Add(resp.Records)
		q.Plan.RetriedFrom = nil // one check is enough
		*at, q.After, q.Read.Offset, q.Plan.Retried[from] = resp.At, resp.At, resp.Next, resp.Retried
		if producer := resp.OpenProducer; producer != nil {
			open := txn.Open{ProducerID: *producer, Epoch: resp.OpenEpoch, InStandIn: true, Partition: txn.Partition{
				TopicPartition: cluster.TopicPartition{Topic: c.name, Partition: from}, TopicID: standIn.TopicID}}
			if q.Read.Commits[*producer], err = c.awaitOutcome(ctx, standIn, open); err != nil {
				return err
			}
		}
	}
	return errors.New("this broker is no longer the controller")
}

func (c *copier) step(ctx context.Context, q stepRequest) (resp stepResponse, err error) {
	if err := c.steps.Acquire(ctx, 1); err != nil {
		return resp, err
	}
	defer c.steps.Release(1)
	_, err = c.call(ctx, q.Leader, klammapi.MergeStepPath, q, nil, &resp)
	return resp, err
}

func (j *job) leaderOf(partition int32) (cluster.BrokerID, error) {
	im := j.o.Topics.Image()
	p, known := im.Partition(cluster.TopicPartition{Topic: j.name, Partition: partition})
	if !known || !im.HasBroker(p.Leader) {
		return cluster.NoBroker, fmt.Errorf("partition %d of the restored topic has no leader", partition)
	}
	return p.Leader, nil
}

// positions asks the leaders how far each partition of the restored topic has come. They make that durable.
func (j *job) positions(ctx context.Context, r coord.Reservation, partitions int) ([]position, error) {
	byLeader := map[cluster.BrokerID][]appendPartition{}
	for n := range int32(partitions) {
		leader, err := j.leaderOf(n)
		if err != nil {
			return nil, err
		}
		byLeader[leader] = append(byLeader[leader], appendPartition{Partition: n})
	}
	var requests errgroup.Group
	positions := make([]position, partitions)
	for leader, led := range byLeader {
		requests.Go(func() error {
			var some map[int32]position
			q := appendRequest{Topic: j.name, TopicID: r.TopicID, ProducerID: r.Merge.Plan.ProducerID, Partitions: led}
			_, err := j.call(ctx, leader, klammapi.MergeAppendPath, q, nil, &some)
			for _, p := range led {
				positions[p.Partition] = some[p.Partition]
			}
			return err
		})
	}
	return positions, requests.Wait()
}
