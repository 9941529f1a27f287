package api

import (
	"sync"

	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// A consumer that assigns its partitions itself is no member, so group.Rejoin cannot make it fetch its offsets again.
// If a restored topic takes the name of the one that it reads, it keeps its positions. It must not commit them, or its
// group would skip records even after a restart. Its connection is all that identifies it.

// positionsMax limits the partitions that a connection remembers.
const positionsMax = 10_000

// positions has the topics to which a connection has committed without membership, since it has fetched their offsets.
type positions struct {
	mu  sync.Mutex
	ids map[cluster.TopicPartition]cluster.TopicID
}

type positionsKey struct{}

// isStalePosition notes a commit without membership, and reports whether its offset is one of an earlier topic.
func isStalePosition(conn *wire.Conn, im *metadata.Image, o *group.CommitOffset) bool {
	topic, exists := im.Topic(o.Topic)
	if !exists {
		return false
	}
	v, known := conn.Values.Load(positionsKey{})
	if !known {
		v, _ = conn.Values.LoadOrStore(positionsKey{}, &positions{ids: map[cluster.TopicPartition]cluster.TopicID{}})
	}
	p := v.(*positions)
	p.mu.Lock()
	defer p.mu.Unlock()
	before, known := p.ids[o.TopicPartition]
	if !before.IsZero() && before != topic.ID && topic.MayBeRestored() {
		return true
	}
	if known || len(p.ids) < positionsMax {
		p.ids[cluster.TopicPartition{Topic: topic.Name, Partition: o.Partition}] = topic.ID
	}
	return false
}

// notePositionsFetched lets a connection commit again for the partitions whose offsets it asks for.
func notePositionsFetched(conn *wire.Conn, e *group.FetchOffsets) {
	v, known := conn.Values.Load(positionsKey{})
	if !known {
		return
	}
	p := v.(*positions)
	p.mu.Lock()
	defer p.mu.Unlock()
	if e.All {
		clear(p.ids)
	}
	for _, tp := range e.Partitions {
		delete(p.ids, tp)
	}
}
