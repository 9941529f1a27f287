package storeops

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// itemOf converts the result of one operation on a node for the core.
func itemOf(r coord.OpResult) controller.ItemResult {
	switch {
	case r.Err == nil:
		return controller.ItemResult{Status: controller.ItemOK, Version: r.Stat.Version}
	case errors.Is(r.Err, coord.ErrBadVersion):
		return controller.ItemResult{Status: controller.ItemConflict, Err: r.Err.Error()}
	case errors.Is(r.Err, coord.ErrNodeExists):
		return controller.ItemResult{Status: controller.ItemExists, Err: r.Err.Error()}
	case errors.Is(r.Err, coord.ErrNoNode):
		return controller.ItemResult{Status: controller.ItemNoNode, Err: r.Err.Error()}
	default:
		return controller.ItemResult{Status: controller.ItemFailed, Err: r.Err.Error()}
	}
}

// createStates creates state nodes with their parents in one batch, in which a child may follow its parent. A parent
// that exists fails alone, which does no harm.
func (o *storeOp) createStates(ctx context.Context, op controller.CreatePartitionStates) (controller.StoreValue, error) {
	refused, err := o.prepareTopics(ctx, op.Topics)
	if err != nil {
		return nil, err
	}
	items := make([]controller.ItemResult, len(op.States))
	var ops []coord.Op
	var at []int
	for i, w := range op.States {
		if items[i] = refused[w.Topic]; items[i].Status == 0 {
			at = append(at, i)
			ops = append(ops, coord.Create(coord.PartitionPath(w.TopicPartition), nil),
				coord.Create(coord.PartitionStatePath(w.TopicPartition), coord.EncodePartitionState(w.State)))
		}
	}
	results, err := o.Store.Batch(ctx, o.guard, ops)
	if err != nil {
		return nil, fmt.Errorf("create partition states: %w", err)
	}
	for k, i := range at {
		if items[i] = itemOf(results[2*k]); items[i].Status != controller.ItemFailed {
			items[i] = stateWritten(results[2*k+1])
		}
	}
	o.addFresh(ctx, op.States, items)
	return controller.Written{Items: items}, nil
}

// prepareTopics creates the nodes TOPIC/partitions. It returns the reason for each topic that cannot get states.
//
// A write cannot depend on the creation id of a node, so the order matters. If a topic is replaced by hand before the
// read, the read shows it. If it is replaced afterwards, TOPIC/partitions is gone, and no state can be created. So a
// new topic cannot begin with a leader and an ISR that are not its replicas.
func (o *storeOp) prepareTopics(ctx context.Context, topics []controller.NodeRef) (map[string]controller.ItemResult, error) {
	ops := make([]coord.Op, len(topics))
	for i, t := range topics {
		ops[i] = coord.Create(coord.PartitionsPath(t.Topic), nil)
	}
	created, err := o.Store.Batch(ctx, o.guard, ops)
	if err != nil {
		return nil, fmt.Errorf("create the parents of partitions: %w", err)
	}
	found, err := o.ofIncarnation(ctx, topics, coord.TopicPath)
	if err != nil {
		return nil, fmt.Errorf("read topics before creating their states: %w", err)
	}
	refused := map[string]controller.ItemResult{}
	for i, t := range topics {
		switch parent := itemOf(created[i]); {
		case parent.Status == controller.ItemFailed:
			refused[t.Topic] = parent
		case found[i].Status == controller.ItemFailed:
			refused[t.Topic] = found[i]
		case found[i].Status != 0:
			refused[t.Topic] = controller.ItemResult{Status: controller.ItemNoNode, Err: "the topic's node was removed"}
		}
	}
	return refused, nil
}

func (o *storeOp) setStates(ctx context.Context, writes []controller.PartitionStateWrite) (controller.StoreValue, error) {
	ops := make([]coord.Op, len(writes))
	for i, w := range writes {
		ops[i] = coord.Overwrite(coord.PartitionStatePath(w.TopicPartition), coord.EncodePartitionState(w.State), int32(w.State.PartitionEpoch))
	}
	results, err := o.Store.Batch(ctx, o.guard, ops)
	if err != nil {
		return nil, fmt.Errorf("set partition states: %w", err)
	}
	items := make([]controller.ItemResult, len(writes))
	for i, r := range results {
		items[i] = stateWritten(r)
	}
	o.addFresh(ctx, writes, items)
	return controller.Written{Items: items}, nil
}

func stateWritten(r coord.OpResult) controller.ItemResult {
	item := itemOf(r)
	if item.Status == controller.ItemOK {
		item.State.PartitionEpoch, item.Version = cluster.PartitionEpoch(r.Stat.Version), 0
	}
	return item
}

// addFresh reads the states of items that found another state. The writes are done by then. If the read fails, the
// items keep their result, and the core reads the states again if it needs them.
func (o *storeOp) addFresh(ctx context.Context, writes []controller.PartitionStateWrite, items []controller.ItemResult) {
	var tps []cluster.TopicPartition
	var at []int
	for i, item := range items {
		if item.Status == controller.ItemConflict || item.Status == controller.ItemExists {
			tps, at = append(tps, writes[i].TopicPartition), append(at, i)
		}
	}
	if len(tps) == 0 {
		return
	}
	reads, err := o.readStates(ctx, tps)
	if err != nil {
		return
	}
	for k, r := range reads {
		if r.HasState {
			items[at[k]].State, items[at[k]].HasState = r.State, true
		}
	}
}

// setTopics writes topic nodes that still belong to the expected incarnation. A topic can be replaced between the read
// and the write only by hand. That would go unnoticed only if the new node had the same version.
func (o *storeOp) setTopics(ctx context.Context, topics []controller.TopicWrite) (controller.StoreValue, error) {
	refs := make([]controller.NodeRef, len(topics))
	for i, t := range topics {
		refs[i] = controller.NodeRef{Topic: t.Name, Czxid: t.Czxid}
	}
	items, err := o.ofIncarnation(ctx, refs, coord.TopicPath)
	if err != nil {
		return nil, fmt.Errorf("read topics to set: %w", err)
	}
	var ops []coord.Op
	var at []int
	for i, t := range topics {
		switch items[i].Status {
		case controller.ItemOK: // the node is absent
			items[i].Status = controller.ItemNoNode
			continue
		case 0:
		default:
			continue
		}
		node := coord.Topic{ID: t.ID, Partitions: make(map[int32]cluster.ReplicaAssignment, len(t.Partitions))}
		for _, p := range t.Partitions {
			node.Partitions[p.Partition] = p.Assignment
		}
		ops, at = append(ops, coord.Set(coord.TopicPath(t.Name), coord.EncodeTopic(node), t.Version)), append(at, i)
	}
	return writeSome(items, at, func() (controller.StoreValue, error) { return o.batch(ctx, "set topics", ops) })
}

// writeSome returns items with the kth result of write at index at[k]. It does not call write if at is empty.
func writeSome(items []controller.ItemResult, at []int, write func() (controller.StoreValue, error)) (controller.StoreValue, error) {
	if len(at) == 0 {
		return controller.Written{Items: items}, nil
	}
	value, err := write()
	if err != nil {
		return nil, err
	}
	for k, item := range value.(controller.Written).Items {
		items[at[k]] = item
	}
	return controller.Written{Items: items}, nil
}

func (o *storeOp) batch(ctx context.Context, what string, ops []coord.Op) (controller.StoreValue, error) {
	results, err := o.Store.Batch(ctx, o.guard, ops)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	items := make([]controller.ItemResult, len(results))
	for i, r := range results {
		items[i] = itemOf(r)
	}
	return controller.Written{Items: items}, nil
}

// remove deletes nodes of any version. An absent node is a success.
func (o *storeOp) remove(ctx context.Context, paths []string) (controller.StoreValue, error) {
	ops := make([]coord.Op, len(paths))
	for i, p := range paths {
		ops[i] = coord.Delete(p, coord.AnyVersion)
	}
	value, err := o.batch(ctx, "delete nodes", ops)
	if err != nil {
		return nil, err
	}
	w := value.(controller.Written)
	for i := range w.Items {
		if w.Items[i].Status == controller.ItemNoNode {
			w.Items[i] = controller.ItemResult{Status: controller.ItemOK}
		}
	}
	return w, nil
}

// deleteTopicConfigs deletes the settings of topics, in Kafka's nodes and in klamm's. Few topics have the latter, so
// they are read first. If one of klamm's nodes cannot be read or deleted, it does no harm, because it applies to
// one topic id only.
func (o *storeOp) deleteTopicConfigs(ctx context.Context, topics []string) (controller.StoreValue, error) {
	of, paths := slices.Clone(topics), make([]string, len(topics))
	for i, t := range topics {
		paths[i] = coord.ConfigEntityPath(coord.TopicConfigs, t)
	}
	if own, err := o.readNodes(ctx, pathsOf(topics, coord.TopicSettingsPath)); err == nil {
		for i, n := range own {
			if n.Exists() {
				of, paths = append(of, topics[i]), append(paths, n.Path)
			}
		}
	}
	ops, err := o.settingsToDelete(ctx, of, paths)
	if err != nil {
		return nil, err
	}
	value, err := o.batch(ctx, "delete settings of topics", ops)
	if err != nil {
		return nil, err
	}
	w := value.(controller.Written)
	w.Items = w.Items[:len(topics)]
	for i, item := range w.Items {
		if item.Status == controller.ItemNoNode || item.Status == controller.ItemConflict { // gone, or written since
			w.Items[i] = controller.ItemResult{Status: controller.ItemOK}
		}
	}
	return w, nil
}

// settingsToDelete returns the deletion of each topic's settings at their present version. A creation that read the
// store long ago can create the topic again once its tree is gone, together with its settings. Those must stay.
func (o *storeOp) settingsToDelete(ctx context.Context, topics, paths []string) ([]coord.Op, error) {
	settings, err := o.readNodes(ctx, paths)
	if err != nil {
		return nil, fmt.Errorf("read settings to delete: %w", err)
	}
	// This read must follow the read of the settings. If a topic is absent here and is created later, the version of
	// its settings changes, and the deletion fails.
	again, err := o.readNodes(ctx, pathsOf(topics, coord.TopicPath))
	if err != nil {
		return nil, fmt.Errorf("read topics before deleting their settings: %w", err)
	}
	ops := make([]coord.Op, len(topics))
	for i := range topics {
		version := settings[i].Stat.Version
		if again[i].Err == nil {
			version = math.MaxInt32 // no node has it
		}
		ops[i] = coord.Delete(paths[i], version)
	}
	return ops, nil
}

// setReassignments rewrites /admin/reassign_partitions, or removes it with the last entry.
func (o *storeOp) setReassignments(ctx context.Context, op controller.SetReassignments) (controller.StoreValue, error) {
	if len(op.Targets) == 0 {
		return o.deleteAt(ctx, coord.ReassignPartitionsPath, op.Version)
	}
	targets := make(map[cluster.TopicPartition][]cluster.BrokerID, len(op.Targets))
	for _, t := range op.Targets {
		targets[t.TopicPartition] = t.Replicas
	}
	return o.batch(ctx, "set reassignments", []coord.Op{coord.Set(coord.ReassignPartitionsPath, coord.EncodeReassignment(targets), op.Version)})
}

// deleteAt deletes a node at a version. An absent node is a success.
func (o *storeOp) deleteAt(ctx context.Context, path string, version int32) (controller.StoreValue, error) {
	value, err := o.batch(ctx, "delete "+path, []coord.Op{coord.Delete(path, version)})
	if err != nil {
		return nil, err
	}
	w := value.(controller.Written)
	if w.Items[0].Status == controller.ItemNoNode {
		w.Items[0] = controller.ItemResult{Status: controller.ItemOK}
	}
	return w, nil
}

// ofIncarnation reads the nodes and returns ItemOK for an absent node and ItemConflict for another incarnation. A zero
// status means that the node must be deleted.
func (o *storeOp) ofIncarnation(ctx context.Context, refs []controller.NodeRef, path func(string) string) ([]controller.ItemResult, error) {
	items := make([]controller.ItemResult, len(refs))
	names := make([]string, len(refs))
	for i, r := range refs {
		names[i] = r.Topic
	}
	nodes, err := o.readNodes(ctx, pathsOf(names, path))
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		switch {
		case !n.Exists():
			items[i].Status = controller.ItemOK
		case n.Err != nil:
			items[i] = controller.ItemResult{Status: controller.ItemFailed, Err: n.Err.Error()}
		case refs[i].Czxid != controller.AnyCzxid && refs[i].Czxid != n.Stat.Czxid:
			items[i] = controller.ItemResult{Status: controller.ItemConflict, Err: "the node belongs to another incarnation"}
		}
	}
	return items, nil
}

// deleteTrees removes topic nodes with all nodes below them. Only a controller removes topic nodes, and this one is
// fenced, so it deletes the incarnation that it read.
func (o *storeOp) deleteTrees(ctx context.Context, topics []controller.NodeRef) (controller.StoreValue, error) {
	items, err := o.ofIncarnation(ctx, topics, coord.TopicPath)
	if err != nil {
		return nil, fmt.Errorf("read topics to delete: %w", err)
	}
	// Run them in parallel, because the engine makes transactions durable together. One after the other, each would
	// wait for the disk.
	calls, callCtx := errgroup.WithContext(ctx)
	calls.SetLimit(o.TreesInFlight)
	for i, t := range topics {
		if items[i].Status != 0 {
			continue
		}
		calls.Go(func() error {
			err := o.Store.DeleteTree(callCtx, o.guard, coord.TopicPath(t.Topic))
			switch {
			case err == nil:
				items[i].Status = controller.ItemOK
			case isLinkError(err):
				return fmt.Errorf("delete topic node of %s: %w", t.Topic, err)
			default: // delete the others anyway
				items[i] = controller.ItemResult{Status: controller.ItemFailed, Err: err.Error()}
			}
			return nil
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	return controller.Written{Items: items}, nil
}

func (o *storeOp) deleteMarkers(ctx context.Context, markers []controller.NodeRef) (controller.StoreValue, error) {
	items, err := o.ofIncarnation(ctx, markers, coord.DeleteTopicPath)
	if err != nil {
		return nil, fmt.Errorf("read deletion markers: %w", err)
	}
	var paths []string
	var at []int
	for i, m := range markers {
		if items[i].Status == 0 {
			paths, at = append(paths, coord.DeleteTopicPath(m.Topic)), append(at, i)
		}
	}
	return writeSome(items, at, func() (controller.StoreValue, error) { return o.remove(ctx, paths) })
}

// mergedLeftover adds the partitions to those of the existing record.
func (o *storeOp) mergedLeftover(ctx context.Context, path string, l controller.Leftover) ([]byte, error) {
	merged := coord.Leftover{Topic: l.Name, TopicID: l.ID, Partitions: slices.Clone(l.Partitions), TimestampMs: o.Wall(l.At)}
	node, err := o.Store.Get(ctx, path)
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		return nil, fmt.Errorf("read leftover: %w", err)
	}
	if there, err := coord.DecodeLeftover(node.Data); err == nil {
		merged.Partitions = append(merged.Partitions, there.Partitions...)
	}
	slices.Sort(merged.Partitions)
	merged.Partitions = slices.Compact(merged.Partitions)
	return coord.EncodeLeftover(merged), nil
}

// recordLeftovers records replicas that absent brokers must remove, in addition to those already recorded.
func (o *storeOp) recordLeftovers(ctx context.Context, leftovers []controller.Leftover) (controller.StoreValue, error) {
	var ops []coord.Op
	at := make([]int, len(leftovers))
	for i, l := range leftovers {
		if i == 0 || leftovers[i-1].Broker != l.Broker {
			ops = append(ops, coord.Create(coord.LeftoversOfPath(l.Broker), nil))
		}
		at[i] = len(ops)
		data := coord.EncodeLeftover(coord.Leftover{Topic: l.Name, TopicID: l.ID, Partitions: l.Partitions, TimestampMs: o.Wall(l.At)})
		ops = append(ops, coord.Create(coord.LeftoverPath(l.Broker, l.ID), data))
	}
	results, err := o.Store.Batch(ctx, o.guard, ops)
	if err != nil {
		return nil, fmt.Errorf("record leftovers: %w", err)
	}
	items := make([]controller.ItemResult, len(leftovers))
	var again []coord.Op
	var of []int
	for i, l := range leftovers {
		items[i] = itemOf(results[at[i]])
		if items[i].Status == controller.ItemExists {
			data, err := o.mergedLeftover(ctx, ops[at[i]].Path, l)
			if err != nil && isLinkError(err) {
				return nil, err
			}
			if err != nil {
				items[i] = controller.ItemResult{Status: controller.ItemFailed, Err: err.Error()}
				continue
			}
			again, of = append(again, coord.Set(ops[at[i]].Path, data, coord.AnyVersion)), append(of, i)
		}
	}
	if len(again) == 0 {
		return controller.Written{Items: items}, nil
	}
	value, err := o.batch(ctx, "replace leftovers", again)
	if err != nil {
		return nil, err
	}
	for k, item := range value.(controller.Written).Items {
		items[of[k]] = item
	}
	return controller.Written{Items: items}, nil
}

// deleteNotifications removes children of a notification root; nil removes all. It returns one item.
func (o *storeOp) deleteNotifications(ctx context.Context, root string, names []string) (controller.StoreValue, error) {
	if names == nil {
		all, err := o.children(ctx, root)
		if err != nil {
			return nil, err
		}
		names = all
	}
	done := controller.Written{Items: []controller.ItemResult{{Status: controller.ItemOK}}}
	if len(names) == 0 {
		return done, nil
	}
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = root + "/" + name
	}
	value, err := o.remove(ctx, paths)
	if err != nil {
		return nil, err
	}
	for _, item := range value.(controller.Written).Items {
		if item.Status != controller.ItemOK {
			done.Items[0] = item
		}
	}
	return done, nil
}

func (o *storeOp) setProducerIDBlock(ctx context.Context, op controller.SetProducerIDBlock) (controller.StoreValue, error) {
	data := coord.EncodeProducerIDBlock(coord.ProducerIDBlock{Broker: op.Block.Broker, First: op.Block.Start, Last: op.Block.End})
	value, err := o.batch(ctx, "set producer id block", []coord.Op{coord.Set(coord.ProducerIDBlockPath, data, op.Version)})
	if err != nil || value.(controller.Written).Items[0].Status != controller.ItemNoNode {
		return value, err
	}
	// Brokers create the node when they start, but it may be missing from a store that was set up by other means.
	return o.batch(ctx, "create producer id block", []coord.Op{coord.Create(coord.ProducerIDBlockPath, data)})
}
