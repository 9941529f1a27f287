package group

import (
	"encoding/binary"

	"klamm/internal/protocol/cluster"
)

// Kafka's records name the topic of an offset, and a name can pass to another topic. So a record can have a note, which
// the runtime stores in a header. Kafka's coordinators ignore headers. A note begins with the id of a topic:
//
//	offset     The offset belongs to this topic. If it was restored, the time of its first commit follows.
//	tombstone  The offset was removed with this topic, and must be saved. Its value follows, because compaction may
//	           remove the offset's own record. The id is zero if it is not known.
//	receipt    All offsets that earlier tombstones have removed with this topic are saved.
//
// A receipt is a tombstone for a topic name that is not valid, so it removes nothing.

// appendOffsetNote appends nothing for an offset whose topic id is not known.
func appendOffsetNote(b []byte, o offset) []byte {
	switch {
	case o.restoredFrom != 0:
		return binary.BigEndian.AppendUint64(append(b, o.topicID[:]...), uint64(o.restoredFrom))
	case !o.topicID.IsZero():
		return append(b, o.topicID[:]...)
	}
	return b
}

// withNote returns the offset with the content of its record's note.
func (o offset) withNote(note []byte) offset {
	id, rest, _ := splitNote(note)
	if o.topicID = id; len(rest) >= 8 {
		o.restoredFrom = Time(binary.BigEndian.Uint64(rest))
	}
	return o
}

func splitNote(note []byte) (id cluster.TopicID, rest []byte, ok bool) {
	if len(note) < len(id) {
		return id, nil, false
	}
	return cluster.TopicID(note), note[len(id):], true
}

// droppingTombstone returns the tombstone of an offset that is removed with its topic. value is that of the offset's
// record, or nil if only open transactions had one.
func droppingTombstone(group string, tp cluster.TopicPartition, id cluster.TopicID, value []byte) Record {
	return Record{Key: offsetKey(group, tp), Note: append(id[:], value...)}
}

// receiptTopic differs for each topic, so that compaction keeps the last receipt of each.
func receiptTopic(id cluster.TopicID) string { return "saved:" + id.String() }

func receipt(id cluster.TopicID) Record {
	return Record{Key: offsetKey("", cluster.TopicPartition{Topic: receiptTopic(id)}), Note: id[:]}
}
