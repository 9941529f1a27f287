package coord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Reads is the typed client of the tree for reading. It collects nodes of known types and reads all of them with one
// call of GetMany:
//
//	var reads coord.Reads
//	topic, marker := reads.Topic(name), reads.DeletionMarker(name)
//	if err := reads.Do(ctx, store); err != nil {
//
// The zero value is ready for use.
type Reads struct {
	paths []string
	nodes []interface{ take(ReadResult) }
	// states holds decoded partition states by their data. Most partitions share theirs with many others.
	states map[string]cluster.LeaderAndISR
}

// NamesPerRead is the number of a client's names whose nodes are read together. The nodes take kilobytes for each name
// while they are read, even if they do not exist.
const NamesPerRead = 1000

// Found is a node of a known type. Its fields are set by Reads.Do.
type Found[T any] struct {
	Node
	Value T // valid if Err is nil
	// Err is ErrNoNode if the node does not exist. Otherwise the store refuses to read the node, or Malformed is set.
	Err error
	// Malformed reports that the data cannot be decoded. Err is then the reason.
	Malformed bool
	decode    func(Node) (T, error)
}

// Exists reports whether the node exists, even if it cannot be read or decoded.
func (f *Found[T]) Exists() bool { return !errors.Is(f.Err, ErrNoNode) }

// WasRead reports whether the store returned the node. Its data may be malformed.
func (f *Found[T]) WasRead() bool { return f.Err == nil || f.Malformed }

func (f *Found[T]) take(r ReadResult) {
	path := f.Path
	f.Node, f.Err = r.Node, r.Err
	f.Path = path // not every engine returns the path of an absent node
	if f.Err == nil {
		f.Value, f.Err = f.decode(r.Node)
		f.Malformed = f.Err != nil
	}
}

// Read adds a node with a decoder to reads. The methods of Reads do it for the nodes of this package.
func Read[T any](reads *Reads, path string, decode func(data []byte) (T, error)) *Found[T] {
	return read(reads, path, func(n Node) (T, error) { return decode(n.Data) })
}

func read[T any](reads *Reads, path string, decode func(Node) (T, error)) *Found[T] {
	f := &Found[T]{Node: Node{Path: path}, decode: decode}
	reads.paths, reads.nodes = append(reads.paths, path), append(reads.nodes, f)
	return f
}

// Do reads all nodes. The error concerns the whole call; Found.Err concerns one node.
func (r *Reads) Do(ctx context.Context, s Store) error {
	if len(r.paths) == 0 {
		return nil
	}
	results, err := s.GetMany(ctx, r.paths)
	if err != nil {
		return err
	}
	for i, n := range r.nodes {
		n.take(results[i])
	}
	return nil
}

// Topic adds a topic's node.
func (r *Reads) Topic(name string) *Found[Topic] { return Read(r, TopicPath(name), DecodeTopic) }

// DeletionMarker adds the node that marks a topic for deletion.
func (r *Reads) DeletionMarker(topic string) *Found[DeletionMarker] {
	return Read(r, DeleteTopicPath(topic), func(data []byte) (DeletionMarker, error) {
		return DecodeDeletionMarker(data), nil
	})
}

// Presence adds a node whose data does not matter.
func (r *Reads) Presence(path string) *Found[struct{}] {
	return Read(r, path, func([]byte) (struct{}, error) { return struct{}{}, nil })
}

// FirstStates adds the states in which the partitions of a restored topic begin.
func (r *Reads) FirstStates(topic string) *Found[FirstStates] {
	return Read(r, PartitionsPath(topic), DecodeFirstStates)
}

// PartitionState adds the leader and the ISR of a partition.
func (r *Reads) PartitionState(tp cluster.TopicPartition) *Found[cluster.LeaderAndISR] {
	return r.partitionState(PartitionStatePath(tp))
}

func (r *Reads) partitionState(path string) *Found[cluster.LeaderAndISR] {
	return read(r, path, r.decodeState)
}

func (r *Reads) decodeState(n Node) (s cluster.LeaderAndISR, err error) {
	s, known := r.states[string(n.Data)]
	if !known {
		if s, err = DecodePartitionState(n.Data, 0); err != nil {
			return s, err
		}
		if r.states == nil {
			r.states = map[string]cluster.LeaderAndISR{}
		}
		r.states[string(n.Data)] = s
	}
	s.ISR, s.PartitionEpoch = slices.Clone(s.ISR), cluster.PartitionEpoch(n.Stat.Version)
	return s, nil
}

// Controller adds the node of the elected controller.
func (r *Reads) Controller() *Found[ControllerNode] { return Read(r, ControllerPath, DecodeController) }

// ControllerEpoch adds the epoch of the last elected controller.
func (r *Reads) ControllerEpoch() *Found[cluster.ControllerEpoch] {
	return Read(r, ControllerEpochPath, DecodeControllerEpoch)
}

// Broker adds the registration of a broker.
func (r *Reads) Broker(id cluster.BrokerID) *Found[BrokerNode] {
	return Read(r, BrokerPath(id), DecodeBroker)
}

// Config adds the settings of an entity, such as a topic or a user, that Kafka knows.
func (r *Reads) Config(kind, entity string) *Found[map[string]string] {
	return Read(r, ConfigEntityPath(kind, entity), DecodeConfig)
}

// TopicSettings adds the settings of a topic that only klamm knows.
func (r *Reads) TopicSettings(topic string) *Found[TopicSettings] {
	return Read(r, TopicSettingsPath(topic), DecodeTopicSettings)
}

// TrashedTopic adds the record of a deleted topic.
func (r *Reads) TrashedTopic(id cluster.TopicID) *Found[TrashedTopic] {
	return Read(r, TrashedTopicPath(id), DecodeTrashedTopic)
}

// TrashReport adds a broker's report about the data that it has of a deleted topic.
func (r *Reads) TrashReport(id cluster.TopicID, broker cluster.BrokerID) *Found[TrashReport] {
	return Read(r, TrashReportPath(id, broker), DecodeTrashReport)
}

// SettingsOf returns all settings of a topic: those that Kafka knows, and those that only klamm knows. Either node may
// be absent.
func SettingsOf(id cluster.TopicID, kafkas *Found[map[string]string], own *Found[TopicSettings]) (map[string]string, error) {
	all := map[string]string{}
	if kafkas.Exists() {
		if kafkas.Err != nil {
			return nil, kafkas.Err
		}
		maps.Copy(all, kafkas.Value)
	}
	if own.Exists() {
		if own.Err != nil {
			return nil, own.Err
		}
		maps.Copy(all, own.Value.For(id))
	}
	return all, nil
}

// List returns the sorted names of a node's children. A node that does not exist has none.
func List(ctx context.Context, s Store, path string) ([]string, error) {
	names, err := s.Children(ctx, path)
	if errors.Is(err, ErrNoNode) {
		return nil, nil
	}
	return names, err
}

// BrokerIDs returns the ids of the registered brokers in order.
func BrokerIDs(ctx context.Context, s Store) ([]cluster.BrokerID, error) {
	names, err := List(ctx, s, BrokerIDsPath)
	if err != nil {
		return nil, fmt.Errorf("list the registered brokers: %w", err)
	}
	var ids []cluster.BrokerID
	for _, name := range names {
		if id, ok := ParseBrokerName(name); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// ReadBrokers returns the registrations of all brokers. One that is malformed or may not be read has an error.
func ReadBrokers(ctx context.Context, s Store) (Registrations, error) {
	ids, err := BrokerIDs(ctx, s)
	if err != nil {
		return nil, err
	}
	var reads Reads
	brokers := make(Registrations, len(ids))
	for _, id := range ids {
		brokers[id] = reads.Broker(id)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read the registered brokers: %w", err)
	}
	maps.DeleteFunc(brokers, func(_ cluster.BrokerID, b *Found[BrokerNode]) bool { return !b.Exists() })
	return brokers, nil
}

// ReadTopic returns a topic, or the zero value if it does not exist. A node that cannot be read is an error.
func ReadTopic(ctx context.Context, s Store, name string) (Topic, error) {
	var reads Reads
	topic := reads.Topic(name)
	err := reads.Do(ctx, s)
	if err == nil && topic.Exists() {
		err = topic.Err
	}
	if err != nil {
		return Topic{}, fmt.Errorf("read topic %s: %w", name, err)
	}
	return topic.Value, nil
}

// ReadTopics returns the topics that exist and can be decoded. So a topic that it lacks may exist.
func ReadTopics(ctx context.Context, s Store, names []string) (map[string]Topic, error) {
	var reads Reads
	topics := make([]*Found[Topic], len(names))
	for i, name := range names {
		topics[i] = reads.Topic(name)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read topics: %w", err)
	}
	out := make(map[string]Topic, len(names))
	for i, t := range topics {
		if t.Err == nil {
			out[names[i]] = t.Value
		}
	}
	return out, nil
}

// TopicNamesByID reads all topics, and returns the names of those with an id.
func TopicNamesByID(ctx context.Context, s Store) (map[cluster.TopicID]string, error) {
	names, err := List(ctx, s, TopicsPath)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	topics, err := ReadTopics(ctx, s, names)
	byID := make(map[cluster.TopicID]string, len(topics))
	for name, t := range topics {
		if !t.ID.IsZero() {
			byID[t.ID] = name
		}
	}
	return byID, err
}
