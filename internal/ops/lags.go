package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kadm's Lag waits for a silent broker until its context ends, and then has no time for the others. The functions in
// this file leave out only the part of that broker.

// askLags returns the lags of all groups whose coordinators answer.
func (c *Client) askLags(ctx context.Context) (kadm.DescribedGroupLags, error) {
	names, err := c.listGroups(ctx)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	return c.lagsOf(ctx, names...)
}

// listGroups returns the groups of the brokers that answer in time. It fails if none does, or if one refuses.
func (c *Client) listGroups(ctx context.Context) (names []string, err error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.soon(ctx)
	defer cancel()
	answers, errs := make([]kmsg.Response, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var all sync.WaitGroup
	for i, id := range cluster.Brokers {
		all.Go(func() {
			answers[i], errs[i] = c.readFrom(ctx, id, kmsg.NewPtrListGroupsRequest())
		})
	}
	all.Wait()
	if !slices.Contains(errs, nil) {
		return nil, cmp.Or(errs...)
	}
	for i, answer := range answers {
		if errs[i] != nil {
			continue
		}
		listed := answer.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, err
		}
		for _, g := range listed.Groups {
			names = append(names, g.Group)
		}
	}
	return names, nil
}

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
	fetched := c.adm.FetchManyOffsets(ctx, described.Names()...)
	read := described.AssignedPartitions()
	read.MergeTopics(described.JoinTopics())
	read.Merge(fetched.CommittedPartitions())
	b, err := c.boundsOfRead(ctx, read)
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

// boundsOfRead returns the bounds of the partitions that groups read. It only fails for lack of a permission.
func (c *Client) boundsOfRead(ctx context.Context, read kadm.TopicsSet) (b topicBounds, err error) {
	if len(read) == 0 {
		return b, nil // an empty list would ask for all topics
	}
	b = c.bounds(ctx, read.Topics()...)
	if denied, ok := errors.AsType[*kadm.AuthError](b.err); ok {
		return b, denied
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
