package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// The records are those of Kafka 4.4. A key has the type, the group id, and for a member its id. A value has version 0,
// in the flexible encoding. Only the hash in ShareGroupMetadata has another function than Kafka's, which costs one more
// epoch when a group moves between the two.
const (
	typeMember          = 10 // ShareGroupMemberMetadata
	typeEpoch           = 11 // ShareGroupMetadata
	typeAssignmentEpoch = 12 // ShareGroupTargetAssignmentMetadata
	typeTarget          = 13 // ShareGroupTargetAssignmentMember
	typeCurrent         = 14 // ShareGroupCurrentMemberAssignment
	typeState           = 15 // ShareGroupStatePartitionMetadata
)

func key(recordType int16, names ...string) []byte {
	b := kbin.AppendInt16(nil, recordType)
	for _, name := range names {
		b = kbin.AppendString(b, name)
	}
	return b
}

// newValue returns the beginning of a value: its version.
func newValue() []byte { return kbin.AppendInt16(nil, 0) }

// noTags ends a value or a struct in it.
const noTags = 0

func memberRecord(id string, m *member) group.Record {
	b := kbin.AppendCompactNullableString(newValue(), m.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, m.clientID), m.clientHost)
	b = kbin.AppendCompactArrayLen(b, len(m.topics))
	for _, name := range m.topics {
		b = kbin.AppendCompactString(b, name)
	}
	return group.Record{Key: key(typeMember, id, m.id), Value: append(b, noTags)}
}

func (g *Group) epochRecord() group.Record {
	return group.Record{Key: key(typeEpoch, g.id), Value: append(kbin.AppendInt64(kbin.AppendInt32(newValue(), g.epoch), g.hash), noTags)}
}

func (g *Group) assignmentEpochRecord() group.Record {
	b := append(kbin.AppendInt32(newValue(), g.assignmentEpoch), 1, 0, 8) // one tag: number 0, of 8 bytes
	return group.Record{Key: key(typeAssignmentEpoch, g.id), Value: kbin.AppendInt64(b, int64(g.Now()+g.Shift()))}
}

func targetRecord(id string, m *member) group.Record {
	return group.Record{Key: key(typeTarget, id, m.id), Value: append(appendAssignment(newValue(), m.target), noTags)}
}

func currentRecord(id string, m *member) group.Record {
	const stable = 0 // the only state of a member
	b := append(kbin.AppendInt32(kbin.AppendInt32(newValue(), m.epoch), m.previousEpoch), stable)
	return group.Record{Key: key(typeCurrent, id, m.id), Value: append(appendAssignment(b, m.assigned), noTags)}
}

func appendAssignment(b []byte, a Assignment) []byte {
	b = kbin.AppendCompactArrayLen(b, len(a))
	for _, of := range a {
		b = append(appendIndexes(append(b, of.TopicID[:]...), of.Indexes), noTags)
	}
	return b
}

func appendIndexes(b []byte, x indexes) []byte {
	b = kbin.AppendCompactArrayLen(b, len(x))
	for _, p := range x {
		b = kbin.AppendInt32(b, p)
	}
	return b
}

// stateRecordBytes is an upper bound for the record of the state without the group id and the topics.
const stateRecordBytes = 32

// stateBytes returns an upper bound for a topic in the record of the state, where it can be in two lists.
func stateBytes(name string, partitions int) int { return 2*(len(name)+25) + 4*partitions }

func (g *Group) stateRecord() group.Record {
	b, topics := newValue(), g.topicsInOrder()
	for _, list := range []func(*topic) indexes{func(t *topic) indexes { return t.initializing }, func(t *topic) indexes { return t.initialized }} {
		listed := slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool { return t.deleting || len(list(t)) == 0 })
		b = kbin.AppendCompactArrayLen(b, len(listed))
		for _, t := range listed {
			b = append(appendIndexes(kbin.AppendCompactString(append(b, t.id[:]...), t.name), list(t)), noTags)
		}
	}
	deleting := slices.DeleteFunc(topics, func(t *topic) bool { return !t.deleting })
	b = kbin.AppendCompactArrayLen(b, len(deleting))
	for _, t := range deleting {
		b = append(kbin.AppendCompactString(append(b, t.id[:]...), t.name), noTags)
	}
	return group.Record{Key: key(typeState, g.id), Value: append(b, noTags)}
}

// memberTombstones has the order that Kafka's coordinator requires.
func memberTombstones(id, member string) []group.Record {
	return []group.Record{{Key: key(typeCurrent, id, member)}, {Key: key(typeTarget, id, member)}, {Key: key(typeMember, id, member)}}
}

// Tombstones implements group.Membership.
func (g *Group) Tombstones() (records []group.Record) {
	for _, m := range g.inOrder() {
		records = append(records, memberTombstones(g.id, m.id)...)
	}
	return append(records, group.Record{Key: key(typeAssignmentEpoch, g.id)}, group.Record{Key: key(typeState, g.id)}, group.Record{Key: key(typeEpoch, g.id)})
}

// Load implements group.Kind. It skips records that it cannot read.
func (k *kind) Load(recordType int16, r group.LoadRecord) {
	if recordType < typeMember || recordType > typeState {
		return
	}
	in := kbin.Reader{Src: r.Key[2:]}
	id, memberID := in.String(), ""
	if recordType == typeMember || recordType == typeTarget || recordType == typeCurrent {
		memberID = in.String()
	}
	if !in.Ok() {
		return
	}
	g := k.find(id)
	if r.Value == nil {
		if g != nil {
			g.loadTombstone(recordType, memberID)
		}
		return
	}
	in = kbin.Reader{Src: r.Value}
	in.Int16() // later versions can only add tags
	apply := parseValue(recordType, memberID, &in)
	if !in.Ok() {
		return
	}
	if g == nil {
		g = k.create(id)
	}
	apply(g)
}

func (g *Group) loadTombstone(recordType int16, memberID string) {
	switch m := g.members[memberID]; {
	case recordType == typeEpoch:
		g.home.SetMembers(nil)
	case recordType == typeAssignmentEpoch:
		g.assignmentEpoch = 0
	case recordType == typeState:
		clear(g.topics)
	case m == nil:
	case recordType == typeMember:
		delete(g.members, memberID)
	case recordType == typeTarget:
		m.target = nil
	case recordType == typeCurrent:
		m.epoch, m.previousEpoch, m.assigned = 0, 0, nil
	}
	if m := g.members[memberID]; m != nil && m.topics == nil && m.target == nil && m.assigned == nil {
		delete(g.members, memberID) // compaction has removed its other records
	}
}

// loadedMember returns a member, which it adds if needed: compaction can leave its records in any order.
func (g *Group) loadedMember(id string) *member {
	if g.members[id] == nil {
		g.members[id] = &member{id: id}
	}
	return g.members[id]
}

// parseValue returns a function that applies a value. It is only valid if the reader has not failed.
func parseValue(recordType int16, memberID string, in *kbin.Reader) func(*Group) {
	switch recordType {
	case typeMember:
		rack, clientID, clientHost := in.CompactNullableString(), in.CompactString(), in.CompactString()
		topics := readList(in, in.CompactString)
		slices.Sort(topics)
		return func(g *Group) {
			m := g.loadedMember(memberID)
			m.rack, m.clientID, m.clientHost = rack, clientID, clientHost
			m.subscribe(slices.Compact(topics))
		}
	case typeEpoch:
		epoch, hash := in.Int32(), in.Int64()
		return func(g *Group) { g.epoch, g.hash = epoch, hash }
	case typeAssignmentEpoch:
		epoch := in.Int32()
		return func(g *Group) { g.assignmentEpoch = epoch }
	case typeTarget:
		target := readAssignment(in)
		return func(g *Group) { g.loadedMember(memberID).target = target }
	case typeCurrent:
		epoch, previous, _ := in.Int32(), in.Int32(), in.Int8()
		assigned := readAssignment(in)
		return func(g *Group) {
			m := g.loadedMember(memberID)
			m.epoch, m.previousEpoch, m.assigned = epoch, previous, assigned
		}
	}
	return parseState(in)
}

func parseState(in *kbin.Reader) func(*Group) {
	read := func(withPartitions bool) []NamedPartitions {
		return readList(in, func() (t NamedPartitions) {
			if t.TopicID, t.Name = in.Uuid(), in.CompactString(); withPartitions {
				t.Indexes = sortedIndexes(readList(in, in.Int32))
			}
			skipTags(in)
			return t
		})
	}
	initializing, initialized, deleting := read(true), read(true), read(false)
	return func(g *Group) {
		clear(g.topics)
		for _, t := range initialized {
			g.addTopic(t.TopicID, t.Name).initialized = t.Indexes
		}
		for _, t := range initializing {
			g.addTopic(t.TopicID, t.Name).initializing = t.Indexes
		}
		for _, t := range deleting {
			g.addTopic(t.TopicID, t.Name).deleting = true
		}
	}
}

func readAssignment(in *kbin.Reader) Assignment {
	a := readList(in, func() Partitions {
		defer skipTags(in)
		return Partitions{cluster.TopicID(in.Uuid()), sortedIndexes(readList(in, in.Int32))}
	})
	slices.SortFunc(a, func(x, y Partitions) int { return compareIDs(x.TopicID, y.TopicID) })
	return a
}

// readList reads a compact array. The result is not nil.
func readList[T any](in *kbin.Reader, read func() T) []T {
	list := []T{}
	for n := in.CompactArrayLen(); n > 0 && in.Ok(); n-- {
		list = append(list, read())
	}
	return list
}

func skipTags(in *kbin.Reader) {
	for n := in.Uvarint(); n > 0 && in.Ok(); n-- {
		in.Uvarint()
		in.Span(int(in.Uvarint()))
	}
}
