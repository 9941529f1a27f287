package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// markerStampTag is a tag that klamm's coordinators add to the markers of WriteTxnMarkers. Kafka's brokers ignore it.
const markerStampTag uint32 = 10_105

const markerStampBytes = 24

// TagMarkerStamp adds a stamp to the tags of a marker, unless it is zero.
func TagMarkerStamp(tags *kmsg.Tags, s cluster.MarkerStamp) {
	if s.IsZero() {
		return
	}
	value := binary.BigEndian.AppendUint32(make([]byte, 0, markerStampBytes), uint32(s.LeaderEpoch))
	value = binary.BigEndian.AppendUint32(value, uint32(s.Term))
	value = binary.BigEndian.AppendUint64(value, uint64(s.BrokerEpoch))
	tags.Set(markerStampTag, binary.BigEndian.AppendUint64(value, s.Number))
}

// TaggedMarkerStamp returns the stamp in the tags of a marker, or zero.
func TaggedMarkerStamp(tags *kmsg.Tags) (s cluster.MarkerStamp) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == markerStampTag && len(value) == markerStampBytes {
			s.LeaderEpoch = cluster.LeaderEpoch(binary.BigEndian.Uint32(value))
			s.Term = cluster.LeaderEpoch(binary.BigEndian.Uint32(value[4:]))
			s.BrokerEpoch = cluster.BrokerEpoch(binary.BigEndian.Uint64(value[8:]))
			s.Number = binary.BigEndian.Uint64(value[16:])
		}
	})
	return s
}
