package sim

import (
	"context"
	"strconv"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// The functions in this file make the changes to the store that do not come from a controller, and fire watches.

// put writes a node. It creates the node and its parents if they are absent.
func (s *store) put(path string, data []byte) {
	ctx := context.Background()
	if results, err := s.tree.Batch(ctx, nil, []coord.Op{coord.Set(path, data, coord.AnyVersion)}); err != nil || results[0].Err != nil {
		must(coord.CreateRecursive(ctx, s.tree, path, data))
	}
}

// remove deletes a node with its children, if it exists.
func (s *store) remove(path string) { must(s.tree.DeleteTree(context.Background(), nil, path)) }

// register opens a session for a broker, and replaces the registration of its former process.
func (s *store) register(n *Node) {
	s.zxid++
	session := decoded(s.tree.OpenSession(context.Background(), time.Hour))
	n.session, n.epoch = session.ID(), cluster.BrokerEpoch(s.zxid)
	s.sessions[n.session] = session
	if !n.isKafka() {
		s.put(coord.KlammBrokerPath(n.id), nil)
	}
	s.remove(coord.BrokerPath(n.id))
	decoded(s.tree.Multi(context.Background(), coord.CreateEphemeral(coord.BrokerPath(n.id), n.registration(""), session)))
	if !n.isKafka() {
		must(coord.AnswerSuspicion(context.Background(), s.tree, session, n.id))
	}
}

// registration returns the data of the broker's node.
func (n *Node) registration(rack string) []byte {
	node := coord.BrokerNode{Rack: rack, Features: n.w.featuresOf(n.id)}
	if n.writesISR {
		node.Version = 4 // the format below inter.broker.protocol.version 2.7
	}
	if !n.isKafka() {
		node.Klamm = &coord.KlammRegistration{Version: coord.KlammVersion}
	}
	return coord.EncodeBroker(node)
}

// expire removes a session's ephemeral nodes.
func (s *store) expire(session int64) { s.engine.ExpireSession(session) }

// createTopic creates the nodes of a topic, in place of those of a topic of the same name.
func (s *store) createTopic(name string, id cluster.TopicID, partitions map[int32]cluster.ReplicaAssignment) {
	s.zxid++
	s.put(coord.ConfigEntityPath(coord.TopicConfigs, name), coord.EncodeConfig(nil))
	s.remove(coord.TopicPath(name))
	s.putTopic(name, id, partitions)
}

func (s *store) putTopic(name string, id cluster.TopicID, partitions map[int32]cluster.ReplicaAssignment) {
	s.put(coord.TopicPath(name), coord.EncodeTopic(coord.Topic{ID: id, Partitions: partitions}))
}

// putState writes a state node at its next version.
func (s *store) putState(tp cluster.TopicPartition, state cluster.LeaderAndISR) {
	s.put(coord.PartitionStatePath(tp), coord.EncodePartitionState(state))
}

func (s *store) putTopicTrash(name string, id cluster.TopicID, ms int64) {
	own := coord.TopicSettings{TopicID: id, Config: map[string]string{topicTrashKey: strconv.FormatInt(ms, 10)}}
	s.put(coord.TopicSettingsPath(name), coord.EncodeTopicSettings(own))
}

func (s *store) createMarker(name string) {
	if _, ok := s.markers[name]; !ok {
		s.zxid++
		s.put(coord.DeleteTopicPath(name), nil)
	}
}

// notify writes a notification for the controller.
func (s *store) notify(prefix string, data []byte, watch controller.WatchKind) {
	s.zxid++
	s.put(coord.SequentialPath(prefix, s.zxid), data)
	s.fire(controller.Watched{Kind: watch})
}

func (s *store) addLogDirEvent(id cluster.BrokerID) {
	s.notify(coord.LogDirEventPrefix, coord.EncodeLogDirEvent(id), controller.WatchLogDirEvents)
}

// fire adds the event of a watch to the queues of all nodes that have set the watch, unless it is already waiting.
func (s *store) fire(x controller.Watched) {
	for _, n := range s.w.Nodes() {
		if n.up && n.session != 0 && n.watches[x] {
			n.enqueueOnce(watchEvent(x))
		}
	}
}

func watchEvent(x controller.Watched) controller.Event {
	switch x.Kind {
	case controller.WatchController:
		return controller.ControllerChange{}
	case controller.WatchBrokers:
		return controller.BrokerChange{}
	case controller.WatchBroker:
		return controller.BrokerModifications{Broker: x.Broker}
	case controller.WatchTopics:
		return controller.TopicChange{}
	case controller.WatchTopic:
		return controller.PartitionModifications{Topic: x.Topic}
	case controller.WatchMarkers:
		return controller.TopicDeletion{}
	case controller.WatchLogDirEvents:
		return controller.LogDirEventNotification{}
	case controller.WatchISRChanges:
		return controller.ISRChangeNotification{}
	case controller.WatchPartition:
		return controller.ReassignmentISRChange{TopicPartition: cluster.TopicPartition{Topic: x.Topic, Partition: x.Partition}}
	case controller.WatchReassignments:
		return controller.PartitionReassignmentChange{}
	case controller.WatchPreferredElection:
		return controller.PreferredReplicaElection{}
	}
	panic("sim: unknown watch")
}
