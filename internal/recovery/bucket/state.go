package bucket

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
)

// nodes has the data of a backup's nodes by path.
type nodes map[string][]byte

func nodesOf(t migrate.Tree) nodes {
	n := make(nodes, len(t.Nodes))
	for _, node := range t.Nodes {
		n[node.Path] = node.Data
	}
	return n
}

// settings returns the settings that a topic has of its own.
func (n nodes) settings(topic string, id cluster.TopicID) (map[string]string, error) {
	all, err := coord.DecodeConfig(n[coord.ConfigEntityPath(coord.TopicConfigs, topic)])
	if all == nil {
		all = map[string]string{}
	}
	if data, ok := n[coord.TopicSettingsPath(topic)]; ok && err == nil {
		var own coord.TopicSettings
		own, err = coord.DecodeTopicSettings(data)
		maps.Copy(all, own.For(id))
	}
	return all, err
}

// lostEpochs returns round.Topic.LostIn for each topic.
func (n nodes) lostEpochs() map[cluster.TopicID]map[int32]cluster.LeaderEpoch {
	topics := map[cluster.TopicID]map[int32]cluster.LeaderEpoch{}
	for path, data := range n {
		if name, ok := childOf(coord.LossesPath, path); !ok || path != coord.LostEndsPath(name) {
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

func isSkipped(topic string, settings map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(settings[config.BucketCopyKey]), "false") && !cluster.IsInternalTopic(topic)
}

// stateTimeout allows for two reads of a large tree in ZooKeeper.
const stateTimeout = 5 * time.Minute

func (s *Service) readState(ctx context.Context) (round.State, error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	b, err := migrate.TakeBackup(ctx, s.Store, "a restore point")
	if err != nil {
		return round.State{}, fmt.Errorf("read the coordination store: %w", err)
	}
	b.Tree.Nodes = slices.DeleteFunc(b.Tree.Nodes, func(n coord.Node) bool { return n.Path == coord.BucketPath })
	state, all, image := round.State{Sum: b.Tree.Checksum(), Write: b.Write}, nodesOf(b.Tree), s.Topics.Image()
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
		settings, _ := all.settings(name, topic.ID) // in doubt it is copied
		t := round.Topic{Name: name, ID: topic.ID, Skipped: isSkipped(name, settings), LostIn: lostIn[topic.ID]}
		if t.Skipped {
			notCopied[name] = s.Config.Broker().Protection(name, settings, time.Now()) != ""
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

// ReadState returns the cluster's state at a point.
func ReadState(ctx context.Context, bucket *archive.Bucket, p *archive.Point) (migrate.Backup, error) {
	if p.State == "" {
		return migrate.Backup{}, fmt.Errorf("the point of %s only claims the bucket, and has nothing to restore",
			p.Key.Time().Format(time.RFC3339))
	}
	text, err := archive.GetText(ctx, bucket, p.State)
	if err != nil {
		return migrate.Backup{}, err
	}
	b, err := migrate.ReadBackup(text)
	if err != nil {
		return b, fmt.Errorf("%s: %w", p.State, err)
	}
	b.Taken = p.Key.Time() // points share a state that has not changed
	return b, coord.CheckClusterVersionOf(b.Tree.Nodes)
}
