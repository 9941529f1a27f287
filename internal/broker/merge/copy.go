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
			c := copier{job: j, peers: j.newPeers(), reservation: r, standIn: standIn}
			defer c.peers.Close()
			for n := next.Add(1) - 1; int(n) < partitions; n = next.Add(1) - 1 {
				if err := c.fill(running, n, &positions[n], sources[n]); err != nil {
					return err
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

// A copier has its own connections, because a broker handles the requests of one connection one after the other.
type copier struct {
	*job
	peers       peers
	reservation coord.Reservation
	standIn     deletedTopic
}

// fill appends partitions of the stand-in to one of the restored topic, and advances its position.
func (c *copier) fill(ctx context.Context, partition int32, at *position, sources []int32) error {
	send := func(after position, batches []byte) error {
		leader, err := c.leaderOf(partition)
		if err != nil {
			return err
		}
		q := c.appendRequest(c.reservation, appendPartition{partition, after, len(batches)})
		if _, err := c.peers.ask(ctx, leader, appendPath, q, batches, new(map[int32]position)); err != nil {
			return err
		}
		c.note(nil)
		return nil
	}
	to := &batcher{plan: c.reservation.Merge.Plan, whole: c.o.CopiesWhole(), send: send, sent: *at, at: *at}
	for _, n := range sources {
		if err := c.copyPartition(ctx, n, to); err != nil {
			return err
		}
	}
	*at = to.sent
	return nil
}

func (c *copier) copyPartition(ctx context.Context, partition int32, to *batcher) error {
	to.begin(partition)
	standIn, holder := c.standIn, c.standIn.Holder[partition]
	q := readRequest{Source: source{standIn.TopicID, standIn.Marker, partition}, End: holder.End, Commits: map[int64]bool{}}
	for c.o.IsController() {
		var resp readResponse
		batches, err := c.peers.ask(ctx, holder.Broker, readPath, q, nil, &resp)
		if err != nil || resp.AtEnd {
			return err
		}
		before := to.records
		if err := to.add(batches, resp.Start); err != nil {
			return err
		}
		c.records.Add(to.records - before)
		q.Offset = resp.Next
		if producer := resp.OpenProducer; producer != nil {
			open := txn.Open{ProducerID: *producer, Epoch: resp.OpenEpoch, Partition: txn.Partition{
				TopicPartition: cluster.TopicPartition{Topic: c.name, Partition: partition}, TopicID: standIn.TopicID}}
			if q.Commits[*producer], err = c.awaitOutcome(ctx, standIn, open); err != nil {
				return err
			}
		}
	}
	return errors.New("this broker is no longer the controller")
}

func (j *job) leaderOf(partition int32) (cluster.BrokerID, error) {
	im := j.o.Topics.Image()
	p, known := im.Partition(cluster.TopicPartition{Topic: j.name, Partition: partition})
	if !known || !im.HasBroker(p.Leader) {
		return cluster.NoBroker, fmt.Errorf("partition %d of the restored topic has no leader", partition)
	}
	return p.Leader, nil
}

func (j *job) appendRequest(r coord.Reservation, partitions ...appendPartition) appendRequest {
	return appendRequest{Topic: j.name, TopicID: r.TopicID, ProducerID: r.Merge.Plan.ProducerID, Partitions: partitions}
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
			_, err := j.peers.ask(ctx, leader, appendPath, j.appendRequest(r, led...), nil, &some)
			for _, p := range led {
				positions[p.Partition] = some[p.Partition]
			}
			return err
		})
	}
	return positions, requests.Wait()
}
