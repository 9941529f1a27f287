package storeops

import (
	"context"
	"fmt"
	"strconv"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// recordDeletedTopics records topics with their settings before their deletion. It skips those that an earlier
// controller has recorded, also if they were purged since.
func (o *storeOp) recordDeletedTopics(ctx context.Context, topics []controller.DeletedTopic) (controller.StoreValue, error) {
	type nodes struct {
		record *coord.Found[coord.TrashedTopic]
		marker *coord.Found[coord.DeletionMarker] // read after the record, so that no purge is missed
		kafkas *coord.Found[map[string]string]
		own    *coord.Found[coord.TopicSettings]
		name   *coord.Found[coord.Reservation]
	}
	var reads coord.Reads
	found := make([]nodes, len(topics))
	for i, t := range topics {
		found[i] = nodes{reads.TrashedTopic(t.ID), reads.DeletionMarker(t.Name),
			reads.Config(coord.TopicConfigs, t.Name), reads.TopicSettings(t.Name), reads.Reservation(t.Name)}
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read the settings of topics to delete: %w", err)
	}
	items := make([]controller.ItemResult, len(topics))
	var ops []coord.Op
	var at []int
	cached := false // brokers may have an earlier record in their coord.TrashCache
	for i, t := range topics {
		there := found[i].record
		cached = cached || there.Err == nil && there.Value.RestoredAs == ""
		if there.Err == nil && there.Value.Marker == t.Marker || found[i].marker.Value.Purged == t.ID {
			items[i].Status = controller.ItemOK
			continue
		}
		record := o.trashedTopic(t)
		origin := found[i].own.Value.Origin(t.ID)
		record.AutoCreated, record.DefaultPartitions = origin.AutoCreated, origin.DefaultPartitions
		record.Displaced = found[i].name.Value.Replaces == t.ID
		var err error
		if record.Config, err = coord.SettingsOf(t.ID, found[i].kafkas, found[i].own); err != nil {
			items[i] = controller.ItemResult{Status: controller.ItemFailed, Err: err.Error()}
			continue
		}
		path, data := coord.TrashedTopicPath(t.ID), coord.EncodeTrashedTopic(record)
		op := coord.Create(path, data)
		if there.WasRead() {
			op = coord.Set(path, data, there.Stat.Version)
		}
		ops, at = append(ops, op), append(at, i)
	}
	written, err := writeSome(items, at, func() (controller.StoreValue, error) { return o.batch(ctx, "record deleted topics", ops) })
	if err == nil && cached { // also if the record is up to date, because its writer may have failed before this step
		_, err = o.batch(ctx, "announce the records of deleted topics", []coord.Op{coord.AnnounceTrash()})
	}
	if err != nil {
		return nil, err
	}
	return written, nil
}

const topicTrashKey = "trash.retention.ms"

// unknownTrashMs is the retention for a topic whose setting cannot be read. Recording the topic then fails with the
// reason, and the deletion waits.
const unknownTrashMs = 86_400_000

// topicTrash returns trash.retention.ms from the node with the settings that only klamm knows.
func topicTrash(own *coord.Found[coord.TopicSettings]) *controller.TopicTrash {
	if !own.Exists() {
		return nil
	}
	if own.Err != nil {
		return &controller.TopicTrash{Ms: unknownTrashMs}
	}
	text, set := own.Value.Config[topicTrashKey]
	if !set {
		return nil
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		ms = unknownTrashMs
	}
	return &controller.TopicTrash{ID: own.Value.TopicID, Ms: ms}
}

func (o *storeOp) trashedTopic(t controller.DeletedTopic) coord.TrashedTopic {
	record := coord.TrashedTopic{Topic: t.Name, TopicID: t.ID, DeletedBy: o.DeletedBy(t.Name), DeletedMs: o.Wall(t.At), UntilMs: o.Wall(t.Until),
		Marker: t.Marker, Partitions: make(map[int32]cluster.DeletedPartition, len(t.Partitions))}
	for _, p := range t.Partitions {
		record.Partitions[p.Partition] = p.DeletedPartition
	}
	return record
}
