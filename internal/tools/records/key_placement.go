package records

import (
	"slices"

	"klamm/internal/tools/recordfile"
)

// KeyPlacement finds out whether imported records are from a topic with fewer partitions, so that producers will send
// their keys elsewhere. An export does not have the number of partitions, but its keys show it.
type KeyPlacement struct {
	// Used is the number of partitions up to the highest with a record.
	Used int

	partitions int
	fitting    []Partitioner // those that agree with all records so far
}

// NewKeyPlacement begins with the default partitioners of Java, librdkafka and Sarama.
func NewKeyPlacement(partitions int) *KeyPlacement {
	return &KeyPlacement{partitions: partitions, fitting: slices.Clone(keyPartitioners)}
}

// Add takes note of a record.
func (k *KeyPlacement) Add(r *recordfile.Record) {
	k.Used = max(k.Used, int(r.Partition)+1)
	if len(r.Key) == 0 || k.Used == k.partitions {
		return
	}
	k.fitting = slices.DeleteFunc(k.fitting, func(p Partitioner) bool { return p.place(r, k.partitions) != r.Partition })
}

// Differs reports whether the last partitions are unused, and each partitioner would put some key elsewhere.
func (k *KeyPlacement) Differs() bool { return k.Used < k.partitions && len(k.fitting) == 0 }
