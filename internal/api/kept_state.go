package api

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"strconv"
	"sync"
	"time"

	"klamm/internal/cluster"
	"klamm/internal/group"
	"klamm/internal/record"
	"klamm/internal/replica"
	"klamm/internal/txn/verifier"
	"klamm/internal/wire"
)

// keptState counts state that the broker keeps for days: committed offsets, transactional ids and producers. Each item
// is charged once to the client that created it, for as long as it is kept. After that time, the next use charges it
// again.
type keptState struct {
	seed maphash.Seed
	mu   sync.Mutex
	has  map[uint64]struct{} // hashes of the counted items
}

func newKeptState() *keptState {
	return &keptState{seed: maphash.MakeSeed(), has: map[uint64]struct{}{}}
}

// keptItem is one piece of state.
type keptItem struct {
	hash  uint64
	bytes int
}

// item returns the item with a name. The hash includes the size, rounded to a power of two, so that state that grows is
// counted again.
func (k *keptState) item(bytes int, number int32, names ...string) keptItem {
	var h maphash.Hash
	h.SetSeed(k.seed)
	for _, name := range names {
		_, _ = h.WriteString(name)
		_ = h.WriteByte(0)
	}
	var tail [5]byte
	binary.BigEndian.PutUint32(tail[:], uint32(number))
	tail[4] = byte(bits.Len(uint(bytes)))
	_, _ = h.Write(tail[:])
	return keptItem{h.Sum64(), bytes}
}

// await waits until the client may add the items that are not counted yet. It returns false if that takes too long;
// then the request is closed.
func (k *keptState) await(r *wire.Request, items []keptItem, keep time.Duration) bool {
	size := 0
	added := k.count(items)
	if len(added) == 0 {
		return true
	}
	for _, i := range added {
		size += items[i].bytes
	}
	forget := k.forgets(items, added)
	if !r.AwaitState(size, keep, nil) {
		forget()
		return false
	}
	time.AfterFunc(keep, forget)
	return true
}

// count marks the items as counted. It returns the places of those that were not.
func (k *keptState) count(items []keptItem) (added []int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range items {
		if _, counted := k.has[items[i].hash]; !counted {
			k.has[items[i].hash] = struct{}{}
			added = append(added, i)
		}
	}
	return added
}

// forgets returns a function that marks the items in these places as not counted.
func (k *keptState) forgets(items []keptItem, places []int) func() {
	hashes := make([]uint64, len(places))
	for i, at := range places {
		hashes[i] = items[at].hash
	}
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		for _, hash := range hashes {
			delete(k.has, hash)
		}
	}
}

// The approximate memory of an offset and of a transactional id in coordinators and keptState, without names and
// metadata, and that of a producer in one partition.
const (
	offsetStateBytes        = 300
	transactionalStateBytes = 800
	producerStateBytes      = 700
)

// awaitOffsets waits until the client may add the state of new offsets of a group.
func (h *Handlers) awaitOffsets(r *wire.Request, e *group.Commit) bool {
	items := make([]keptItem, len(e.Offsets))
	for i := range items {
		o := &e.Offsets[i]
		items[i] = h.kept.item(offsetStateBytes+len(e.Group)+len(o.Metadata), o.Partition, e.Group, o.Topic)
	}
	return h.kept.await(r, items, h.d.Config.Broker().OffsetsRetention)
}

// awaitTransactionalID waits until the client may add the state of a new transactional id.
func (h *Handlers) awaitTransactionalID(r *wire.Request, id string) bool {
	item := h.kept.item(transactionalStateBytes+2*len(id), -1, id)
	return h.kept.await(r, []keptItem{item}, h.d.Config.Broker().TransactionalIDExpiration)
}

// awaitProducer waits until the client may add the state of the producer of a batch. A producer that begins again with
// a later epoch replaces its state. Java clients from 4.0 do that in each transaction.
func (h *Handlers) awaitProducer(r *wire.Request, part *replica.AppendPartition) bool {
	b, _ := record.ParseHeader(part.Records) // the log has checked the batch
	return h.kept.await(r, []keptItem{h.producerItem(part.TP, b.ProducerID, "")}, h.d.Config.Broker().ProducerIDExpiration)
}

// awaitGuards waits until the client may keep the guards of a transaction. A log keeps a guard and its transactional id
// as long as a producer, also if the coordinator does not confirm the transaction.
func (h *Handlers) awaitGuards(r *wire.Request, q *verifier.Question) bool {
	items := make([]keptItem, len(q.Partitions))
	for i, tp := range q.Partitions {
		items[i] = h.producerItem(tp, q.ProducerID, q.TransactionalID)
	}
	return h.kept.await(r, items, h.d.Config.Broker().ProducerIDExpiration)
}

// producerItem returns the state of a producer in a partition. The transactional id only adds to its size.
func (h *Handlers) producerItem(tp cluster.TopicPartition, producerID int64, transactionalID string) keptItem {
	return h.kept.item(producerStateBytes+len(transactionalID), tp.Partition, "producer", strconv.FormatInt(producerID, 36), tp.Topic)
}
