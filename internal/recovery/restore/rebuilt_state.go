package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// notRebuilt has the trees that describe the disks and machines of the lost cluster. Without its secret and its
// brokers' addresses, a rehearsal can neither find nor command a broker of the original.
var notRebuilt = []string{coord.TrashPath, coord.UndoPath, coord.LeftoversPath, coord.KlammBrokersPath, coord.RetiredPath,
	coord.ThrottlesPath, coord.SecretPath, coord.RestoredPath, coord.EnginePath, coord.DeleteTopicsPath,
	coord.ReassignPartitionsPath, coord.PreferredElectionPath, coord.ReservationsPath, takeover.Path}

// childOf returns the element of a path that follows a parent.
func childOf(parent, path string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(path, parent+"/")
	name, _, _ = strings.Cut(rest, "/")
	return name, ok
}

func isRebuilt(path string, p *archive.Point) bool {
	for _, parent := range []string{coord.TopicsPath, coord.ConfigTypePath(coord.TopicConfigs), coord.OwnTopicConfigsPath} {
		if topic, ok := childOf(parent, path); ok {
			return len(p.Topics[topic].Partitions) > 0
		}
	}
	if broker, ok := childOf(coord.ConfigTypePath(coord.BrokerConfigs), path); ok {
		return broker == coord.DefaultEntity
	}
	return !slices.ContainsFunc(notRebuilt, func(root string) bool { return strings.HasPrefix(path+"/", root+"/") })
}

// brokersOf returns the brokers that have replicas in a state, in order.
func brokersOf(t migrate.Tree) []cluster.BrokerID {
	ids := map[cluster.BrokerID]bool{}
	for _, n := range t.Nodes {
		if _, isTopic := coord.ParseTopicPath(n.Path); !isTopic {
			continue
		}
		topic, _ := coord.DecodeTopic(n.Data) // rebuiltState reports it
		for _, a := range topic.Partitions {
			for _, id := range without(a.Replicas, a.Removing) {
				ids[id] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// rebuiltState adapts the restorable state of a point to empty disks on some brokers. Each replica will have the same
// log, so all are in the ISR, and the first that has finished its download can lead.
func rebuiltState(t migrate.Tree, p *archive.Point, brokers []cluster.BrokerID) (migrate.Tree, error) {
	out, place := migrate.Tree{}, newPlacement(brokersOf(t), brokers)
	topics := map[string]coord.Topic{}
	for _, n := range t.Nodes { // parents come first
		if !isRebuilt(n.Path, p) {
			continue
		}
		if name, isTopic := coord.ParseTopicPath(n.Path); isTopic {
			topic, err := coord.DecodeTopic(n.Data)
			if err != nil {
				return out, err
			}
			for _, partition := range slices.Sorted(maps.Keys(topic.Partitions)) {
				topic.Partitions[partition] = cluster.ReplicaAssignment{Replicas: place.replicas(topic.Partitions[partition])}
			}
			topics[name], n.Data = topic, coord.EncodeTopic(topic)
		} else if tp, isState := coord.ParsePartitionStatePath(n.Path); isState {
			saved, _ := p.Partition(tp, topics[tp.Topic].ID)
			n.Data = coord.EncodePartitionState(cluster.LeaderAndISR{Leader: cluster.NoBroker,
				LeaderEpoch: closingEpoch(saved) + 1, ISR: topics[tp.Topic].Partitions[tp.Partition].Replicas})
		} else if _, ofTopic := childOf(coord.TopicsPath, n.Path); ofTopic {
			n.Data = nil // the first states of a topic from the trash
		} else if n.Path == coord.BrokerSequencePath {
			n.Stat.Version = 0 // generated broker ids begin again
		}
		out.Nodes, out.Bytes = append(out.Nodes, n), out.Bytes+int64(len(n.Data))
	}
	for _, n := range lostEndNodes(p, topics) {
		out.Add(n)
	}
	return out, nil
}

// placement moves replicas from former brokers to present ones. A broker keeps its replicas, and a new one gets those
// of a missing one, so that the same number of brokers keeps the spread over racks.
type placement struct {
	brokers []cluster.BrokerID
	heirs   map[cluster.BrokerID]cluster.BrokerID
	load    map[cluster.BrokerID]int
}

func newPlacement(former, present []cluster.BrokerID) *placement {
	p := &placement{present, map[cluster.BrokerID]cluster.BrokerID{}, map[cluster.BrokerID]int{}}
	added := without(present, former)
	for _, id := range former {
		if slices.Contains(present, id) {
			p.heirs[id] = id
		} else if len(added) > 0 {
			p.heirs[id], added = added[0], added[1:]
		}
	}
	return p
}

func (p *placement) replicas(a cluster.ReplicaAssignment) (out []cluster.BrokerID) {
	target := without(a.Replicas, a.Removing)
	for _, id := range target {
		if heir, ok := p.heirs[id]; ok {
			out = append(out, heir)
		}
	}
	byLoad := func(a, b cluster.BrokerID) int { return cmp.Compare(p.load[a], p.load[b]) }
	for len(out) < min(len(target), len(p.brokers)) {
		out = append(out, slices.MinFunc(without(p.brokers, out), byLoad))
	}
	for _, id := range out {
		p.load[id]++
	}
	return out
}

func without(ids, others []cluster.BrokerID) []cluster.BrokerID {
	return slices.DeleteFunc(slices.Clone(ids), func(id cluster.BrokerID) bool { return slices.Contains(others, id) })
}
