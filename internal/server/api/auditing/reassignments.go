package auditing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// An entry names this many partitions, and this many replicas of each. A client chooses both numbers.
const partitionsNamed, replicasNamed = 3, 10

// PartitionsMoved describes the partitions that a request has moved. It has no Undo: a cancellation only works until
// the move is complete.
func PartitionsMoved(b *Broker, r *wire.Request) func(wire.Response) []Item {
	m := reassignments{targets: map[cluster.TopicPartition][]int32{}}
	for _, t := range r.Msg.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
		for _, p := range t.Partitions {
			m.targets[cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Replicas
		}
	}
	if b.Allows(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		m.before = b.Cache.Image()
	}
	return func(answer wire.Response) (out []Item) {
		resp := answer.(*kmsg.AlterPartitionAssignmentsResponse)
		if resp.ErrorCode != 0 {
			return []Item{{What: "reassign partitions", Code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			out = append(out, m.items(t)...)
		}
		return out
	}
}

// reassignments are those of one request.
type reassignments struct {
	targets map[cluster.TopicPartition][]int32 // nil cancels
	before  *metadata.Image                    // nil if the client may not reassign
}

// items returns the reassignments and the cancellations of a topic, with one item for each outcome.
func (m reassignments) items(t kmsg.AlterPartitionAssignmentsResponseTopic) (out []Item) {
	moved, cancelled := map[int16][]cluster.TopicPartition{}, map[int16][]cluster.TopicPartition{}
	for _, p := range t.Partitions {
		if tp := (cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}); m.targets[tp] == nil {
			cancelled[p.ErrorCode] = append(cancelled[p.ErrorCode], tp)
		} else {
			moved[p.ErrorCode] = append(moved[p.ErrorCode], tp)
		}
	}
	add := func(verb string, byCode map[int16][]cluster.TopicPartition) {
		for _, code := range slices.Sorted(maps.Keys(byCode)) {
			what := fmt.Sprintf("%s %s in topic %s", verb, m.describe(byCode[code]), t.Topic)
			out = append(out, Item{What: what, Topic: t.Topic, Code: code})
		}
	}
	add("reassign", moved)
	add("cancel the reassignment of", cancelled)
	return out
}

func (m reassignments) describe(partitions []cluster.TopicPartition) string {
	if len(partitions) == 1 {
		return "partition " + m.route(partitions[0])
	}
	slices.SortFunc(partitions, func(a, b cluster.TopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	var routes []string
	for _, tp := range partitions[:min(len(partitions), partitionsNamed)] {
		routes = append(routes, m.route(tp))
	}
	if more := len(partitions) - len(routes); more > 0 {
		routes = append(routes, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%s (%s)", partitionCount(len(partitions)), strings.Join(routes, "; "))
}

// route returns "0 from brokers 1,2 to 2,3". For a cancellation it returns "0 on brokers 1,2,3", since the metadata
// does not tell the old replicas from the new ones.
func (m reassignments) route(tp cluster.TopicPartition) string {
	to, rest := klammapi.Brokers(m.targets[tp]), ""
	if len(to) > replicasNamed {
		to, rest = to[:replicasNamed], ",..."
	}
	var from klammapi.Brokers
	if m.before != nil {
		if p, known := m.before.Partition(tp); known {
			for _, id := range p.Replicas {
				from = append(from, int32(id))
			}
		}
	}
	switch {
	case to == nil && from == nil:
		return fmt.Sprint(tp.Partition)
	case to == nil:
		return fmt.Sprintf("%d on %s", tp.Partition, from.Named())
	case from == nil:
		return fmt.Sprintf("%d to %s%s", tp.Partition, to.Named(), rest)
	}
	return fmt.Sprintf("%d from %s to %s%s", tp.Partition, from.Named(), to, rest)
}
