package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/shard"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

// The entries for committed offsets, and for the start offsets of share groups.

// ask passes requests to the group coordinator, and returns their results.
func (s *Service) ask(ctx context.Context, client string, requests ...group.Request) []any {
	answers, results := make([]chan any, len(requests)), make([]any, len(requests))
	for i, r := range requests {
		answers[i] = make(chan any, 1)
		s.o.Groups.Groups.Ask(client, r, func(v any) { answers[i] <- v })
	}
	for i, r := range requests {
		select {
		case results[i] = <-answers[i]:
		case <-ctx.Done():
			results[i] = group.Refusal(r, cluster.CoordinatorNotAvailable)
		}
	}
	return results
}

// offsetsOf reads all offsets of a group of any kind.
func (s *Service) offsetsOf(ctx context.Context, name string) (items []coord.UndoItem, isShare bool,
	code cluster.ErrorCode) {
	results := s.ask(ctx, "", group.FetchOffsets{Group: name, All: true},
		share.DescribeOffsets{Asked: share.Asked{Group: name}, All: true})
	committed, shared := results[0].(group.FetchOffsetsResult), results[1].(share.OffsetsResult)
	for _, o := range shared.Offsets {
		if o.Err.Failed() && o.Err.Code != cluster.UnknownTopicOrPartition {
			code = cluster.CoordinatorNotAvailable
		} else if o.StartOffset >= 0 {
			items = append(items, s.itemOf(group.FetchedOffset{TopicPartition: o.TopicPartition, Offset: o.StartOffset}))
		}
	}
	if len(shared.Offsets) > 0 {
		return items, true, code
	}
	for _, o := range committed.Offsets {
		if o.Offset >= 0 {
			items = append(items, s.itemOf(o))
		}
	}
	for _, code := range []cluster.ErrorCode{committed.Err, shared.Err.Code} {
		if isPassing(code) {
			return nil, false, code
		}
	}
	return items, false, cluster.None
}

// isPassing reports whether a client repeats a request after an error. The request may have had its effect.
func isPassing(code cluster.ErrorCode) bool { return kerr.IsRetriable(kerr.ErrorForCode(int16(code))) }

func (s *Service) itemOf(o group.FetchedOffset) coord.UndoItem {
	return coord.UndoItem{TopicID: s.o.Topics.Image().TopicID(o.Topic).String(), Partition: o.Partition, Offset: o.Offset,
		Commit: &coord.UndoCommit{Topic: o.Topic, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}}
}

// destroyed returns a test for the offsets that a request deletes or replaces. With a result, it leaves out those that
// the coordinator has refused to change.
func destroyed(r group.Request, result any) func(coord.UndoItem) bool {
	var whole cluster.ErrorCode
	var each []cluster.ErrorCode
	switch result := result.(type) {
	case group.ErrorResult:
		whole = result.Err
	case group.CommitResult:
		each = result.Errs
	case group.DeleteOffsetsResult:
		whole, each = result.Err, result.Errs
	case share.OffsetsResult:
		whole = result.Err.Code
		for _, o := range result.Offsets {
			each = append(each, o.Err.Code)
		}
	}
	const deleted, allPartitions = -1, -1
	mayHave := func(code cluster.ErrorCode) bool { return code == cluster.None || isPassing(code) }
	next := map[cluster.TopicPartition]int64{}
	add := func(i int, tp cluster.TopicPartition, offset int64) {
		if mayHave(whole) && (i >= len(each) || mayHave(each[i])) {
			next[tp] = offset
		}
	}
	switch r := r.(type) {
	case group.DeleteGroup:
		return func(coord.UndoItem) bool { return mayHave(whole) }
	case group.Commit:
		for i, o := range r.Offsets {
			add(i, o.TopicPartition, o.Offset)
		}
	case group.DeleteOffsets:
		for i, tp := range r.Partitions {
			add(i, tp, deleted)
		}
	case share.AlterOffsets:
		for i, o := range r.Offsets {
			add(i, o.TopicPartition, o.Offset)
		}
	case share.DeleteOffsets:
		for i, topic := range r.Topics {
			add(i, cluster.TopicPartition{Topic: topic, Partition: allPartitions}, deleted)
		}
	}
	return func(x coord.UndoItem) bool {
		offset, named := next[cluster.TopicPartition{Topic: x.Commit.Topic, Partition: x.Partition}]
		_, ofTopic := next[cluster.TopicPartition{Topic: x.Commit.Topic, Partition: allPartitions}]
		return ofTopic || named && offset != x.Offset
	}
}

func only(items []coord.UndoItem, keep func(coord.UndoItem) bool) []coord.UndoItem {
	return slices.DeleteFunc(slices.Clone(items), func(x coord.UndoItem) bool { return !keep(x) })
}

// offsetsChange returns nil without items.
func (s *Service) offsetsChange(ctx context.Context, r group.Request, isShare bool, items []coord.UndoItem) *change {
	if len(items) == 0 || !s.Keeps() {
		return nil
	}
	name, kind, what := r.GroupID(), coord.UndoOffsets, "delete offsets of group "
	switch r.(type) {
	case group.DeleteGroup:
		what = "delete group "
	case group.Commit, share.AlterOffsets:
		kind, what = coord.UndoReset, "reset offsets of group "
	}
	c := &change{subject: groupSubject(name), target: Target{Group: name}, items: items,
		entry: s.newEntry(ctx, kind, what+name, s.o.Retention())}
	c.entry.Share = isShare
	_, c.entry.Whole = r.(group.DeleteGroup)
	if commit, ok := r.(group.Commit); ok {
		c.entry.Live = commit.Live
	}
	return c
}

// ChangeOffsets passes requests for different groups to the coordinator, after it has saved the offsets that they
// destroy. It returns their results.
func (s *Service) ChangeOffsets(ctx context.Context, client string, requests ...group.Request) []any {
	results, changes := make([]any, len(requests)), make([]*change, len(requests))
	for i, r := range requests {
		items, isShare, code := s.offsetsOf(ctx, r.GroupID())
		if code != cluster.None {
			results[i] = group.Refusal(r, code)
			continue
		}
		changes[i] = s.offsetsChange(ctx, r, isShare, only(items, destroyed(r, nil)))
	}
	saving, cancel := context.WithTimeout(ctx, 5*storeTimeout) // a request can have thousands of groups
	defer cancel()
	s.save(saving, slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return c == nil })...)
	var asked []group.Request
	var at []int
	var err error
	for i, r := range requests {
		if c := changes[i]; c != nil && c.err != nil {
			results[i], err = group.Refusal(r, cluster.CoordinatorNotAvailable), c.err
		} else if results[i] == nil {
			asked, at = append(asked, r), append(at, i)
		}
	}
	if err != nil {
		s.o.Log.Warn("refusing to delete or reset offsets, because their undo entry cannot be written", "err", err)
	}
	for n, result := range s.ask(ctx, client, asked...) {
		if results[at[n]] = result; changes[at[n]] != nil {
			s.narrow(ctx, changes[at[n]], destroyed(asked[n], result))
		}
	}
	return results
}

// narrow takes the items out of an entry that the request has left unchanged. After an error they stay in it.
func (s *Service) narrow(ctx context.Context, c *change, changed func(coord.UndoItem) bool) {
	rest := *c
	if rest.items = only(c.items, changed); len(rest.items) == len(c.items) {
		return
	}
	if rest.entry.ID = newID(); len(rest.items) > 0 {
		s.save(ctx, &rest)
	}
	if rest.err == nil {
		_ = s.journal.updateOne(ctx, c.subject, func(d *draft) error {
			d.Entries = slices.DeleteFunc(d.Entries, func(e coord.UndoEntry) bool { return e.ID == c.entry.ID })
			return nil
		})
	}
}

// applyOffsets commits the offsets of an entry, at the coordinator of its group.
func (s *Service) applyOffsets(ctx context.Context, c Caller, e entry, dry bool, r *klammapi.UndoResult) error {
	items, err := s.journal.items(ctx, e)
	if err != nil {
		return err
	}
	name := e.of.Group
	commit := group.Commit{Group: name, Generation: -1, InPieces: true, ByOperator: true, Live: e.Live}
	alter := share.AlterOffsets{Asked: share.Asked{Group: name}}
	gone := map[string]bool{}
	for _, x := range only(items, func(x coord.UndoItem) bool { return x.Commit != nil }) {
		id := parseID(x.TopicID)
		topic, exists := s.o.Topics.Image().TopicName(id)
		if !exists {
			gone[x.Commit.Topic] = true
			continue
		}
		if err := c.require(acl.Read, acl.Topic, topic); err != nil && !e.Whole {
			return err
		}
		tp := cluster.TopicPartition{Topic: topic, Partition: x.Partition}
		if end, lost := s.o.EndSince(id, x.Partition, e.AtMs); lost {
			x.Offset, x.Commit.LeaderEpoch = cluster.WithinLog(x.Offset, x.Commit.LeaderEpoch, end)
		}
		alter.Offsets = append(alter.Offsets, share.StartOffset{TopicPartition: tp, Offset: x.Offset})
		commit.Offsets = append(commit.Offsets, group.CommitOffset{TopicPartition: tp, TopicID: id, Offset: x.Offset,
			LeaderEpoch: x.Commit.LeaderEpoch, Metadata: x.Commit.Metadata, CommitTimestamp: -1, ExpireTimestamp: -1})
		if c(acl.Describe, acl.Topic, topic) {
			r.Effects = append(r.Effects, fmt.Sprintf("set %s to offset %d", tp, x.Offset))
		}
	}
	if r.Count = int64(len(commit.Offsets)); r.Count == 0 {
		return refusal("the topics of these offsets were deleted. Restore them first; klamm undo list has their ids")
	}
	for _, topic := range slices.Sorted(maps.Keys(gone)) {
		if c(acl.Describe, acl.Topic, topic) {
			r.Notes = append(r.Notes, "The offsets in "+topic+" are not restored, because that topic was deleted.")
		}
	}
	if dry {
		return nil
	}
	var codes []cluster.ErrorCode
	if e.Share {
		result := s.ChangeOffsets(ctx, "", alter)[0].(share.OffsetsResult)
		codes = append(codes, result.Err.Code)
		for _, o := range result.Offsets {
			codes = append(codes, o.Err.Code)
		}
	} else {
		codes = s.ChangeOffsets(ctx, "", commit)[0].(group.CommitResult).Errs
	}
	switch code := cmp.Or(codes...); code {
	case cluster.None:
		s.committers.forget(name)
		return s.syncGroup(ctx, name)
	case cluster.UnknownMemberID, cluster.NonEmptyGroup, cluster.RebalanceInProgress, cluster.InconsistentGroupProtocol:
		return refusal("group %s has members. Stop its consumers, and repeat the command", name)
	case cluster.GroupIDNotFound:
		return refusal("a group of another type has the name %s now. Delete it, and repeat the command", name)
	default:
		return refusal("the coordinator of group %s answers %v. Repeat the command", name, code)
	}
}

// syncGroup makes a group durable, because an applied entry cannot be applied again. The share coordinator does the
// same for the start offsets that it is given.
func (s *Service) syncGroup(ctx context.Context, name string) error {
	tp := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}
	if topic, exists := s.o.Topics.Image().Topic(tp.Topic); exists {
		tp.Partition = shard.PartitionOf(name, len(topic.Partitions))
	}
	if err := s.o.Replicas.Sync(ctx, tp); err != nil {
		return refusal("the offsets of group %s are back, but may not be on disk: %v. Repeat the command", name, err)
	}
	return nil
}
