package lag

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/chunk"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/consumer"
	"klamm/internal/broker/group/streams"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// inspect adds to groups what is ahead of their resting offsets, and who has their partitions. The keys of resting are
// indexes of groups. What is not answered in time stays unknown.
func (r Reader) inspect(ctx context.Context, groups []Group, resting map[int][]klammapi.Position) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	descriptions := map[int]<-chan any{}
	var queries []klammapi.AheadQuery
	firstOf := map[int]int{} // the index of a group's first query
	for _, i := range slices.Sorted(maps.Keys(resting)) {
		firstOf[i] = len(queries)
		for _, p := range resting[i] {
			q := klammapi.AheadQuery{Position: p}
			if p.Offset == noCommit {
				q.Start = &groups[i].start
			}
			queries = append(queries, q)
		}
		switch g := groups[i]; {
		case g.Members == 0:
		case g.Type == group.Consumer:
			descriptions[i] = r.ask(consumer.Describe{Group: g.Name})
		case g.Type == group.Streams:
			descriptions[i] = r.ask(streams.Describe{Group: g.Name})
		default:
			descriptions[i] = r.ask(group.Describe{Group: g.Name})
		}
	}
	ahead := r.ahead(ctx, queries)
	for i, own := range resting {
		groups[i].ahead = make(map[klammapi.Position]*klammapi.Ahead, len(own))
		for n, p := range own {
			groups[i].ahead[p] = ahead[queries[firstOf[i]+n]]
		}
		if description, isAsked := descriptions[i]; isAsked {
			groups[i].owners = ownersIn(await(ctx, description), groups[i].watched())
		}
	}
}

// ownersIn returns the member of each partition in the description of a group, or nil if it does not show them.
func ownersIn(description any, offsets []Offset) map[cluster.TopicPartition]string {
	owners := map[cluster.TopicPartition]string{}
	add := func(member, topic string, partitions []int32) {
		for _, p := range partitions {
			owners[cluster.TopicPartition{Topic: topic, Partition: p}] = member
		}
	}
	switch d := description.(type) {
	case streams.Description:
		return taskOwners(&d, offsets)
	case consumer.Description:
		for _, m := range d.Members {
			for _, t := range m.Assigned {
				add(m.MemberID, t.Name, t.Partitions)
			}
		}
	case group.Description:
		for _, m := range d.Members {
			var assignment kmsg.ConsumerMemberAssignment
			if d.ProtocolType != "consumer" || assignment.ReadFrom(m.Assignment) != nil {
				continue
			}
			for _, t := range assignment.Topics {
				add(m.MemberID, t.Topic, t.Partitions)
			}
		}
	}
	if len(owners) == 0 {
		return nil
	}
	return owners
}

// sizeOfQuery allows for six bytes of JSON for each one of a client's names, and keeps a request to PositionsMax.
func sizeOfQuery(q klammapi.AheadQuery) int {
	size := klammapi.BodyMax/klammapi.PositionsMax + 1
	if q.Start != nil {
		size += 6 * len(q.Start.Client.SortKey())
	}
	return size
}

// ahead asks all leaders at once, so that a silent one does not use up the time of the others.
func (r Reader) ahead(ctx context.Context, queries []klammapi.AheadQuery) map[klammapi.AheadQuery]*klammapi.Ahead {
	byLeader, image := map[cluster.BrokerID][]klammapi.AheadQuery{}, r.Topics.Image()
	for _, at := range queries {
		p, ok := image.Partition(cluster.TopicPartition{Topic: at.Topic, Partition: at.Partition})
		if ok && p.Leader != cluster.NoBroker {
			byLeader[p.Leader] = append(byLeader[p.Leader], at)
		}
	}
	out, mu := map[klammapi.AheadQuery]*klammapi.Ahead{}, sync.Mutex{}
	var all sync.WaitGroup
	for leader, led := range byLeader {
		all.Go(func() {
			client := r.Peers.NewClient()
			defer client.Close()
			for _, some := range chunk.BySize(led, klammapi.BodyMax, sizeOfQuery) {
				var found []*klammapi.Ahead
				if client.Call(ctx, leader, klammapi.AheadPath, some, &found) != nil || len(found) != len(some) {
					return
				}
				mu.Lock()
				for i, at := range some {
					out[at] = found[i]
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return out
}
