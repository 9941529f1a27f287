package share

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// topic tells which partitions of a topic have state at the share coordinators. A topic is stored before it gets any,
// so that the deletion of the group finds all.
type topic struct {
	id   cluster.TopicID
	name string
	// initializing has the partitions that the topic had when the group met it, until they are initialized. They begin by
	// share.auto.offset.reset. Later partitions begin at their first record.
	initializing, initialized indexes
	deleting                  bool

	order int // grows with each topic that the group meets
	// confirmed is set when the initialization of all partitions has been repeated, since the group was loaded or empty.
	// That changes nothing if they have state. Without it, a partition that has lost its state would never be read again.
	confirmed bool
}

// indexes is a sorted set of partitions.
type indexes []int32

func (x indexes) has(p int32) bool {
	_, found := slices.BinarySearch(x, p)
	return found
}

func (x indexes) below(n int32) indexes {
	at, _ := slices.BinarySearch(x, n)
	return x[:at]
}

func sortedIndexes(x []int32) indexes {
	slices.Sort(x)
	return slices.Compact(x)
}

func allIndexes(n int32) indexes {
	all := make(indexes, n)
	for p := range n {
		all[p] = p
	}
	return all
}

// job is the work of a group with the share coordinators.
type job struct {
	request    group.Request   // of an operator; nil for the work that members need
	holdsUntil group.Time      // heartbeats wait for the job until then
	waiting    []group.Request // that need a group without a job
}

const (
	// holdMs limits the wait of a heartbeat for an initialization, which may have to create __share_group_state.
	holdMs = 2000
	// retryMs is the pause after an initialization has failed.
	retryMs = 400
	// waitingMax limits the requests that wait for a job. Clients repeat the others.
	waitingMax = 100
	// goneTopicsMax limits the deleted topics that a group remembers. It cannot tell which of them are still in the trash.
	// One that returns after it was forgotten has its state all the same.
	goneTopicsMax = 100
)

// await handles a request when the present job has ended.
func (g *Group) await(r group.Request) {
	if len(g.job.waiting) >= waitingMax {
		g.refuse(r, cluster.CoordinatorLoadInProgress)
		return
	}
	g.job.waiting = append(g.job.waiting, r)
}

// call emits an effect when the group's records are stored. then receives the error of each of its n partitions, unless
// the group is closed first.
func (g *Group) call(n int, effect func(Call) group.Effect, then func([]cluster.ErrorCode)) {
	done := func(errs []cluster.ErrorCode) {
		if !g.closed {
			g.Find(g.id) // its memory may change
			then(errs)
		}
	}
	g.WhenStored(g.id, func(code cluster.ErrorCode) {
		if code != cluster.None || n == 0 || g.closed {
			done(slices.Repeat([]cluster.ErrorCode{code}, n))
			return
		}
		g.Emit(effect(g.expect(func(r Returned) { done(r.Errs) })))
	})
}

// endJob ends the job. last, if not nil, runs before the requests that have waited.
func (g *Group) endJob(last func()) {
	waiting := g.job.waiting
	g.job, g.seenTopics = nil, 0
	if last != nil {
		last()
	}
	if !g.closed {
		g.release()
	}
	for _, r := range waiting {
		if !g.Handle(r) { // the deletion of a group that is gone
			g.refuse(r, cluster.GroupIDNotFound)
		}
	}
}

// topicsInOrder returns the topics that the group has met first, first.
func (g *Group) topicsInOrder() []*topic {
	return slices.SortedFunc(maps.Values(g.topics), func(a, b *topic) int { return cmp.Compare(a.order, b.order) })
}

func (g *Group) addTopic(id cluster.TopicID, name string) *topic {
	if g.topics[id] == nil {
		g.lastTopic++
		g.topics[id] = &topic{id: id, name: name, order: g.lastTopic}
	}
	return g.topics[id]
}

// stateFits reports whether the group's record of its state stays small enough with the topics. g may be nil.
func (k *kind) stateFits(id string, g *Group, topics []group.Topic) bool {
	size := len(id) + stateRecordBytes
	more := map[cluster.TopicID]bool{}
	for _, t := range topics {
		if !more[t.ID] {
			more[t.ID], size = true, size+stateBytes(t.Name, int(t.Partitions))
		}
	}
	if g != nil {
		for _, t := range g.topics {
			if !more[t.id] {
				size += stateBytes(t.name, len(t.initializing)+len(t.initialized))
			}
		}
	}
	return size <= k.RecordBytesMax()
}

// meet stores the topics that are new to the group, and forgets deleted ones if there are too many.
func (g *Group) meet(topics []group.Topic) {
	known := len(g.topics)
	for _, t := range topics {
		if g.topics[t.ID] == nil {
			g.addTopic(t.ID, t.Name).initializing = allIndexes(t.Partitions)
		}
	}
	if len(g.topics) == known {
		return
	}
	gone := slices.DeleteFunc(g.topicsInOrder(), func(t *topic) bool {
		_, exists := g.Topics().ByID(t.id)
		return exists || t.deleting
	})
	for _, t := range gone[:max(len(gone)-goneTopicsMax, 0)] {
		delete(g.topics, t.id)
	}
	g.write(g.stateRecord())
}

// Reset implements group.Membership. Members have no positions, and leaders move the state of a partition back
// themselves if its log has lost its end, by state.Horizon. Two cases need the group:
//
//   - State that a share coordinator has lost must be initialized again.
//   - A group that only knows the stand-in would begin the restored topic by share.auto.offset.reset, after the records
//     that it has yet to read. It begins at the first record instead.
func (g *Group) Reset(e group.Reset, stored func(cluster.ErrorCode)) {
	if slices.Contains(e.Topics, cluster.ShareStateTopic) {
		for _, t := range g.topics {
			t.confirmed = false
		}
		g.seenTopics = 0
	}
	restored := []group.Topic{e.Restored}
	if g.topics[e.StandIn] == nil || g.topics[e.Restored.ID] != nil || !g.stateFits(g.id, g, restored) {
		stored(cluster.None)
		return
	}
	if g.resetting != nil {
		stored(cluster.CoordinatorLoadInProgress) // the caller asks again
		return
	}
	g.resetting = stored
	starts := make([]state.Start, e.Restored.Partitions)
	for n := range starts {
		starts[n].Partition = state.Partition{TopicID: e.Restored.ID, Partition: int32(n)}
	}
	g.initializeState(starts, func(errs []cluster.ErrorCode) {
		g.resetting = nil
		for _, code := range errs {
			if code != cluster.None && code != cluster.FencedStateEpoch { // the latter has state
				stored(code)
				return
			}
		}
		g.meet(restored)
		g.WhenStored(g.id, stored)
	})
}

// deletingOf returns those of the topics whose state is partly deleted. That must be completed before they are used.
func (g *Group) deletingOf(topics []group.Topic) (out []*topic) {
	for _, of := range topics {
		if t := g.topics[of.ID]; t != nil && t.deleting && !slices.Contains(out, t) {
			out = append(out, t)
		}
	}
	return out
}

// prepareState starts a job for the partitions that the members subscribe to.
func (g *Group) prepareState() {
	topics := g.readable
	if !g.stateFits(g.id, g, topics) { // they were created or have grown since the members subscribed
		topics = slices.DeleteFunc(slices.Clone(topics), func(t group.Topic) bool { return g.topics[t.ID] == nil })
		if !g.stateFits(g.id, g, topics) {
			topics = nil
		}
	}
	g.job = &job{}
	if g.lacksState() {
		g.job.holdsUntil = g.Now() + holdMs
		g.Emit(group.StartTimer{Timer: group.Timer{Kind: group.TimerRetry, Group: g.id}, At: g.job.holdsUntil})
	}
	end := func(failed bool) {
		if failed {
			g.retryAt = g.Now() + retryMs
		}
		g.endJob(nil)
	}
	if deleting := g.deletingOf(topics); deleting != nil {
		g.deleteState(deleting, func(errs map[cluster.TopicID]cluster.ErrorCode) { end(len(errs) > 0) })
		return
	}
	incomplete := len(topics) < len(g.readable)
	g.meet(topics)
	starts := g.missingStarts(topics)
	g.initializeState(starts, func(errs []cluster.ErrorCode) {
		failed := map[cluster.TopicID]bool{}
		for i, code := range errs {
			if code == cluster.FencedStateEpoch { // it has state
				errs[i] = cluster.None
			} else if code != cluster.None {
				failed[starts[i].TopicID] = true
			}
		}
		g.noteInitialized(starts, errs)
		for _, t := range topics {
			g.topics[t.ID].confirmed = !failed[t.ID]
		}
		end(incomplete || len(failed) > 0)
	})
}

// missingStarts returns the partitions of the topics whose state is not initialized, or not confirmed.
func (g *Group) missingStarts(topics []group.Topic) (starts []state.Start) {
	for _, of := range topics {
		t := g.topics[of.ID]
		for p := range of.Partitions {
			start := state.Start{Partition: state.Partition{TopicID: t.id, Partition: p}, Offset: state.NoOffset}
			switch {
			case t.initialized.has(p) && t.confirmed:
				continue
			case !t.initialized.has(p) && !t.initializing.has(p):
				start.Offset = 0
			}
			starts = append(starts, start)
		}
	}
	return starts
}

// initializeState calls the share coordinators with the present epoch, which is stored first. So the calls of a later
// coordinator of the group fence those of this one.
func (g *Group) initializeState(starts []state.Start, then func([]cluster.ErrorCode)) {
	epoch := g.epoch
	g.call(len(starts), func(c Call) group.Effect {
		return InitializeState{Call: c, Group: g.id, StateEpoch: epoch, Starts: starts}
	}, then)
}

// noteInitialized stores which partitions have state now.
func (g *Group) noteInitialized(starts []state.Start, errs []cluster.ErrorCode) {
	added := map[*topic][]int32{}
	for i, s := range starts {
		if t := g.topics[s.TopicID]; errs[i] == cluster.None && !t.initialized.has(s.Partition.Partition) {
			added[t] = append(added[t], s.Partition.Partition)
		}
	}
	for t, more := range added {
		t.initialized = sortedIndexes(append(more, t.initialized...))
		t.initializing = slices.DeleteFunc(slices.Clone(t.initializing), t.initialized.has)
	}
	if len(added) > 0 {
		g.write(g.stateRecord())
	}
}

// deleteState removes the state of topics. then receives the errors of those that are left.
func (g *Group) deleteState(topics []*topic, then func(map[cluster.TopicID]cluster.ErrorCode)) {
	var partitions []state.Partition
	for _, t := range topics {
		t.deleting = true
		present, _ := g.Topics().ByID(t.id)
		for _, p := range sortedIndexes(slices.Concat(t.initializing, t.initialized, allIndexes(present.Partitions))) {
			partitions = append(partitions, state.Partition{TopicID: t.id, Partition: p})
		}
	}
	if len(topics) > 0 {
		g.write(g.stateRecord())
	}
	g.call(len(partitions), func(c Call) group.Effect { return DeleteState{Call: c, Group: g.id, Partitions: partitions} }, func(errs []cluster.ErrorCode) {
		left := map[cluster.TopicID]cluster.ErrorCode{}
		for i, code := range errs {
			if code != cluster.None {
				left[partitions[i].TopicID] = code
			}
		}
		for _, t := range topics {
			if left[t.id] == cluster.None {
				delete(g.topics, t.id)
			}
		}
		if len(left) < len(topics) {
			g.write(g.stateRecord())
		}
		then(left)
	})
}
