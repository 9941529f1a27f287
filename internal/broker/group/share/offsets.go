package share

import (
	"cmp"
	"math"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// The errors have Kafka's messages.
var (
	unknownPartition = cluster.APIError{Code: cluster.UnknownTopicOrPartition, Message: "This server does not host this topic-partition."}
	notEmpty         = cluster.APIError{Code: cluster.NonEmptyGroup, Message: "The group is not empty."}
)

func (k *kind) describeOffsets(e DescribeOffsets) {
	g := k.find(e.Group)
	if e.All {
		e.Partitions = g.partitionsWithState()
	}
	r := OffsetsResult{Offsets: make([]OffsetResult, len(e.Partitions))}
	var asked []state.Partition
	var at []int // the place in r of each
	for i, tp := range e.Partitions {
		t, exists := k.Topics().ByName(tp.Topic)
		r.Offsets[i] = OffsetResult{TopicPartition: tp, TopicID: t.ID, StartOffset: state.NoOffset, Lag: -1}
		if exists && g != nil && g.assignable(t).has(tp.Partition) {
			asked, at = append(asked, state.Partition{TopicID: t.ID, Partition: tp.Partition}), append(at, i)
		}
	}
	if len(asked) == 0 {
		k.Answer(e, r)
		return
	}
	k.WhenStored(e.Group, func(code cluster.ErrorCode) {
		if code != cluster.None || g.closed {
			k.refuse(e, cmp.Or(code, cluster.NotCoordinator))
			return
		}
		g.reading[e.Token] = e
		k.Emit(DescribeState{Group: e.Group, Partitions: asked, Call: k.expect(func(result Returned) {
			if g.closed {
				return
			}
			delete(g.reading, e.Token)
			for i, p := range result.Progress {
				if out := &r.Offsets[at[i]]; p.Err != cluster.None {
					out.Err.Code = p.Err
				} else {
					out.StartOffset, out.LeaderEpoch, out.Lag = p.StartOffset, max(p.LeaderEpoch, 0), p.Lag
				}
			}
			k.Reply(e.Token, r)
		})})
	})
}

// partitionsWithState returns the sorted partitions of existing topics that have state. g may be nil.
func (g *Group) partitionsWithState() (out []cluster.TopicPartition) {
	if g == nil {
		return nil
	}
	for id := range g.topics {
		if t, exists := g.Topics().ByID(id); exists {
			for _, p := range g.assignable(t) {
				out = append(out, cluster.TopicPartition{Topic: t.Name, Partition: p})
			}
		}
	}
	slices.SortFunc(out, cluster.TopicPartition.Compare)
	return out
}

// mayChange reports whether an operator's request can start a job now. Otherwise the request is answered, or waits.
func (g *Group) mayChange(r group.Request, ifNotEmpty any) bool {
	switch code := g.Stalled(g.id); {
	case code != cluster.None:
		g.refuse(r, code)
	case len(g.members) > 0:
		g.Answer(r, ifNotEmpty)
	case g.job != nil:
		g.await(r)
	default:
		return true
	}
	return false
}

func (k *kind) alterOffsets(e AlterOffsets) {
	g := k.find(e.Group)
	if g != nil && !g.mayChange(e, OffsetsResult{Err: notEmpty}) {
		return
	}
	r, starts, topics := k.startsOf(&e)
	switch {
	case g == nil && k.Find(e.Group) != nil:
		r = OffsetsResult{Err: k.notFound(e.Group)}
	case len(e.Group) > math.MaxInt16:
		r = offsetsRefusal(cluster.InvalidGroupID)
	case len(starts) == 0:
	case !k.stateFits(e.Group, g, topics):
		r = OffsetsResult{Err: cluster.APIError{Code: cluster.UnknownServerError, Message: tooLarge}}
	case slices.ContainsFunc(topics, func(t group.Topic) bool { return g == nil || g.topics[t.ID] == nil }) && !k.HasRoom(group.NewMember):
		r = OffsetsResult{Err: noRoom}
	default:
		if g == nil {
			g = k.begin(e.Group)
		}
		g.alter(e, r, starts, topics)
		return
	}
	k.Answer(e, r)
}

// startsOf returns the result of a request if nothing fails from now on, its valid offsets, and their topics. Of a
// repeated partition the last offset counts.
func (k *kind) startsOf(e *AlterOffsets) (r OffsetsResult, starts []state.Start, topics []group.Topic) {
	at, seen := map[state.Partition]int{}, map[cluster.TopicID]bool{}
	for _, o := range e.Offsets {
		t, _ := k.Topics().ByName(o.Topic)
		out, p := OffsetResult{TopicPartition: o.TopicPartition, TopicID: t.ID}, state.Partition{TopicID: t.ID, Partition: o.Partition}
		i, again := at[p]
		switch {
		case o.Partition < 0 || o.Partition >= t.Partitions:
			out.Err = unknownPartition
		case o.Offset < 0:
			out.Err = cluster.Errorf(cluster.InvalidRequest, "The start offset must not be negative.")
		case again:
			starts[i].Offset = o.Offset
		default:
			at[p], starts = len(starts), append(starts, state.Start{Partition: p, Offset: o.Offset})
			if !seen[t.ID] {
				seen[t.ID], topics = true, append(topics, t)
			}
		}
		r.Offsets = append(r.Offsets, out)
	}
	return r, starts, topics
}

// alter replaces the state of partitions. The new epoch fences their leaders.
func (g *Group) alter(e AlterOffsets, r OffsetsResult, starts []state.Start, topics []group.Topic) {
	g.job = &job{request: e}
	if deleting := g.deletingOf(topics); deleting != nil {
		g.deleteState(deleting, func(left map[cluster.TopicID]cluster.ErrorCode) {
			g.endJob(func() {
				if len(left) > 0 {
					g.refuse(e, cluster.CoordinatorNotAvailable)
				} else {
					g.alterOffsets(e)
				}
			})
		})
		return
	}
	g.nextEpoch()
	g.assign()
	g.meet(topics)
	g.initializeState(starts, func(errs []cluster.ErrorCode) {
		g.noteInitialized(starts, errs)
		codes := map[state.Partition]cluster.ErrorCode{}
		for i, code := range errs {
			codes[starts[i].Partition] = code
		}
		for i := range r.Offsets {
			if o := &r.Offsets[i]; !o.Err.Failed() {
				o.Err.Code = codes[state.Partition{TopicID: o.TopicID, Partition: o.Partition}]
			}
		}
		g.endJob(func() { g.Answer(e, r) })
	})
}

func (k *kind) deleteOffsets(e DeleteOffsets) {
	g := k.find(e.Group)
	if g == nil {
		k.Answer(e, OffsetsResult{Err: k.notFound(e.Group)})
		return
	}
	if !g.mayChange(e, OffsetsResult{Err: notEmpty}) {
		return
	}
	var r OffsetsResult
	var topics []*topic
	seen := map[cluster.TopicID]bool{}
	for _, name := range e.Topics {
		t, exists := k.Topics().ByName(name)
		out := OffsetResult{TopicPartition: cluster.TopicPartition{Topic: name}, TopicID: t.ID}
		switch {
		case !exists:
			out.Err = unknownPartition
		case g.topics[t.ID] == nil:
			out.Err = cluster.Errorf(cluster.UnknownTopicOrPartition, "There is no offset information to delete.")
		case !seen[t.ID]:
			seen[t.ID], topics = true, append(topics, g.topics[t.ID])
		}
		r.Offsets = append(r.Offsets, out)
	}
	g.job = &job{request: e}
	g.deleteState(topics, func(left map[cluster.TopicID]cluster.ErrorCode) {
		for i := range r.Offsets {
			if o := &r.Offsets[i]; !o.Err.Failed() {
				o.Err.Code = left[o.TopicID]
			}
		}
		g.endJob(func() { g.Answer(e, r) })
	})
}

// delete removes the state of all partitions, and then the group.
func (g *Group) delete(e group.DeleteGroup) {
	if !g.mayChange(e, group.ErrorResult{Err: cluster.NonEmptyGroup}) {
		return
	}
	g.job = &job{request: e}
	g.deleteState(g.topicsInOrder(), func(left map[cluster.TopicID]cluster.ErrorCode) {
		g.endJob(func() {
			if len(left) > 0 {
				g.refuse(e, cluster.CoordinatorNotAvailable)
			} else {
				g.home.Delete(e.Token)
			}
		})
	})
}
