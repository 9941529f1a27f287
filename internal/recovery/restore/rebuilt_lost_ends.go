package restore

import (
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// lostEndNodes returns the nodes that enter all partitions of a point as logs that have lost their ends. So the groups
// of the restored cluster lose their members, whose positions may be beyond the point.
func lostEndNodes(p *archive.Point, topics map[string]coord.Topic) (nodes []coord.Node) {
	var ends []cluster.LostEnd
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if cluster.IsInternalTopic(name) {
			continue
		}
		for _, n := range slices.Sorted(maps.Keys(topics[name].Partitions)) {
			tp, id := cluster.TopicPartition{Topic: name, Partition: n}, topics[name].ID
			saved, _ := p.Partition(tp, id)
			ends = append(ends, cluster.LostEnd{TopicPartition: tp, TopicID: id, Cause: cluster.FromBackup,
				Epoch: closingEpoch(saved) + 1, End: saved.End})
		}
	}
	loss := coord.Loss{AtMs: p.Key.Time().UnixMilli()}
	if offsets, exists := topics[cluster.GroupOffsetsTopic]; exists {
		loss.Pending = map[string][]int32{cluster.GroupOffsetsTopic: slices.Sorted(maps.Keys(offsets.Partitions))}
	}
	nodes = []coord.Node{{Path: coord.LossesPath}}
	encoded := coord.EncodeLostEnds(ends)
	for _, name := range slices.Sorted(maps.Keys(encoded)) {
		nodes = append(nodes, coord.Node{Path: coord.LossPath(name), Data: coord.EncodeLoss(loss)},
			coord.Node{Path: coord.LostEndsPath(name), Data: encoded[name]})
	}
	return nodes
}
