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
	moved, cancelled := map[int16][]cluster.TopicPartition{}, []int16{}
	for _, p := range t.Partitions {
		if tp := (cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}); m.targets[tp] == nil {
			cancelled = append(cancelled, p.ErrorCode)
		} else {
			moved[p.ErrorCode] = append(moved[p.ErrorCode], tp)
		}
	}
	for _, code := range slices.Sorted(maps.Keys(moved)) {
		what := fmt.Sprintf("reassign %s in topic %s", m.describe(moved[code]), t.Topic)
		out = append(out, Item{What: what, Topic: t.Topic, Code: code})
	}
	return append(out, byOutcome(t.Topic, len(cancelled), func(i int) int16 { return cancelled[i] }, func(n int) string {
		return fmt.Sprintf("cancel the reassignment of %s of topic %s", partitionCount(n), t.Topic)
	})...)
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

// route returns "0 from brokers 1,2 to 2,3".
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
	if from == nil {
		return fmt.Sprintf("%d to %s%s", tp.Partition, to.Named(), rest)
	}
	return fmt.Sprintf("%d from %s to %s%s", tp.Partition, from.Named(), to, rest)
}
