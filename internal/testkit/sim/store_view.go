package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// view is the decoded content of the tree, for brokers and checks. Only observe and its helpers change it.
type view struct {
	epoch    cluster.ControllerEpoch
	features map[string]int16 // nil: no node

	brokers map[cluster.BrokerID]cluster.Broker
	topics  map[string]*topicNode
	configs map[string]bool // topics with a node for their settings
	markers map[string]controller.Marker
	// topicTrash has trash.retention.ms of the topics that set it.
	topicTrash map[string]*controller.TopicTrash

	notifications map[string]bool // paths of those about log dirs and ISRs
	requests      map[string]bool // paths of those that old tools write

	leftovers map[cluster.BrokerID]map[cluster.TopicID]controller.Leftover
	trash     map[cluster.TopicID]controller.DeletedTopic
}

type topicNode struct {
	czxid      int64
	id         cluster.TopicID
	partitions map[int32]cluster.ReplicaAssignment
	states     map[int32]cluster.LeaderAndISR // PartitionEpoch is the version
	first      map[int32]cluster.LeaderAndISR // of a restored topic without state nodes
}

func newView() view {
	return view{
		brokers: map[cluster.BrokerID]cluster.Broker{}, topics: map[string]*topicNode{}, configs: map[string]bool{},
		markers: map[string]controller.Marker{}, topicTrash: map[string]*controller.TopicTrash{}, notifications: map[string]bool{}, requests: map[string]bool{},
		leftovers: map[cluster.BrokerID]map[cluster.TopicID]controller.Leftover{}, trash: map[cluster.TopicID]controller.DeletedTopic{},
	}
}

// write is one change of a node. byController is set if a store operation of a controller has made it.
type write struct {
	coord.Node
	deleted, byController bool
}

func decoded[T any](v T, err error) T {
	must(err)
	return v
}

func mark[K comparable](set map[K]bool, key K, c write) {
	if c.deleted {
		delete(set, key)
	} else {
		set[key] = true
	}
}

// observe is called for each write of the tree. It shows the writes of controllers to the checks, updates the view and
// fires watches.
func (s *store) observe(n coord.Node, deleted bool) {
	c := write{n, deleted, s.running != nil}
	if c.byController {
		s.w.checks.write(s.running.node, s.running.effect)
	}
	if below, ok := strings.CutPrefix(n.Path, coord.TopicsPath+"/"); ok {
		s.observeInTopic(c, strings.Split(below, "/"))
		return
	}
	switch name, parent := coord.BaseName(n.Path), coord.ParentPath(n.Path); {
	case parent == coord.BrokerIDsPath:
		s.observeBroker(c, name)
	case parent == coord.DeleteTopicsPath:
		s.observeMarker(c, name)
	case parent == coord.ConfigTypePath(coord.TopicConfigs):
		mark(s.configs, name, c)
	case parent == coord.OwnTopicConfigsPath:
		s.observeSettings(c, name)
	case parent == coord.LogDirEventPath, parent == coord.ISRChangePath:
		mark(s.notifications, n.Path, c)
	case parent == coord.TrashPath:
		s.observeTrash(c)
	case strings.HasPrefix(parent, coord.LeftoversPath+"/"):
		s.observeLeftover(c, coord.BaseName(parent), name)
	default:
		s.observeSingle(c)
	}
}

// observeSingle handles the nodes that exist once in a cluster.
func (s *store) observeSingle(c write) {
	switch c.Path {
	case coord.ControllerPath:
		s.fire(controller.Watched{Kind: controller.WatchController})
	case coord.ControllerEpochPath:
		epoch := decoded(coord.DecodeControllerEpoch(c.Data))
		if c.byController && c.Stat.Version > 0 {
			s.w.checks.elected(s.epoch, epoch)
		}
		s.epoch = epoch
	case coord.FeaturePath:
		if s.features = nil; !c.deleted {
			s.features = map[string]int16{}
			for name, levels := range decoded(coord.DecodeFeatures(c.Data)).Levels {
				s.features[name] = levels.Max
			}
		}
	case coord.ReassignPartitionsPath:
		mark(s.requests, c.Path, c)
		s.fire(controller.Watched{Kind: controller.WatchReassignments})
	case coord.PreferredElectionPath:
		mark(s.requests, c.Path, c)
	case coord.ProducerIDBlockPath:
		b, _, err := coord.DecodeProducerIDBlock(c.Data)
		must(err)
		s.w.checks.blockWritten(controller.ProducerIDBlock{Broker: b.Broker, Start: b.First, End: b.Last})
	}
}

func (s *store) observeBroker(c write, name string) {
	id, _ := coord.ParseBrokerName(name)
	if delete(s.brokers, id); !c.deleted {
		s.brokers[id] = decoded(coord.DecodeBroker(c.Data)).Broker(id, cluster.BrokerEpoch(c.Stat.Czxid))
	}
	if c.Stat.Version == 0 { // created or deleted
		s.fire(controller.Watched{Kind: controller.WatchBrokers})
	}
	s.fire(controller.Watched{Kind: controller.WatchBroker, Broker: id})
}

// observeInTopic handles the nodes TOPIC, TOPIC/partitions, TOPIC/partitions/N and TOPIC/partitions/N/state.
func (s *store) observeInTopic(c write, path []string) {
	name, t := path[0], s.topics[path[0]]
	if c.deleted && c.byController {
		s.w.checks.treeRemoved(name, t)
	}
	switch len(path) {
	case 1:
		s.observeTopic(c, name, t)
	case 2:
		t.first = decoded(coord.DecodeFirstStates(c.Data)).States
	case 4:
		tp, _ := coord.ParsePartitionStatePath(c.Path)
		s.observeState(c, tp, t)
	}
}

func (s *store) observeTopic(c write, name string, t *topicNode) {
	node := decoded(coord.DecodeTopic(c.Data))
	switch {
	case c.deleted:
		delete(s.topics, name)
	case t == nil:
		s.topics[name] = &topicNode{czxid: c.Stat.Czxid, id: node.ID, partitions: node.Partitions, states: map[int32]cluster.LeaderAndISR{}}
	default:
		if c.byController {
			s.w.checks.topicWritten(name, t, node)
		}
		t.id, t.partitions = node.ID, node.Partitions
	}
	s.w.checks.sizes[topicSize{name, len(node.Partitions)}] = true
	s.fire(controller.Watched{Kind: controller.WatchTopic, Topic: name})
	if c.deleted || t == nil {
		for _, n := range s.w.Nodes() {
			if n.changedTopics != nil {
				n.changedTopics[name] = true
			}
		}
		s.fire(controller.Watched{Kind: controller.WatchTopics})
	}
}

func (s *store) observeState(c write, tp cluster.TopicPartition, t *topicNode) {
	if c.deleted {
		delete(t.states, tp.Partition)
		return
	}
	state := decoded(coord.DecodePartitionState(c.Data, c.Stat.Version))
	if old, exists := t.states[tp.Partition]; c.byController && exists {
		s.w.checks.state(tp, t, &old, state)
	} else if c.byController {
		s.w.checks.state(tp, t, nil, state)
	}
	t.states[tp.Partition] = state
}

func (s *store) observeMarker(c write, topic string) {
	if c.deleted {
		s.w.checks.markerRemoved(s.markers[topic])
		delete(s.markers, topic)
	} else {
		s.markers[topic] = controller.Marker{Topic: topic, Czxid: c.Stat.Czxid}
	}
	s.fire(controller.Watched{Kind: controller.WatchMarkers})
}

const topicTrashKey = "trash.retention.ms"

func (s *store) observeSettings(c write, topic string) {
	if delete(s.topicTrash, topic); !c.deleted {
		own := decoded(coord.DecodeTopicSettings(c.Data))
		s.topicTrash[topic] = &controller.TopicTrash{ID: own.TopicID, Ms: decoded(strconv.ParseInt(own.Config[topicTrashKey], 10, 64))}
	}
}

// observeTrash handles the record of a deleted topic.
func (s *store) observeTrash(c write) {
	if c.deleted {
		delete(s.trash, decoded(cluster.ParseTopicID(coord.BaseName(c.Path))))
		return
	}
	r := decoded(coord.DecodeTrashedTopic(c.Data))
	t := controller.DeletedTopic{TopicRef: controller.TopicRef{Name: r.Topic, ID: r.TopicID}, Marker: r.Marker,
		At: controller.Time(r.DeletedMs), Until: controller.Time(r.UntilMs)}
	for _, p := range slices.Sorted(maps.Keys(r.Partitions)) {
		t.Partitions = append(t.Partitions, controller.DeletedPartition{Partition: p, DeletedPartition: r.Partitions[p]})
	}
	if c.byController {
		s.w.checks.recorded(t)
		delete(s.w.trash.restored, t.ID)
	}
	s.trash[t.ID] = t
}

func (s *store) observeLeftover(c write, broker, topic string) {
	id, _ := coord.ParseBrokerName(broker)
	if c.deleted {
		delete(s.leftovers[id], decoded(cluster.ParseTopicID(topic)))
		return
	}
	if s.leftovers[id] == nil {
		s.leftovers[id] = map[cluster.TopicID]controller.Leftover{}
	}
	l := decoded(coord.DecodeLeftover(c.Data))
	s.leftovers[id][l.TopicID] = controller.Leftover{Broker: id, TopicRef: controller.TopicRef{Name: l.Topic, ID: l.TopicID},
		Partitions: l.Partitions, At: controller.Time(l.TimestampMs)}
}
