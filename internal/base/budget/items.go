package budget

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// Item is a piece of state that the broker keeps for a long time. Requests that create state and parts of the broker
// that load it describe it with the same functions, so that it is counted once.
type Item struct {
	hash  uint64
	Bytes int
}

// The approximate memory of items, without names and metadata. It includes the memory for counting them.
const (
	// GroupBytes is that of a group with offsets.
	GroupBytes = 2300
	// OffsetBytes is that of a committed offset.
	OffsetBytes = 300
	// TransactionalIDBytes is that of a transactional id in its coordinator.
	TransactionalIDBytes = 800
	// OpenPartitionBytes is that of a partition of a transaction, also while its marker is written.
	OpenPartitionBytes = 150
	// ProducerBytes is that of a producer in one partition.
	ProducerBytes = 700
)

// FewOpenPartitions is the number of partitions of a transaction that count as part of the transactional id.
const FewOpenPartitions = 16

// GroupItem returns a group with offsets.
func GroupItem(group string) Item { return newItem('g', GroupBytes+len(group), 0, 0, group) }

// OffsetItem returns a committed offset.
func OffsetItem(group, topic string, partition int32, metadata string) Item {
	return newItem('o', OffsetBytes+len(group)+len(metadata), 0, partition, group, topic)
}

// StagedOffsetItem returns an offset of a producer's open transaction.
func StagedOffsetItem(producer int64, group, topic string, partition int32, metadata string) Item {
	return newItem('s', OffsetBytes+len(metadata), producer, partition, group, topic)
}

// TransactionalIDItem returns a transactional id.
func TransactionalIDItem(id string) Item {
	return newItem('t', TransactionalIDBytes+2*len(id), 0, 0, id)
}

// OpenPartitionItem returns a partition of the transaction of a transactional id.
func OpenPartitionItem(id, topic string, partition int32) Item {
	return newItem('a', OpenPartitionBytes, 0, partition, id, topic)
}

// ProducerItem returns the state of a producer in a partition. The transactional id only adds to its size.
func ProducerItem(producer int64, topic string, partition int32, transactionalID string) Item {
	return newItem('p', ProducerBytes+len(transactionalID), producer, partition, topic)
}

var itemSeed = maphash.MakeSeed()

// newItem returns an item. The hash includes the size, rounded to a power of two, so that state that grows is counted
// again.
func newItem(kind byte, bytes int, producer int64, partition int32, names ...string) Item {
	var h maphash.Hash
	h.SetSeed(itemSeed)
	for _, name := range names {
		_, _ = h.WriteString(name)
		_ = h.WriteByte(0)
	}
	tail := [14]byte{kind, byte(bits.Len(uint(bytes)))}
	binary.BigEndian.PutUint32(tail[2:], uint32(partition))
	binary.BigEndian.PutUint64(tail[6:], uint64(producer))
	_, _ = h.Write(tail[:])
	return Item{h.Sum64(), bytes}
}
