package node

import (
	"context"

	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/server/audit"
)

func (b *service) newAudit() *audit.Audit {
	return audit.New(audit.Options{
		Log: b.log, HasTopic: b.hasAuditTopic, Topics: b.cache, Dir: b.files().First(), Network: b.network(),
		Failures: b.failures,
		CreateTopic: func(ctx context.Context) error {
			return b.later.createOwnTopic(ctx,
				topics.NewTopic{Name: cluster.AuditTopic, Partitions: -1, ReplicationFactor: -1, Essential: true})
		},
	})
}

// hasAuditTopic reports whether the audit log is written to its topic. By default it waits until all brokers guard
// that topic: Kafka's and older ones would let clients write to it and delete it.
func (b *service) hasAuditTopic() bool {
	c := b.dynamic.Broker()
	return c.AuditTopicEnable && (c.IsSet("audit.topic.enable") || b.version.Now().HasSafeDefaults())
}
