package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// appendTimeTag is for a partition in the Fetch response to a follower. It has a time at which the leader had all these
// records, so that their retention does not begin again. Kafka and earlier releases ignore it.
const appendTimeTag uint32 = 10_140

// AppendTime returns FetchPartition.AppendTime from the tags of a decoded partition.
func AppendTime(tags *kmsg.Tags) (ms int64) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == appendTimeTag && len(value) == 8 {
			ms = int64(binary.BigEndian.Uint64(value))
		}
	})
	return ms
}
