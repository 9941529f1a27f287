package coord

import (
	"net/url"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Nodes with fixed paths (Kafka: ZkData.scala).
const (
	ConsumersPath              = "/consumers"
	ControllerPath             = "/controller"
	ControllerEpochPath        = "/controller_epoch"
	ClusterIDPath              = "/cluster/id"
	FeaturePath                = "/feature"
	BrokerIDsPath              = "/brokers/ids"
	BrokerSequencePath         = "/brokers/seqid"
	TopicsPath                 = "/brokers/topics"
	DeleteTopicsPath           = "/admin/delete_topics"
	ReassignPartitionsPath     = "/admin/reassign_partitions"
	PreferredElectionPath      = "/admin/preferred_replica_election"
	ISRChangePath              = "/isr_change_notification"
	LogDirEventPath            = "/log_dir_event_notification"
	ConfigPath                 = "/config"
	ConfigChangesPath          = "/config/changes"
	ProducerIDBlockPath        = "/latest_producer_id_block"
	ACLPath                    = "/kafka-acl"
	ACLExtendedPath            = "/kafka-acl-extended"
	ACLChangesPath             = "/kafka-acl-changes"
	ACLExtendedChangesPath     = "/kafka-acl-extended-changes"
	DelegationTokensPath       = "/delegation_token/tokens"
	DelegationTokenChangesPath = "/delegation_token/token_changes"
	MigrationPath              = "/migration"
)

// Prefixes of sequential nodes, for CreateSequential.
const (
	ISRChangePrefix         = ISRChangePath + "/isr_change_"
	LogDirEventPrefix       = LogDirEventPath + "/log_dir_event_"
	ConfigChangePrefix      = ConfigChangesPath + "/config_change_"
	ACLChangePrefix         = ACLChangesPath + "/acl_changes_"
	ACLExtendedChangePrefix = ACLExtendedChangesPath + "/acl_changes_"
	TokenChangePrefix       = DelegationTokenChangesPath + "/token_change_"
)

// Types of config entities, which are path elements below /config, and the name of the default entity.
const (
	TopicConfigs  = "topics"
	BrokerConfigs = "brokers"
	ClientConfigs = "clients"
	UserConfigs   = "users"
	IPConfigs     = "ips"
	GroupConfigs  = "groups" // only klamm has them; the parent exists while a group has settings
	DefaultEntity = "<default>"

	SubscriptionConfigs = "client-metrics" // like GroupConfigs
	TopicRuleConfigs    = "topic-rules"    // likewise
)

// NameElement returns the path element for the settings of a group, a subscription or a rule for topics.
func NameElement(name string) string {
	if name == "." || name == ".." { // no names of nodes
		return strings.Repeat("%2E", len(name))
	}
	return SanitizeName(name)
}

// PersistentPaths returns the nodes that every broker creates at its start if they are missing, parents first (Kafka:
// ZkData.PersistentZkPaths).
func PersistentPaths() []string {
	return []string{
		ConsumersPath,
		"/brokers", BrokerIDsPath, TopicsPath,
		ConfigPath, ConfigChangesPath,
		"/admin", DeleteTopicsPath,
		BrokerSequencePath,
		ISRChangePath,
		ProducerIDBlockPath,
		LogDirEventPath,
		ConfigTypePath(TopicConfigs), ConfigTypePath(ClientConfigs), ConfigTypePath(UserConfigs), ConfigTypePath(BrokerConfigs), ConfigTypePath(IPConfigs),
	}
}

// BrokerPath returns the path of a broker's registration.
func BrokerPath(id cluster.BrokerID) string { return BrokerIDsPath + "/" + strconv.Itoa(int(id)) }

// TopicPath returns the path of the node with a topic's id and assignment.
func TopicPath(topic string) string { return TopicsPath + "/" + topic }

// PartitionsPath returns the path of the parent of a topic's partitions.
func PartitionsPath(topic string) string { return TopicPath(topic) + "/partitions" }

// PartitionPath returns the path of the parent of a partition's state.
func PartitionPath(tp cluster.TopicPartition) string {
	return PartitionsPath(tp.Topic) + "/" + strconv.Itoa(int(tp.Partition))
}

// PartitionStatePath returns the path of a partition's leader and ISR. The node's data version is the partition epoch.
func PartitionStatePath(tp cluster.TopicPartition) string { return PartitionPath(tp) + "/state" }

// DeleteTopicPath returns the path of the marker that requests the deletion of a topic.
func DeleteTopicPath(topic string) string { return DeleteTopicsPath + "/" + topic }

// ConfigTypePath returns the path of the parent of all config entities of a type.
func ConfigTypePath(entityType string) string { return ConfigPath + "/" + entityType }

// ConfigEntityPath returns the path of an entity's configs. Names of clients, users, ips and groups must be sanitized.
func ConfigEntityPath(entityType, entity string) string {
	return ConfigTypePath(entityType) + "/" + entity
}

// DelegationTokenPath returns the path of a delegation token.
func DelegationTokenPath(tokenID string) string { return DelegationTokensPath + "/" + tokenID }

// ParseBrokerPath is the inverse of BrokerPath.
func ParseBrokerPath(path string) (cluster.BrokerID, bool) {
	name, ok := strings.CutPrefix(path, BrokerIDsPath+"/")
	if !ok {
		return 0, false
	}
	return ParseBrokerName(name)
}

// ParseBrokerName parses the name of a child of BrokerIDsPath.
func ParseBrokerName(name string) (cluster.BrokerID, bool) {
	id, ok := parseID(name)
	return cluster.BrokerID(id), ok
}

// ParseTopicPath is the inverse of TopicPath.
func ParseTopicPath(path string) (string, bool) {
	topic, ok := strings.CutPrefix(path, TopicsPath+"/")
	return topic, ok && topic != "" && !strings.Contains(topic, "/")
}

// ParsePartitionStatePath is the inverse of PartitionStatePath.
func ParsePartitionStatePath(path string) (cluster.TopicPartition, bool) {
	rest, ok := strings.CutPrefix(path, TopicsPath+"/")
	if !ok {
		return cluster.TopicPartition{}, false
	}
	parts := strings.Split(rest, "/")
	if len(parts) != 4 || parts[0] == "" || parts[1] != "partitions" || parts[3] != "state" {
		return cluster.TopicPartition{}, false
	}
	p, ok := parseID(parts[2])
	return cluster.TopicPartition{Topic: parts[0], Partition: p}, ok
}

// parseID parses a non-negative int32 in canonical decimal form.
func parseID(s string) (int32, bool) {
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != s {
		return 0, false
	}
	return int32(n), true
}

// ParentPath returns the parent of a path. The parent of a first-level node is "/".
func ParentPath(path string) string {
	i := strings.LastIndexByte(path, '/')
	if i <= 0 {
		return "/"
	}
	return path[:i]
}

// BaseName returns the last element of a path.
func BaseName(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

// Depth returns the number of elements in a path. The depth of the root is 0.
func Depth(path string) int {
	if path == "/" {
		return 0
	}
	return strings.Count(path, "/")
}

// ValidPath reports whether a path is absolute and has no empty element and no trailing slash. The root is valid.
func ValidPath(path string) bool {
	if path == "/" {
		return true
	}
	return strings.HasPrefix(path, "/") && !strings.HasSuffix(path, "/") && !strings.Contains(path, "//") && !strings.Contains(path, "\x00")
}

// sequenceDigits is the width of the counter at the end of a sequential node's name.
const sequenceDigits = 10

// SequentialPath returns the path of the sequential node with number n.
func SequentialPath(prefix string, n int64) string {
	digits := strconv.FormatInt(n, 10)
	if pad := sequenceDigits - len(digits); pad > 0 {
		digits = "0000000000"[:pad] + digits
	}
	return prefix + digits
}

// SequenceNumber returns the counter at the end of a sequential node's name or path.
func SequenceNumber(name string) (int64, bool) {
	i := len(name)
	for i > 0 && name[i-1] >= '0' && name[i-1] <= '9' {
		i--
	}
	if len(name)-i < sequenceDigits {
		return 0, false
	}
	n, err := strconv.ParseInt(name[i:], 10, 64)
	return n, err == nil
}

// SanitizeEntity converts the name of a client, user or ip to a path element: URL-encoded UTF-8 in which "*" and the
// space are escaped too (Kafka: Sanitizer.sanitize). It returns DefaultEntity unchanged.
func SanitizeEntity(name string) string {
	if name == DefaultEntity {
		return name
	}
	return SanitizeName(name)
}

// SanitizeName is like SanitizeEntity, but it also escapes a name that equals DefaultEntity.
func SanitizeName(name string) string {
	s := strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	// Java's URLEncoder escapes "~", Go's does not.
	return strings.ReplaceAll(s, "~", "%7E")
}

// DesanitizeEntity is the inverse of SanitizeEntity.
func DesanitizeEntity(s string) (string, error) {
	if s == DefaultEntity {
		return s, nil
	}
	return url.QueryUnescape(s)
}
