package cluster

import "encoding/binary"

// SilentLeadersTag is a tag that klamm adds to the response to UpdateMetadata, version 6 and later. It names the
// leaders that do not answer the broker's fetches. The controller then moves no leadership to the broker that would
// depend on that link. Kafka's controllers ignore the tag.
const SilentLeadersTag uint32 = 10_103

// EncodeBrokerIDs returns the value of a tag that lists brokers.
func EncodeBrokerIDs(ids []BrokerID) []byte {
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	return b
}

// DecodeBrokerIDs reads the value of such a tag. It ignores a remainder that is no id.
func DecodeBrokerIDs(b []byte) []BrokerID {
	var ids []BrokerID
	for ; len(b) >= 4; b = b[4:] {
		ids = append(ids, BrokerID(binary.BigEndian.Uint32(b)))
	}
	return ids
}
