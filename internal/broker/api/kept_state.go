package api

import (
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/group"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/txn/verifier"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// The broker keeps some state for days: committed offsets, transactional ids and producers. Each item is charged once
// to the client that created it, for the time after which unused state expires. If it stays longer, the next use
// charges it again, or a budget.Keeper counts it.

// awaitItems waits until the client may add the items that are not counted yet. It returns false if that takes too
// long; then the request is closed.
func (h *Handlers) awaitItems(r *wire.Request, keep time.Duration, items ...budget.Item) bool {
	size := 0
	added := h.kept.Mark(items...)
	if len(added) == 0 {
		return true
	}
	for _, i := range added {
		size += items[i].Bytes
	}
	forget := h.kept.Forgets(items, added)
	if !r.AwaitState(size, keep, nil) {
		forget()
		return false
	}
	time.AfterFunc(keep, forget)
	return true
}

// awaitOffsets waits until the client may add the state of new offsets of a group. Each open transaction has offsets of
// its own.
func (h *Handlers) awaitOffsets(r *wire.Request, e *group.Commit) bool {
	items := make([]budget.Item, len(e.Offsets), len(e.Offsets)+1)
	for i := range items {
		o := &e.Offsets[i]
		items[i] = budget.OffsetItem(e.Group, o.Topic, o.Partition, o.Metadata)
	}
	if !h.awaitItems(r, h.d.Config.Broker().OffsetsRetention, append(items, budget.GroupItem(e.Group))...) {
		return false
	}
	if e.Txn == nil {
		return true
	}
	for i := range items {
		o := &e.Offsets[i]
		items[i] = budget.StagedOffsetItem(e.Txn.ID, e.Group, o.Topic, o.Partition, o.Metadata)
	}
	return h.awaitItems(r, h.d.Config.Broker().TransactionMaxTimeout, items...)
}

// awaitTransactionalID waits until the client may add the state of a new transactional id.
func (h *Handlers) awaitTransactionalID(r *wire.Request, id string) bool {
	return h.awaitItems(r, h.d.Config.Broker().TransactionalIDExpiration, budget.TransactionalIDItem(id))
}

// awaitProducer waits until the client may add the state of the producer of a batch. A producer that begins again with
// a later epoch replaces its state. Java clients from 4.0 do that in each transaction.
func (h *Handlers) awaitProducer(r *wire.Request, part *replica.AppendPartition) bool {
	b, _ := record.ParseHeader(part.Records) // the log has checked the batch
	return h.awaitItems(r, h.d.Config.Broker().ProducerIDExpiration, budget.ProducerItem(b.ProducerID, part.TP.Topic, part.TP.Partition, ""))
}

// awaitGuards waits until the client may keep the guards of a transaction. A log keeps a guard and its transactional id
// as long as a producer, also if the coordinator does not confirm the transaction.
func (h *Handlers) awaitGuards(r *wire.Request, q *verifier.Question) bool {
	items := make([]budget.Item, len(q.Partitions))
	for i, tp := range q.Partitions {
		items[i] = budget.ProducerItem(q.ProducerID, tp.Topic, tp.Partition, q.TransactionalID)
	}
	return h.awaitItems(r, h.d.Config.Broker().ProducerIDExpiration, items...)
}
