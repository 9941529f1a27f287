package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// ConsumerGroups has the broker's settings for groups of the consumer protocol (KIP-848). Those that a group can
// override are in Group.
type ConsumerGroups struct {
	Enabled              bool          `key:"group.coordinator.rebalance.protocols" default:"classic,consumer,streams" oneof:"consumer,classic,share,streams,unknown" true:"consumer" is:"list own" doc:"Without consumer or streams, this broker does not offer that group protocol. Classic groups and share groups do not depend on it."`
	MaxSize              int           `key:"group.consumer.max.size" default:"2147483647" min:"1" doc:"Maximum number of members of a consumer group."`
	Assignors            []string      `key:"group.consumer.assignors" default:"uniform,range" is:"kafka4" doc:"Assignors that members of consumer groups can ask for: uniform, range. The first is the default."`
	RegexRefreshInterval time.Duration `key:"group.consumer.regex.refresh.interval.ms" default:"600000" min:"10000" is:"kafka4 internal" doc:"How often the patterns of consumer groups are matched again, for changed ACLs."`
	// Upgrade and Downgrade tell whether a group with members may change from the classic protocol, and back to it.
	Upgrade, Downgrade bool
}

// ShareGroups has the broker's settings for share groups (KIP-932). Those that a group can override are in Group.
type ShareGroups struct {
	MaxSize     int `key:"group.share.max.size" default:"200" min:"1" max:"1000" is:"kafka4" doc:"Maximum number of members of a share group."`
	MaxSessions int `key:"group.share.max.share.sessions" default:"2000" min:"1" is:"kafka4" doc:"Maximum number of members of share groups that fetch from this broker."`

	DeadLetterPrefix        string `key:"errors.deadletterqueue.topic.name.prefix" default:"dlq." is:"cluster-wide kafka4" doc:"Prefix that the names of dead letter topics must have. It may be empty."`
	CreatesDeadLetterTopics bool   `key:"errors.deadletterqueue.auto.create.topics.enable" default:"false" is:"cluster-wide kafka4" doc:"Whether a missing dead letter topic is created at its first use."`
}

// StreamsGroups has the broker's settings for streams groups (KIP-1071). Those that a group can override are in Group.
type StreamsGroups struct {
	Enabled bool `key:"group.coordinator.rebalance.protocols" true:"streams"`
	MaxSize int  `key:"group.streams.max.size" default:"2147483647" min:"1" is:"kafka4" doc:"Maximum number of members of a streams group. Each thread of an application is one."`
}

// The keys that connect a share group with its dead letter topic.
const (
	DeadLetterTopicKey  = "errors.deadletterqueue.topic.name"   // of the group
	TakesDeadLettersKey = "errors.deadletterqueue.group.enable" // of the topic
)

// CheckDeadLetterTopic returns the reason why a dead letter topic cannot have a name, or nil.
func (s ShareGroups) CheckDeadLetterTopic(name string) error {
	switch {
	case strings.HasPrefix(name, "__"):
		return errors.New("DLQ topic name must not start with '__'")
	case !strings.HasPrefix(name, s.DeadLetterPrefix):
		return fmt.Errorf("DLQ topic name must start with '%s', the brokers' errors.deadletterqueue.topic.name.prefix",
			s.DeadLetterPrefix)
	}
	return cluster.ValidateTopicName(name)
}

// ShareState has the settings of __share_group_state and its coordinator.
type ShareState struct {
	NumPartitions     int           `key:"share.coordinator.state.topic.num.partitions" default:"50" min:"1" is:"high kafka4" doc:"Partitions of the topic for the state of share groups. Do not change it after the topic was created."`
	ReplicationFactor int16         `key:"share.coordinator.state.topic.replication.factor" default:"3" min:"1" is:"short high kafka4" doc:"Replicas of the topic for the state of share groups, at most as many as there are brokers. Unless it is set, it grows with the cluster."`
	MinISR            int           `key:"share.coordinator.state.topic.min.isr" default:"2" min:"1" is:"short high kafka4" doc:"min.insync.replicas of the topic for the state of share groups."`
	SegmentBytes      int           `key:"share.coordinator.state.topic.segment.bytes" default:"104857600" min:"1" is:"high kafka4" doc:"Segment size of the topic for the state of share groups."`
	LoadBufferSize    int           `key:"share.coordinator.load.buffer.size" default:"5242880" min:"1" is:"high kafka4" doc:"Bytes read at a time when a share coordinator loads its state. The default is less with under 1 GiB of memory."`
	WriteTimeout      time.Duration `key:"share.coordinator.write.timeout.ms" default:"5000" min:"1" is:"high kafka4" doc:"Maximum wait for the replication of a share group's state."`
	PruneInterval     time.Duration `key:"share.coordinator.state.topic.prune.interval.ms" default:"300000" min:"1" is:"low kafka4 internal" doc:"How often outdated state of share groups is removed."`
}

const migrationPolicyKey = "group.consumer.migration.policy"

// groupKeys are the broker's settings for groups without a field: the policy, the defaults and limits of the settings
// in Group, and at the end those without effect.
var groupKeys = []*Definition{
	kafka4(def(migrationPolicyKey, String, "bidirectional", Medium, oneOfAnyCase("DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"), "Whether a group with members may change from the classic to the consumer protocol (upgrade), back (downgrade), both (bidirectional) or not at all (disabled).")),

	def("group.consumer.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Session timeout of members of consumer groups."),
	def("group.consumer.min.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Smallest session timeout a consumer group may set."),
	def("group.consumer.max.session.timeout.ms", Int, "60000", Medium, atLeast(1), "Largest session timeout a consumer group may set."),
	def("group.consumer.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Heartbeat interval given to members of consumer groups."),
	def("group.consumer.min.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Smallest heartbeat interval a consumer group may set."),
	def("group.consumer.max.heartbeat.interval.ms", Int, "15000", Medium, atLeast(1), "Largest heartbeat interval a consumer group may set."),
	kafka4(def("group.consumer.assignment.interval.ms", Int, "1000", Medium, atLeast(0), "Shortest time between two assignments of a consumer group.")),
	kafka4(def("group.consumer.min.assignment.interval.ms", Int, "0", Medium, atLeast(0), "Smallest assignment interval a consumer group may set.")),
	kafka4(def("group.consumer.max.assignment.interval.ms", Int, "15000", Medium, atLeast(0), "Largest assignment interval a consumer group may set.")),

	def("group.share.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Session timeout of members of share groups."),
	def("group.share.min.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Smallest session timeout a share group may set."),
	def("group.share.max.session.timeout.ms", Int, "60000", Medium, atLeast(1), "Largest session timeout a share group may set."),
	def("group.share.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Heartbeat interval given to members of share groups."),
	def("group.share.min.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Smallest heartbeat interval a share group may set."),
	def("group.share.max.heartbeat.interval.ms", Int, "15000", Medium, atLeast(1), "Largest heartbeat interval a share group may set."),
	def("group.share.record.lock.duration.ms", Int, "30000", Medium, between(1000, "3600000"), "How long a record belongs to the member of a share group that has fetched it."),
	def("group.share.min.record.lock.duration.ms", Int, "15000", Medium, between(1000, "30000"), "Shortest lock on a record a share group may set."),
	def("group.share.max.record.lock.duration.ms", Int, "60000", Medium, between(30000, "3600000"), "Longest lock on a record a share group may set."),
	def("group.share.delivery.count.limit", Int, "5", Medium, between(2, "10"), "Number of deliveries after which a share group skips a record."),
	kafka4(def("group.share.min.delivery.count.limit", Int, "2", Medium, between(2, "5"), "Smallest limit of deliveries a share group may set.")),
	kafka4(def("group.share.max.delivery.count.limit", Int, "10", Medium, between(5, "25"), "Largest limit of deliveries a share group may set.")),
	kafka4(def("group.share.partition.max.record.locks", Int, "2000", Medium, between(100, "10000"), "Maximum number of locked records of a partition in a share group.")),
	kafka4(def("group.share.min.partition.max.record.locks", Int, "100", Medium, between(100, "2000"), "Smallest limit of locked records a share group may set.")),
	kafka4(def("group.share.max.partition.max.record.locks", Int, "4000", Medium, between(2000, "10000"), "Largest limit of locked records a share group may set.")),

	kafka4(def("group.streams.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Session timeout of members of streams groups.")),
	kafka4(def("group.streams.min.session.timeout.ms", Int, "45000", Medium, atLeast(1), "Smallest session timeout a streams group may set.")),
	kafka4(def("group.streams.max.session.timeout.ms", Int, "60000", Medium, atLeast(1), "Largest session timeout a streams group may set.")),
	kafka4(def("group.streams.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Heartbeat interval given to members of streams groups.")),
	kafka4(def("group.streams.min.heartbeat.interval.ms", Int, "5000", Medium, atLeast(1), "Smallest heartbeat interval a streams group may set.")),
	kafka4(def("group.streams.max.heartbeat.interval.ms", Int, "15000", Medium, atLeast(1), "Largest heartbeat interval a streams group may set.")),
	kafka4(def("group.streams.assignment.interval.ms", Int, "1000", Medium, atLeast(0), "Shortest time between two assignments of a streams group.")),
	kafka4(def("group.streams.min.assignment.interval.ms", Int, "0", Medium, atLeast(0), "Smallest assignment interval a streams group may set.")),
	kafka4(def("group.streams.max.assignment.interval.ms", Int, "15000", Medium, atLeast(0), "Largest assignment interval a streams group may set.")),
	kafka4(def("group.streams.initial.rebalance.delay.ms", Int, "3000", Medium, atLeast(0), "How long the first assignment of an empty streams group waits for more members.")),
	kafka4(def("group.streams.num.standby.replicas", Int, "0", Medium, atLeast(0), "Number of standbys of each task with state in a streams group.")),
	kafka4(def("group.streams.max.standby.replicas", Int, "2", Medium, atLeast(0), "Largest number of standbys a streams group may set.")),
	kafka4(def("group.streams.rack.aware.assignment.tags", List, "", Low, distinctWords, "Client tags that the members of streams groups are reminded to set. As in Kafka 4.4, the assignor does not use them.")),
	kafka4(internal(def("group.streams.task.offset.interval.ms", Int, "60000", Medium, atLeast(1), "How often the members of streams groups report the offsets of their state."))),
	kafka4(internal(def("group.streams.min.task.offset.interval.ms", Int, "15000", Medium, atLeast(1), "Smallest interval of those reports a streams group may set."))),

	kafka4(def("group.share.assignment.interval.ms", Int, "1000", Medium, atLeast(0), "Shortest time between two assignments of a share group.")),
	kafka4(def("group.share.assignors", List, "simple", Medium, nil, "Assignor of share groups.")),
	internal(def("group.share.enable", Boolean, "false", Medium, nil, "Switch of the early access to share groups.")),
	def("group.share.max.groups", Short, "10", Medium, between(1, "100"), "Maximum number of share groups."),
	kafka4(def("share.coordinator.append.linger.ms", Int, "-1", Medium, atLeast(-1), "Time for which the share coordinator collects writes.")),
	kafka4(internal(def("share.coordinator.cold.partition.snapshot.interval.ms", Int, "300000", Low, atLeast(1), "How often unchanged state of share groups is written again."))),
	kafka4(def("share.coordinator.snapshot.update.records.per.snapshot", Int, "500", Medium, between(0, "500"), "Number of changes after which a share group's whole state in a partition is written.")),
	kafka4(def("share.coordinator.threads", Int, "1", Medium, atLeast(1), "Threads of the share coordinator.")),
}

// assignorNames are the assignors of consumer groups, by the names that Kafka's settings have for them.
var assignorNames = map[string]string{
	"uniform": "uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
	"range": "range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range",
}

// checkAssignors warns about assignors that are Java classes. They are no fault, because files for Kafka that name them
// have always been accepted.
func (c *checker) checkAssignors() {
	const key = "group.consumer.assignors"
	names, _ := c.values[key].([]string)
	for _, name := range names {
		if assignorNames[name] == "" {
			c.doubts = append(c.doubts, Warning{key, key + ": leaving out " + name + ", because klamm has only the assignors uniform and range"})
		}
	}
}

// fillGroups sets the fields that are derived from settings.
func (b *Broker) fillGroups() {
	var known []string
	for _, name := range b.ConsumerGroups.Assignors {
		if name = assignorNames[name]; name != "" && !slices.Contains(known, name) {
			known = append(known, name)
		}
	}
	if known == nil {
		known = []string{"uniform", "range"}
	}
	text, _ := b.values[migrationPolicyKey].(string)
	policy, c := strings.ToLower(text), &b.ConsumerGroups
	c.Assignors = known
	c.Upgrade, c.Downgrade = policy == "bidirectional" || policy == "upgrade", policy == "bidirectional" || policy == "downgrade"
	b.groupDefaults, _ = b.group(nil)
}
