package api

import (
	"strings"
	"sync"

	"klamm/internal/base/clock"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
)

// A consumer that assigns its partitions itself is no member, so no reset can take them from it. It keeps its position
// when a restored topic takes the name of the one that it reads, and when the cluster comes back from the backup. If it
// committed that position, its group would skip records even after a restart. So a commit without membership is refused
// until its sender has fetched the offset again. Its connection is all that identifies the sender.

// positionsMax limits the partitions that a connection remembers, and those of producerFetches.
const positionsMax = 10_000

// Restores has the partitions that were recently restored from the backup; see lostend.Register.
type Restores interface {
	HasRestores() bool
	Restored(cluster.TopicPartition, cluster.TopicID) *cluster.LostEnd
}

// positions is what a connection has shown of the origin of its positions.
type positions struct {
	mu sync.Mutex
	of map[cluster.TopicPartition]*position
	// fetchedAll stands for position.isFetched in all partitions.
	fetchedAll bool
	isWarned   bool
}

type position struct {
	// topicID is the topic of the last commit without membership since the offset was fetched, or zero. committedAt is
	// the time of that commit, by clock.Nanos.
	topicID     cluster.TopicID
	committedAt int64
	// isFetched is set if the offset was fetched after a restore from the backup.
	isFetched bool
}

type positionsKey struct{}

func positionsOf(conn *wire.Conn) *positions {
	v, known := conn.Values.Load(positionsKey{})
	if !known {
		v, _ = conn.Values.LoadOrStore(positionsKey{}, &positions{of: map[cluster.TopicPartition]*position{}})
	}
	return v.(*positions)
}

// setLocked reports whether there is room for the partition.
func (p *positions) setLocked(tp cluster.TopicPartition, to position) bool {
	if _, known := p.of[tp]; !known && len(p.of) >= positionsMax {
		return false
	}
	p.of[tp] = &to
	return true
}

// checkPosition looks at an offset without membership, and reports whether it may go to the coordinator. topic is that
// of the offset.
func (c *offsetCommit) checkPosition(topic *metadata.Topic, o *group.CommitOffset) bool {
	if c.positions == nil {
		c.positions, c.checkedAt = positionsOf(c.r.Conn), clock.Nanos()
	}
	tp, p := cluster.TopicPartition{Topic: topic.Name, Partition: o.Partition}, c.positions
	p.mu.Lock()
	defer p.mu.Unlock()
	var last position
	known := p.of[tp]
	if known != nil {
		last = *known
	}
	isOfOtherTopic := !last.topicID.IsZero() && last.topicID != topic.ID && topic.MayBeRestored()
	// A producer never fetches offsets. Its consumer does, on another connection.
	fetch := producerFetch{c.Group, c.Client.Host, topic.ID, o.Partition}
	if isOfOtherTopic && (c.Txn == nil || c.h.producerFetches.at(fetch) <= last.committedAt) {
		return false
	}
	if known != nil {
		known.topicID, known.committedAt = topic.ID, c.checkedAt
	} else {
		p.setLocked(tp, position{topicID: topic.ID, committedAt: c.checkedAt})
	}
	// The restore has ended the transactions of the lost cluster.
	if c.Txn == nil && !c.ByOperator && !last.isFetched && !p.fetchedAll && c.h.d.Restores != nil {
		lost := c.h.d.Restores.Restored(tp, o.TopicID)
		if lost != nil && lost.MayHaveHad(o.TopicID, o.Offset, o.LeaderEpoch) {
			o.DoubtedBeyond = lost
		}
	}
	return true
}

// notePositionsFetched lets a connection commit again for the partitions whose offsets it asks for.
func (h *Handlers) notePositionsFetched(conn *wire.Conn, e *group.FetchOffsets) {
	im := h.d.Cache.Image()
	for _, tp := range e.Partitions {
		if topic, exists := im.Topic(tp.Topic); exists && topic.MayBeRestored() {
			h.producerFetches.note(producerFetch{e.Group, e.Client.Host, topic.ID, tp.Partition})
		}
	}
	_, hasCommitted := conn.Values.Load(positionsKey{})
	hasRestores := h.d.Restores != nil && h.d.Restores.HasRestores()
	if !hasCommitted && !hasRestores {
		return
	}
	p := positionsOf(conn)
	p.mu.Lock()
	defer p.mu.Unlock()
	if e.All {
		clear(p.of)
		p.fetchedAll = p.fetchedAll || hasRestores
	}
	for _, tp := range e.Partitions {
		if !hasRestores || !h.partitionExists(tp) {
			delete(p.of, tp)
		} else if !p.setLocked(tp, position{isFetched: true}) {
			p.fetchedAll = true
		}
	}
}

// producerFetch is a partition of a restored topic whose offset a group has fetched from a host.
type producerFetch struct {
	group, host string
	topicID     cluster.TopicID
	partition   int32
}

// producerFetches has the times of such fetches, by clock.Nanos. It forgets all when it is full. A producer is then
// refused until its consumer fetches again, which follows the abort of its transaction.
type producerFetches struct {
	mu    sync.Mutex
	times map[producerFetch]int64
	bytes int // of the names
}

// producerFetchBytes limits producerFetches.bytes, because a group id can have 32 KiB.
const producerFetchBytes = 1 << 20

func (f *producerFetches) note(key producerFetch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.times[key]; !known {
		if f.times == nil || len(f.times) >= positionsMax || f.bytes >= producerFetchBytes {
			f.times, f.bytes = map[producerFetch]int64{}, 0
		}
		f.bytes += len(key.group)
	}
	f.times[key] = clock.Nanos()
}

// at returns 0 if the partition was not fetched.
func (f *producerFetches) at(key producerFetch) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.times[key]
}

// senderOf identifies the sender of a request for the coordinator.
func senderOf(r *wire.Request) group.Client {
	return group.Client{ID: r.ClientID, Host: r.Conn.RemoteHost()}
}

// isOperator recognizes klamm's tools and Kafka's admin client, whose commits are offset resets.
func isOperator(r *wire.Request) bool {
	software, _ := r.Conn.ClientSoftware()
	return software == klammapi.Software || strings.HasPrefix(r.ClientID, "adminclient-")
}

// explainRefusal logs once for each connection, because the error code tells the client nothing about the cause.
func (c *offsetCommit) explainRefusal(o group.CommitOffset) {
	p := positionsOf(c.r.Conn)
	p.mu.Lock()
	isWarned := p.isWarned
	p.isWarned = true
	p.mu.Unlock()
	if isWarned {
		return
	}
	text := "refused an offset that may be a position from before the restore. Restart the consumer"
	if o.DoubtedBeyond != nil {
		text += ". If no consumer of that time runs, `klamm partition losses --dismiss` ends this check"
	}
	c.h.d.Log.Warn(text, "group", c.Group, "partition", o.TopicPartition.String(), "offset", o.Offset, "client", c.r.ClientID)
}
