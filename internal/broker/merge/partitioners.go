package merge

import (
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/klammapi"
)

// A partitioner returns the partition of a key among n.
type partitioner func(key []byte, n int) int

// partitioners are the defaults of the usual clients, the most common first. Plans store their names.
var partitioners = [...]struct {
	name  string
	place partitioner
}{
	{"Java", byMurmur2}, // also franz-go, kafka-python and KafkaJS
	{"librdkafka", byCRC32},
	{"sarama", partitioner(kgo.SaramaCompatHasher(fnv1a))},
}

func byMurmur2(key []byte, n int) int { return javaPartitioner.Partition(&kgo.Record{Key: key}, n) }

// javaPartitioner keeps no state for records with keys.
var javaPartitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

func byCRC32(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }

func fnv1a(key []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // never fails
	return h.Sum32()
}

// partitionerNamed returns nil for "".
func partitionerNamed(name string) partitioner {
	for _, p := range partitioners {
		if p.name == name {
			return p.place
		}
	}
	return nil
}

// votes counts keyed records, and those that each partitioner would have placed where they are.
type votes struct {
	Records int
	Matches [len(partitioners)]int
}

func (v *votes) count(key []byte, partition, partitions int) {
	if len(key) == 0 { // librdkafka places an empty key at random
		return
	}
	v.Records++
	for i, p := range partitioners {
		if p.place(key, partitions) == partition {
			v.Matches[i]++
		}
	}
}

func (v *votes) add(other votes) {
	v.Records += other.Records
	for i, n := range other.Matches {
		v.Matches[i] += n
	}
}

// explainedPercent is the share of the records that a partitioner must explain. A few may be from a tool with another.
const explainedPercent = 90

// placement returns the partitioner that explains the records.
func (v votes) placement() klammapi.KeyPlacement {
	most := slices.Max(v.Matches[:])
	best := slices.Index(v.Matches[:], most)
	p := klammapi.KeyPlacement{Sampled: v.Records}
	if most > 0 && most*100 >= v.Records*explainedPercent {
		p.Partitioner, p.Explained = partitioners[best].name, most
		p.Ambiguous = slices.Contains(v.Matches[best+1:], most)
	}
	return p
}
