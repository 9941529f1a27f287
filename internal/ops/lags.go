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
			answers[i], errs[i] = c.conn.Broker(int(id)).RetriableRequest(ctx, kmsg.NewPtrListGroupsRequest())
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

// lagsOf returns the lags of some groups. Partitions whose leaders do not answer in time have an error.
func (c *Client) lagsOf(ctx context.Context, groups ...string) (kadm.DescribedGroupLags, error) {
	brief, cancel := c.soon(ctx)
	defer cancel()
	if lags, err := c.adm.Lag(brief, groups...); brief.Err() == nil || ctx.Err() != nil {
		return lags, err
	}
	described, err := c.adm.DescribeGroups(ctx, groups...)
	if len(described) == 0 {
		return nil, err
	}
	fetched := c.adm.FetchManyOffsets(ctx, described.Names()...)
	read := described.AssignedPartitions()
	read.Merge(fetched.CommittedPartitions())
	var b topicBounds
	if len(read) > 0 {
		b = c.bounds(ctx, read.Topics()...)
	}
	lags := kadm.DescribedGroupLags{}
	for name, g := range described {
		lags[name] = kadm.DescribedGroupLag{Group: name, Coordinator: g.Coordinator, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol,
			Members: g.Members, Lag: kadm.CalculateGroupLagWithStartOffsets(g, fetched[name].Fetched, b.starts, b.ends), DescribeErr: g.Err, FetchErr: fetched[name].Err}
	}
	return lags, nil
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
