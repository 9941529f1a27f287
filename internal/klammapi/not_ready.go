package klammapi

import "strings"

// NotReady is the reason why the members of a streams group have no tasks.
type NotReady struct {
	Cause  NotReadyCause `json:"cause"`
	Detail string        `json:"detail"` // the status that the members get
	// Topics has the first of the topics in the trash.
	Topics []string `json:"topics,omitempty"`
}

// NotReadyCause is a kind of NotReady.
type NotReadyCause string

// The causes.
const (
	Preparing       NotReadyCause = "preparing" // such as while its internal topics are created
	SourceMissing   NotReadyCause = "source-missing"
	TopicInTrash    NotReadyCause = "topic-in-trash"
	CreationRefused NotReadyCause = "creation-refused"
	WrongPartitions NotReadyCause = "wrong-partitions"
)

// Stays reports whether somebody must act. n may be nil.
func (n *NotReady) Stays() bool { return n != nil && n.Cause != Preparing }

// Why returns the reason in sentences.
func (n *NotReady) Why() string {
	return "Its members have no tasks. " + strings.TrimSuffix(n.Detail, ".") + "."
}

// Advice returns what makes the group ready, or "" if there is nothing to add to Why.
func (n *NotReady) Advice() string {
	switch n.Cause {
	case SourceMissing:
		return "Create each topic, or bring a deleted one back with klamm undo. If the application has ended, start it again."
	case CreationRefused:
		return "Fix the cause, such as a missing ACL or a replication.factor above the number of brokers. " +
			"The coordinator keeps trying."
	case WrongPartitions:
		return "Stop the application. Give joined topics equal numbers of partitions. If an internal topic has the " +
			"wrong number, reset the application with Kafka's kafka-streams-application-reset.sh, which discards its state."
	}
	return ""
}
