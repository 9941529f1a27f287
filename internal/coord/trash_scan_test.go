package coord_test

import (
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func TestTheTrashIsScannedInPartsAndWithoutDamagedNodes(t *testing.T) {
	const topics = 1201
	store, left := memstore.New().Client(), map[cluster.TopicID]bool{}
	write := func(id cluster.TopicID, data []byte) {
		if err := coord.EnsurePath(t.Context(), store, coord.TrashedTopicPath(id), data); err != nil {
			t.Fatal(err)
		}
	}
	write(cluster.NewTopicID(), []byte("damaged"))
	for range topics {
		id := cluster.NewTopicID()
		left[id] = true
		write(id, coord.EncodeTrashedTopic(coord.TrashedTopic{Topic: "t", TopicID: id,
			Partitions: map[int32]cluster.DeletedPartition{0: {Replicas: []cluster.BrokerID{0}}}}))
	}
	visited, largest := 0, 0
	err := coord.ScanTrash(t.Context(), store, func(some []coord.TrashNode) error {
		visited, largest = visited+len(some), max(largest, len(some))
		for _, node := range some {
			delete(left, node.TopicID)
		}
		return nil
	})
	if err != nil || visited != topics || len(left) > 0 || largest > topics/2 {
		t.Errorf("visited %d topics, up to %d at once, and missed %d: %v", visited, largest, len(left), err)
	}
}
