package api

import (
	"context"
	"slices"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

const (
	// openTopicBytes is the approximate memory of a topic in a transaction, without its name.
	openTopicBytes = 100
	// openPartitionsCheck is the time between two checks whether the transaction still has the partitions.
	openPartitionsCheck = 30 * time.Second
)

// openPartitions are partitions that a client has added to a transaction, and that count for the client. The
// coordinator keeps them until the transaction ends.
type openPartitions struct {
	coordinator TransactionCoordinator
	id          string
	partitions  []cluster.TopicPartition
	forget      func() // the next transaction with these partitions counts them again
	isForgotten bool
}

// awaitOpenPartitions waits until the client may add partitions to its transaction. It returns an error code for the
// client if the coordinator does not answer. isClosed is set if the wait takes too long; then the request is closed.
func (h *Handlers) awaitOpenPartitions(ctx context.Context, r *wire.Request, id string, parts []txn.Partition) (code cluster.ErrorCode, isClosed bool) {
	described := make(chan txn.Description, 1)
	h.d.TxnCoordinator.Ask(r.Conn.Client(), txn.Describe{ID: id}, func(v any) { described <- v.(txn.Description) })
	var now txn.Description
	resume := r.PauseTurn()
	select {
	case now = <-described:
		resume()
	case <-ctx.Done():
		return cluster.CoordinatorNotAvailable, false
	}
	switch {
	case now.Err != cluster.None && now.Err != cluster.TransactionalIDNotFound: // the id may be about to be stored
		return now.Err, false
	case len(now.Partitions)+len(parts) <= budget.FewOpenPartitions:
		return cluster.None, false
	}
	items := make([]budget.Item, len(parts))
	for i, p := range parts {
		items[i] = budget.OpenPartitionItem(id, p.Topic, p.Partition)
	}
	added := h.kept.Mark(items...)
	if len(added) == 0 {
		return cluster.None, false
	}
	o := &openPartitions{coordinator: h.d.TxnCoordinator, id: id, forget: h.kept.Forgets(items, added)}
	size := len(added) * budget.OpenPartitionBytes
	for i, at := range added {
		o.partitions = append(o.partitions, parts[at].TopicPartition)
		if i == 0 || o.partitions[i-1].Topic != parts[at].Topic {
			size += openTopicBytes + len(parts[at].Topic)
		}
	}
	if !r.AwaitState(size, openPartitionsCheck, o.isKept) {
		o.forget()
		return cluster.None, true
	}
	return cluster.None, false
}

// isKept reports to answer whether the coordinator still has any of the partitions. If it has none, they count until
// the next check, because a request that relies on their being counted may be in progress.
func (o *openPartitions) isKept(answer func(bool)) {
	o.coordinator.Ask("", txn.Describe{ID: o.id}, func(v any) {
		now := v.(txn.Description)
		isUnknown := now.Err == cluster.CoordinatorNotAvailable || now.Err == cluster.CoordinatorLoadInProgress
		switch {
		case isUnknown || slices.ContainsFunc(o.partitions, func(tp cluster.TopicPartition) bool {
			_, found := slices.BinarySearchFunc(now.Partitions, tp, cluster.TopicPartition.Compare)
			return found
		}):
			answer(true)
		case !o.isForgotten:
			o.isForgotten = true
			o.forget()
			answer(true)
		default:
			answer(false)
		}
	})
}
