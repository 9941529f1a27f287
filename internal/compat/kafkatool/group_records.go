package kafkatool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// object is a JSON object whose fields keep their order. Names and values alternate.
type object []any

func (o object) String() string {
	var fields []string
	for pair := range slices.Chunk(o, 2) {
		fields = append(fields, compactJSON(pair[0])+":"+compactJSON(pair[1]))
	}
	return "{" + strings.Join(fields, ",") + "}"
}

func (o object) MarshalJSON() ([]byte, error) { return []byte(o.String()), nil }

// with adds a field if the version of a message has it.
func (o object) with(exists bool, name string, value any) object {
	if !exists {
		return o
	}
	return append(o, name, value)
}

// groupRecord is a record of __consumer_offsets, with the fields under the names that Kafka prints.
type groupRecord struct {
	keyVersion, valueVersion int16
	key, value               object // nil for an unknown type, and for a tombstone
	offsetKey                kmsg.OffsetCommitKey
	offset                   kmsg.OffsetCommitValue
}

// groupKeyVersion marks the members of a group. The versions below it mark offsets.
const groupKeyVersion = 2

func (g groupRecord) isOffset() bool { return g.key != nil && g.keyVersion < groupKeyVersion }

var errNoGroupRecord = errors.New("this is no record of __consumer_offsets")

func parseGroupRecord(key, value []byte) (g groupRecord, _ error) {
	if len(key) < 2 {
		return g, errNoGroupRecord
	}
	switch g.keyVersion = int16(binary.BigEndian.Uint16(key)); g.keyVersion {
	case 0, 1:
		k, v := &g.offsetKey, &g.offset
		if k.ReadFrom(key) != nil || value != nil && v.ReadFrom(value) != nil {
			return g, errNoGroupRecord
		}
		g.key, g.valueVersion = object{"group", k.Group, "topic", k.Topic, "partition", k.Partition}, v.Version
		if value != nil {
			g.value = append(object{"offset", v.Offset}.with(v.Version >= 3, "leaderEpoch", v.LeaderEpoch), "metadata", v.Metadata,
				"commitTimestamp", v.CommitTimestamp).with(v.Version == 1, "expireTimestamp", v.ExpireTimestamp)
		}
	case groupKeyVersion:
		var k kmsg.GroupMetadataKey
		var v kmsg.GroupMetadataValue
		if k.ReadFrom(key) != nil || value != nil && v.ReadFrom(value) != nil {
			return g, errNoGroupRecord
		}
		if g.key, g.valueVersion = (object{"group", k.Group}), v.Version; value != nil {
			g.value = groupObject(v)
		}
	}
	return g, nil
}

func groupObject(v kmsg.GroupMetadataValue) object {
	members := []object{}
	for _, m := range v.Members {
		o := object{"memberId", m.MemberID}.with(v.Version >= 3, "groupInstanceId", m.InstanceID)
		o = append(o, "clientId", m.ClientID, "clientHost", m.ClientHost).with(v.Version >= 1, "rebalanceTimeout", m.RebalanceTimeoutMillis)
		var subscription, assignment any = m.Subscription, m.Assignment
		if s := new(kmsg.ConsumerMemberMetadata); v.ProtocolType == "consumer" && s.ReadFrom(m.Subscription) == nil {
			owned := []object{}
			for _, t := range s.OwnedPartitions {
				owned = append(owned, object{"topic", t.Topic, "partitions", append([]int32{}, t.Partitions...)})
			}
			subscription = object{"topics", append([]string{}, s.Topics...), "userData", s.UserData}.with(s.Version >= 1, "ownedPartitions", owned).
				with(s.Version >= 2, "generationId", s.Generation).with(s.Version >= 3, "rackId", s.Rack)
		}
		if a := new(kmsg.ConsumerMemberAssignment); v.ProtocolType == "consumer" && a.ReadFrom(m.Assignment) == nil {
			assigned := []object{}
			for _, t := range a.Topics {
				assigned = append(assigned, object{"topic", t.Topic, "partitions", append([]int32{}, t.Partitions...)})
			}
			assignment = object{"assignedPartitions", assigned, "userData", a.UserData}
		}
		members = append(members, append(o, "sessionTimeout", m.SessionTimeoutMillis, "subscription", subscription, "assignment", assignment))
	}
	return object{"protocolType", v.ProtocolType, "generation", v.Generation, "protocol", v.Protocol, "leader", v.Leader}.
		with(v.Version >= 2, "currentStateTimestamp", v.CurrentStateTimestamp).with(true, "members", members)
}

// formatOffsetAsJSON is Kafka's OffsetsMessageFormatter, which ends no line.
func formatOffsetAsJSON(r *kgo.Record, endLine bool) (string, error) {
	g, err := parseGroupRecord(r.Key, r.Value)
	if err != nil || !g.isOffset() {
		return "", err
	}
	var value any
	if g.value != nil {
		value = object{"version", g.valueVersion, "data", g.value}
	}
	text := object{"key", object{"version", g.keyVersion, "data", g.key}, "value", value}.String()
	if endLine {
		text += "\n"
	}
	return text, nil
}

// formatOffsetAsText is the older formatter of that name, in Kafka's GroupMetadataManager.
func formatOffsetAsText(r *kgo.Record) (string, error) {
	g, err := parseGroupRecord(r.Key, r.Value)
	if err != nil || !g.isOffset() {
		return "", err
	}
	k, v, value := g.offsetKey, g.offset, "NULL"
	if g.value != nil {
		epoch, expiry := "Optional.empty", "None"
		if v.Version >= 3 && v.LeaderEpoch >= 0 {
			epoch = fmt.Sprintf("Optional[%d]", v.LeaderEpoch)
		}
		if v.Version == 1 && v.ExpireTimestamp >= 0 {
			expiry = fmt.Sprintf("Some(%d)", v.ExpireTimestamp)
		}
		value = fmt.Sprintf("OffsetAndMetadata(offset=%d, leaderEpoch=%s, metadata=%s, commitTimestamp=%d, expireTimestamp=%s)", v.Offset, epoch, v.Metadata, v.CommitTimestamp, expiry)
	}
	return fmt.Sprintf("[%s,%s,%d]::%s\n", k.Group, k.Topic, k.Partition, value), nil
}
