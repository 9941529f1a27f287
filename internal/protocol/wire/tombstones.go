package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tombstonesTag is for a partition in the OffsetForLeaderEpoch response to a follower. It has the offset from which
// the leader's log has all tombstones and transaction markers. Kafka and earlier releases ignore it.
const tombstonesTag uint32 = 10_121

// SetTombstonesFrom adds that offset to the tags of a partition.
func SetTombstonesFrom(tags *kmsg.Tags, offset int64) {
	tags.Set(tombstonesTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// TombstonesFrom returns the offset in the tags of a partition, if they have it.
func TombstonesFrom(tags *kmsg.Tags) (offset int64, ok bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == tombstonesTag && len(value) == 8 {
			offset, ok = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return offset, ok
}
