package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/tools/groups"
)

// kadm's Lag waits for a silent broker until its context ends, and then has no time for the others. The functions in
// this file leave out only the part of that broker.

// groupLag is a group with its progress.
type groupLag struct {
	groups.Group
	lag      kadm.GroupLag // without members
	fetchErr error         // of the offsets
}

// describeGroup returns a group of any type. It returns an error if the coordinator does not answer.
func (c *Client) describeGroup(ctx context.Context, name string) (groups.Group, error) {
	describe := func(ctx context.Context, names ...string) (map[string]groups.Group, error) {
		return groups.Describe(ctx, c.Conn.Kafka, names...)
	}
	described, err := viaCoordinators(ctx, describe, name)
	g, ok := described[name]
	if !ok {
		return g, cmp.Or(err, groups.ErrLeftOut)
	}
	return g, nil
}

// lagOf returns the lag of a group. It has an error if the coordinator does not answer, and so have partitions whose
// leaders do not answer in time.
func (c *Client) lagOf(ctx context.Context, name string) (l groupLag, err error) {
	if l.Group, err = c.describeGroup(ctx, name); err != nil || l.Err != nil {
		return l, err
	}
	named := namedByMembers(l.Members) + len(l.Inputs())
	if err := c.memory.Reserve(ctx, partitionLagCost*named); err != nil {
		return l, err
	}
	var offsets kadm.OffsetResponses
	var told map[klammapi.Position]int64
	if l.Type == groups.Share {
		offsets, told, l.fetchErr = c.shareOffsetsOf(ctx, l.Coordinator.NodeID, name)
	} else {
		fetched := c.Conn.Admin.FetchManyOffsets(ctx, name)[name]
		offsets, l.fetchErr = fetched.Fetched, fetched.Err
	}
	if l.fetchErr != nil {
		return l, nil
	}
	offsets = withUncommitted(offsets, l.Group)
	read := offsets.Partitions()
	read.MergeTopics(slices.Collect(maps.Keys(offsets)))
	b, err := c.boundsOfTopics(ctx, read.Topics())
	if err == nil {
		err = c.memory.Reserve(ctx, partitionLagCost*(partitionsIn(read, b.ends)-named))
	}
	if err != nil {
		return l, err
	}
	l.lag = kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{}, offsets, b.starts, b.endsOf(read))
	if l.Type == groups.Share {
		correctShareLag(l.lag, told)
	}
	return l, nil
}

// withUncommitted adds the topics that members want, and their partitions without an offset.
func withUncommitted(offsets kadm.OffsetResponses, g groups.Group) kadm.OffsetResponses {
	if offsets == nil {
		offsets = kadm.OffsetResponses{}
	}
	want := func(topics []string) {
		for _, topic := range topics {
			if offsets[topic] == nil {
				offsets[topic] = map[int32]kadm.OffsetResponse{}
			}
		}
	}
	want(g.Inputs())
	for _, m := range g.Members {
		want(m.Topics)
		for _, t := range m.Assigned {
			for _, p := range t.Partitions {
				if _, ok := offsets.Lookup(t.Topic, p); !ok {
					offsets.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: t.Topic, Partition: p, At: -1}})
				}
			}
		}
	}
	return offsets
}

// partitionLagCost is the memory for a partition of a group, in kadm and in a report.
const partitionLagCost = 800

// namedByMembers counts the assigned partitions, and the topics of the largest subscription. They need not exist.
func namedByMembers(members []groups.Member) int {
	partitions, topics := 0, 0
	for _, m := range members {
		topics = max(topics, len(m.Topics))
		for _, t := range m.Assigned {
			partitions += max(len(t.Partitions), 1)
		}
	}
	return partitions + topics
}

// partitionsIn counts the partitions of the topics that groups read.
func partitionsIn(read kadm.TopicsSet, ends kadm.ListedOffsets) (n int) {
	for topic, partitions := range read {
		n += max(len(partitions), len(ends[topic]), 1)
	}
	return n
}

// readBounds are the bounds of the topics that groups read.
type readBounds struct {
	topicBounds
	existing *kmsg.MetadataResponse // set if only its topics were asked for
}

// isDeleted reports whether a topic does not exist.
func (b readBounds) isDeleted(topic string) bool {
	if b.existing != nil {
		byName := func(t kmsg.MetadataResponseTopic, name string) int { return cmp.Compare(deref(t.Topic), name) }
		if _, found := slices.BinarySearchFunc(b.existing.Topics, topic, byName); !found {
			return true
		}
	}
	return errors.Is(b.ends[topic][wholeTopic].Err, kerr.UnknownTopicOrPartition)
}

// wholeTopic is the partition in which kadm reports the error of a topic.
const wholeTopic = -1

// boundsOfTopics returns the bounds of the topics that groups read. It changes the slice, which may repeat names.
// Leaders that do not answer cause no error.
func (c *Client) boundsOfTopics(ctx context.Context, topics []string) (b readBounds, err error) {
	slices.Sort(topics)
	if topics = slices.Compact(topics); len(topics) > c.Conn.limits.UncheckedTopics {
		if b.existing, err = c.allMetadata(ctx); err != nil {
			return b, err
		}
		topics = slices.DeleteFunc(topics, b.isDeleted)
	}
	if len(topics) == 0 {
		return b, nil // an empty list would ask for all topics
	}
	c.memory.NoteTopics(len(topics))
	b.topicBounds = c.bounds(ctx, topics...)
	if denied, ok := errors.AsType[*kadm.AuthError](b.err); ok {
		return b, denied
	}
	return b, nil
}

// endsOf returns the ends of the topics that a group reads. The error of a topic becomes that of each read partition.
func (b readBounds) endsOf(read kadm.TopicsSet) kadm.ListedOffsets {
	ends := make(kadm.ListedOffsets, len(read))
	for topic, partitions := range read {
		err := b.ends[topic][wholeTopic].Err
		if b.isDeleted(topic) {
			err = kerr.UnknownTopicOrPartition
		}
		if err == nil {
			ends[topic] = b.ends[topic]
			continue
		}
		ends[topic] = map[int32]kadm.ListedOffset{}
		for p := range partitions {
			ends[topic][p] = kadm.ListedOffset{Topic: topic, Partition: p, Err: err}
		}
	}
	return ends
}

// totalBehind returns the records that a group has not read, as far as the leaders have answered. It returns -1
// instead of 0 if one has not.
func totalBehind(lag kadm.GroupLag) klammapi.Count {
	isUnknown := func(p kadm.GroupMemberLag) bool {
		return p.Err != nil && !errors.Is(p.Err, kerr.UnknownTopicOrPartition)
	}
	total := lag.Total()
	if total == 0 && slices.ContainsFunc(lag.Sorted(), isUnknown) {
		return -1
	}
	return klammapi.Count(total)
}
