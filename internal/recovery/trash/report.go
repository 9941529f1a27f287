package trash

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// reported identifies the last report about a topic. It changes whenever the report would, because the files of a held
// directory do not change.
type reported struct {
	marker       int64
	registration cluster.BrokerEpoch
	epochs       int64 // sum of the leader epochs in the topic's node, which rise if the store was put back
	whole        bool
	held         int // number of directories
}

// report writes to the store which data this broker has of deleted topics with a replica here. It skips topics whose
// replicas this broker has not deleted yet. here must be newer than topics.
func (t *Trash) report(ctx context.Context, topics []coord.TrashNode, here commitlog.Inventory, registration cluster.BrokerEpoch) error {
	if len(topics) == 0 {
		return nil
	}
	of := map[cluster.TopicID][]commitlog.HeldLog{}
	for _, h := range here.Held {
		of[h.TopicID] = append(of[h.TopicID], h)
	}
	var ops []coord.Op
	var reports []coord.TrashReport
	var about []coord.TrashNode
	var fresh []reported
	for _, topic := range topics {
		if t.awaitsDownload(topic, len(of[topic.TopicID])) {
			continue
		}
		now, assigned := reported{marker: topic.Marker, registration: registration, whole: here.Whole, held: len(of[topic.TopicID])}, false
		for _, p := range topic.Partitions {
			now.epochs, assigned = now.epochs+int64(p.LeaderEpoch), assigned || slices.Contains(p.Replicas, t.o.Broker)
		}
		if t.reported[topic.TopicID] == now || here.Topics[topic.TopicID] || !assigned {
			continue
		}
		r := t.describe(topic, of[topic.TopicID], now)
		ops = append(ops, coord.Create(coord.TrashReportPath(topic.TopicID, t.o.Broker), coord.EncodeTrashReport(r)))
		reports, about, fresh = append(reports, r), append(about, topic), append(fresh, now)
	}
	if len(ops) == 0 {
		return nil
	}
	results, err := t.o.Store.Batch(ctx, nil, ops)
	if err != nil {
		return fmt.Errorf("report the data of deleted topics: %w", err)
	}
	var errs []error
	for i, r := range results {
		if errors.Is(r.Err, coord.ErrNodeExists) {
			r.Err = t.reportAgain(ctx, about[i], reports[i])
		}
		switch {
		case r.Err == nil:
			t.reported[about[i].TopicID] = fresh[i]
		case !errors.Is(r.Err, coord.ErrNoNode): // otherwise it was purged in the meantime
			errs = append(errs, fmt.Errorf("report the data of a deleted topic: %w", r.Err))
		}
	}
	return errors.Join(errs...)
}

// describe returns the report about a topic.
func (t *Trash) describe(topic coord.TrashNode, held []commitlog.HeldLog, now reported) coord.TrashReport {
	r := coord.TrashReport{Marker: now.marker, Registration: now.registration, Whole: now.whole,
		Partitions: map[int32]int64{}, Logs: map[int32]cluster.ReplicaLog{}, Starts: map[int32]int64{}}
	for _, h := range held {
		r.Bytes += t.o.Logs.HeldBytes(h)
		if _, later := r.Logs[h.Partition]; later {
			continue
		}
		log, err := t.o.Logs.Examine(h)
		if err != nil {
			t.o.Log.Warn("cannot read a replica of a deleted topic; a restore takes its records from other brokers", "topic", topic.Topic, "partition", h.Partition, "err", err)
			r.Whole = false // like a replica in an offline log dir
			continue
		}
		if r.Logs[h.Partition] = log; log.End > 0 || h.HighWatermark > 0 {
			r.Partitions[h.Partition] = h.HighWatermark
		}
		if h.Start > 0 {
			r.Starts[h.Partition] = h.Start
		}
	}
	r.OldestMs = t.o.Logs.OldestHeld(held)
	for n, p := range topic.Partitions {
		if _, has := r.Logs[n]; has || !r.Whole || !slices.Contains(p.Replicas, t.o.Broker) {
			continue
		}
		if missing := t.o.Logs.MissingWithoutFiles(topic.TopicID, n); missing > cluster.EndUnproven {
			r.Logs[n] = cluster.ReplicaLog{Missing: missing, Epoch: cluster.NoLeaderEpoch}
		}
	}
	return r
}

// reportAgain replaces the broker's earlier report. Records that are missing now are lost. Without this note, their
// partition would look as if it had always been empty.
func (t *Trash) reportAgain(ctx context.Context, topic coord.TrashNode, now coord.TrashReport) error {
	var reads coord.Reads
	found, node := reads.TrashReport(topic.TopicID, t.o.Broker), reads.TrashedTopic(topic.TopicID)
	if err := reads.Do(ctx, t.o.Store); err != nil {
		return err
	}
	if node.Err == nil && node.Value.RestoredAs != "" {
		return nil // the restoration may have taken the directories that seem to be missing
	}
	if before := found.Value; found.Err == nil && before.Marker == now.Marker {
		if now = now.After(before); len(now.Lost) > len(before.Lost) {
			t.o.Log.Error("records of a deleted topic are no longer on this broker's disks, so they can only be restored "+
				"from other brokers",
				"topic", topic.Topic, "id", topic.TopicID, "partitions", len(now.Lost), "first", now.Lost[0])
		}
	}
	_, err := t.o.Store.Multi(ctx, coord.Set(coord.TrashReportPath(topic.TopicID, t.o.Broker), coord.EncodeTrashReport(now), coord.AnyVersion))
	return err
}
