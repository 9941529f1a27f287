package klammapi

import "time"

// RetryGap is longer than the pause after which a running client repeats a refused request.
const RetryGap = 10 * time.Second

// RegistryClientID is the client id of the schema registry's clients, which send none.
const RegistryClientID = "(registry)"

// A Streak is a series of refusals of one client for one resource, without a success in between. Every client gets
// short ones in a failover. finding.JudgeClients decides whether it lasts.
//
// Its Operation is the name of a request of Kafka's protocol, or for RegistryDenies the operation that an ACL must
// allow, if that is known.
type Streak struct {
	Symptom
	Code string `json:"code"` // the name of Kafka's error, or the HTTP status
	// Holds is set if the client cannot have succeeded at another broker since. Otherwise the streak is only known to
	// last while the client repeats its request within RetryGap.
	Holds     bool  `json:"holds,omitempty"`
	Partition int32 `json:"partition,omitempty"` // of a topic; there may be others
	// InSync and MinInSync are the size of the ISR and min.insync.replicas, for TooFewReplicas.
	InSync    int `json:"inSync,omitempty"`
	MinInSync int `json:"minInSync,omitempty"`
	// Topic has the ACLs of a subject of the schema registry.
	Topic string `json:"topic,omitempty"`
}

// IsCurrent reports whether the streak has not ended, as far as its broker knows.
func (s Streak) IsCurrent() bool { return s.Holds || s.Last.Duration() <= RetryGap }

// The causes of streaks.
const (
	DiskFull       Cause = "disk full"
	DiskFails      Cause = "disk fails"
	OverBudget     Cause = "over budget"
	TooFewReplicas Cause = "too few replicas"
	TimesOut       Cause = "times out"
	NoLeader       Cause = "no leader"
	WrongLeader    Cause = "not at the leader"
	OldTopicID     Cause = "unknown topic id"
	NoCoordinator  Cause = "no coordinator"
	OtherRefusal   Cause = "refused" // its code and its detail tell more

	IncompatibleSchema  Cause = "incompatible schema"
	SchemaRefused       Cause = "schema refused"
	RegistryDenies      Cause = "registry denies"
	RegistryLoginFails  Cause = "registry login fails"
	RegistryClosed      Cause = "registry closed" // to its address, or without TLS or a certificate
	RegistryUnavailable Cause = "registry unavailable"
)

// The values of SymptomKey.Resource that only streaks have.
const (
	TopicIDResource  = "topic-id"
	SubjectResource  = "subject"
	SchemaResource   = "schema"
	RegistryResource = "registry" // it has no Subject
)
