package ops

import (
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/recordfile"
)

// KeyPlacement finds out whether imported records are from a topic with fewer partitions, so that producers will send
// their keys elsewhere. An export does not have the number of partitions, but its keys show it.
type KeyPlacement struct {
	// Used is the number of partitions up to the highest with a record.
	Used int

	partitions int
	fitting    []kgo.TopicPartitioner // those that agree with all records so far
}

// NewKeyPlacement begins with the default partitioners of Java, librdkafka and Sarama.
func NewKeyPlacement(partitions int) *KeyPlacement {
	crc := func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }
	fnv1a := func(key []byte) uint32 {
		h := fnv.New32a()
		h.Write(key)
		return h.Sum32()
	}
	k := &KeyPlacement{partitions: partitions}
	for _, hasher := range []kgo.PartitionerHasher{nil, crc, kgo.SaramaCompatHasher(fnv1a)} { // nil is murmur2
		k.fitting = append(k.fitting, kgo.StickyKeyPartitioner(hasher).ForTopic(""))
	}
	return k
}

// Add takes note of a record.
func (k *KeyPlacement) Add(r *recordfile.Record) {
	k.Used = max(k.Used, int(r.Partition)+1)
	if len(r.Key) == 0 || k.Used == k.partitions {
		return
	}
	k.fitting = slices.DeleteFunc(k.fitting, func(p kgo.TopicPartitioner) bool {
		return p.Partition(&kgo.Record{Key: r.Key}, k.partitions) != int(r.Partition)
	})
}

// Differs reports whether the last partitions are unused, and each partitioner would put some key elsewhere.
func (k *KeyPlacement) Differs() bool { return k.Used < k.partitions && len(k.fitting) == 0 }
