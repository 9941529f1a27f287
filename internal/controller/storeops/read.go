package storeops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// uncleanElectionKey is the topic setting for unclean elections.
const uncleanElectionKey = "unclean.leader.election.enable"

// minISRKey is the setting for the number of replicas that have each acknowledged record.
const minISRKey = "min.insync.replicas"

func (o *storeOp) readTopics(ctx context.Context, names []string) (controller.StoreValue, error) {
	var reads coord.Reads
	topics := make([]*coord.Found[coord.Topic], len(names))
	for i, name := range names {
		topics[i] = reads.Topic(name)
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read topics: %w", err)
	}
	out := controller.TopicsRead{Topics: make([]controller.TopicRead, len(names))}
	for i, t := range topics {
		out.Topics[i] = topicRead(names[i], t)
	}
	return out, o.readFirstStates(ctx, out.Topics)
}

// readFirstStates reads how the partitions of large restored topics begin. Without this the controller would initialise
// them like new ones, so a topic whose states cannot be read waits.
func (o *storeOp) readFirstStates(ctx context.Context, topics []controller.TopicRead) error {
	var reads coord.Reads
	var large []*controller.TopicRead
	var states []*coord.Found[coord.FirstStates]
	for i := range topics {
		if t := &topics[i]; len(t.Partitions) > o.StatesAtOnce {
			large, states = append(large, t), append(states, reads.FirstStates(t.Name))
		}
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return fmt.Errorf("read the first states of restored topics: %w", err)
	}
	for i, t := range large {
		switch s := states[i]; {
		case !s.Exists():
		case s.Err != nil:
			t.Err, t.Partitions = unreadable(s.Path, s.Err), nil
		case s.Value.TopicID == t.ID:
			t.FirstStates = s.Value.States
		}
	}
	return nil
}

func topicRead(name string, found *coord.Found[coord.Topic]) controller.TopicRead {
	t := controller.TopicRead{Name: name, Exists: found.Exists()}
	if !t.Exists {
		return t
	}
	t.Czxid, t.Version = found.Stat.Czxid, found.Stat.Version
	if found.Err != nil {
		t.Err = unreadable(found.Path, found.Err)
		return t
	}
	t.ID = found.Value.ID
	t.Partitions = make([]controller.PartitionAssignment, 0, len(found.Value.Partitions))
	for p, a := range found.Value.Partitions {
		t.Partitions = append(t.Partitions, controller.PartitionAssignment{Partition: p, Assignment: a})
	}
	slices.SortFunc(t.Partitions, func(a, b controller.PartitionAssignment) int { return int(a.Partition) - int(b.Partition) })
	return t
}

func (o *storeOp) readStates(ctx context.Context, tps []cluster.TopicPartition) ([]controller.ItemResult, error) {
	var reads coord.Reads
	states := make([]*coord.Found[cluster.LeaderAndISR], len(tps))
	for i, tp := range tps {
		states[i] = reads.PartitionState(tp)
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read partition states: %w", err)
	}
	out := make([]controller.ItemResult, len(states))
	for i, s := range states {
		out[i] = stateRead(s)
	}
	return out, nil
}

func stateRead(s *coord.Found[cluster.LeaderAndISR]) controller.ItemResult {
	switch {
	case !s.Exists():
		return controller.ItemResult{Status: controller.ItemNoNode}
	case s.Err != nil:
		return controller.ItemResult{Status: controller.ItemFailed, Err: unreadable(s.Path, s.Err)}
	}
	return controller.ItemResult{Status: controller.ItemOK, State: s.Value, HasState: true, ChangeID: s.Stat.Mzxid}
}

// unreadable returns the error of a node that cannot be used.
func unreadable(path string, err error) string { return fmt.Sprintf("%s: %v", path, err) }

// mayRead checks the result of reading one node. It returns false without an error if the node is absent, or if
// this broker has no permission to read it, which is logged and skipped. One such node must not keep the controller
// from all others.
func (o *storeOp) mayRead(path string, err error) (bool, error) {
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, coord.ErrNoNode):
		return false, nil
	case errors.Is(err, coord.ErrNoPermission):
		o.Log.Warn("no permission to read a node of the metadata store, continuing without it. Allow the broker to read it", "path", path, "err", err)
		return false, nil
	}
	return false, fmt.Errorf("read %s: %w", path, err)
}

func (o *storeOp) readMarkers(ctx context.Context) (controller.StoreValue, error) {
	names, err := o.children(ctx, coord.DeleteTopicsPath)
	if err != nil {
		return nil, err
	}
	var reads coord.Reads
	markers := make([]*coord.Found[coord.DeletionMarker], len(names))
	settings := make([]*coord.Found[coord.TopicSettings], len(names))
	for i, name := range names {
		markers[i] = reads.DeletionMarker(name)
	}
	for i, name := range names {
		settings[i] = reads.TopicSettings(name)
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read deletion markers: %w", err)
	}
	var out controller.MarkersRead
	for i, m := range markers {
		ok, err := o.mayRead(m.Path, m.Err)
		if err != nil {
			return nil, err
		}
		if ok {
			out.Markers = append(out.Markers, controller.Marker{Topic: names[i], Czxid: m.Stat.Czxid, Trash: topicTrash(settings[i])})
			o.Marked(names[i], m.Value.Created(m.Stat))
		}
	}
	return out, nil
}

// storedMinISR returns min.insync.replicas of the first node that may set it. It is 0 if that node or its value cannot
// be read.
func storedMinISR(nodes ...*coord.Found[map[string]string]) (n int, stored bool) {
	for _, node := range nodes {
		if node.Exists() && node.Err != nil {
			return 0, true
		}
		if text, set := node.Value[minISRKey]; set {
			n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
			if err != nil {
				return 0, true
			}
			return max(int(n), 0), true
		}
	}
	return 0, false
}

func (o *storeOp) readTopicConfigs(ctx context.Context, topics []string, brokers []cluster.BrokerID) (controller.StoreValue, error) {
	var reads coord.Reads
	configs := make([]*coord.Found[map[string]string], len(topics))
	for i, t := range topics {
		configs[i] = reads.Config(coord.TopicConfigs, t)
	}
	all := reads.Config(coord.BrokerConfigs, coord.DefaultEntity)
	own := make([]*coord.Found[map[string]string], len(brokers))
	for i, id := range brokers {
		own[i] = reads.Config(coord.BrokerConfigs, strconv.Itoa(int(id)))
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read topic configs: %w", err)
	}
	out := controller.TopicConfigsRead{Topics: make([]controller.TopicConfigRead, len(topics)), BrokerMinISR: map[cluster.BrokerID]int{}}
	for i, c := range configs {
		out.Topics[i] = topicConfigRead(topics[i], c)
	}
	for i, id := range brokers {
		if n, stored := storedMinISR(own[i], all); stored {
			out.BrokerMinISR[id] = n
		}
	}
	return out, nil
}

func topicConfigRead(topic string, found *coord.Found[map[string]string]) controller.TopicConfigRead {
	c := controller.TopicConfigRead{Topic: topic}
	if !found.Exists() {
		return c
	}
	if found.Err != nil {
		c.Err = unreadable(found.Path, found.Err)
		return c
	}
	configs := found.Value
	if n, err := strconv.Atoi(strings.TrimSpace(configs[minISRKey])); err == nil {
		c.MinInSyncReplicas = n
	}
	text, set := configs[uncleanElectionKey]
	if !set {
		return c
	}
	// Kafka's parser of booleans accepts any case and surrounding blanks (ConfigDef.parseType).
	var unclean bool
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true":
		unclean = true
	case "false":
	default:
		c.Err = fmt.Sprintf("%s is %q, want true or false", uncleanElectionKey, text)
		return c
	}
	c.Unclean = &unclean
	return c
}

func (o *storeOp) readLogDirEvents(ctx context.Context) (controller.StoreValue, error) {
	names, nodes, err := o.notifications(ctx, coord.LogDirEventPath)
	if err != nil {
		return nil, err
	}
	var out controller.LogDirEventsRead
	for i, n := range nodes {
		broker, err := coord.DecodeLogDirEvent(n.Data)
		if err != nil {
			o.Log.Warn("removing a malformed notification about a failed log dir", "path", coord.LogDirEventPath+"/"+names[i], "err", err)
		}
		out.Events = append(out.Events, controller.LogDirEvent{Name: names[i], Broker: broker, Valid: err == nil})
	}
	return out, nil
}

func (o *storeOp) readISRChanges(ctx context.Context) (controller.StoreValue, error) {
	names, nodes, err := o.notifications(ctx, coord.ISRChangePath)
	if err != nil {
		return nil, err
	}
	var out controller.ISRChangesRead
	for i, n := range nodes {
		tps, err := coord.DecodeISRChange(n.Data)
		if err != nil {
			o.Log.Warn("removing a malformed notification about ISR changes", "path", coord.ISRChangePath+"/"+names[i], "err", err)
		}
		out.Changes = append(out.Changes, controller.ISRChange{Name: names[i], Partitions: tps})
	}
	return out, nil
}

// notifications reads all children of a notification root that still exist.
func (o *storeOp) notifications(ctx context.Context, root string) (names []string, nodes []coord.Node, err error) {
	all, err := o.children(ctx, root)
	if err != nil {
		return nil, nil, err
	}
	found, err := o.readNodes(ctx, pathsOf(all, func(name string) string { return root + "/" + name }))
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", root, err)
	}
	for i, n := range found {
		ok, err := o.mayRead(n.Path, n.Err)
		if err != nil {
			return nil, nil, err
		}
		if ok {
			names, nodes = append(names, all[i]), append(nodes, n.Node)
		}
	}
	return names, nodes, nil
}

func (o *storeOp) readProducerIDBlock(ctx context.Context) (controller.StoreValue, error) {
	node, err := o.Store.Get(ctx, coord.ProducerIDBlockPath)
	if errors.Is(err, coord.ErrNoNode) {
		return controller.ProducerIDBlockRead{}, nil
	}
	if err != nil && !isLinkError(err) {
		return controller.ProducerIDBlockRead{Err: unreadable(coord.ProducerIDBlockPath, err)}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read producer id block: %w", err)
	}
	b, ok, err := coord.DecodeProducerIDBlock(node.Data)
	if err != nil {
		return controller.ProducerIDBlockRead{Err: unreadable(coord.ProducerIDBlockPath, err)}, nil
	}
	block := controller.ProducerIDBlock{Broker: b.Broker, Start: b.First, End: b.Last}
	return controller.ProducerIDBlockRead{Exists: ok, Block: block, Version: node.Stat.Version}, nil
}

func (o *storeOp) readReassignments(ctx context.Context) (controller.StoreValue, error) {
	node, exists, err := o.request(ctx, coord.ReassignPartitionsPath)
	if err != nil || !exists {
		return controller.ReassignmentsRead{}, err
	}
	out := controller.ReassignmentsRead{Exists: true, Version: node.Stat.Version}
	targets, err := coord.DecodeReassignment(node.Data)
	if err != nil {
		out.Err = unreadable(coord.ReassignPartitionsPath, err)
	}
	for tp, replicas := range targets {
		out.Targets = append(out.Targets, controller.ReassignmentTarget{TopicPartition: tp, Replicas: replicas})
	}
	slices.SortFunc(out.Targets, func(a, b controller.ReassignmentTarget) int { return a.TopicPartition.Compare(b.TopicPartition) })
	return out, nil
}

func (o *storeOp) readPreferredElection(ctx context.Context) (controller.StoreValue, error) {
	node, exists, err := o.request(ctx, coord.PreferredElectionPath)
	if err != nil || !exists {
		return controller.PreferredElectionRead{}, err
	}
	out := controller.PreferredElectionRead{Exists: true, Version: node.Stat.Version}
	if out.Partitions, err = coord.DecodePreferredElection(node.Data); err != nil {
		out.Err = unreadable(coord.PreferredElectionPath, err)
	}
	return out, nil
}

// request reads a node that old tools write. It returns false if the node is absent or may not be read.
func (o *storeOp) request(ctx context.Context, path string) (coord.Node, bool, error) {
	node, err := o.Store.Get(ctx, path)
	ok, err := o.mayRead(path, err)
	return node, ok, err
}

// readNodes reads nodes without decoding them.
func (o *storeOp) readNodes(ctx context.Context, paths []string) ([]*coord.Found[struct{}], error) {
	var reads coord.Reads
	nodes := make([]*coord.Found[struct{}], len(paths))
	for i, path := range paths {
		nodes[i] = reads.Presence(path)
	}
	return nodes, reads.Do(ctx, o.Store)
}

// pathsOf returns one path for each name.
func pathsOf(names []string, path func(string) string) []string {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = path(name)
	}
	return paths
}
