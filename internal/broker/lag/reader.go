// Package lag measures how far the groups that this broker coordinates are behind, now and in the last hour, and
// notices the partitions in which they are stuck.
package lag

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// readTimeout limits Read for all groups together.
const readTimeout = 2 * time.Second

// Coordinator is the part of the group coordinator that Reader uses.
type Coordinator interface {
	List(states []string, done func(group.ListResult))
	Ask(client string, r group.Request, done func(any))
}

// Reader reads the offsets of groups and the ends of their partitions.
type Reader struct {
	Groups Coordinator
	Logs   *commitlog.Manager
	Topics *metadata.Cache
	Peers  peers.Network // for the leaders of partitions that have no replica here

	startOf func(group string) klammapi.GroupStart // only set by a History
}

// Group is a group with committed offsets.
type Group struct {
	Name       string
	Generation int32
	Members    int
	Committed  klammapi.Age // see klammapi.Group
	Offsets    []Offset
	Type       group.Type

	// Only a History sets these.
	start       klammapi.GroupStart
	uncommitted []Offset
	// It only sets these for groups with an offset that rests.
	owners map[cluster.TopicPartition]string // the ids of the members; nil if unknown
	ahead  map[klammapi.Position]*klammapi.Ahead
}

// Offset is the position of a group in one partition.
type Offset struct {
	cluster.TopicPartition
	Next int64 // committed; for a share group, End less the records that are not done
	End  int64 // -1 if unknown
}

func (o Offset) position() klammapi.Position {
	return klammapi.Position{Topic: o.Topic, Partition: o.Partition, Offset: o.Next}
}

// Read returns those of the first groupsMax groups, by name, that have offsets. It skips groups whose offsets would
// exceed offsetsMax in all.
func (r Reader) Read(ctx context.Context, groupsMax, offsetsMax int) []Group {
	groups, _ := r.read(ctx, groupsMax, offsetsMax)
	return groups
}

// read is like Read. complete is false if groups may be missing because the coordinator was slow or is still loading.
func (r Reader) read(ctx context.Context, groupsMax, offsetsMax int) (groups []Group, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	groups, undone, complete := r.offsets(ctx, groupsMax, offsetsMax)
	r.fillEnds(ctx, groups, commitlog.LatestTimestamp)
	for i, lags := range undone {
		for j, lag := range lags {
			if o := &groups[i].Offsets[j]; lag >= 0 {
				o.Next = max(o.Next, o.End-lag)
			}
		}
	}
	return groups, complete
}

// ReadStarts returns the offsets of all groups in some topics, with the log start offset in place of End.
func (r Reader) ReadStarts(ctx context.Context, wanted func(topic string) bool) []Group {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	groups, _, _ := r.offsets(ctx, math.MaxInt, math.MaxInt)
	for i, g := range groups {
		groups[i].Offsets = slices.DeleteFunc(g.Offsets, func(o Offset) bool { return !wanted(o.Topic) })
	}
	r.fillEnds(ctx, groups, commitlog.EarliestTimestamp)
	return groups
}

// offsets reads the offsets of groups. undone is parallel to groups; see offsetsIn.
func (r Reader) offsets(ctx context.Context, groupsMax, offsetsMax int) (groups []Group, undone [][]int64, complete bool) {
	list := r.list(ctx)
	listed := list.Groups[:min(len(list.Groups), groupsMax)]
	// All groups are asked at once, because each request waits for those of clients.
	answers := make([]<-chan any, len(listed))
	for i, g := range listed {
		answers[i] = r.ask(offsetsRequest(g))
	}
	uncommittedMax := uncommittedRead
	for i, g := range listed {
		answer := await(ctx, answers[i])
		offsets, lags := offsetsIn(answer)
		start, uncommitted := r.uncommitted(g.Group, answer)
		if len(uncommitted) > uncommittedMax { // they must not displace the commits of other groups
			uncommitted = nil
		}
		if len(offsets)+len(uncommitted) > 0 && len(offsets) <= offsetsMax {
			groups = append(groups, Group{Name: g.Group, Generation: g.Generation, Members: g.Members,
				Committed: committedOf(g), Offsets: offsets, Type: g.Type, start: start, uncommitted: uncommitted})
			undone = append(undone, lags)
			offsetsMax, uncommittedMax = offsetsMax-len(offsets), uncommittedMax-len(uncommitted)
		}
	}
	return groups, undone, ctx.Err() == nil && list.Err == cluster.None
}

func (r Reader) ask(request group.Request) <-chan any {
	answer := make(chan any, 1)
	r.Groups.Ask("", request, func(v any) { answer <- v })
	return answer
}

func (r Reader) list(ctx context.Context) group.ListResult {
	all := make(chan group.ListResult, 1)
	r.Groups.List(nil, func(v group.ListResult) { all <- v })
	return await(ctx, all)
}

// committedOf returns the value for klammapi.Group.Committed.
func committedOf(g group.Overview) klammapi.Age {
	if int64(g.SinceCommit) > klammapi.RunningFor.Milliseconds() {
		return 0
	}
	return klammapi.Age(g.SinceCommit)
}

func offsetsRequest(g group.Overview) group.Request {
	if g.Type != group.Share {
		return group.FetchOffsets{Group: g.Group, All: true}
	}
	r := share.DescribeOffsets{All: true}
	r.Group = g.Group
	return r
}

// await returns the answer to a request, or the zero value if there is none when ctx ends.
func await[T any](ctx context.Context, answered <-chan T) (answer T) {
	if len(answered) > 0 {
		return <-answered
	}
	select {
	case answer = <-answered:
	case <-ctx.Done():
	}
	return answer
}

// offsetsIn returns the offsets in the answer to an offsetsRequest. For a share group it also returns the number of
// records after each that are not done, or -1 if that is unknown. An error has no offsets.
func offsetsIn(answer any) (out []Offset, undone []int64) {
	switch result := answer.(type) {
	case group.FetchOffsetsResult:
		for _, o := range result.Offsets {
			if o.Err == cluster.None && o.Offset >= 0 {
				out = append(out, Offset{o.TopicPartition, o.Offset, -1})
			}
		}
	case share.OffsetsResult:
		for _, o := range result.Offsets {
			if !o.Err.Failed() && o.StartOffset >= 0 {
				out, undone = append(out, Offset{o.TopicPartition, o.StartOffset, -1}), append(undone, o.Lag)
			}
		}
	}
	return out, undone
}

// fillEnds reads the end offsets of the partitions, from the replica here if there is one, else from the leader. With
// EarliestTimestamp it reads the leader's start offsets.
func (r Reader) fillEnds(ctx context.Context, groups []Group, timestamp int64) {
	ends := map[cluster.TopicPartition]int64{}
	elsewhere := map[cluster.BrokerID][]cluster.TopicPartition{}
	image := r.Topics.Image()
	for _, g := range groups {
		for _, o := range g.watched() {
			tp := o.TopicPartition
			if _, known := ends[tp]; known {
				continue
			}
			ends[tp] = -1
			if log, ok := r.Logs.Get(tp); ok && timestamp == commitlog.LatestTimestamp {
				ends[tp] = log.HighWatermark()
			} else if p, ok := image.Partition(tp); ok && p.Leader != cluster.NoBroker {
				elsewhere[p.Leader] = append(elsewhere[p.Leader], tp)
			}
		}
	}
	for leader, partitions := range elsewhere {
		r.askLeader(ctx, leader, consumerID, partitions, timestamp, ends)
	}
	for _, g := range groups {
		for i, o := range g.Offsets {
			g.Offsets[i].End = ends[o.TopicPartition]
		}
		for i, o := range g.uncommitted {
			g.uncommitted[i].End = ends[o.TopicPartition]
		}
	}
}

// floorsTogether limits the partitions in one request of Floors.
const floorsTogether = 10_000

// Floors asks the leaders of partitions for the first offsets that they have, including hidden records. Only a broker
// gets these, so it names itself. The result lacks the partitions without an answer.
func (r Reader) Floors(ctx context.Context, self cluster.BrokerID, partitions []cluster.TopicPartition) map[cluster.TopicPartition]int64 {
	floors, byLeader := map[cluster.TopicPartition]int64{}, map[cluster.BrokerID][]cluster.TopicPartition{}
	image := r.Topics.Image()
	for _, tp := range partitions {
		if p, ok := image.Partition(tp); ok && p.Leader != cluster.NoBroker {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	for leader, all := range byLeader {
		for some := range slices.Chunk(all, floorsTogether) {
			ctx, cancel := context.WithTimeout(ctx, readTimeout)
			r.askLeader(ctx, leader, self, some, commitlog.EarliestTimestamp, floors)
			cancel()
		}
	}
	return floors
}

// Starts is like Floors for the log start offsets, which is what a consumer gets.
func (r Reader) Starts(ctx context.Context, partitions []cluster.TopicPartition) map[cluster.TopicPartition]int64 {
	return r.Floors(ctx, consumerID, partitions)
}

// consumerID is the replica id of a client.
const consumerID = -1

// askLeader adds the offsets that a broker lists to ends.
func (r Reader) askLeader(ctx context.Context, leader, replica cluster.BrokerID, partitions []cluster.TopicPartition,
	timestamp int64, ends map[cluster.TopicPartition]int64) {
	client := r.Peers.NewClient()
	defer client.Close()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 2, int32(replica) // every broker of a cluster knows version 2
	var topics cluster.Grouped[kmsg.ListOffsetsRequestTopic]
	for _, tp := range partitions {
		t := topics.Topic(tp.Topic, func() kmsg.ListOffsetsRequestTopic { return kmsg.ListOffsetsRequestTopic{Topic: tp.Topic} })
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = tp.Partition, timestamp
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = topics.Topics
	resp, err := client.Send(ctx, leader, req)
	if err != nil {
		return
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				ends[cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
}
