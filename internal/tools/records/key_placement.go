package records

import (
	"hash/maphash"
	"slices"

	"klamm/internal/tools/recordfile"
)

// KeyPlacement finds out whether imported records are from a topic with fewer partitions, so that producers will send
// their keys elsewhere. An export does not have the number of partitions, but its keys show it.
type KeyPlacement struct {
	// Used is the number of partitions up to the highest with a record.
	Used int

	partitions int
	fitting    []Partitioner   // those that agree with all records so far
	keys       map[uint64]bool // hashes of the first different keys
	keyless    int             // records
}

// A key from a topic with fewer partitions stays in its place with a chance of a half at most.
const (
	convincingKeys    = 64
	convincingKeyless = 10_000
)

var keySeed = maphash.MakeSeed()

// NewKeyPlacement begins with the default partitioners of Java, librdkafka and Sarama.
func NewKeyPlacement(partitions int) *KeyPlacement {
	return &KeyPlacement{partitions: partitions, fitting: slices.Clone(keyPartitioners), keys: map[uint64]bool{}}
}

// Add takes note of a record.
func (k *KeyPlacement) Add(r *recordfile.Record) {
	switch k.Used = max(k.Used, int(r.Partition)+1); {
	case k.Used >= k.partitions:
		return
	case len(r.Key) == 0:
		k.keyless++
		return
	case len(k.keys) < convincingKeys:
		k.keys[maphash.Bytes(keySeed, r.Key)] = true
	}
	k.fitting = slices.DeleteFunc(k.fitting, func(p Partitioner) bool { return p.place(r, k.partitions) != r.Partition })
}

// Differs reports whether the last partitions are unused, and each partitioner would put some key elsewhere.
func (k *KeyPlacement) Differs() bool { return k.Used < k.partitions && len(k.fitting) == 0 }

// Fits reports whether the records so far make it unlikely that Differs will hold after the remaining ones.
func (k *KeyPlacement) Fits() bool {
	areEnough := len(k.keys) == convincingKeys || k.keyless >= convincingKeyless
	return k.Used >= k.partitions || len(k.fitting) > 0 && areEnough
}
