package trash

import (
	"context"
	"errors"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// An ordinary deletion or purge only concerns its own topic, so it does not cost a check of the whole trash. Everything
// else does: restorations, errors, a store that was put back, a full disk, and the periodic check.

func isRestored(t coord.TrashNode) bool { return t.RestoredAs != "" }

// lookAtChanges checks the topics whose nodes or logs have changed. It returns false if all need a check.
func (t *Trash) lookAtChanges(ctx context.Context, w coord.Watcher, failing bool) bool {
	all := t.checksAll.Swap(false)
	names, known := w.TakeChildren(coord.TrashPath)
	changed := map[cluster.TopicID]bool{}
	for _, id := range t.o.Logs.TakeDeleted() {
		changed[id] = true
	}
	if all || !known || failing || t.sizes == nil || t.unwritten || len(t.elsewhere) > 0 {
		return false
	}
	for _, name := range names {
		id, err := cluster.ParseTopicID(name)
		if err != nil {
			return false
		}
		changed[id] = true
	}
	dropped := t.dropped.take()
	for _, list := range dropped {
		for _, o := range list.offsets {
			changed[o.TopicID] = true
		}
	}
	if len(changed) == 0 {
		return t.keepOffsets(ctx, dropped, nil) == nil
	}
	c, ok := t.readSome(ctx, slices.Collect(maps.Keys(changed)))
	if !ok {
		t.dropped.keep(dropped...)
		return false
	}
	return t.lookAtSome(ctx, c, dropped) == nil
}

// someTopics has the state of a check of some topics.
type someTopics struct {
	ids   []cluster.TopicID
	held  []commitlog.HeldLog
	nodes []coord.TrashNode // an id without one has left the trash
	store storeState
}

// readSome reads the state of topics, in the same order as look. ok is false if one of them is no ordinary case.
func (t *Trash) readSome(ctx context.Context, ids []cluster.TopicID) (c someTopics, ok bool) {
	if len(ids) == 0 || slices.ContainsFunc(ids, cluster.TopicID.IsZero) {
		return c, false
	}
	c = someTopics{ids: ids, held: t.o.Logs.Held(ids...)}
	var reads coord.Reads
	found := make([]*coord.Found[coord.TrashedTopic], len(ids))
	for i, id := range ids {
		found[i] = reads.TrashedTopic(id)
	}
	if reads.Do(ctx, t.o.Store) != nil {
		return c, false
	}
	for i, node := range found {
		if !node.Exists() {
			continue
		}
		if node.Err != nil || node.Value.TopicID != ids[i] || node.Value.RestoredAs != "" {
			return c, false
		}
		c.nodes = append(c.nodes, coord.TrashNode{TrashedTopic: node.Value, Version: node.Stat.Version})
	}
	var err error
	if c.store, err = t.readStoreState(ctx); err != nil {
		return c, false
	}
	isOlder := func(h commitlog.HeldLog) bool { return h.SinceMs <= c.store.putBackMs }
	return c, !slices.ContainsFunc(c.held, isOlder)
}

// lookAtSome does the work of look for some topics.
func (t *Trash) lookAtSome(ctx context.Context, c someTopics, dropped []droppedList) error {
	t.view.publishSome(c)
	t.chosen.update(c.ids, c.nodes)
	sizes := make(map[cluster.TopicID]share, len(c.nodes))
	for _, topic := range c.nodes {
		sizes[topic.TopicID] = t.shareOf(topic)
	}
	for _, id := range c.ids {
		t.room.replace(t.sizes[id], sizes[id])
		if t.sizes[id] = sizes[id]; sizes[id].all == 0 {
			delete(t.sizes, id)
			delete(t.reported, id)
		}
	}
	here, awaiting := t.o.Logs.Inventory(c.ids...), t.awaiting.Load().Next()
	for _, h := range slices.Concat(c.held, here.Held) {
		if sizes[h.TopicID].all > 0 {
			awaiting.Set(partitionID{h.TopicID, h.Partition}, true)
		}
	}
	t.awaiting.Store(&awaiting)
	vouched := t.vouched // it concerns older directories than these
	err := t.dispose(ctx, c.held, c.nodes, nil, c.store)
	t.vouched = vouched
	return errors.Join(err, t.keepOffsets(ctx, dropped, c.nodes), t.report(ctx, c.nodes, here, c.store.registration),
		t.purge(ctx, c.nodes))
}
