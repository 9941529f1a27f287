package streams

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/codec"
)

// The types of records. The comments have the names of Kafka's schemas, after StreamsGroup.
const (
	epochType      = 17 // Metadata
	profileType    = 19 // MemberMetadata
	assignmentType = 20 // TargetAssignmentMetadata
	targetType     = 21 // TargetAssignmentMember
	progressType   = 22 // CurrentMemberAssignment
	topologyType   = 23 // Topology
)

// The keys of the settings in the record of a group epoch.
const (
	standbysKey = "num.standby.replicas"
	tagsKey     = "rack.aware.assignment.tags"
)

// key returns the key of a record of the group, or of one of its members.
func (g *Group) key(recordType int16, member ...string) []byte {
	return codec.Key(recordType, g.id, member...)
}

func (g *Group) epochRecord() group.Record {
	var validated []byte
	if g.basis.validated != notValidated {
		validated = kbin.AppendInt32(nil, g.basis.validated)
	}
	var settings []KeyValue
	for _, kv := range []KeyValue{{standbysKey, g.basis.standbys}, {tagsKey, g.basis.tags}} {
		if kv.Value != "" {
			settings = append(settings, kv)
		}
	}
	b := kbin.AppendInt64(kbin.AppendInt32(codec.NewValue(64), g.epoch), g.basis.hash)
	return group.Record{Key: g.key(epochType), Value: codec.AppendTags(b, validated, appendKeyValues(nil, settings))}
}

func appendKeyValues(b []byte, all []KeyValue) []byte {
	return codec.AppendArray(b, all, func(b []byte, kv KeyValue) []byte {
		return codec.AppendTags(kbin.AppendCompactString(kbin.AppendCompactString(b, kv.Key), kv.Value))
	})
}

func (g *Group) assignmentRecord() group.Record {
	return group.Record{Key: g.key(assignmentType), Value: codec.AssignmentValue(g.assignmentEpoch, g.assignedAt, g.Shift())}
}

// The byte before a struct that can be null.
const absent, present = -1, 1

func (g *Group) profileRecord(id string, p *profile) group.Record {
	b := codec.AppendOptional(codec.AppendOptional(codec.NewValue(128), p.instance), p.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, p.clientID), p.clientHost)
	b = kbin.AppendInt32(kbin.AppendInt32(b, p.rebalanceTimeoutMs), p.topologyEpoch)
	b = kbin.AppendCompactString(b, p.process)
	if p.endpoint == nil {
		b = kbin.AppendInt8(b, absent)
	} else {
		b = kbin.AppendCompactString(kbin.AppendInt8(b, present), p.endpoint.Host)
		b = codec.AppendTags(kbin.AppendUint16(b, p.endpoint.Port))
	}
	return group.Record{Key: g.key(profileType, id), Value: codec.AppendTags(appendKeyValues(b, p.tags))}
}

func (g *Group) targetRecord(m *member) group.Record {
	b := appendTasks(codec.NewValue(8*len(m.target)), m.target, false)
	return group.Record{Key: g.key(targetType, m.id), Value: codec.AppendTags(b)}
}

func (g *Group) progressRecord(m *member) group.Record {
	b := kbin.AppendInt32(kbin.AppendInt32(codec.NewValue(16*len(m.assigned)), m.epoch), m.previousEpoch)
	b = appendTasks(appendTasks(kbin.AppendInt8(b, int8(m.state)), m.assigned, true), m.revoking, true)
	return group.Record{Key: g.key(progressType, m.id), Value: codec.AppendTags(b)}
}

// appendTasks appends one list for each role. Only active tasks can have epochs.
func appendTasks(b []byte, tasks []held, withEpochs bool) []byte {
	for role, subtopologies := range assignmentOf(tasks) {
		b = codec.AppendArray(b, subtopologies, func(b []byte, ids TaskIDs) []byte {
			b = codec.AppendArray(kbin.AppendCompactString(b, ids.Subtopology), ids.Partitions, kbin.AppendInt32)
			if !withEpochs || Role(role) != Active {
				return codec.AppendTags(b)
			}
			return codec.AppendTags(b, codec.AppendArray(nil, ids.Partitions, func(b []byte, partition int32) []byte {
				h, _ := findHeld(tasks, Task{ids.Subtopology, partition})
				return kbin.AppendInt32(b, h.since)
			}))
		})
	}
	return b
}

func (g *Group) topologyRecord(t *Topology) group.Record {
	return group.Record{Key: g.key(topologyType), Value: topologyValue(t)}
}

func topologyValue(t *Topology) []byte {
	b := kbin.AppendInt32(codec.NewValue(256), t.Epoch)
	return codec.AppendTags(codec.AppendArray(b, t.Subtopologies, appendSubtopology))
}

func appendSubtopology(b []byte, s Subtopology) []byte {
	b = codec.AppendStrings(codec.AppendStrings(kbin.AppendCompactString(b, s.ID), s.Sources), s.Patterns)
	b = codec.AppendStrings(codec.AppendArray(b, s.Changelogs, appendTopic), s.RepartitionSinks)
	b = codec.AppendArray(b, s.RepartitionSources, appendTopic)
	return codec.AppendTags(codec.AppendArray(b, s.Copartitions, func(b []byte, c Copartition) []byte {
		for _, indexes := range [][]int16{c.Sources, c.Patterns, c.RepartitionSources} {
			b = codec.AppendArray(b, indexes, kbin.AppendInt16)
		}
		return codec.AppendTags(b)
	}))
}

func appendTopic(b []byte, t InternalTopic) []byte {
	b = kbin.AppendInt16(kbin.AppendInt32(kbin.AppendCompactString(b, t.Name), t.Partitions), t.ReplicationFactor)
	return codec.AppendTags(appendKeyValues(b, t.Settings))
}

// memberTombstones has the order that Kafka's loader demands.
func (g *Group) memberTombstones(id string) []group.Record {
	return []group.Record{{Key: g.key(progressType, id)}, {Key: g.key(targetType, id)}, {Key: g.key(profileType, id)}}
}

// Tombstones implements group.Membership, in the order that Kafka's loader demands.
func (g *Group) Tombstones() (all []group.Record) {
	for _, id := range sortedKeys(g.Members) {
		all = append(all, g.memberTombstones(id)...)
	}
	for _, recordType := range []int16{assignmentType, epochType, topologyType} {
		all = append(all, group.Record{Key: g.key(recordType)})
	}
	return all
}
