package consumer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
)

// The types of records. A key is the type and one or two strings. A value is the version 0 and fields in the flexible
// encoding. The comments have the names of Kafka's schemas, after ConsumerGroup.
const (
	epochType      = 3  // Metadata
	topicsType     = 4  // PartitionMetadata, of which Kafka has only written tombstones since 4.1
	profileType    = 5  // MemberMetadata
	assignmentType = 6  // TargetAssignmentMetadata
	targetType     = 7  // TargetAssignmentMember
	progressType   = 8  // CurrentMemberAssignment
	patternType    = 16 // RegularExpression
)

// key returns the key of a record of the group. name is a member id or a pattern, for the types that have one.
func (g *Group) key(recordType int16, name ...string) []byte {
	b := kbin.AppendString(kbin.AppendInt16(make([]byte, 0, 64), recordType), g.id)
	for _, s := range name {
		b = kbin.AppendString(b, s)
	}
	return b
}

// newValue returns the beginning of a value.
func newValue(size int) []byte { return make([]byte, 2, 32+size) }

// appendTag ends a struct whose only tagged field has the number 0. The field is left out if it is nil.
func appendTag(b, field []byte) []byte {
	if field == nil {
		return append(b, 0)
	}
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

// int64Field returns a tagged field with the default 0.
func int64Field(v int64) []byte {
	if v == 0 {
		return nil
	}
	return kbin.AppendInt64(nil, v)
}

// appendOptional appends a string that is null if it is empty.
func appendOptional(b []byte, s string) []byte {
	if s == "" {
		return kbin.AppendCompactNullableString(b, nil)
	}
	return kbin.AppendCompactString(b, s)
}

func appendNames(b []byte, names []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(names))
	for _, name := range names {
		b = kbin.AppendCompactString(b, name)
	}
	return b
}

func (g *Group) epochRecord() group.Record {
	return group.Record{Key: g.key(epochType), Value: appendTag(kbin.AppendInt32(newValue(0), g.epoch), int64Field(g.epochHash))}
}

func (g *Group) assignmentRecord() group.Record {
	var at int64
	if g.assignedAt >= 0 {
		at = int64(g.assignedAt + g.Shift())
	}
	return group.Record{Key: g.key(assignmentType), Value: appendTag(kbin.AppendInt32(newValue(0), g.assignmentEpoch), int64Field(at))}
}

func (g *Group) profileRecord(id string, p *profile) group.Record {
	b := appendOptional(appendOptional(newValue(128), p.instance), p.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, p.clientID), p.clientHost)
	b = kbin.AppendCompactString(appendNames(b, p.names), p.regex)
	b = appendOptional(kbin.AppendInt32(b, p.rebalanceTimeoutMs), p.assignor)
	var classic []byte
	if p.isClassic() {
		classic = kbin.AppendInt32([]byte{1}, p.sessionTimeoutMs) // 1: the struct is not null
		classic = kbin.AppendCompactArrayLen(classic, len(p.protocols))
		for _, protocol := range p.protocols {
			classic = appendTag(kbin.AppendCompactBytes(kbin.AppendCompactString(classic, protocol.Name), protocol.Metadata), nil)
		}
		classic = appendTag(classic, nil)
	}
	return group.Record{Key: g.key(profileType, id), Value: appendTag(b, classic)}
}

func (g *Group) targetRecord(m *member) group.Record {
	b := appendPartitions(newValue(8*len(m.target)), m.target, nil)
	return group.Record{Key: g.key(targetType, m.id), Value: appendTag(b, nil)}
}

func (g *Group) progressRecord(m *member) group.Record {
	b := kbin.AppendInt32(kbin.AppendInt32(newValue(32*len(m.assigned)), m.epoch), m.previousEpoch)
	b = kbin.AppendInt8(b, int8(m.state))
	for _, partitions := range [][]held{m.assigned, m.revoking} {
		b = appendPartitions(b, partitionsOf(partitions), partitions)
	}
	return group.Record{Key: g.key(progressType, m.id), Value: appendTag(b, nil)}
}

// appendPartitions appends sorted partitions by topic. epochs is parallel to them, or nil.
func appendPartitions(b []byte, partitions []assign.Partition, epochs []held) []byte {
	topics := 0
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			topics++
		}
	}
	b = kbin.AppendCompactArrayLen(b, topics)
	var field []byte
	for len(partitions) > 0 {
		id := partitions[0].Topic
		n := slices.IndexFunc(partitions, func(p assign.Partition) bool { return p.Topic != id })
		if n < 0 {
			n = len(partitions)
		}
		b = kbin.AppendCompactArrayLen(append(b, id[:]...), n)
		for _, p := range partitions[:n] {
			b = kbin.AppendInt32(b, p.Index)
		}
		if epochs != nil {
			field = kbin.AppendCompactArrayLen(field[:0], n)
			for _, h := range epochs[:n] {
				field = kbin.AppendInt32(field, h.since)
			}
			epochs = epochs[n:]
		}
		b, partitions = appendTag(b, field), partitions[n:]
	}
	return b
}

// patternRecord has 0 as the version of the metadata, so that Kafka would match the pattern again.
func (g *Group) patternRecord(p *pattern) group.Record {
	b := kbin.AppendInt64(kbin.AppendInt64(appendNames(newValue(0), p.topics), 0), int64(g.Now()+g.Shift()))
	return group.Record{Key: g.key(patternType, p.text), Value: appendTag(b, nil)}
}

// memberTombstones has the order that Kafka's loader demands.
func (g *Group) memberTombstones(id string) []group.Record {
	return []group.Record{{Key: g.key(progressType, id)}, {Key: g.key(targetType, id)}, {Key: g.key(profileType, id)}}
}

// Tombstones implements group.Membership, in the order that Kafka's loader demands.
func (g *Group) Tombstones() (all []group.Record) {
	add := func(recordType int16, names []string) {
		for _, name := range names {
			all = append(all, group.Record{Key: g.key(recordType, name)})
		}
	}
	members := sortedKeys(g.members)
	add(progressType, members)
	add(targetType, members)
	all = append(all, group.Record{Key: g.key(assignmentType)})
	add(profileType, members)
	add(patternType, sortedKeys(g.patterns))
	return append(all, group.Record{Key: g.key(topicsType)}, group.Record{Key: g.key(epochType)})
}
