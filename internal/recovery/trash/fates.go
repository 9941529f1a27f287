package trash

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// storeState is what a check knows about the store as a whole.
type storeState struct {
	registration cluster.BrokerEpoch // of this broker; 0 if it is not registered
	putBackMs    int64               // when the store was last put back to an earlier state; 0 for never
}

// readStoreState must run after the nodes are read: a broker notices an older store before it registers.
func (t *Trash) readStoreState(ctx context.Context) (s storeState, _ error) {
	var reads coord.Reads
	self, restored := reads.Presence(coord.BrokerPath(t.o.Broker)), reads.Restored()
	if err := reads.Do(ctx, t.o.Store); err != nil {
		return s, fmt.Errorf("read this broker's registration: %w", err)
	}
	if self.Err == nil {
		s.registration = cluster.BrokerEpoch(self.Stat.Czxid)
	}
	s.putBackMs = restored.Value.AtMs
	return s, nil
}

// vouched remembers the held replicas that the store has assigned to this broker since it was last put back. If it
// stops doing so, that is a purge or a move.
type vouched struct {
	sinceMs  int64
	replicas map[partitionID]bool
}

// dispose removes the held directories that no restoration can need, by topic id. held must be older than topics.
func (t *Trash) dispose(ctx context.Context, held []commitlog.HeldLog, topics []coord.TrashNode, damaged []string, s storeState) error {
	if s.registration == 0 {
		return nil
	}
	fates, err := t.fates(ctx, held, topics, damaged, s.putBackMs)
	t.o.Logs.LetGo(fates[cluster.DirGoes])
	t.o.Logs.SetHeldAside(fates[cluster.DirSetAside])
	return err
}

// fates sorts held directories by their fates.
func (t *Trash) fates(ctx context.Context, held []commitlog.HeldLog, topics []coord.TrashNode, damaged []string, putBackMs int64) (map[cluster.DirFate][]commitlog.HeldLog, error) {
	nodes := make(map[cluster.TopicID]*coord.TrashNode, len(topics))
	for i := range topics {
		nodes[topics[i].TopicID] = &topics[i]
	}
	if t.vouched.sinceMs != putBackMs {
		t.vouched = vouched{sinceMs: putBackMs}
	}
	beyond := func(h commitlog.HeldLog) bool {
		return h.SinceMs <= putBackMs && !t.vouched.replicas[partitionID{h.TopicID, h.Partition}]
	}
	names, err := t.namesOf(ctx, held, nodes, beyond)
	if err != nil {
		return nil, err
	}
	var reads coord.Reads
	live, markers := map[string]*coord.Found[coord.Topic]{}, map[string]*coord.Found[coord.DeletionMarker]{}
	for _, name := range names {
		if live[name] == nil {
			live[name], markers[name] = reads.Topic(name), reads.DeletionMarker(name)
		}
	}
	if err := reads.Do(ctx, t.o.Store); err != nil {
		return nil, fmt.Errorf("read the topics of deleted logs: %w", err)
	}
	fates, assigned := map[cluster.DirFate][]commitlog.HeldLog{}, map[partitionID]bool{}
	for _, h := range held {
		d := cluster.HeldDir{BeyondStore: beyond(h), Unknown: slices.Contains(damaged, coord.TrashedTopicPath(h.TopicID))}
		switch node, topic := nodes[h.TopicID], live[names[h.TopicID]]; {
		case topic == nil:
			d.Assigned = slices.Contains(node.Partitions[h.Partition].Replicas, t.o.Broker)
		case topic.Exists() && topic.Err != nil:
			d.Unknown = true
		case topic.Value.ID != h.TopicID:
			d.Unknown = d.Unknown || node != nil // it was deleted again, and the node may be about to change
		case node != nil || !markers[names[h.TopicID]].Exists():
			d.Assigned = slices.Contains(topic.Value.Partitions[h.Partition].Replicas, t.o.Broker)
		}
		if at := (partitionID{h.TopicID, h.Partition}); h.SinceMs <= putBackMs && (d.Assigned || t.vouched.replicas[at]) {
			assigned[at] = true
		}
		fates[d.Fate()] = append(fates[d.Fate()], h)
	}
	t.vouched.replicas = assigned
	return fates, nil
}

// namesOf returns the names under which the topics of held directories may exist, except for topics in the trash. The
// name in a directory may be a former one, or cut off. A store that was put back may have a topic without a node, so
// all its topics are searched for directories that are beyond its knowledge.
func (t *Trash) namesOf(ctx context.Context, held []commitlog.HeldLog, nodes map[cluster.TopicID]*coord.TrashNode, beyond func(commitlog.HeldLog) bool) (map[cluster.TopicID]string, error) {
	names := map[cluster.TopicID]string{}
	var all map[cluster.TopicID]string
	for _, h := range held {
		if node := nodes[h.TopicID]; node != nil {
			if node.RestoredAs != "" {
				names[h.TopicID] = node.RestoredAs
			}
			continue
		}
		if all == nil && (beyond(h) || h.Kept()) {
			var err error
			if all, err = coord.TopicNamesByID(ctx, t.o.Store); err != nil {
				return nil, err
			}
		}
		known, _ := t.o.Topics.Image().TopicName(h.TopicID)
		names[h.TopicID] = cmp.Or(all[h.TopicID], known, h.Topic)
	}
	return names, nil
}
