package bucket

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
)

// lostEpochs returns the last leader epoch that each partition began with a log that may have lost its end.
func (n Nodes) lostEpochs() map[cluster.TopicID]map[int32]cluster.LeaderEpoch {
	topics := map[cluster.TopicID]map[int32]cluster.LeaderEpoch{}
	for path, data := range n {
		below, ok := strings.CutPrefix(path, coord.LossesPath+"/")
		name, _, _ := strings.Cut(below, "/")
		if !ok || path != coord.LostEndsPath(name) {
			continue
		}
		ends, _ := coord.DecodeLostEnds(data) // a malformed node must not stop the backup
		for _, e := range ends {
			if e.Cause == cluster.LeaderChange { // no point has records that were not replicated
				continue
			}
			if topics[e.TopicID] == nil {
				topics[e.TopicID] = map[int32]cluster.LeaderEpoch{}
			}
			topics[e.TopicID][e.Partition] = max(topics[e.TopicID][e.Partition], e.Epoch)
		}
	}
	return topics
}

// stateTimeout allows for two reads of a large tree in ZooKeeper.
const stateTimeout = 5 * time.Minute

func (s *Service) readState(ctx context.Context) (round.State, error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	b, err := migrate.TakeBackup(ctx, s.store, "a restore point")
	if err != nil {
		return round.State{}, fmt.Errorf("read the metadata store: %w", err)
	}
	b.Tree.Nodes = slices.DeleteFunc(b.Tree.Nodes, func(n coord.Node) bool { return n.Path == coord.BucketPath })
	state, all, image := round.State{Sum: b.Tree.Checksum(), Write: b.Write}, NodesOf(b.Tree), s.o.Topics.Image()
	notCopied, lostIn := skipped{}, all.lostEpochs()
	for _, n := range b.Tree.Nodes {
		name, isTopic := coord.ParseTopicPath(n.Path)
		if !isTopic {
			continue
		}
		// A topic with a marker may have lost its groups' offsets, but the controller can still refuse the deletion.
		_, isMarked := all[coord.DeleteTopicPath(name)]
		if _, isVisible := image.Topic(name); isMarked && !isVisible {
			continue
		}
		topic, err := coord.DecodeTopic(n.Data)
		if err != nil {
			return state, fmt.Errorf("%s: %w", n.Path, err)
		}
		if topic.ID.IsZero() {
			return state, fmt.Errorf("topic %s has no id; set inter.broker.protocol.version to 2.8 or later", name)
		}
		settings, _ := all.TopicSettings(name, topic.ID) // in doubt it is copied
		t := round.Topic{Name: name, ID: topic.ID, Skipped: IsSkipped(name, settings), LostIn: lostIn[topic.ID]}
		if t.Skipped {
			notCopied[name] = s.config.Broker().Protection(name, settings, time.Now()) != ""
		}
		for p := range int32(len(topic.Partitions)) {
			l, err := coord.DecodePartitionState(all[coord.PartitionStatePath(cluster.TopicPartition{Topic: name, Partition: p})], 0)
			if err != nil || isMarked {
				l.Leader = cluster.NoBroker
			}
			t.Leaders = append(t.Leaders, round.Leader{Broker: l.Leader, Epoch: l.LeaderEpoch})
		}
		state.Topics = append(state.Topics, t)
	}
	s.skipped.Store(&notCopied)
	return state, nil
}
