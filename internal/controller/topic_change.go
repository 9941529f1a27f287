package controller

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// handleTopicChange compares the topics in the store with the known ones. It creates the partitions of new topics and
// forgets deleted topics with all their state (W4). If a topic disappears while it is queued for deletion, it stays
// until its replicas are deleted.
//
// If a topic was deleted and created again in between, its name is in both sets. Then the watch on its node causes
// PartitionModifications, whose handler compares creation ids.
func (c *Core) handleTopicChange(ev TopicChange) error {
	var added []string
	var gone []*topicContext
	var err error
	if ev.Only == "" {
		added, gone, err = c.compareAllTopics()
	} else {
		added, gone, err = c.compareTopics(strings.Split(ev.Only, "/"))
	}
	if err != nil {
		return err
	}
	c.forgetTopics(gone)
	if err := c.dropReassignmentsOf(gone...); err != nil {
		return err
	}
	slices.Sort(added)
	return c.addTopics(added)
}

// compareAllTopics returns the topics that only the store has, and those that only the context has.
func (c *Core) compareAllTopics() (added []string, gone []*topicContext, _ error) {
	r, err := query[TopicNamesRead](c, ReadTopicNames{})
	if err != nil {
		return nil, nil, err
	}
	exists := make(map[string]bool, len(r.Names))
	for _, name := range r.Names {
		exists[name] = true
		if c.ctx.topics[name] == nil {
			added = append(added, name)
		}
	}
	for _, t := range c.ctx.topics {
		if !exists[t.Name] && t.deletion == nil {
			gone = append(gone, t)
		}
	}
	slices.SortFunc(gone, func(a, b *topicContext) int { return strings.Compare(a.Name, b.Name) })
	return added, gone, nil
}

// compareTopics is like compareAllTopics for some names. added may have topics that do not exist any more.
func (c *Core) compareTopics(names []string) (added []string, gone []*topicContext, _ error) {
	var known []string
	for _, name := range names {
		if t := c.ctx.topics[name]; t == nil {
			added = append(added, name)
		} else if t.deletion == nil {
			known = append(known, name)
		}
	}
	reads, err := c.readTopics(known)
	for _, r := range reads {
		if !r.Exists {
			gone = append(gone, c.ctx.topics[r.Name])
		}
	}
	return added, gone, err
}

// forgetTopics removes topics whose nodes were removed by hand. Brokers remove them from their caches and keep the
// data, because no deletion was requested.
func (c *Core) forgetTopics(ts []*topicContext) {
	if len(ts) == 0 {
		return
	}
	var ps []*partitionContext
	var refs []TopicRef
	for _, t := range ts {
		c.note(Warn, "topic was removed from the store by hand", t.Name, "")
		c.emit(Unwatch{Watched{Kind: WatchTopic, Topic: t.Name}})
		c.unwatchStates(t)
		t.gone = true
		ps = append(ps, t.partitions...)
		refs = append(refs, t.TopicRef)
	}
	c.sendUpdateMetadata(c.ctx.brokerIDs(), ps...)
	for _, t := range ts {
		c.ctx.removeTopic(t)
	}
	c.emit(TopicsForgotten{refs})
}

// addTopics reads new topics and creates their partitions.
func (c *Core) addTopics(names []string) error {
	ts, err := c.readIntoContext(names)
	if err != nil {
		return err
	}
	return c.createTopics(ts)
}

func (c *Core) createTopics(ts []*topicContext) error {
	var ps []*partitionContext
	for _, t := range ts {
		ps = append(ps, t.partitions...)
	}
	if err := c.createPartitions(ps); err != nil || !slices.ContainsFunc(ps, (*partitionContext).isReassigned) {
		return err
	}
	return c.resumeSome(func(p *partitionContext) bool { return slices.Contains(ts, p.topic) }) // of a restored topic
}

// readIntoContext watches and reads topics, and adds those that exist to the context, with an id. If the node is
// malformed, the topic has no partitions. It can be deleted, and gets its partitions once the node is repaired.
func (c *Core) readIntoContext(names []string) ([]*topicContext, error) {
	for _, name := range names {
		c.emit(Watch{Watched{Kind: WatchTopic, Topic: name}})
	}
	reads, err := c.readTopics(names)
	if err != nil {
		return nil, err
	}
	return c.putIntoContext(reads)
}

func (c *Core) putIntoContext(reads []TopicRead) ([]*topicContext, error) {
	var ts []*topicContext
	for _, r := range reads {
		if !r.Exists {
			c.emit(Unwatch{Watched{Kind: WatchTopic, Topic: r.Name}})
			continue
		}
		if r.Err != "" {
			c.note(Warn, "topic node cannot be decoded, ignoring its content until it is repaired", r.Name, r.Err)
		}
		ts = append(ts, c.ctx.addTopic(r))
	}
	if err := c.assignTopicIDs(ts, reads); err != nil {
		return nil, err
	}
	if len(ts) > 0 {
		refs := make([]TopicRef, len(ts))
		for i, t := range ts {
			refs[i] = t.TopicRef
		}
		c.emit(TopicsKnown{refs})
	}
	return ts, nil
}

// assignTopicIDs assigns ids to topics without one. The write is conditional on the version that was read, so an id or
// change by another writer is never overwritten (W9). After a conflict it decides again with the present node.
func (c *Core) assignTopicIDs(ts []*topicContext, reads []TopicRead) error {
	if !c.cfg.UseTopicIDs {
		return nil
	}
	read := map[string]TopicRead{}
	for _, r := range reads {
		read[r.Name] = r
	}
	missing := slices.DeleteFunc(slices.Clone(ts), func(t *topicContext) bool { return !t.ID.IsZero() || read[t.Name].Err != "" })
	for round := 0; len(missing) > 0 && round < maxConflictRounds; round++ {
		writes := make([]TopicWrite, len(missing))
		for i, t := range missing {
			writes[i] = TopicWrite{TopicRef{t.Name, c.cfg.NewTopicID()}, t.czxid, t.version, read[t.Name].Partitions}
		}
		conflicts, err := c.writeTopics(writes, func(i int, version int32) {
			c.ctx.setTopicID(missing[i], writes[i].ID)
			missing[i].version = version
		})
		if err != nil {
			return err
		}
		c.missIDs(missing, conflicts)
		if len(conflicts) == 0 {
			return nil
		}
		again := pick(missing, conflicts)
		names := make([]string, len(again))
		for i, t := range again {
			names[i] = t.Name
		}
		fresh, err := c.readTopics(names)
		if err != nil {
			return err
		}
		missing = nil
		for i, r := range fresh {
			t := again[i]
			if !r.Exists || r.Czxid != t.czxid || r.Err != "" {
				continue // its watch causes an event
			}
			read[t.Name] = r
			t.version = r.Version
			if c.ctx.setTopicID(t, r.ID); t.ID.IsZero() {
				missing = append(missing, t)
			}
		}
	}
	return nil
}

// missIDs schedules a retry for topics without an id, unless others wrote their nodes.
func (c *Core) missIDs(ts []*topicContext, conflicts []int) {
	for i, t := range ts {
		if t.ID.IsZero() && !slices.Contains(conflicts, i) {
			c.ctx.idsMissing = true
			c.armPartitionRetry()
		}
	}
}

// retryTopicIDs assigns ids to topics whose nodes could not be written before, and tells their brokers. Until then a
// broker that still has the log of an earlier topic of the name uses it for the new one (Kafka retries only at the next
// failover).
func (c *Core) retryTopicIDs() error {
	if !c.ctx.idsMissing {
		return nil
	}
	c.ctx.idsMissing = false
	var names []string
	for _, t := range c.ctx.sorted() {
		if t.ID.IsZero() && t.deletion == nil {
			names = append(names, t.Name)
		}
	}
	reads, err := c.readTopics(names)
	if err != nil {
		return err
	}
	var ts, missing []*topicContext
	for _, r := range reads {
		t := c.ctx.topics[r.Name]
		if !r.Exists || r.Czxid != t.czxid || r.Err != "" {
			continue // its watch causes an event
		}
		t.version = r.Version
		c.adoptTopicID(t, r.ID)
		if ts = append(ts, t); t.ID.IsZero() {
			missing = append(missing, t)
		}
	}
	if err := c.assignTopicIDs(missing, reads); err != nil {
		return err
	}
	for _, t := range missing {
		if !t.ID.IsZero() {
			c.emit(TopicsForgotten{[]TopicRef{{Name: t.Name}}})
			c.emit(TopicsKnown{[]TopicRef{t.TopicRef}})
		}
	}
	b := c.newBatch()
	for _, t := range ts {
		if t.ID.IsZero() {
			continue
		}
		for _, p := range t.partitions {
			if p.leadership != nil {
				b.addLeaderAndISR(p, p.assignment.Replicas, false)
			}
		}
	}
	b.send()
	return nil
}

// writeTopics writes topic nodes and returns the indexes of those with another version. After a lost answer it compares
// the nodes with the writes.
func (c *Core) writeTopics(writes []TopicWrite, written func(i int, version int32)) (conflicts []int, err error) {
	base := 0
	err = chunks(c, writes, func(writes []TopicWrite) error {
		attempt := 0
		items, applied, err := c.write(SetTopics{writes}, len(writes), &attempt)
		if err == nil && !applied {
			items, err = c.resolveTopics(writes)
		}
		for i := range writes {
			switch {
			case err != nil:
			case items[i].Status == ItemConflict:
				conflicts = append(conflicts, base+i)
			case items[i].Status == ItemOK:
				written(base+i, items[i].Version)
			case items[i].Status == ItemFailed:
				c.note(Warn, "could not write a topic node", writes[i].Name, items[i].Err)
			}
		}
		base += len(writes)
		return err
	})
	return conflicts, err
}

// resolveTopics decides by the present nodes whether writes with a lost answer were applied. Our content with the next
// version is our write. Everything else is a conflict, and the caller decides again with the present node.
func (c *Core) resolveTopics(writes []TopicWrite) ([]ItemResult, error) {
	names := make([]string, len(writes))
	for i, w := range writes {
		names[i] = w.Name
	}
	reads, err := c.readTopics(names)
	if err != nil {
		return nil, err
	}
	items := make([]ItemResult, len(writes))
	for i, r := range reads {
		items[i].Status = ItemConflict
		if r.Exists && r.Err == "" && writes[i].landedAs(r) {
			items[i] = ItemResult{Status: ItemOK, Version: r.Version}
		}
	}
	return items, nil
}

// landedAs reports whether a topic node has the content of the write.
func (w TopicWrite) landedAs(r TopicRead) bool {
	return r.Czxid == w.Czxid && r.Version == w.Version+1 && r.ID == w.ID &&
		slices.EqualFunc(r.Partitions, w.Partitions, func(a, b PartitionAssignment) bool {
			return a.Partition == b.Partition && a.Assignment.Equal(b.Assignment)
		})
}

// createPartitions initialises new partitions and their replicas (Kafka: onNewPartitionCreation). Unlike in Kafka,
// replicas that are not online do not become OnlineReplica, so that the deletion of the topic knows their real state
// (W6).
func (c *Core) createPartitions(ps []*partitionContext) error {
	if len(ps) == 0 {
		return nil
	}
	if _, err := c.changePartitionStates(ps, NewPartition, 0); err != nil {
		return err
	}
	var all, online, offline []replicaRef
	for _, p := range ps {
		for _, id := range p.assignment.Replicas {
			all = append(all, replicaRef{p, id})
			if c.ctx.isReplicaOnline(p, id) {
				online = append(online, replicaRef{p, id})
			} else {
				offline = append(offline, replicaRef{p, id})
			}
		}
	}
	if err := c.changeReplicaStates(all, NewReplica); err != nil {
		return err
	}
	if _, err := c.changePartitionStates(ps, OnlinePartition, OfflineStrategy); err != nil {
		return err
	}
	if err := c.changeReplicaStates(online, OnlineReplica); err != nil {
		return err
	}
	for _, r := range offline {
		// Only set the state: there is nothing to stop, and the replica is in no ISR.
		c.markReplica(r, OfflineReplica)
	}
	return nil
}

// handlePartitionModifications reads one topic's node. It creates added partitions, or removes them if the topic is
// queued for deletion. A node with another creation id is another topic. It ignores changes to the replicas of existing
// partitions.
func (c *Core) handlePartitionModifications(ev PartitionModifications) error {
	topic := ev.Topic
	reads, err := c.readTopics([]string{topic})
	if err != nil {
		return err
	}
	r, t := reads[0], c.ctx.topics[topic]
	switch {
	case !r.Exists:
		return nil // TopicChange handles it
	case t == nil:
		return c.addTopics([]string{topic})
	case t.deletion != nil:
		if r.Czxid != t.czxid {
			return nil // deleteTopics finds the new node when it removes the old one
		}
		return c.restore(t, r)
	case r.Czxid != t.czxid:
		return c.replaceTopic(t, r)
	case r.Err != "":
		c.note(Warn, "topic node cannot be decoded, ignoring its content until it is repaired", topic, r.Err)
		return nil
	}
	t.version = r.Version
	c.adoptTopicID(t, r.ID)
	var added []*partitionContext
	for _, pa := range r.Partitions {
		if t.partition(pa.Partition) == nil {
			added = append(added, t.addPartition(pa))
		}
	}
	if len(added) > 0 {
		c.note(Info, "partitions were added", topic, fmt.Sprintf("%d", len(added)))
	}
	return c.createPartitions(added)
}

// adoptTopicID uses an id that others gave to a topic without one.
func (c *Core) adoptTopicID(t *topicContext, id cluster.TopicID) {
	if !t.ID.IsZero() || id.IsZero() {
		return
	}
	old := t.TopicRef
	if c.ctx.setTopicID(t, id); !t.ID.IsZero() {
		c.emit(TopicsForgotten{[]TopicRef{old}})
		c.emit(TopicsKnown{[]TopicRef{t.TopicRef}})
	}
}

// restore writes the former assignment back if partitions were added to a topic that is queued for deletion. It writes
// exactly the context's assignment (W10: Kafka drops partitions that were never initialised).
func (c *Core) restore(t *topicContext, r TopicRead) error {
	for round := 0; round < maxConflictRounds; round++ {
		if !r.Exists || r.Czxid != t.czxid || r.Err != "" || t.deletion.removing {
			return nil
		}
		t.version = r.Version
		extra := slices.ContainsFunc(r.Partitions, func(pa PartitionAssignment) bool { return t.partition(pa.Partition) == nil })
		if !extra {
			return nil
		}
		c.note(Warn, "removed partitions that were added to a topic during its deletion", t.Name, "")
		writes := []TopicWrite{{TopicRef{t.Name, r.ID}, t.czxid, r.Version, t.assignments()}}
		conflicts, err := c.writeTopics(writes, func(_ int, version int32) { t.version = version })
		if err != nil || len(conflicts) == 0 {
			return err
		}
		reads, err := c.readTopics([]string{t.Name})
		if err != nil {
			return err
		}
		r = reads[0]
	}
	return nil
}

// refreshTopics checks whether the topics in the context are still the same incarnations.
func (c *Core) refreshTopics(names []string) error {
	reads, err := c.readTopics(names)
	if err != nil {
		return err
	}
	for _, r := range reads {
		if t := c.ctx.topics[r.Name]; r.Exists && r.Czxid != t.czxid {
			if err := c.replaceTopic(t, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// replaceTopic handles a topic that was deleted and created again by hand (W4). It stops and deletes the replicas of
// the old incarnation. Each broker gets that request before the first LeaderAndIsr of the new one.
func (c *Core) replaceTopic(t *topicContext, r TopicRead) error {
	c.note(Warn, "topic was deleted and created again by hand", t.Name, "id "+r.ID.String())
	if !c.ctx.inFailover {
		t.gone = true
		b := c.newBatch()
		b.addUpdateMetadata(c.ctx.brokerIDs(), t.partitions...)
		for _, replica := range t.allReplicas() {
			b.addStopReplica(replica.partitionContext, replica.id, true)
		}
		b.send()
	}
	old := t.TopicRef
	if err := c.dropReassignmentsOf(t); err != nil {
		return err
	}
	c.ctx.removeTopic(t)
	c.emit(TopicsForgotten{[]TopicRef{old}})
	ts, err := c.putIntoContext([]TopicRead{r})
	if err != nil || c.ctx.inFailover {
		return err
	}
	return c.createTopics(ts)
}
