package lag

import (
	"slices"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// This file follows the partitions in which a group has no commit. It may have failed at their first record.

// noCommit is the offset of such a partition.
const noCommit = -1

// restartsWithin is a number of samples. It is longer than the five minutes for which Kubernetes lets an application
// wait that crashes in a loop.
const restartsWithin = int(6 * time.Minute / klammapi.TrendEvery)

// uncommitted returns the partitions without a commit, of the topics in which the members of a group have begun without
// one. answer is that to an offsetsRequest.
func (r Reader) uncommitted(name string, answer any) (start klammapi.GroupStart, out []Offset) {
	result, ok := answer.(group.FetchOffsetsResult)
	if !ok || result.Err != cluster.None || r.startOf == nil {
		return start, nil
	}
	if start = r.startOf(name); len(start.Topics) == 0 {
		return start, nil
	}
	committed := make(map[cluster.TopicPartition]bool, len(result.Offsets))
	for _, o := range result.Offsets {
		committed[o.TopicPartition] = o.Offset >= 0 || o.Err != cluster.None
	}
	for _, name := range start.Topics {
		topic, exists := r.Topics.Image().Topic(name)
		if !exists {
			continue
		}
		for _, p := range topic.Partitions {
			if tp := (cluster.TopicPartition{Topic: name, Partition: p.Index}); !committed[tp] {
				out = append(out, Offset{tp, noCommit, -1})
			}
		}
	}
	return start, out
}

// watched returns the partitions of a group, with or without a commit.
func (g Group) watched() []Offset {
	if len(g.uncommitted) == 0 {
		return g.Offsets
	}
	return slices.Concat(g.Offsets, g.uncommitted)
}

// restarts notices consumers that begin again and again without an offset. One that crashes at its first record is a
// member for too short a time to be in a sample.
type restarts struct {
	count          int // of the last sample
	last, previous int // the samples in which it has grown
}

func (r *restarts) note(count, now int) {
	if count > r.count && r.count > 0 {
		r.last, r.previous = now, r.last
	}
	r.count = count
}

func (r *restarts) goOn(now int) bool {
	return r.previous > 0 && now-r.last <= restartsWithin && r.last-r.previous <= restartsWithin
}
