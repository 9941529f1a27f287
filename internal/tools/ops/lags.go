package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kadm's Lag waits for a silent broker until its context ends, and then has no time for the others. The functions in
// this file leave out only the part of that broker.

// lagOf returns the lag of a group. It has an error if the coordinator does not answer, and so have partitions whose
// leaders do not answer in time.
func (c *Client) lagOf(ctx context.Context, name string) (l kadm.DescribedGroupLag, _ error) {
	described, err := viaCoordinators(ctx, c.adm.DescribeGroups, name)
	g, ok := described[name]
	if !ok {
		return l, cmp.Or(err, errGroupLeftOut)
	}
	l = kadm.DescribedGroupLag{Group: name, Coordinator: g.Coordinator, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol,
		Members: g.Members, DescribeErr: g.Err}
	if g.Err != nil {
		return l, nil
	}
	named := namedByMembers(g)
	if err := c.answers.pages.add(ctx, partitionLagCost*named); err != nil {
		return l, err
	}
	fetched := c.adm.FetchManyOffsets(ctx, name)
	read := described.AssignedPartitions()
	read.MergeTopics(described.JoinTopics())
	read.Merge(fetched.CommittedPartitions())
	b, err := c.boundsOfTopics(ctx, read.Topics())
	if err == nil {
		err = c.answers.pages.add(ctx, partitionLagCost*(partitionsIn(read, b.ends)-named))
	}
	if err != nil {
		return l, err
	}
	if l.FetchErr = fetched[name].Err; l.FetchErr == nil {
		l.Lag = kadm.CalculateGroupLagWithStartOffsets(g, fetched[name].Fetched, b.starts, b.endsOf(read))
	}
	return l, nil
}

// partitionLagCost is the memory for a partition of a group, in kadm and in a report.
const partitionLagCost = 800

// namedByMembers counts the assigned partitions, and the topics of the largest subscription. They need not exist.
func namedByMembers(g kadm.DescribedGroup) int {
	partitions, topics := 0, 0
	for _, m := range g.Members {
		if wanted, ok := m.Join.AsConsumer(); ok {
			topics = max(topics, len(wanted.Topics))
		}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				partitions += max(len(t.Partitions), 1)
			}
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

// topicsUnchecked is the number of topics above which the console only asks for those that exist. Members can subscribe
// to any names, and kgo would keep room for all of them.
const topicsUnchecked = 1000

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
	if topics = slices.Compact(topics); c.forConsole() && len(topics) > topicsUnchecked {
		if b.existing, err = c.allMetadata(ctx); err != nil {
			return b, err
		}
		topics = slices.DeleteFunc(topics, b.isDeleted)
	}
	if len(topics) == 0 {
		return b, nil // an empty list would ask for all topics
	}
	c.answers.mostTopics.Store(max(c.answers.mostTopics.Load(), int64(len(topics))))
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
func totalBehind(lag kadm.GroupLag) Count {
	isUnknown := func(p kadm.GroupMemberLag) bool {
		return p.Err != nil && !errors.Is(p.Err, kerr.UnknownTopicOrPartition)
	}
	total := lag.Total()
	if total == 0 && slices.ContainsFunc(lag.Sorted(), isUnknown) {
		return -1
	}
	return Count(total)
}
