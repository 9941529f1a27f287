// Package cluster defines the types that all other packages share: brokers, partitions, epochs, leadership and
// assignments. It imports no other package of klamm and does no IO.
package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// BrokerID names a broker. Negative values mean "none".
type BrokerID int32

// NoBroker is the leader of a partition that has none, and the controller of a cluster without one.
const NoBroker BrokerID = -1

// LeaderDuringDelete is the leader in UpdateMetadata of a partition whose topic is queued for deletion. Brokers then
// forget the partition (Kafka: LeaderAndIsr.LeaderDuringDelete).
const LeaderDuringDelete BrokerID = -2

// LeaderEpoch counts the leaderships of one partition. It starts at 0.
type LeaderEpoch int32

// Special leader epochs in StopReplica (since Kafka 2.6).
const (
	// LeaderEpochDuringDelete is accepted by brokers whatever leader epoch they know.
	LeaderEpochDuringDelete LeaderEpoch = -2
	// NoLeaderEpoch means that the epoch is unknown. Brokers accept it, too.
	NoLeaderEpoch LeaderEpoch = -1
)

// ControllerEpoch counts controller elections. The first controller of a cluster has epoch 1.
type ControllerEpoch int32

// BrokerEpoch identifies one registration of a broker. It is the creation id of the registration node.
type BrokerEpoch int64

// NoBrokerEpoch means that the epoch is unknown. Receivers of a request do not check it.
const NoBrokerEpoch BrokerEpoch = -1

// PartitionEpoch is the data version of a partition's state node.
type PartitionEpoch int32

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns "topic-partition", the form of Kafka's directories and logs.
func (tp TopicPartition) String() string {
	return tp.Topic + "-" + strconv.Itoa(int(tp.Partition))
}

// Compare orders by topic, then by partition.
func (tp TopicPartition) Compare(o TopicPartition) int {
	if c := strings.Compare(tp.Topic, o.Topic); c != 0 {
		return c
	}
	return int(tp.Partition) - int(o.Partition)
}

// TopicPartitionReplica names one replica of a partition.
type TopicPartitionReplica struct {
	TopicPartition
	Replica BrokerID
}

// String returns "topic-partition@broker".
func (r TopicPartitionReplica) String() string {
	return fmt.Sprintf("%s@%d", r.TopicPartition, r.Replica)
}

// Compare orders by topic, partition and replica.
func (r TopicPartitionReplica) Compare(o TopicPartitionReplica) int {
	if c := r.TopicPartition.Compare(o.TopicPartition); c != 0 {
		return c
	}
	return int(r.Replica) - int(o.Replica)
}

// LeaderRecoveryState records whether a leader came from an unclean election (KIP-704).
type LeaderRecoveryState int8

// The two recovery states.
const (
	Recovered  LeaderRecoveryState = 0
	Recovering LeaderRecoveryState = 1
)

// LeaderAndISR is the leadership of a partition, as in its state node.
type LeaderAndISR struct {
	Leader      BrokerID // NoBroker if the partition has no leader
	LeaderEpoch LeaderEpoch
	ISR         []BrokerID
	Recovery    LeaderRecoveryState
	// Restored means that the metadata store was put back to an earlier state since a leader was elected. The ISR
	// is out of date: another replica may have records that its members lack.
	Restored bool
	// Left tells since when replicas have been out of the ISR, if that is known. The slice is immutable. Only klamm's
	// controller keeps it up to date, so any other writer of a state must drop it.
	Left []Departure
	// Eligible are replicas outside the ISR that have acknowledged every committed record. The leader commits nothing
	// while there are any. The slice is immutable.
	Eligible []BrokerID
	// PartitionEpoch is the data version of the state node when this value was read or written.
	PartitionEpoch PartitionEpoch
	// ControllerEpoch is the epoch of the controller that decided this value.
	ControllerEpoch ControllerEpoch
}

// Clone returns a deep copy.
func (l LeaderAndISR) Clone() LeaderAndISR {
	l.ISR = slices.Clone(l.ISR)
	return l
}

// Equal compares all fields except Left, the ISR as an ordered list.
func (l LeaderAndISR) Equal(o LeaderAndISR) bool {
	return slices.Equal(l.ISR, o.ISR) && l.Leader == o.Leader && l.LeaderEpoch == o.LeaderEpoch && l.Recovery == o.Recovery && l.Restored == o.Restored &&
		l.PartitionEpoch == o.PartitionEpoch && l.ControllerEpoch == o.ControllerEpoch && slices.Equal(l.Eligible, o.Eligible)
}

// String prints leader, epochs and ISR for logs and traces.
func (l LeaderAndISR) String() string {
	s := fmt.Sprintf("leader=%d le=%d isr=%v pe=%d ce=%d", l.Leader, l.LeaderEpoch, l.ISR, l.PartitionEpoch, l.ControllerEpoch)
	if len(l.Eligible) > 0 {
		s += fmt.Sprintf(" eligible=%v", l.Eligible)
	}
	if l.Recovery == Recovering {
		s += " recovering"
	}
	return s
}

// ReplicaAssignment lists a partition's replicas. During a reassignment, Replicas has old and new replicas, the new
// ones first. Adding and Removing list those that are being added and removed (KIP-455).
type ReplicaAssignment struct {
	Replicas []BrokerID
	Adding   []BrokerID
	Removing []BrokerID
}

// Clone returns a deep copy.
func (a ReplicaAssignment) Clone() ReplicaAssignment {
	return ReplicaAssignment{slices.Clone(a.Replicas), slices.Clone(a.Adding), slices.Clone(a.Removing)}
}

// Equal compares the three lists in order.
func (a ReplicaAssignment) Equal(o ReplicaAssignment) bool {
	return slices.Equal(a.Replicas, o.Replicas) && slices.Equal(a.Adding, o.Adding) && slices.Equal(a.Removing, o.Removing)
}

// BeingReassigned reports whether replicas are being added or removed.
func (a ReplicaAssignment) BeingReassigned() bool { return len(a.Adding) > 0 || len(a.Removing) > 0 }

// ReplicationFactor returns the number of replicas, without those that are being added.
func (a ReplicaAssignment) ReplicationFactor() int { return len(a.Replicas) - len(a.Adding) }

// Endpoint is one advertised address of a broker.
type Endpoint struct {
	Listener         string // listener name, e.g. "PLAINTEXT" or "INTERNAL"
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host             string
	Port             int32
}

// Addr returns host:port, with brackets around an IPv6 address.
func (e Endpoint) Addr() string {
	host := e.Host
	if a, err := netip.ParseAddr(host); err == nil && a.Is6() {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(e.Port))
}

// VersionRange is a range of levels of a feature, both ends included. The zero value has no levels.
type VersionRange struct{ Min, Max int16 }

// Contains reports whether a level, which is 1 or more, is in the range.
func (r VersionRange) Contains(level int16) bool { return r.Min <= level && level <= r.Max }

// Broker is a registered broker.
type Broker struct {
	ID        BrokerID
	Epoch     BrokerEpoch
	Endpoints []Endpoint
	Rack      string // empty if the broker has none
	// Features are the features that the broker supports (KIP-584).
	Features map[string]VersionRange
	// Klamm is set if the broker runs klamm. It then supports klamm's additions to Kafka's protocol, such as the
	// removal of replicas that a topic's deletion left on it.
	Klamm bool
	// WritesISR is set if the broker, as a leader, writes ISRs into the state nodes itself and sends a notification
	// afterwards. Brokers with an inter.broker.protocol.version below 2.7 do so.
	WritesISR bool
}

// Endpoint returns the broker's endpoint on the named listener.
func (b Broker) Endpoint(listener string) (Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// Internal topic names (Kafka: Topic.java).
const (
	GroupOffsetsTopic     = "__consumer_offsets"
	TransactionStateTopic = "__transaction_state"
	ShareStateTopic       = "__share_group_state"
)

// AuditTopic is klamm's internal topic for the audit log.
const AuditTopic = "__klamm_audit"

// SchemasTopic has the records of a schema registry. It is not internal, because that need not be klamm's.
const SchemasTopic = "_schemas"

// IsInternalTopic reports whether the topic belongs to the brokers themselves.
func IsInternalTopic(topic string) bool {
	return topic == GroupOffsetsTopic || topic == TransactionStateTopic || topic == ShareStateTopic || topic == AuditTopic
}

// IsInternalOrSchemas is like IsInternalTopic, but includes the registry's topic, which Kafka does not call internal.
func IsInternalOrSchemas(topic string) bool { return IsInternalTopic(topic) || topic == SchemasTopic }

// MaxTopicNameLength is the longest legal topic name, in bytes.
const MaxTopicNameLength = 249

// ValidateTopicName returns an error in Kafka's words if a topic name is not allowed (Kafka: Topic.validate).
func ValidateTopicName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the empty string is not allowed")
	case name == "." || name == "..":
		return fmt.Errorf("'%s' is not allowed", name)
	case len(name) > MaxTopicNameLength:
		return fmt.Errorf("the length of '%s' is longer than the max allowed length %d", name, MaxTopicNameLength)
	}
	for _, c := range []byte(name) {
		ok := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-'
		if !ok {
			return fmt.Errorf("'%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
		}
	}
	return nil
}

// HasCollidingChars reports whether the name contains '.' or '_', which are the same in TopicMetricName.
func HasCollidingChars(name string) bool { return strings.ContainsAny(name, "._") }

// TopicMetricName returns a topic's name in metrics, which have '_' instead of '.'.
func TopicMetricName(topic string) string { return strings.ReplaceAll(topic, ".", "_") }
