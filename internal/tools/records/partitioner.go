package records

import (
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/recordfile"
)

// Partitioner is a way to choose the partition of a record.
type Partitioner string

// The partitioners.
const (
	SamePartition Partitioner = "same" // the partition that the record has
	Murmur2       Partitioner = "murmur2"
	CRC32         Partitioner = "crc32"
	FNV1a         Partitioner = "fnv1a"
)

// keyPartitioners are the defaults of Kafka's clients, the most usual first.
var keyPartitioners = []Partitioner{Murmur2, CRC32, FNV1a}

// IsKnown reports whether p is one of the partitioners.
func (p Partitioner) IsKnown() bool { return p == SamePartition || slices.Contains(keyPartitioners, p) }

func (p Partitioner) clients() string {
	return map[Partitioner]string{Murmur2: "Java", CRC32: "librdkafka", FNV1a: "Sarama"}[p]
}

var (
	byMurmur2 = kgo.StickyKeyPartitioner(nil).ForTopic("") // it has no state for records with a key
	byFNV1a   = kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		h.Write(key)
		return h.Sum32()
	})
)

// place returns the partition for a record. Records without a key stay together, so that they keep their order.
func (p Partitioner) place(r *recordfile.Record, partitions int) int32 {
	if p == SamePartition || r.Key == nil {
		return r.Partition % int32(partitions)
	}
	return p.partitionOf(r.Key, partitions)
}

// partitionOf returns the partition for a key.
func (p Partitioner) partitionOf(key []byte, partitions int) int32 {
	switch {
	case partitions == 1:
		return 0
	case p == CRC32:
		return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
	case p == FNV1a:
		return int32(byFNV1a(key, partitions))
	}
	return int32(byMurmur2.Partition(&kgo.Record{Key: key}, partitions))
}
