package consumer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/codec"
)

// The types of records. The comments have the names of Kafka's schemas, after ConsumerGroup.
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
	return codec.Key(recordType, g.id, name...)
}

func (g *Group) epochRecord() group.Record {
	return group.Record{Key: g.key(epochType), Value: codec.AppendTags(kbin.AppendInt32(codec.NewValue(0), g.epoch), codec.Int64Field(g.epochHash))}
}

func (g *Group) assignmentRecord() group.Record {
	return group.Record{Key: g.key(assignmentType), Value: codec.AssignmentValue(g.assignmentEpoch, g.assignedAt, g.Shift())}
}

func (g *Group) profileRecord(id string, p *profile) group.Record {
	b := codec.AppendOptional(codec.AppendOptional(codec.NewValue(128), p.instance), p.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, p.clientID), p.clientHost)
	b = kbin.AppendCompactString(codec.AppendStrings(b, p.names), p.regex)
	b = codec.AppendOptional(kbin.AppendInt32(b, p.rebalanceTimeoutMs), p.assignor)
	var classic []byte
	if p.isClassic() {
		classic = kbin.AppendInt32([]byte{1}, p.sessionTimeoutMs) // 1: the struct is not null
		classic = kbin.AppendCompactArrayLen(classic, len(p.protocols))
		for _, protocol := range p.protocols {
			classic = codec.AppendTags(kbin.AppendCompactBytes(kbin.AppendCompactString(classic, protocol.Name), protocol.Metadata))
		}
		classic = codec.AppendTags(classic)
	}
	return group.Record{Key: g.key(profileType, id), Value: codec.AppendTags(b, classic)}
}

func (g *Group) targetRecord(m *member) group.Record {
	b := appendPartitions(codec.NewValue(8*len(m.target)), m.target, nil)
	return group.Record{Key: g.key(targetType, m.id), Value: codec.AppendTags(b)}
}

func (g *Group) progressRecord(m *member) group.Record {
	b := kbin.AppendInt32(kbin.AppendInt32(codec.NewValue(32*len(m.assigned)), m.epoch), m.previousEpoch)
	b = kbin.AppendInt8(b, int8(m.state))
	for _, partitions := range [][]held{m.assigned, m.revoking} {
		b = appendPartitions(b, partitionsOf(partitions), partitions)
	}
	return group.Record{Key: g.key(progressType, m.id), Value: codec.AppendTags(b)}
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
		b, partitions = codec.AppendTags(b, field), partitions[n:]
	}
	return b
}

// patternRecord has 0 as the version of the metadata, so that Kafka would match the pattern again.
func (g *Group) patternRecord(p *pattern) group.Record {
	b := kbin.AppendInt64(kbin.AppendInt64(codec.AppendStrings(codec.NewValue(0), p.topics), 0), int64(g.Now()+g.Shift()))
	return group.Record{Key: g.key(patternType, p.text), Value: codec.AppendTags(b)}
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
	members := sortedKeys(g.Members)
	add(progressType, members)
	add(targetType, members)
	all = append(all, group.Record{Key: g.key(assignmentType)})
	add(profileType, members)
	add(patternType, sortedKeys(g.patterns))
	return append(all, group.Record{Key: g.key(topicsType)}, group.Record{Key: g.key(epochType)})
}
