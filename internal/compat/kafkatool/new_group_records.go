package kafkatool

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/protocol/cluster"
)

// This file reads the records of consumer groups and share groups for kafka-dump-log.sh, by the layouts of Kafka 4.4.

// layout reads one value.
type layout func(*kbin.Reader) any

// recordField is a field of a structure.
type recordField struct {
	name string
	read layout
}

var (
	anInt8    layout = func(r *kbin.Reader) any { return r.Int8() }
	anInt32   layout = func(r *kbin.Reader) any { return r.Int32() }
	anInt64   layout = func(r *kbin.Reader) any { return r.Int64() }
	aString   layout = func(r *kbin.Reader) any { return r.CompactNullableString() }
	someBytes layout = func(r *kbin.Reader) any { return r.CompactBytes() }
	aTopicID  layout = func(r *kbin.Reader) any { return cluster.TopicID(r.Uuid()).String() }
)

func arrayOf(element layout) layout {
	return func(r *kbin.Reader) any {
		n, all := r.CompactArrayLen(), []any{}
		if n < 0 {
			return nil
		}
		for ; n > 0 && r.Ok(); n-- {
			all = append(all, element(r))
		}
		return all
	}
}

func nullable(value layout) layout {
	return func(r *kbin.Reader) any {
		if r.Uvarint() == 0 {
			return nil
		}
		return value(r)
	}
}

// structOf returns the layout of a structure. tagged are its tagged fields, from tag 0 on.
func structOf(fields []recordField, tagged ...recordField) layout {
	return func(r *kbin.Reader) any {
		var o object
		for _, f := range fields {
			o = append(o, f.name, f.read(r))
		}
		for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
			tag, value := r.Uvarint(), r.Span(int(r.Uvarint()))
			if int(tag) < len(tagged) {
				o = append(o, tagged[tag].name, tagged[tag].read(&kbin.Reader{Src: value}))
			}
		}
		return o
	}
}

// newGroupLayout describes a type of record. Its key has the group, and one more string if that has a name here.
type newGroupLayout struct {
	inKey string
	value layout
}

var newGroupLayouts = sync.OnceValue(func() map[int16]newGroupLayout {
	type fields = []recordField
	id, name := recordField{"topicId", aTopicID}, recordField{"topicName", aString}
	partitions, names := recordField{"partitions", arrayOf(anInt32)}, arrayOf(aString)
	assigned := arrayOf(structOf(fields{id, partitions}, recordField{"assignmentEpochs", arrayOf(anInt32)}))
	named := arrayOf(structOf(fields{id, name, partitions}))
	client := fields{{"rackId", aString}, {"clientId", aString}, {"clientHost", aString}, {"subscribedTopicNames", names}}
	current := fields{
		{"memberEpoch", anInt32}, {"previousMemberEpoch", anInt32}, {"state", anInt8}, {"assignedPartitions", assigned},
	}
	protocols := arrayOf(structOf(fields{{"name", aString}, {"metadata", someBytes}}))
	classic := nullable(structOf(fields{{"sessionTimeoutMs", anInt32}, {"supportedProtocols", protocols}}))
	member := slices.Concat(fields{{"instanceId", aString}}, client,
		fields{{"subscribedTopicRegex", aString}, {"rebalanceTimeoutMs", anInt32}, {"serverAssignor", aString}})
	racks := arrayOf(structOf(fields{{"partition", anInt32}, {"racks", names}}))
	topics := arrayOf(structOf(fields{id, name, {"numPartitions", anInt32}, {"partitionMetadata", racks}}))
	targetEpoch := structOf(fields{{"assignmentEpoch", anInt32}}, recordField{"assignmentTimestamp", anInt64})
	target := structOf(fields{{"topicPartitions", assigned}})
	return map[int16]newGroupLayout{
		3:  {"", structOf(fields{{"epoch", anInt32}}, recordField{"metadataHash", anInt64})},
		4:  {"", structOf(fields{{"topics", topics}})},
		5:  {"memberId", structOf(member, recordField{"classicMemberMetadata", classic})},
		6:  {"", targetEpoch},
		7:  {"memberId", target},
		8:  {"memberId", structOf(append(current, recordField{"partitionsPendingRevocation", assigned}))},
		10: {"memberId", structOf(client)},
		11: {"", structOf(fields{{"epoch", anInt32}, {"metadataHash", anInt64}})},
		12: {"", targetEpoch},
		13: {"memberId", target},
		14: {"memberId", structOf(current)},
		15: {"", structOf(fields{{"initializingTopics", named}, {"initializedTopics", named},
			{"deletingTopics", arrayOf(structOf(fields{id, name}))}})},
		16: {"regularExpression", structOf(fields{{"topics", names}, {"version", anInt64}, {"timestamp", anInt64}})},
	}
})

// readNewGroup sets the key and the value if the type of the record is known.
func (g *groupRecord) readNewGroup(key, value []byte) error {
	l, known := newGroupLayouts()[g.keyVersion]
	if !known {
		return nil
	}
	k, v := kbin.Reader{Src: key[2:]}, kbin.Reader{Src: value}
	g.key = object{"groupId", k.String()}
	if l.inKey != "" {
		g.key = append(g.key, l.inKey, k.String())
	}
	if value != nil {
		g.valueVersion = v.Int16()
		g.value = l.value(&v).(object)
	}
	if !k.Ok() || !v.Ok() {
		return errNoGroupRecord
	}
	return nil
}
