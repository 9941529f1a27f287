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

// lagsOf returns the lags of some groups. Groups whose coordinators do not answer have an error, and so have partitions
// whose leaders do not answer in time.
func (c *Client) lagsOf(ctx context.Context, groups ...string) (kadm.DescribedGroupLags, error) {
	described, err := viaCoordinators(ctx, c.adm.DescribeGroups, groups...)
	if len(described) == 0 {
		return nil, err
	}
	lags := undescribed(err)
	for name, g := range described {
		lags[name] = kadm.DescribedGroupLag{Group: name, Coordinator: g.Coordinator, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol,
			Members: g.Members, DescribeErr: g.Err}
		if g.Err != nil {
			delete(described, name)
		}
	}
	if len(described) == 0 {
		return lags, nil
	}
	named := namedByMembers(described)
	if err := c.answers.pages.add(ctx, partitionLagCost*named); err != nil {
		return nil, err
	}
	fetched := c.adm.FetchManyOffsets(ctx, described.Names()...)
	read := described.AssignedPartitions()
	read.MergeTopics(described.JoinTopics())
	read.Merge(fetched.CommittedPartitions())
	b, err := c.boundsOfRead(ctx, read)
	if err == nil {
		err = c.answers.pages.add(ctx, partitionLagCost*(len(described)*partitionsIn(read, b.ends)-named))
	}
	if err != nil {
		return nil, err
	}
	for name, g := range described {
		l := lags[name]
		if l.FetchErr = fetched[name].Err; l.FetchErr == nil {
			l.Lag = kadm.CalculateGroupLagWithStartOffsets(g, fetched[name].Fetched, b.starts, b.ends)
		}
		lags[name] = l
	}
	return lags, nil
}

// undescribed returns the groups that an error of DescribeGroups concerns.
func undescribed(err error) kadm.DescribedGroupLags {
	lags := kadm.DescribedGroupLags{}
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		for _, shard := range shards.Errs {
			if req, ok := shard.Req.(*kmsg.DescribeGroupsRequest); ok {
				for _, name := range req.Groups {
					lags[name] = kadm.DescribedGroupLag{Group: name, Coordinator: shard.Broker, DescribeErr: shard.Err}
				}
			}
		}
	}
	return lags
}

// partitionLagCost is the memory for a partition of a group, in kadm and in a report.
const partitionLagCost = 800

// namedByMembers counts the assigned partitions, and the topics of the largest subscription. They need not exist.
func namedByMembers(groups kadm.DescribedGroups) int {
	partitions, topics := 0, 0
	for _, g := range groups {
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

// boundsOfTopics returns the bounds of the topics that groups read. It changes the slice, which may repeat names.
// Leaders that do not answer cause no error.
func (c *Client) boundsOfTopics(ctx context.Context, topics []string) (b topicBounds, err error) {
	slices.Sort(topics)
	if topics = slices.Compact(topics); c.forConsole() && len(topics) > topicsUnchecked {
		all, err := c.allMetadata(ctx)
		if err != nil {
			return b, err
		}
		topics = slices.DeleteFunc(topics, func(topic string) bool {
			_, found := slices.BinarySearchFunc(all.Topics, topic, func(t kmsg.MetadataResponseTopic, name string) int { return cmp.Compare(deref(t.Topic), name) })
			return !found
		})
	}
	if len(topics) == 0 {
		return b, nil // an empty list would ask for all topics
	}
	c.answers.mostTopics.Store(max(c.answers.mostTopics.Load(), int64(len(topics))))
	b = c.bounds(ctx, topics...)
	if denied, ok := errors.AsType[*kadm.AuthError](b.err); ok {
		return b, denied
	}
	return b, nil
}

// boundsOfRead is like boundsOfTopics, but has an error for each partition that is read in a deleted topic.
func (c *Client) boundsOfRead(ctx context.Context, read kadm.TopicsSet) (topicBounds, error) {
	b, err := c.boundsOfTopics(ctx, read.Topics())
	if err != nil {
		return b, err
	}
	for topic, listed := range b.ends {
		if whole, ok := listed[-1]; ok { // kadm reports a deleted topic as this partition
			delete(listed, -1)
			for p := range read[topic] {
				listed[p] = kadm.ListedOffset{Topic: topic, Partition: p, Err: whole.Err}
			}
		}
	}
	return b, nil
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
