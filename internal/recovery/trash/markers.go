package trash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"klamm/internal/base/cowmap"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// A transaction can end while one of its topics is in the trash. Its coordinator then saves the marker in the store,
// and the leaders of the restored topic write it. Until then their partitions refuse transactional batches. Otherwise
// the old records would get the outcome of the producer's next transaction.

// markerTimeout limits the wait for the followers of a restored partition.
const markerTimeout = 2 * time.Second

// partitionID identifies a partition under any name of its topic.
type partitionID struct {
	topic     cluster.TopicID
	partition int32
}

// allPartitions stands for the partitions of a topic whose saved markers cannot be read.
const allPartitions = -1

var errNoNodeYet = errors.New("the controller has not recorded the topic in the trash yet, so the marker cannot be saved")

// KeepMarker saves a marker for a deleted topic. state and epoch identify the coordinator. It reports whether the
// transaction may complete. It must not if the topic was restored, or the coordinator was replaced. It returns an error
// while the topic lacks a node that it will get.
func (t *Trash) KeepMarker(ctx context.Context, name string, id cluster.TopicID, m coord.TrashedMarker, state cluster.TopicPartition,
	epoch cluster.LeaderEpoch) (bool, error) {
	isDue, err := t.isNodeDue(ctx, name, id) // read first, because the controller writes the node before it removes the topic
	if err != nil {
		return false, fmt.Errorf("read the deleted topic %s: %w", name, err)
	}
	var reads coord.Reads
	topic, coordinator := reads.TrashedTopic(id), reads.PartitionState(state)
	switch err := reads.Do(ctx, t.o.Store); {
	case err != nil:
		return false, fmt.Errorf("read the node of a deleted topic: %w", err)
	case !topic.Exists(), topic.Malformed, topic.Value.Purging:
		if isDue {
			return false, errNoNodeYet
		}
		return true, nil // it cannot be restored
	case topic.Err != nil:
		return false, fmt.Errorf("read %s: %w", topic.Path, topic.Err)
	case topic.Value.RestoredAs != "", coordinator.Err != nil, coordinator.Value.LeaderEpoch > epoch:
		return false, nil
	}
	if err := t.saveMarker(ctx, topic, m); err != nil {
		return false, fmt.Errorf("save a transaction marker for the deleted topic %s: %w", topic.Value.Topic, err)
	}
	return true, nil
}

// saveMarker stores the outcome of a transaction once. A leader that has not learned of the deletion yet can take
// records of the producer's next transaction, too. With transaction.version 2 that has its own epoch, and so its own
// marker. Before that nothing tells the two apart, and the first outcome counts.
func (t *Trash) saveMarker(ctx context.Context, topic *coord.Found[coord.TrashedTopic], m coord.TrashedMarker) error {
	create := func(node string) error {
		_, err := t.o.Store.Multi(ctx, coord.Check(topic.Path, topic.Stat.Version), coord.Create(node, coord.EncodeTrashedMarker(m)))
		return err
	}
	err := create(coord.TrashedMarkerPath(topic.Value, m.ProducerID))
	if errors.Is(err, coord.ErrNodeExists) && m.RaisesEpoch { // a repeat of the first marker does no harm
		err = create(coord.LaterMarkerPath(topic.Value, m.ProducerID, m.Epoch))
	}
	if errors.Is(err, coord.ErrNodeExists) {
		return nil
	}
	return err
}

// isNodeDue reports whether the controller may still write the node of a topic that brokers take for deleted. A new
// controller leaves marked topics out of its metadata, even those that it has failed to put into the trash. A node that
// cannot be read counts as a reason to wait, which ends with the deletion.
func (t *Trash) isNodeDue(ctx context.Context, name string, id cluster.TopicID) (bool, error) {
	var reads coord.Reads
	present, own, controller := reads.Topic(name), reads.TopicSettings(name), reads.Controller()
	if err := reads.Do(ctx, t.o.Store); err != nil || !present.Exists() || present.Err == nil && present.Value.ID != id {
		return false, err
	}
	// A locked trash has at least the retention in the broker's file.
	byDefault := t.o.Locked || t.o.Settings.Broker().TrashRetention > 0
	if (own.Err == nil || !own.Exists()) && !own.Value.IsKept(id, byDefault, t.o.Locked) {
		return false, nil
	}
	if controller.Err != nil {
		return true, nil
	}
	reads = coord.Reads{}
	klamm := reads.Presence(coord.KlammBrokerPath(controller.Value.BrokerID)) // Kafka's controllers have no trash
	err := reads.Do(ctx, t.o.Store)
	return klamm.Exists(), err
}

// AwaitsMarkers reports whether a partition may lack saved markers. All do until the trash has been read.
func (t *Trash) AwaitsMarkers(id cluster.TopicID, partition int32) bool {
	awaiting := t.awaiting.Load()
	if awaiting == nil {
		return true
	}
	one, _ := awaiting.Get(partitionID{id, partition})
	all, _ := awaiting.Get(partitionID{id, allPartitions})
	return one || all
}

// savedMarker is a marker of a restored topic in the store.
type savedMarker struct {
	*coord.Found[coord.TrashedMarker]
	topic cluster.TopicID
}

// awaitMarkers updates the result of AwaitsMarkers. A replica in the trash awaits markers, too: it can lead before this
// broker has read that its topic was restored.
func (t *Trash) awaitMarkers(restored []*restoredTopic, held []commitlog.HeldLog) {
	awaiting, restoredIDs := cowmap.Map[partitionID, bool]{}, map[cluster.TopicID]bool{}
	for _, topic := range restored {
		restoredIDs[topic.id] = true
		awaiting.Set(partitionID{topic.id, allPartitions}, topic.err != nil)
		for _, m := range topic.markers {
			for _, p := range m.Value.Partitions {
				awaiting.Set(partitionID{topic.id, p}, true)
			}
		}
	}
	for _, h := range held {
		if !restoredIDs[h.TopicID] {
			awaiting.Set(partitionID{h.TopicID, h.Partition}, true)
		}
	}
	t.awaiting.Store(&awaiting)
}

// restoreMarkers writes saved markers to the partitions that this broker leads, and removes these from their nodes.
// leaders must be older than restored: an earlier leader may have written a marker, and accepted the next transaction.
func (t *Trash) restoreMarkers(ctx context.Context, restored []*restoredTopic, leaders *metadata.Image) error {
	var saved []savedMarker
	for _, topic := range restored {
		saved = append(saved, topic.markers...)
	}
	if t.unwritten = len(saved) > 0; !t.unwritten {
		return nil
	}
	klamm, err := coord.List(ctx, t.o.Store, coord.KlammBrokersPath)
	if err != nil {
		return err
	}
	var errs []error
	failed := map[cluster.TopicPartition]bool{} // keeps the order of markers, and waits for slow followers only once
	for _, m := range saved {
		name, _ := leaders.TopicName(m.topic)
		var led []cluster.TopicPartition
		done := map[int32]bool{}
		for _, n := range m.Value.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: n}
			switch p, known := leaders.Partition(tp); {
			case !known || failed[tp] || !leaders.HasBroker(p.Leader):
			case p.Leader == t.o.Broker:
				led = append(led, tp)
			case !slices.Contains(klamm, strconv.Itoa(int(p.Leader))):
				done[n] = true // Kafka's broker accepts new transactions, which this marker must not end later
			}
		}
		for i, written := range t.writeMarker(ctx, m, led) {
			done[led[i].Partition], failed[led[i]] = written, !written
		}
		written := slices.DeleteFunc(led, func(tp cluster.TopicPartition) bool { return failed[tp] })
		if err := t.o.Replicas.Sync(ctx, written...); err != nil {
			return errors.Join(append(errs, err)...)
		}
		errs = append(errs, t.removePartitions(ctx, m, done))
	}
	return errors.Join(errs...)
}

// writeMarker reports for each partition whether its in-sync replicas have the marker now.
func (t *Trash) writeMarker(ctx context.Context, m savedMarker, partitions []cluster.TopicPartition) []bool {
	req := replica.AppendRequest{Acks: -1, Timeout: markerTimeout, Origin: record.Coordinator, FromTrash: true}
	for _, tp := range partitions {
		marker := record.EndTxnMarker{ProducerID: m.Value.ProducerID, ProducerEpoch: m.Value.Epoch, Type: record.Abort, TimestampMs: time.Now().UnixMilli()}
		if m.Value.Commit {
			marker.Type = record.Commit
		}
		last, _ := t.o.Replicas.LastEpochs(tp, marker.ProducerID) // the append reports errors
		marker.CoordinatorEpoch = last.Coordinator
		req.Partitions = append(req.Partitions, replica.AppendPartition{TP: tp, TopicID: m.topic, Records: marker.Batch(),
			RaisesEpoch: m.Value.RaisesEpoch})
	}
	written, answered := make([]bool, len(partitions)), make(chan []replica.AppendResult, 1)
	t.o.Replicas.Append(req, func(results []replica.AppendResult) { answered <- results })
	select {
	case <-ctx.Done():
	case results := <-answered:
		for i, r := range results {
			written[i] = r.Err == cluster.None || r.Err == cluster.InvalidProducerEpoch // it has a later marker or transaction
		}
	}
	return written
}

// removePartitions removes partitions from the node of a marker, and the node with the last one.
func (t *Trash) removePartitions(ctx context.Context, m savedMarker, done map[int32]bool) error {
	left := m.Value
	left.Partitions = slices.DeleteFunc(slices.Clone(left.Partitions), func(n int32) bool { return done[n] })
	op := coord.Set(m.Path, coord.EncodeTrashedMarker(left), m.Stat.Version)
	switch len(left.Partitions) {
	case 0:
		op = coord.Delete(m.Path, m.Stat.Version)
	case len(m.Value.Partitions):
		return nil
	}
	// The second write notifies all brokers. If another one was faster, this one repeats its markers, which does no harm.
	_, err := t.o.Store.Multi(ctx, op, coord.AnnounceTrash())
	if errors.Is(err, coord.ErrBadVersion) || errors.Is(err, coord.ErrNoNode) {
		return nil
	}
	return err
}
