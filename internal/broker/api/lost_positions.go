package api

import (
	"strings"
	"sync"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
)

// After a restore from the backup, new records get the offsets beyond the restore point again. A consumer without
// membership that has outlived the lost cluster still has such an offset as its position. If it committed that, its
// group would skip records. So the first commit of a group beyond the point needs a sign that its position is new.
//
// An old leader epoch is no sign of the opposite, because some clients always commit the one that they have fetched.

// fetchedSince has the partitions whose offsets a connection has fetched after their restore.
type fetchedSince struct {
	mu         sync.Mutex
	all        bool
	partitions map[cluster.TopicPartition]bool
}

type fetchedSinceKey struct{}

func (f *fetchedSince) has(tp cluster.TopicPartition) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.all || f.partitions[tp]
}

func (h *Handlers) noteFetchedSinceRestore(conn *wire.Conn, e *group.FetchOffsets) {
	if h.d.Restores == nil || !h.d.Restores.HasRestores() {
		return
	}
	v, _ := conn.Values.LoadOrStore(fetchedSinceKey{}, &fetchedSince{partitions: map[cluster.TopicPartition]bool{}})
	f := v.(*fetchedSince)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = f.all || e.All || len(f.partitions)+len(e.Partitions) > positionsMax
	for _, tp := range e.Partitions {
		if !f.all && h.partitionExists(tp) {
			f.partitions[tp] = true
		}
	}
}

// doubtedBeyond returns the value of the field with that name. Members have joined again since the restore, and the
// restore has ended the transactions of the lost cluster.
func (c *offsetCommit) doubtedBeyond(o *group.CommitOffset) *cluster.LostEnd {
	if c.Generation >= 0 || c.Txn != nil || c.h.d.Restores == nil {
		return nil
	}
	lost := c.h.d.Restores.Restored(o.TopicPartition, o.TopicID)
	if lost == nil || o.Offset <= lost.End || cluster.LeaderEpoch(o.LeaderEpoch) >= lost.Epoch || isOperator(c.r) {
		return nil
	}
	if f, ok := c.r.Conn.Values.Load(fetchedSinceKey{}); ok && f.(*fetchedSince).has(o.TopicPartition) {
		return nil
	}
	return lost
}

// isOperator recognizes klamm's tools and Kafka's admin client, whose commits are offset resets.
func isOperator(r *wire.Request) bool {
	software, _ := r.Conn.ClientSoftware()
	return software == klammapi.Software || strings.HasPrefix(r.ClientID, "adminclient-")
}

// Restores has the partitions that were recently restored from the backup; see lostend.Register.
type Restores interface {
	HasRestores() bool
	Restored(cluster.TopicPartition, cluster.TopicID) *cluster.LostEnd
}

type warnedOfPositionKey struct{}

// explainRefusal logs once for each connection, because the error code tells the client nothing about the cause.
func (c *offsetCommit) explainRefusal(o group.CommitOffset) {
	if _, warned := c.r.Conn.Values.LoadOrStore(warnedOfPositionKey{}, true); !warned {
		c.h.d.Log.Warn("refused an offset that may be a position from before the restore. Restart the consumer. If no "+
			"consumer of that time runs, `klamm partition losses --dismiss` ends this check", "group", c.Group,
			"partition", o.TopicPartition.String(), "offset", o.Offset, "client", c.r.ClientID)
	}
}
