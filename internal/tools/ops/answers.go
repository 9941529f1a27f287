package ops

import (
	"time"

	"klamm/internal/klammapi"
)

// The values that brokers send. Operations return them unchanged, so their callers need not know which request has
// brought them.
type (
	Age             = klammapi.Age
	Behind          = klammapi.Behind
	Broker          = klammapi.Broker
	BrokerCounts    = klammapi.BrokerCounts
	BrokerDeletion  = klammapi.BrokerDeletion
	BrokerHistory   = klammapi.BrokerHistory
	BrokerStatus    = klammapi.BrokerStatus
	Brokers         = klammapi.Brokers
	Bytes           = klammapi.Bytes
	Connections     = klammapi.Connections
	Count           = klammapi.Count
	DeletedTopic    = klammapi.DeletedTopic
	Deletion        = klammapi.Deletion
	DeletionReason  = klammapi.DeletionReason
	EtcdMember      = klammapi.EtcdMember
	Falling         = klammapi.Falling
	Group           = klammapi.Group
	GroupTrend      = klammapi.GroupTrend
	HeldTopics      = klammapi.HeldTopics
	Identity        = klammapi.Identity
	KlammBrokers    = klammapi.KlammBrokers
	LedTopic        = klammapi.LedTopic
	Leftover        = klammapi.Leftover
	LogDir          = klammapi.LogDir
	NotedLogs       = klammapi.NotedLogs
	PartitionCounts = klammapi.PartitionCounts
	Position        = klammapi.Position
	Problems        = klammapi.Problems
	Rate            = klammapi.Rate
	Recovery        = klammapi.Recovery
	Release         = klammapi.Release
	ReplicaDeletion = klammapi.ReplicaDeletion
	RuleUses        = klammapi.RuleUses
	Sample          = klammapi.Sample
	SelectedTopics  = klammapi.SelectedTopics
	SomePartitions  = klammapi.SomePartitions
	Storage         = klammapi.Storage
	StoredPartition = klammapi.StoredPartition
	Topic           = klammapi.Topic
	TopicHistory    = klammapi.TopicHistory
	TopicQuery      = klammapi.TopicQuery
	TopicSelection  = klammapi.TopicSelection
	TopicSize       = klammapi.TopicSize
	TopicSizes      = klammapi.TopicSizes
	TrashRules      = klammapi.TrashRules
	TrendQuery      = klammapi.TrendQuery
	Waiting         = klammapi.Waiting
)

// Plural returns "1 partition", "2 partitions".
func Plural(n int, noun string) string { return klammapi.Plural(n, noun) }

// Duration returns a duration in readable form: "7 days", "41 min", "3 s".
func Duration(d time.Duration) string { return klammapi.Duration(d) }
