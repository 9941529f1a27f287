package merge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// copy appends the records of the stand-in that the restored topic lacks, and makes them durable.
func (j *job) copy(ctx context.Context, r coord.Reservation, partitions int) (result coord.Merged, _ error) {
	standIn, err := j.findDeleted(ctx, r.Replaces)
	if err != nil {
		return result, err
	}
	all := make([]outgoing, partitions)
	for n := range all {
		all[n].partition = int32(n)
	}
	positions, err := j.send(ctx, r, all)
	if err != nil {
		return result, err
	}
	to := newRouter(r.Merge.Plan, positions, func(batches []outgoing) error {
		_, err := j.send(ctx, r, batches)
		if err == nil {
			j.note(nil)
		}
		return err
	})
	for _, n := range slices.Sorted(maps.Keys(standIn.Holder)) {
		if err := j.copyPartition(ctx, standIn, n, to); err != nil {
			return result, err
		}
	}
	durable, err := j.send(ctx, r, all)
	if err != nil {
		return result, err
	}
	if !maps.Equal(durable, to.positions) {
		return result, errors.New("the restored topic has lost some of the copied records, which are copied again")
	}
	return coord.Merged{Into: r.TopicID.String(), Records: to.records, Incomplete: standIn.Incomplete}, nil
}

func (j *job) copyPartition(ctx context.Context, standIn deletedTopic, partition int32, to *router) error {
	to.begin(partition)
	holder := standIn.Holder[partition]
	q := readRequest{Source: source{standIn.TopicID, standIn.Marker, partition}, End: holder.End, Commits: map[int64]bool{}}
	for j.o.IsController() {
		var resp readResponse
		batches, err := j.peers.ask(ctx, holder.Broker, readPath, q, nil, &resp)
		if err != nil {
			return err
		}
		if resp.AtEnd {
			return to.flush()
		}
		if err := to.add(batches, resp.Start); err != nil {
			return err
		}
		j.records.Store(to.records)
		q.Offset = resp.Next
		if producer := resp.OpenProducer; producer != nil {
			open := txn.Open{ProducerID: *producer, Epoch: resp.OpenEpoch, Partition: txn.Partition{
				TopicPartition: cluster.TopicPartition{Topic: j.name, Partition: partition}, TopicID: standIn.TopicID}}
			if q.Commits[*producer], err = j.awaitOutcome(ctx, standIn, open); err != nil {
				return err
			}
		}
	}
	return errors.New("this broker is no longer the controller")
}

// send passes batches, which may be empty, to the leaders. It returns the positions before them.
func (j *job) send(ctx context.Context, r coord.Reservation, batches []outgoing) (map[int32]position, error) {
	im := j.o.Topics.Image()
	byLeader := map[cluster.BrokerID][]outgoing{}
	for _, b := range batches {
		p, known := im.Partition(cluster.TopicPartition{Topic: j.name, Partition: b.partition})
		if !known || !im.HasBroker(p.Leader) {
			return nil, fmt.Errorf("partition %d of the restored topic has no leader", b.partition)
		}
		byLeader[p.Leader] = append(byLeader[p.Leader], b)
	}
	var requests errgroup.Group
	var mu sync.Mutex
	positions := map[int32]position{}
	for leader, led := range byLeader {
		q := appendRequest{Topic: j.name, TopicID: r.TopicID, ProducerID: r.Merge.Plan.ProducerID}
		var data []byte
		for _, b := range led {
			q.Partitions = append(q.Partitions, appendPartition{b.partition, b.after, len(b.batch)})
			data = append(data, b.batch...)
		}
		requests.Go(func() error {
			var some map[int32]position
			_, err := j.peers.ask(ctx, leader, appendPath, q, data, &some)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(positions, some)
			return err
		})
	}
	return positions, requests.Wait()
}
